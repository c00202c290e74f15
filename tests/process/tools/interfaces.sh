#!/usr/bin/env bash
# check-interfaces must fail on each kind of change that breaks a released program, and pass additions.
# shellcheck source=expect.sh
. "$(dirname "$0")/expect.sh"
git init --quiet
mkdir -p layer/include/layer packages build/bin
header=layer/include/layer/a.h
cat >$header <<'C'
#pragma once
#define TWICE(x) (2 * (x))
enum colour { RED, GREEN };
typedef int callback(void *self);
struct pair { int first; int second; struct { char deep; } inner; };
extern const int limit;
int add(struct pair *pair, long more);
C
echo server >packages/programs.txt
printf '#!/bin/sh\necho "  --size=SIZE"\necho "  --name=TEXT"\n' >build/bin/server
chmod +x build/bin/server
: >tools/released-interfaces.txt
refuses 'records nothing' tools/check-interfaces build
tools/check-interfaces build --release
git add .

breaks() { # EDIT TEXT [FLAG]
  sed -i "$1" $header build/bin/server
  refuses "$2" tools/check-interfaces build "${@:3}"
  git checkout --quiet .
}
breaks 's/long more/int more/' 'function add was "int (struct pair *, long)", and is "int (struct pair *, int)"'
breaks '/add/d' 'function add is gone' --release
breaks 's/int second/long second/' 'struct pair.second was'
breaks 's/int second/int between; &/' 'and is "field 3, int"'
breaks 's/char deep/int deep/' 'deep was'
breaks 's/, GREEN//' 'constant GREEN is gone'
breaks 's/void \*self/void/' 'typedef callback was'
breaks 's/const int/const long/' 'variable limit was'
breaks 's/TWICE(x)/TWICE(x, y)/' 'macro TWICE was'
breaks 's/--size/--bytes/' 'server: flag --size is gone'

sed -i 's/inner;/& int last;/; s/GREEN/&, BLUE/; s/more/renamed/; $a int subtract(void);' $header
echo 'echo "  --new=TEXT"' >>build/bin/server
tools/check-interfaces build
mv $header layer/include/layer/b.h
refuses 'a.h: function add is gone' tools/check-interfaces build
echo '#include "layer/b.h"' >$header
tools/check-interfaces build
