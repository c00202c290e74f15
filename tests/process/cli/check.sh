#!/usr/bin/env bash
# `strata check` names what a cluster has lost, and its repair makes queries and lookups agree again.   check.sh STRATA LOSE_ROW
set -uo pipefail
strata=$(readlink -f "$1") lose_row=$2 dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-check-XXXXXX")
export STRATA_DIR=$dir/cell STRATA_SOCKETS=$dir/cell/sockets DATASTORE_PROJECT_ID=p
. "$(dirname "$0")/expect.sh"

"$strata" up --machines 1 --datastore-port 0 --bigtable-port 0 || { echo "no cell"; exit 1; }
masters=$("$strata" masters | awk 'NR == 2 {print $1}')
"$strata" put $'City/A\e[2J\nrau' '{"people": 21000}' || fail put
"$strata" put City/Bern '{"people": 134000}' || fail put
"$strata" put City/Chur '{"people": 37000}' --project q || fail put
shows 'nothing is wrong' check
shows '"databases": 2,' check --json
shows '{"findings": [], ' check --json

# A paused process is slow, not dead, and a check that needs it says so until it goes on.
shows '' kill txserver/0 -STOP
"$strata" check >"$dir/waits" 2>&1 &
status=$("$strata" status)
grep -E 'txserver/0 (is slow to answer|is not ready): it runs and accepts connections' <<<"$status" || fail "status of a paused task: $status"
until grep 'has waited for the leader of each shard' "$dir/waits"; do
  kill -0 $! || { fail "a check did not say what it waits for: $(cat "$dir/waits")"; break; }
  sleep 0.1
done
shows '' kill txserver/0 -CONT
wait $!
soon 'nothing is wrong' check

"$lose_row" "$masters" p/ E || fail "no entity was lost"
"$lose_row" "$masters" q/ P || fail "no index row was lost"
refuses "projects/p/databases/(default): the kind's index row of entity City/A\u001b[2J\nrau matches no entity" check
refuses '3 problems remain' check
refuses '"problem": "missingIndexRow", "text": "projects/q/databases/(default): the index row of property people of entity City/Chur is missing"' check --json
refuses '1 problem remains' check --project q
shows '2 index rows were repaired' check --repair --database '(default)'
shows '"repaired": 1, "problems": 0}' check --repair --json
shows 'nothing is wrong' check
shows City/Chur gql 'SELECT * FROM City WHERE people = 37000' --project q
shows '{"n": 1}' gql 'SELECT COUNT(*) AS n FROM City' --json
refuses 'no such database' check --database typo
refuses 'Illegal string' check --project 'a/b'

shows made backup create "$dir/vault"
sound=$(ls "$dir/vault/backups") q='projects/q/databases/(default)'
"$lose_row" "$masters" q/ E damaged || fail "no damage was recorded"
refuses 'from entity City/Chur in projects/q/databases/(default) up to the end of projects/q/databases/(default) are damaged: a test says so' check --repair
refuses '"databases": ["projects/q/databases/(default)"]' check --json
shows 'nothing is wrong' check --project p
refuses 'not healthy: a recovery has left 1 damaged key range' status
refuses "Datastore's data: a test says so" status
refuses data_damaged status --json
"$strata" up >/dev/null || fail "up refuses a damaged cluster"
refuses "-partial lacks rows of $q" backup create "$dir/vault"
refuses 'is damaged: a test says so' backup verify "$dir/vault"
shows "lacks rows of $q" backup list "$dir/vault"
refuses "The newest complete one is $sound" backup restore "$dir/vault"
shows "restored $sound" backup restore "$dir/vault" --database "$q" --as projects/r/databases/sound
shows 'Run strata check --repair' backup restore "$dir/vault" "$(basename "$dir"/vault/backups/*-partial)" --database "$q" --as projects/r/databases/damaged
refuses --yes check accept
shows City/Chur check accept --yes
shows 'nothing is wrong' check
soon 'is healthy' status
shows made backup create "$dir/vault"

# While its init is paused, nothing restarts the clustermaster.
master=$(pgrep -f -- "--data-dir=$STRATA_DIR/machines/m1/master ")
kill -STOP "$(awk '/^PPid:/ { print $2 }' "/proc/$master/status")" "$master"
refuses "the clustermaster at $masters runs and accepts connections" status
kill -KILL "$master"
refuses "the clustermaster at $masters has stopped" status
exit $failed
