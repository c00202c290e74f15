#!/usr/bin/env bash
# tools/check-walls must accept a small sound tree, and name each kind of defect that is put into it.
# shellcheck source=expect.sh
. "$(dirname "$0")/expect.sh"

part() { # LAYER PART SOURCE
  mkdir -p "$1/src/$2" "build/$1"
  echo "$3" >"$1/src/$2/code.c"
  cc -c "$1/src/$2/code.c" -o code.o
  ar rc "build/$1/lib$1_$2.a" code.o
}
part lower client 'void server(void); void client(void) { server(); }'
part lower http2 'void server(void) {}'
part upper logic 'void client(void); void logic(void) { client(); }'
printf '%s\n' 'lower/http2 :' 'lower/client: lower/http2' 'upper/logic : lower/client' >tools/layers.txt
tools/check-walls build | grep -x 'walls stand'
git init --quiet
git add --force .

broken() {
  refuses "$1" tools/check-walls build
  git clean --quiet --force -dx
  git checkout --quiet .
}
part upper logic 'void server(void); void logic(void) { server(); }'
broken 'upper/logic needs server of lower/http2'
echo '#include "upper/logic.h"' >lower/src/client/code.h
broken 'lower/src/client/code.h includes'
echo '#include "http2/code.h"' >lower/src/client/code.h
sed -i 's|: lower/http2|:|' tools/layers.txt
broken 'lower/src/client/code.h includes #include "http2/code.h"'
echo '#include <pthread.h>' >>upper/src/logic/code.c
broken 'only chassis may name threads'
echo 'long age = time(0) - start_time();' >>upper/src/logic/code.c
broken 'time and random come through the env'

part upper extra 'void extra(void) {}'
broken 'upper/extra has no row'
part third logic 'void third(void) {}'
broken 'third/logic has no row'
touch upper/src/loose.c
broken 'upper has no row'
rm -r upper/src/logic
broken 'upper/logic has a row in tools/layers.txt, but no sources'
sed -i '1s|$| lower/gone|' tools/layers.txt
broken 'allows lower/gone, which has no row'
rm build/lower/liblower_http2.a
broken 'lower/http2 cannot be checked'
echo damaged >build/lower/liblower_http2.a
broken 'lower/http2 cannot be checked'
rm tools/layers.txt
broken 'tools/layers.txt'
