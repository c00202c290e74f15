#!/usr/bin/env bash
# A check that has nothing to look at must fail, because its success would be taken for a proof.
# shellcheck source=expect.sh
. "$(dirname "$0")/expect.sh"
git init --quiet
mkdir -p build/dev/proto-gen
touch empty

for check in tools/check-*; do refuses '' "$check"; done # also one that is added later
refuses 'there is no build in absent' tools/check-walls absent
refuses 'has no tracked Markdown file' tools/check-docs
refuses 'absent' tools/check-docs absent
refuses 'git tracks no C file' tools/check-style
refuses 'git tracks no C file' tools/format --check
refuses 'git tracks no C file' tools/check-waits
refuses 'build first' env STRATA_BUILD=absent tools/check-waits
refuses 'has no compile_commands.json' tools/lint absent
refuses 'clients are not in absent' tools/check-proto-parity absent
refuses 'declares nothing' tools/check-proto-compatible empty --proto "$repo/proto"
refuses 'no .proto files' tools/check-proto-compatible "$repo/proto/released/descriptors.binpb"
refuses 'has no such test' tools/soak build/dev 1
refuses 'above 0' tools/soak build/dev 0

# A compiler that ends without a word has checked nothing.
mkdir bin tablet
touch tablet/code.c
git add tablet
printf '#!/bin/sh\nexit 1\n' >bin/clang-22
chmod +x bin/clang-22
refuses 'could not analyze' env PATH="$PWD/bin:$PATH" tools/check-waits
