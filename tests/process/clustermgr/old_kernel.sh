#!/usr/bin/env bash
# A cluster starts, restarts a task, adopts its tasks and stops with the system calls of Linux 4.18, because an image runs on its
# host's kernel. Its environment has 500 KB, as a pod's may.   old_kernel.sh STRATA OLD_KERNEL ENOSYS|EPERM
set -uo pipefail
"$2" "$3" true || exit
dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-kernel-XXXXXX") command=("$2" "$3" "$1")
export STRATA_DIR=$dir/cluster DATASTORE_PROJECT_ID=p
padding=$(printf '%0100000d' 0)
confined() { env PADDING_{1..5}="$padding" "${command[@]}" "$@"; }
strata=confined
# shellcheck source=../cli/expect.sh
. "$(dirname "$0")/../cli/expect.sh"
pid_of() { confined ps | awk -v task="$1" '$1 == task { print $3 }'; }
logs() { # PATTERN: the agent comes to log it
  local end=$((SECONDS + 60))
  until grep -qE "$1" "$STRATA_DIR/machines/m1/agent.log"; do
    ((SECONDS < end)) || { fail "the agent never logs \"$1\""; exit 1; }
    sleep 0.1
  done
}

ulimit -n "$(ulimit -Hn)"
confined up --machines 1 --datastore-port 0 --bigtable-port 0 || exit 1
confined put Task/1 '{"text": "kept"}' || fail put
child=$(pid_of compactor/0) adopted=$(pid_of queryserver/0) survivor=$(pid_of blockserver/0)

kill -KILL "$child"
logs "compactor/0: pid $child killed by signal 9"
soon '^compactor/0 .* running [^ ]+ [^ ]+ 1 ' ps

read -r agent < <(ps -o ppid= -p "$adopted")
kill -KILL "$agent"
logs "queryserver/0: adopted, pid $adopted"
kill -KILL "$adopted"
logs "queryserver/0: pid $adopted "
soon kept get Task/1
[ "$(pid_of blockserver/0)" = "$survivor" ] || fail "the second agent has restarted the blockserver"

confined down || fail down
! pgrep -af -- "$STRATA_DIR/" || fail "processes are left"
((failed == 0))
