#!/usr/bin/env bash
# Bursts of large reads, also from clients that take no answers, leave every server within a memory limit of 256 MiB, which the kernel
# enforces. CALLS=1000 makes the bursts heavier.   read_burst.sh STRATA
set -uo pipefail
# The cgroups lie below this test's own, whose limits thus still hold. Only version 1 of cgroups allows that.
box=/sys/fs/cgroup/memory$(awk -F: '$2 == "memory" { print $3 }' /proc/self/cgroup)/strata-test-$$
mkdir "$box" "$box/start" || exit 77
limit_mib=256 strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-burst-XXXXXX")
export STRATA_DIR=$dir/cluster METADATA_SERVER_DETECTION=none
# shellcheck source=../cli/expect.sh
. "$(dirname "$0")/../cli/expect.sh"
trap 'finish; rmdir "$box"/*/ "$box"' EXIT

# A task's limit is a quarter of the container in which the cluster starts. Then each server moves to a cgroup of that size.
echo $((4 * limit_mib << 20)) >"$box/start/memory.limit_in_bytes"
(echo "$BASHPID" >"$box/start/cgroup.procs" && exec "$strata" up --datastore-port 0 --bigtable-port 0) || exit 1
servers=$("$strata" ps | awk '$1 ~ /^(query|tx|tablet|block)server/ { print $1, $3 }')
while read -r task pid; do
  grep -qzx "STRATA_MEMORY_LIMIT=$((limit_mib << 20))" "/proc/$pid/environ" || fail "the limit of $task is not $limit_mib MiB"
  mkdir "$box/$pid" && echo $((limit_mib << 20)) >"$box/$pid/memory.limit_in_bytes" && echo "$pid" >"$box/$pid/cgroup.procs" || exit 1
done <<<"$servers"

eval "$("$strata" env)"
node "$(dirname "$0")/../../clients/read_burst.js" "${CALLS:-200}" || fail "the clients"
while read -r task pid; do
  peak_mib=$(awk '$1 == "VmHWM:" { print int($2 / 1024) }' "/proc/$pid/status")
  echo "$task: at most ${peak_mib:-?} MiB"
  ((${peak_mib:-limit_mib} < limit_mib)) || fail "$task has ended, or has passed its limit"
  ! grep '^oom_kill [1-9]' "$box/$pid/memory.oom_control" || fail "the kernel has killed $task"
done <<<"$servers"
((failed == 0))
