#!/usr/bin/env bash
# Whoever types a command wrongly is told what is wrong: an exit value of 2 never comes without a word on stderr, because a
# script that ends silently cannot be mended. And port 0 means any free port, as everywhere else.   usage.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-usage-XXXXXX")
unset STRATA_DIR
cd "$dir" || exit 1
finish() { "$strata" down --dir "$dir/cell" --kill >/dev/null 2>&1; rm -rf "$dir"; }
trap finish EXIT
failed=0
fail() { echo "FAILED: $*"; failed=1; }

# refuses WORD ARGUMENTS…: exits 2 and its text has the word.
refuses() {
  local word=$1 text value
  shift
  text=$("$strata" "$@" 2>&1 >/dev/null)
  value=$?
  [ $value = 2 ] || fail "strata $*: exit value $value"
  grep -qi -e "$word" <<<"$text" || fail "strata $*: says \"$text\", not a word of \"$word\""
}

refuses 'strata COMMAND'
refuses nonsense nonsense
refuses 'day|month' usage --by week
refuses --stored-bytes quota set shop
refuses 'must be a size' quota set shop --stored-bytes much
refuses 'must be a size' backup verify vault --rate fast
refuses 'not a project ID' quota set a/b --reads-per-second 1
refuses 'is no cluster' machine-init m1
refuses --datastore-port up --datastore-port 65536
refuses --datastore-port up --datastore-port seven
refuses --datastore-port up --datastore-port
refuses --console-port up --console-port 70000
refuses --bigtable-port up --bigtable-port -1
refuses --machines up --machines 0
refuses --machines up --machines 3x
refuses --masters up --masters 2
refuses --masters up --masters many
refuses --timeout up --timeout soon
refuses usage up word
refuses 'usage: strata upgrade PACKAGE' upgrade
refuses --zones up --zones none
refuses --zones up --zone-delay 5ms
refuses 'no zone b' ps --zone b
for command in zones 'zone stop a' 'zone partition a in'; do
  # shellcheck disable=SC2086
  refuses 'no zones' $command
done
for command in down status ps names locks env masters 'masters add m1' shards 'kill master:m1' 'why echo/0' 'logs master' 'job list' 'machine list' 'kill echo/0' 'credentials list' 'credentials create --project p'; do
  # shellcheck disable=SC2086
  refuses 'is no cluster' $command
done
for command in 'why' 'why echo/x' 'logs' 'kill' 'kill echo/0 -NOSUCH' 'job' 'machine' 'sample' 'index' 'index drop x' 'masters add' 'masters grow m1' 'masters add m1 m2' 'shards move 1' 'zone' 'zone partition a b' 'credentials' 'credentials create' 'credentials create --project p --role boss' 'credentials create --project p --expires 5' 'credentials delete' 'new-service' \
  'new-service 9' 'status --loud' 'down now'; do
  # shellcheck disable=SC2086
  refuses . $command
done
[ -e .strata ] && fail "a refused command left a folder"

mkdir jobs
port() { sed -n "s/.*\"$1\": \([0-9]*\).*/\1/p" cell/cell.json; }
up() { "$strata" up --dir "$dir/cell" --machines 1 --jobs "$dir/jobs" --datastore-port 0 --bigtable-port 0; }
up || fail "up with ports 0: exit value $?"
datastore=$(port datastore) bigtable=$(port bigtable)
[ "${datastore:-0}" -gt 0 ] && [ "${bigtable:-0}" -gt 0 ] && [ "$datastore" != "$bigtable" ] || fail "ports: $(cat cell/cell.json)"
[ "$(port console)" -gt 0 ] && [ "$(port console)" != 8090 ] || fail "the console took the usual port, or none: $(port console)"
up || fail "up again: exit value $?"
"$strata" down --dir "$dir/cell" || fail "down: exit value $?"
up || fail "up after down: exit value $?"
[ "$(port datastore)" = "$datastore" ] || fail "the port changed though it is free: $(port datastore), it was $datastore"

# When "down --kill" returns, ports and locks are free for the next "up", also those of a task that takes long to free its memory.
"$strata" down --dir cell --kill >/dev/null
mkfifo full
STRATA_CELL_DIR=$(readlink -f cell) STRATA_TASK=large/0 nice flock --no-fork held dd if=/dev/zero of=full bs=400M count=1 &
exec 3<full
head -c 1 <&3 >/dev/null
"$strata" down --dir cell --kill >/dev/null
flock --nonblock held true || fail "a killed task still has its lock"
exit $failed
