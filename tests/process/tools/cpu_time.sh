#!/usr/bin/env bash
# Every test runs under cpu_time, so it must pass on each failure. It must also count a daemon's CPU time.
#   cpu_time.sh PROGRAM
# shellcheck source=expect.sh disable=SC2016
. "$(dirname "$0")/expect.sh"
refuses 'CPU time = ' "$1" false
refuses 'Killed' "$1" sh -c 'kill -KILL $$'
refuses 'No such file' "$1" ./absent
code=0
"$1" sh -c 'exit 77' >/dev/null || code=$?
[ $code = 77 ] || fail "a skipped test exits with $code"

# A test that is too late does not start, and one that is in time does.
code=0
STRATA_START_BY=$((EPOCHSECONDS - 1)) "$1" touch started >/dev/null || code=$?
[[ $code = 77 && ! -e started ]] || fail "a test that is too late exits with $code"
STRATA_START_BY=$((EPOCHSECONDS + 3600)) refuses 'CPU time = ' "$1" false

# The kernel ends this orphan after a second of CPU time.
output=$("$1" bash -c '( (ulimit -t 1; while :; do :; done) & echo $! >pid); tail --pid "$(cat pid)" -s 0.1 -f /dev/null')
[[ $output =~ =\ (0\.[5-9]|[1-9]) ]] || fail "an orphan is not counted: $output"
