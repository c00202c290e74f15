#!/usr/bin/env bash
# Other files fill a cluster's disks to the last byte. The cluster gives up its ballast, so it starts, serves reads and takes
# deletes, whether it ran, was stopped or was killed. With free space it takes writes and its ballast again.
#   ballast.sh STRATA one|three|secured
set -uo pipefail
if [ -z "${BALLAST_ISOLATED:-}" ]; then # The mounts end with the test, and a secured machine has fixed ports.
  unshare --mount --net true 2>/dev/null || { echo "skipped: this user cannot mount a disk"; exit 77; }
  BALLAST_ISOLATED=1 exec unshare --mount --net "$0" "$@"
fi
strata=$(readlink -f "$1") kind=$2 dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-ballast-XXXXXX")
export STRATA_DIR=$dir/disk/cell STRATA_JOBS_DIR=$dir/jobs DATASTORE_PROJECT_ID=p
unset STRATA_BALLAST
# shellcheck source=tests/process/cli/expect.sh
. "$(dirname "$0")/expect.sh"
disks=("$dir/disk") service=
[ "$kind" != secured ] || disks+=("$dir/blocks")
trap '"$strata" down --kill >/dev/null 2>&1; umount -l "${disks[@]}"; rm -rf "$dir"' EXIT
ip link set lo up || exit 1
for disk in "${disks[@]}"; do
  mkdir "$disk" && mount -t tmpfs -o size=400m tmpfs "$disk" || exit 1
done
mkdir "$dir/jobs"
cp "$(dirname "$strata")"/jobs/*.yaml "$dir/jobs"
sed -i 's/, disk: [0-9]*GiB//' "$dir"/jobs/*.yaml
echo 'args: [--journal-segments=4, --journal-segment-bytes=2MiB]' >>"$dir/jobs/blockserver.yaml"

fill() {
  for disk in "${disks[@]}"; do
    cat /dev/zero >>"$disk/other" 2>/dev/null
  done
}
# start: as the service does, or else as a user.
start() {
  if [ "$kind" = secured ]; then
    "$strata" machine-init --dir "$STRATA_DIR" 2>>"$dir/journal" &
    service=$!
  else
    "$strata" up --timeout 60s "$@" >/dev/null || { fail "strata up"; exit 1; }
  fi
}
stop() {
  if [ "$kind" = secured ]; then
    kill "$service" && wait "$service"
  else
    "$strata" down >/dev/null
  fi || fail "the cluster did not stop"
}
# eventually COMMAND…: the command comes to succeed. Else the test ends.
eventually() {
  local text end=$((SECONDS + 60))
  until text=$("$@" 2>&1); do
    ((SECONDS < end)) || { fail "$*: $text"; "$strata" status; exit 1; }
    sleep 0.2
  done
}
# shellcheck disable=SC2317 # `eventually` calls these
{
  has_ballast() { [ "$(find "${disks[@]}" -name ballast -size 48M | wc -l)" = ${#disks[@]} ]; }
  is_refused() { grep 'no space' <("$strata" put "Thing/new$SRANDOM" '{"a": 1}' 2>&1); }
  has_no_index() { "$strata" index list >"$dir/indexes" && ! grep Thing "$dir/indexes"; }
}
# prepare NAME: an entity, an index and a database to delete.
prepare() {
  eventually "$strata" put "Thing/$1" '{"a": 1, "b": 2}'
  eventually "$strata" put "Thing/$1" '{"a": 1, "b": 2}' --database "db-$1"
  printf 'indexes:\n- kind: Thing\n  properties:\n  - name: a\n  - name: b\n' >"$dir/index.yaml"
  shows '' index load "$dir/index.yaml"
  eventually has_ballast
}
# serves NAME: what must work on full disks. Then the other files go.
serves() {
  soon 'ballast.*is spent' status
  soon 'disks are full' status
  eventually is_refused
  soon stays get Thing/kept
  shows '' delete "Thing/$1"
  refuses '' get "Thing/$1"
  shows '' index delete 1
  eventually has_no_index
  shows '' database delete "db-$1" --yes
  refuses '' get "Thing/$1" --database "db-$1"
  is_refused || fail "new data was taken after the deletes"
  ((failed == 0)) || exit 1
  for disk in "${disks[@]}"; do
    rm "$disk/other"
  done
}

if [ "$kind" = secured ]; then
  start
  eventually grep waiting "$dir/journal"
  "$strata" cluster init --advertise 127.0.0.1 --disks "$dir/blocks" --no-limits --cpu 4 --memory 8GiB >/dev/null || exit 1
else
  start --machines "$([ "$kind" = one ] && echo 1 || echo 3)" --datastore-port 0 --bigtable-port 0
fi
shows '' put Thing/kept '{"text": "stays"}'

echo "the disks fill while the cluster is stopped"
prepare stopped
stop
fill
start
serves stopped

echo "the disks fill while it runs"
prepare running
fill
serves running

echo "other files take what the running cluster gives up, and it is killed"
prepare killed
fill
soon 'ballast.*is spent' status
fill
shows stays get Thing/kept
"$strata" down --kill >/dev/null || fail "strata down --kill"
fill
start
serves killed

prepare again
exit $failed
