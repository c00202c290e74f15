# Sourced by the scripts beside it, which set strata (the program) and dir (removed at the end).
finish() { "$strata" down --kill >/dev/null 2>&1; rm -rf "$dir"; }
trap finish EXIT
failed=0
fail() { echo "FAILED: $*"; failed=1; }
# shows 'TEXT' COMMAND…: the command succeeds, and its output, in one line with single spaces, has the text.
shows() {
  local wanted=$1 text
  shift
  text=$("$strata" "$@" 2>&1) || fail "strata $*: exit value $?: $text"
  grep -qF -e "$wanted" <<<"$(tr -s ' \n' ' ' <<<"$text")" || fail "strata $*: no \"$wanted\" in: $text"
}
# refuses 'TEXT' COMMAND…
refuses() {
  local wanted=$1 text
  shift
  text=$("$strata" "$@" 2>&1 </dev/null) && fail "strata $*: succeeded: $text"
  grep -qF -e "$wanted" <<<"$text" || fail "strata $*: no \"$wanted\" in: $text"
}
# entities KIND: the kind's entities as JSON in one line, without the members __types__, which typed_json.sh tests.
entities() { "$strata" gql "SELECT * FROM $1" --json 2>/dev/null | sed 's/, "__types__": {[^{}]*}//g' | paste -sd ' '; }
# soon 'PATTERN' COMMAND…: the command's output, with single spaces, comes to have the pattern. Else the test ends.
soon() {
  local wanted=$1 text end=$((SECONDS + 60)) tenths=1
  shift
  until text=$("$strata" "$@" 2>&1 | tr -s ' '); grep -E -m1 -e "$wanted" <<<"$text"; do
    ((SECONDS < end)) || { fail "strata $*: never \"$wanted\" in: $text"; exit 1; }
    sleep 0.$((tenths += tenths < 6)) # Each try starts processes.
  done
}
