#!/usr/bin/env bash
# A small disk fills up. A writer is told so, `strata status` shows it, deletes pass, and when they have made room, writes
# pass again. Nobody touches a file.   full.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-full-XXXXXX")
export STRATA_DIR=$dir/disk/cell STRATA_JOBS_DIR=$dir/jobs DATASTORE_PROJECT_ID=p
. "$(dirname "$0")/expect.sh"
unmount() { umount "$dir/disk" 2>/dev/null || umount -l "$dir/disk"; }
mkdir "$dir/disk" "$dir/jobs"
mount -t tmpfs -o size=800m tmpfs "$dir/disk" 2>/dev/null || { echo "skipped: this user cannot mount a disk"; rm -r "$dir"; exit 77; }
trap '"$strata" down --kill >/dev/null 2>&1; unmount; rm -rf "$dir"' EXIT

# What is deleted leaves the disk after an hour; here, after seconds. The logs of the shards must be small for such a disk.
cp "$(dirname "$strata")"/jobs/*.yaml "$dir/jobs"
echo 'args: [--retention=1s, --sweep-every=1s, --sweep-behind=1s, --log-bytes=2MiB]' >>"$dir/jobs/txserver.yaml"
echo 'args: [--trash-keep=1s]' >>"$dir/jobs/blockmaster.yaml"
# The reserve must hold what is written until everybody knows of the full disk (blockstore/README.md). It is a share of
# the disk, so the disk is larger than the test needs, and another file takes the rest.
fallocate -l 425M "$dir/disk/other"
echo 'args: [--heartbeat=200ms]' >>"$dir/jobs/blockserver.yaml"
"$strata" up --machines 1 --datastore-port 0 --bigtable-port 0 || { echo "no cell"; exit 1; }

eval "$("$strata" env)"
head -c 300000 /dev/urandom | base64 -w0 >"$dir/text"
# put NAME: an entity of 400 KB that does not compress. Prints the answer; fails when it is an error.
put() {
  local answer behind='", "excludeFromIndexes": true}}}}]}'
  local before='{"mode": "NON_TRANSACTIONAL", "mutations": [{"upsert": {"key": {"path": [{"kind": "Filling", "name": "'$1'"}]}, "properties":
    {"text": {"stringValue": "'
  exec 3<>"/dev/tcp/${DATASTORE_EMULATOR_HOST/://}" || return
  printf 'POST /v1/projects/p:commit HTTP/1.1\r\nHost: p\r\nContent-Type: application/json\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s' \
    $((${#before} + 400000 + ${#behind})) "$before" >&3
  cat "$dir/text" >&3
  printf %s "$behind" >&3
  answer=$(timeout 30 cat <&3) || answer="no answer in 30 s"
  exec 3>&-
  echo "$answer"
  [[ $answer = 'HTTP/1.1 200'* ]]
}
# give_up WHY: with what the cell says about itself.
give_up() {
  fail "$@"
  df -h "$dir/disk"
  du -m "$STRATA_DIR" | sort -n | tail -n 15
  "$strata" status
  grep -rh --include='*.log' '"level":"warn"' "$STRATA_DIR" | sort | tail -n 20
  exit 1
}
# The first refusal passes by itself, when logs are trimmed. So this goes on until refusals last for seconds. Then often only deletes
# can make room; tests/sim/cell/test_full.c makes sure of that case.
count=0 said= status= refusals=0
while [ $count -lt 800 ] && [ $refusals -lt 8 ]; do
  [ $refusals = 0 ] || sleep 0.5
  if said=$(put "n$count"); then count=$((count + 1)) refusals=0; continue; fi
  grep -q RESOURCE_EXHAUSTED <<<"$said" || give_up "put $count: $said"
  # Trimmed logs can end the refusal for a moment between two puts, so one look at the status may miss it.
  [[ $((++refusals)) -lt 4 || $status = *'writing new data'* ]] || status=$("$strata" status 2>&1)
done
grep -q 'no space: the disks of m1 are [0-9]* % full; delete data or add machines' <<<"$said" || give_up "put $count: $said"
grep -q 'disks over ' <<<"$status" && grep -q 'writing new data has made no progress' <<<"$status" || fail "strata status: $status"

for ((i = 0; i < count; i += 50)); do
  timeout 60 "$strata" delete $(seq -f 'Filling/n%.0f' $i $((i + 49))) >/dev/null || give_up "delete from $i"
done
begun=$SECONDS # a tabletserver compacts one tablet a minute for room
until said=$(timeout 60 "$strata" put Filling/again '{"text": "room"}' 2>&1); do
  [ $((SECONDS - begun)) -lt 220 ] || give_up "no room $((SECONDS - begun)) s after the deletes: $said"
  sleep 0.5
done
shows room get Filling/again
echo "$count entities fit; room $((SECONDS - begun)) s after they were deleted"
exit $failed
