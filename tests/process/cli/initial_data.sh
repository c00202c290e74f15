#!/usr/bin/env bash
# An emulator is ready with the data of --init, continues from its last export, and never loads data over a user's changes.   initial_data.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-init-XXXXXX") emulator='' newer=''
export DATASTORE_PROJECT_ID=p TMPDIR=$dir XDG_CONFIG_HOME=$dir
. "$(dirname "$0")/expect.sh"
# shellcheck disable=SC2317 # expect.sh calls it at exit
finish() { [ -z "$emulator" ] || stop; [ -z "$newer" ] || { kill "$newer"; wait "$newer"; }; rm -rf "$dir"; }
cp -r "$(dirname "$0")/../../../samples/init" "$dir/init"

start() {
  : >"$dir/log"
  "$strata" emulator --datastore-port 0 --bigtable-port 0 --console-port 0 --project p --require-indexes --init "$dir/init" \
    --import-data "$dir/saved" --export-on-exit "$dir/saved" "$@" 2>>"$dir/log" &
  emulator=$!
  until grep -q 'is now running' "$dir/log"; do
    kill -0 "$emulator" || { emulator=; fail "no emulator: $(cat "$dir/log")"; exit 1; }
    sleep 0.1
  done
  STRATA_DIR=$(sed -n 's/.*: --dir //p' "$dir/log")
  export STRATA_DIR
}
stop() {
  kill "$emulator"
  wait "$emulator" || fail "exit value $?: $(cat "$dir/log")"
  emulator=
}
said() { grep -qF -e "$1" "$dir/log" || fail "no \"$1\" in: $(cat "$dir/log")"; }

start
said 'orders.csv: 2 rows in projects/p/instances/main/tables/orders'
shows 'Task/taxes Task/milk' gql 'SELECT __key__ FROM Task WHERE done = false ORDER BY priority DESC'
shows 2024-05-01T09:00:00Z get User/ada
shows order-5 table tablets orders
shows 'Existing projects: p' index list --project q
shows '"item": {"name": "cup, large"}, "totals": {"count": 6}' sql 'SELECT * FROM orders' --json
# A command that names no cluster takes the emulator of the clients' variable, even if another is newer.
cd "$dir" || exit 1
"$strata" emulator --datastore-port 0 --bigtable-port 0 --console-port 0 2>"$dir/newer.log" &
newer=$!
until grep -qs 'is now running' "$dir/newer.log"; do kill -0 "$newer" || exit 1; sleep 0.1; done
STRATA_DIR='' DATASTORE_EMULATOR_HOST=$(sed -n 's/.*export DATASTORE_EMULATOR_HOST=//p' "$dir/log") shows 2024-05-01 get User/ada
STRATA_DIR='' DATASTORE_EMULATOR_HOST='' BIGTABLE_EMULATOR_HOST='' refuses 'the newest of 2 emulators' get User/ada
kill "$newer" && wait "$newer"
newer=
"$strata" delete Task/milk || fail delete
"$strata" put Note/1 '{"text": "elsewhere"}' --project q --database other --namespace n || fail put
# A half-filled database is never exported, and does not cost the others their export.
half=projects/p/databases/half
"$strata" backup clone --database 'projects/p/databases/(default)' --at 0s --as $half --rate 1 &
soon Task gql 'SELECT __key__ LIMIT 1' --database half
kill -9 $!
wait $! 2>/dev/null
for file in half half.csv; do
  refuses "has not finished writing $half" export "$dir/$file" --database half
  [ ! -e "$dir/$file" ] || fail "a refused export has left $file"
done
stop
said "Skipped $half"
said 'Exported 4 entities'

start --data-dir "$dir/data"
said 'Task.csv: --import-data has the data of an earlier run'
said 'orders.csv: 2 rows'
shows '{"n": 2}' gql 'SELECT COUNT(*) AS n FROM Task' --json
shows elsewhere get Note/1 --project q --database other --namespace n
"$strata" put Task/taxes '{"done": true}' || fail put
stop
exports=("$dir"/saved/*)
[ ${#exports[@]} = 2 ] || fail "two exits left: ${exports[*]}"
rm -r "${exports[1]}"

sed -i 's/^          totals:.*/&\n          added:/; $a\      users: {families: [cf]}' "$dir/init/bigtable.yaml"
start --data-dir "$dir/data"
said 'orders.csv: --data-dir has the data of an earlier run'
shows 'tables/orders 3 2' table list
shows 'tables/users 1 1' table list
shows '"done": true' get Task/taxes
rm -r "$dir/saved" && touch "$dir/saved"
kill "$emulator"
wait "$emulator" && fail "a failed export ended with 0"
emulator=
said 'strata: --export-on-exit: '
exit $failed
