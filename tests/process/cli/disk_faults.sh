#!/usr/bin/env bash
# The first line of `strata status` names a disk that hangs or fails, whichever processes the fault stops, until the disk is well.
#   disk_faults.sh STRATA
set -uo pipefail
if [ -z "${DISKS_ISOLATED:-}" ]; then
  unshare --mount --net true 2>/dev/null || { echo "skipped: this user cannot mount a disk"; exit 77; }
  DISKS_ISOLATED=1 exec unshare --mount --net "$0" "$@"
fi
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-disks-XXXXXX")
export STRATA_DIR=$dir/cluster STRATA_BALLAST=0
# shellcheck source=tests/process/cli/expect.sh
. "$(dirname "$0")/expect.sh"
disk=$STRATA_DIR/machines/m1
ip link set lo up && mkdir -p "$disk" || exit 1
{ truncate -s 20G "$dir/image" && mkfs.ext4 -q "$dir/image" && mount -o loop "$dir/image" "$disk"; } ||
  { echo "skipped: there is no loop device"; exit 77; }
trap 'fsfreeze -u "$disk" 2>/dev/null; "$strata" down --kill >/dev/null; umount -l "$disk"; rm -rf "$dir"' EXIT
named="^Cluster local is not healthy: machine m1"

shows 'the cluster is up' up --machines 1
fsfreeze -f "$disk"
soon "$named has a fault: the disk of $disk.* hangs" status
fsfreeze -u "$disk"
soon '^Cluster local is healthy' status

# Without a clustermaster, the command finds the fault itself.
shows '' kill master:m1 -STOP
fsfreeze -f "$disk"
soon "$named has a fault: the disk of $disk hangs" status
fsfreeze -u "$disk"
shows '' down --kill
mount -o remount,ro "$disk"
soon "$named has a fault: the disk of $disk fails: Read-only file system" status
refuses 'Read-only file system' up
mount -o remount,rw "$disk"

# In a secured cluster, the command's credentials are on that disk too.
export STRATA_DIR=$disk/secured
mkdir "$dir/jobs"
shows 'the cluster is up' cluster init --advertise 127.0.0.1 --no-limits --jobs "$dir/jobs"
fsfreeze -f "$disk"
# shellcheck disable=SC2016 # `timeout` could not end the command itself if that waited for the disk
timeout 60 bash -c 'until grep "^Cluster main .* m1 .* hangs" <<<"$("$0" status)"; do :; done' "$strata" || fail "status of a secured cluster"
fsfreeze -u "$disk"

# A cluster whose agent is silent can still count as healthy, and then only the command can find the fault.
soon '^Cluster main is healthy' status
agent=$(pgrep -f -- "/clusteragent .*$STRATA_DIR/") || { fail "there is no agent"; exit 1; }
kill -STOP "$agent"
fsfreeze -f "$disk"
refuses "Cluster main is not healthy: machine m1 has a fault: the disk of $STRATA_DIR/machines/m1" status
fsfreeze -u "$disk"
shows '' down --kill
export STRATA_DIR=$dir/cluster

shows 'the cluster is up' up --machines 3
fsfreeze -f "$disk"
soon "$named is degraded: the disk of $disk/agent hangs" status
shows '' put Thing/a '{"a": 1}'
fsfreeze -u "$disk"
soon '^Cluster local is healthy' status
mount -o remount,abort "$disk" # as ext4 does after an error of its journal
soon "$named is degraded: the disk of $disk/agent fails: .*(Read-only file system|Input/output error)" status
exit "$failed"
