#!/usr/bin/env bash
# Without dpkg, tools/need must name all that is missing at once, and succeed when it is there.
# shellcheck source=expect.sh
. "$(dirname "$0")/expect.sh"

# Every command of this host is on the PATH, except those that install.
mkdir bin own
while read -rd: directory; do
  find "$directory/" -mindepth 1 -maxdepth 1 ! -name 'dpkg*' ! -name 'apt*' ! -name sudo \
    -exec ln -s -t bin {} + 2>/dev/null || true
done <<<"$PATH:"
export PATH=$PWD/own:$PWD/bin PKG_CONFIG_PATH=$PWD/own:${PKG_CONFIG_PATH:-}
export CFLAGS="-I$PWD/own ${CFLAGS:-}" LDFLAGS="-L$PWD/own ${LDFLAGS:-}"

tools/need build || fail "this host has built Strata, so it lacks nothing for that"
[[ ! $(tools/need --list build node package) =~ criterion|clang ]] || fail "the binaries need a tool of the tests"
refuses 'has nothing for the use "typo"' tools/need typo build

cat >tools/packages.txt <<'TABLE'
a-tool     one   command  strata-tool
a-version  one   command  strata-old 3.10
a-module   one   module   strata-module
a-header   one   header   strata-header.h
a-library  one   library  strata-library
a-luxury   one?  command  strata-luxury
a-shell    one   command  bash 3
a-module   new   module   strata-module 2
a-compiler old   command  cc 16
another    two   command  strata-other
TABLE
tool() { printf '#!/bin/sh\necho "tool %s"\n' "$2" >"own/$1" && chmod +x "own/$1"; }
refuses 'the command strata-old 3.10 or later' tools/need one
[ "$(awk '/^  the / {print $NF}' <<<"$output" | xargs)" = 'a-tool a-version a-module a-header a-library a-luxury' ] ||
  fail "the list is wrong: $output"

tool strata-tool 1.0
printf 'Name: m\nDescription: m\nVersion: 1\n' >own/strata-module.pc
touch own/strata-header.h
ar rc own/libstrata-library.a
tool strata-old 3.9.1
refuses "too old: $PWD/own/strata-old has version 3.9.1, and Strata needs 3.10 or later" tools/need one
[[ ! $output =~ Install ]] || fail "it asks for a tool that is there: $output"
output=$(tools/need 'one?' 2>&1) || fail "an optional tool may be old"
[[ $output =~ 'too old' ]] || fail "an optional tool is too old in silence"
refuses "too old: $PWD/own/strata-module.pc has version 1, and Strata needs 2 or later" tools/need new
tool strata-cc 12.2.0
refuses "too old: $PWD/own/strata-cc has version 12.2.0" env CC=strata-cc tools/need old
[[ $output =~ tools/toolchain ]] || fail "it does not say where a newer compiler comes from: $output"
tool strata-old 3.10.0
tools/need one 'two?' || fail "only optional things are missing"
refuses 'strata-other' tools/need one two
