#!/usr/bin/env bash
# When protoc-gen-c writes code of another shape, the generator must stop and say what to install.
# Unpatched code would compile, and then take strings for bytes.   generator.sh GENERATOR
# shellcheck source=expect.sh
. "$(dirname "$0")/expect.sh"
generator=$1 real=$(command -v protoc-gen-c)
mkdir bin out
echo 'syntax = "proto3"; package shop; message Order { string customer = 1; }' >order.proto

generate() { # an edit of protoc-gen-c's answer, which must keep its length
  printf '#!/bin/sh\n"%s" | LC_ALL=C sed "%s"\n' "$real" "$1" >bin/protoc-gen-c
  chmod +x bin/protoc-gen-c
  PATH=$PWD/bin:$PATH protoc --plugin="$generator" --strata_out=out order.proto
}
for edit in s/reserved1/RESERVED1/ s/field_descriptors/field_DESCRIPTORS/ s/shop__order/shop__ORDER/ \
  s/customer/CUSTOMER/ s/pb-c.c/pb-c.C/; do
  refuses 'this version of protobuf-c is not supported' generate "$edit"
done
[ -z "$(ls out)" ] || fail "a failed run has left files"
generate ''
grep -F '1,(void *)"customer"' out/order.pb-c.c
