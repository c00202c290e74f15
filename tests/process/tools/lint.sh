#!/usr/bin/env bash
# Each linter fails on a finding in a new file, and only there: old and moved files are exempt.
# A file that has passed is checked again when it or its header changes, and only then.
#   lint.sh BUILD
set -euo pipefail
lint=$(readlink -f "$(dirname "$0")/../../../tools/lint") build=$(readlink -f "$1") dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
git init --quiet
export XDG_CACHE_HOME=$dir/.git/cache

# plant FILE: writes a file with one finding. Its name is in it, so that no two files look like a move.
plant() {
  case $1 in
    *.c | *.h) printf 'static inline int same(int x)\n{\n    return x == x; /* %s */\n}\n' "$1" ;;
    *.sh | *-bash) printf '#!/usr/bin/env bash\ncd %s\n' "$1" ;;
    *.js | *-node) printf '#!/usr/bin/env node\nmisspelled("%s");\n' "$1" ;;
    *.tsx) printf 'export const loose: any = <b>%s</b>;\n' "$1" ;;
  esac >"$1"
}
fail() { echo "FAILED: $*"; exit 1; }

for file in old.c old.h old.sh old.js; do plant $file; done
git add .
git -c user.name=test -c user.email=test@localhost commit --quiet --message base
mv old.c moved.c
git mv old.sh moved.sh
echo 'misspelled("again");' >>old.js
echo '#include "old.h"' >clean.c
printf '#!/bin/sh\necho clean\n' >clean.sh
printf '#!/usr/bin/env node\nconsole.log(process.pid);\n' >clean-node
text=$("$lint" "$build" HEAD 2>&1) || fail "old and moved files are not exempt: $text"
[ "$(grep -c 'no finding in 1 new' <<<"$text")" = 3 ] || fail "each linter has one new file: $text"

while read -r file finding; do
  plant "$file"
  text=$("$lint" "$build" HEAD 2>&1) && fail "$file passes: $text"
  grep -q -e "$finding" <<<"$text" || fail "$file: no $finding in: $text"
  rm "$file"
done <<'CASES'
new.c misc-redundant-expression
new.h misc-redundant-expression
new.sh SC2164
new-bash SC2164
new.js no-undef
new-node no-undef
new.tsx no-explicit-any
CASES

plant new.c
"$lint" "$build" HEAD -- clean.c moved.c >/dev/null || fail "a file that is not chosen is checked, or an old one that is"
"$lint" "$build" HEAD -- new.c >/dev/null 2>&1 && fail "a chosen file is not checked"
rm new.c

printf 'int share(int n);\nint share(int n)\n{\n    return n ? 0 : 1 / n;\n}\n' >path.c
STRATA_ANALYZER=OFF "$lint" "$build" HEAD || fail "the path analysis is not left out"
STRATA_ANALYZER=ON "$lint" "$build" HEAD >/dev/null 2>&1 && fail "a pass without the path analysis counts as one with it"
rm path.c

records() { stat -c %i "$XDG_CACHE_HOME"/strata-tidy/*; }
before=$(records)
"$lint" "$build" HEAD >/dev/null
[ "$(records)" = "$before" ] || fail "an unchanged file is checked again"
for file in clean.c old.h; do
  echo '#error changed' >>$file
  for run in first second; do "$lint" "$build" HEAD >/dev/null 2>&1 && fail "a change of $file passes the $run run"; done
  sed -i '$d' $file
  "$lint" "$build" HEAD >/dev/null || fail "$file fails without the change"
done
"$lint" "$build" 0123456789 2>/dev/null && fail "an unknown base commit passes"
echo "each linter fails on a new file, and on no old one"
