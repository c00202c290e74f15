#!/usr/bin/env bash
# The console's packages are downloaded from a slow registry too. Only a network that fails makes the build try npm's cache alone.
# shellcheck source=expect.sh
. "$(dirname "$0")/expect.sh"

mkdir bin node_modules
cp "$repo/console/web/build" .
touch package-lock.json
fake() { printf '#!/bin/bash\n%s\n' "$2" >"bin/$1" && chmod +x "bin/$1"; }
fake node true
fake npm '[[ $* != *--offline* ]]' # its cache is empty
PATH=$PWD/bin:$PATH

fake timeout 'exit 1'
refuses 'npm could not install' ./build
fake timeout 'exit 124'
./build || fail "a slow registry counts as none"
