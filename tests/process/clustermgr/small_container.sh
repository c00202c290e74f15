#!/usr/bin/env bash
# A cluster that moves into a container of 1 GiB follows that limit, except where an operator has set one. It refuses an overload
# before the kernel kills a process. CALLERS=100 makes the overload heavier.   small_container.sh STRATA
set -uo pipefail
# The container lies below this test's own cgroup, whose limits thus still hold.
# Only version 1 of cgroups allows that.
box=/sys/fs/cgroup/memory$(awk -F: '$2 == "memory" { print $3 }' /proc/self/cgroup)/strata-test-$$
mkdir "$box" || exit 77
echo $((1 << 30)) >"$box/memory.limit_in_bytes"
mkdir "$box/inner"
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-small-XXXXXX")
export STRATA_DIR=$dir/cluster METADATA_SERVER_DETECTION=none
# shellcheck source=../cli/expect.sh
. "$(dirname "$0")/../cli/expect.sh"
trap 'finish; rmdir "$box/inner" "$box"' EXIT
has_limit() { # TASK MIB
  local pid
  pid=$("$strata" ps | awk -v task="$1" '$1 == task { print $3 }')
  grep -qzx "STRATA_MEMORY_LIMIT=$(($2 << 20))" "/proc/$pid/environ" || fail "the limit of $1 is not $2 MiB"
}

cp -rL "$(dirname "$strata")/jobs" "$dir/jobs"
sed -i 's/^resources: {/& memory_limit: 700MiB,/' "$dir/jobs/tabletmaster.yaml"
"$strata" up --jobs "$dir/jobs" --datastore-port 0 --bigtable-port 0 && "$strata" down || exit 1
(echo "$BASHPID" >"$box/inner/cgroup.procs" && exec "$strata" up --jobs "$dir/jobs") || exit 1
has_limit queryserver/0 256
has_limit tabletmaster/0 700
shows 'large-rows-bytes: 16MiB' page tabletserver/0 configz

eval "$("$strata" env)"
node "$(dirname "$0")/../../clients/overload.js" "${CALLERS:-20}" 1 || fail "the clients"
! grep '^oom_kill [1-9]' "$box/inner/memory.oom_control" || fail "the kernel has killed a process"
! grep -E "killed by signal (6|11)" "$STRATA_DIR"/machines/*/agent.log || fail "a task has crashed"
((failed == 0))
