#!/usr/bin/env bash
# A user's build must need no Criterion, and a warning must not stop it. ctest must not pass there.
# shellcheck source=expect.sh
. "$(dirname "$0")/expect.sh"
printf '#!/bin/sh\ncase "$*" in *criterion*) exit 1 ;; esac\nexec pkg-config "$@"\n' >no-criterion
chmod +x no-criterion
export PKG_CONFIG_MAXIMUM_TRAVERSE_DEPTH=2 # saves a minute on Debian 13
PKG_CONFIG=$PWD/no-criterion cmake -S "$repo" -B build -G Ninja >/dev/null
ninja -C build -t commands programs >planned
grep -q 'bin/queryserver' planned || fail "the binaries are not built"
! grep -m1 -E -e '-Werror |-lcriterion' planned || fail "this command would stop a user's build"
refuses 'Install Criterion' ctest --test-dir build --output-on-failure -R criterion
