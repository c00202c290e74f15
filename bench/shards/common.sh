# common.sh: what `latency` and `growth` share: a cell with 30,000 entities, whose thirds can be given to three shards.
. "$(dirname "$0")/../common/cell.sh"
seconds=${2:-3}
up "${@:3}"
$strata setting set spread-commits 0
load() { stack --seconds "$seconds" "$@"; }
load --phase insert --entities 30000 --together 100 --outstanding 4 >/dev/null
sleep 12 # the txservers share out the shards
read -r first leader _ < <($strata groups --project bench | tail -n 1)

# Of three txservers, each leads the shards with one remainder.
spread() {
  $strata groups move Bench/e00010000 - $(((${first#shard-} + 1) % 3)) --project bench >/dev/null
  $strata groups move Bench/e00020000 - $(((${first#shard-} + 2) % 3)) --project bench
  load --phase lookup --entities 30000 >/dev/null # the new owners fill their caches
}
