#!/usr/bin/env bash
# A machine keeps its version over a reboot and over a new init or agent that is broken. Only `finish` raises the feature level, and then the cell
# refuses programs below it. tests/clients/upgrade/ has a whole cell under load.   upgrade.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-upgrade-XXXXXX")
bin=$(dirname "$strata") old=$("$strata" --version | cut -d' ' -f2)
export STRATA_DIR=$dir/cell STRATA_JOBS_DIR=$dir/jobs
. "$(dirname "$0")/expect.sh"
other() { "$(dirname "$0")/../../support/other-version" "$bin/.." "$dir/$1" "$@" && echo "$dir/$1/bin"; }
refuses() { # 'TEXT' ARGUMENTS OF strata upgrade…
  local text watch=(--watch 0)
  [[ $2 != rollback && $2 != finish ]] || watch=()
  text=$("$strata" upgrade "${watch[@]}" "${@:2}" 2>&1) && fail "upgrade ${*:2}: succeeded: $text"
  grep -qF -e "$1" <<<"$text" || fail "upgrade ${*:2}: no \"$1\" in: $text"
}
soon() { # 'TEXT' PROGRAM…
  for _ in $(seq 600); do
    grep -qF -e "$1" <<<"$("${@:2}" 2>&1 | tr -s ' ')" && return
    sleep 0.1
  done
  fail "${*:2}: never \"$1\", but: $("${@:2}" 2>&1)"
}

mkdir "$dir/jobs"
"$strata" up --machines 1 --datastore-port 0 --bigtable-port 0 || { echo "no cell"; exit 1; }
level=$(sed -n 's/^set(STRATA_LEVEL \([0-9]*\)).*/\1/p' "$(dirname "$0")/../../../CMakeLists.txt")
shows "version $old, feature level $level" status
refuses 'no unfinished upgrade' rollback
refuses 'No such file' "$dir/nothing"
refuses 'has no binaries of Strata' "$0"

refuses "back at $old: machine m1 gave up version 9.0.1: its init ended" "$(other 9.0.1 --ends strata)"
refuses "back at $old: machine m1 gave up version 9.0.1: its init ended" "$(other 9.0.1 --ends clusterinit)"
refuses "back at $old: machine m1 gave up version 9.0.1: its clusteragent ended" "$(other 9.0.1 --ends clusteragent)"
# The command is gone by the time that the machine gives up.
"$strata" upgrade "$(other 9.0.2 --hangs strata)" --watch 0 --timeout 1 --force >/dev/null 2>&1 &
soon 'this program hangs' cat "$STRATA_DIR/machines/m1/init.log"
{ kill -9 $!; wait $!; } 2>/dev/null
soon "init m1 $old - gave up version 9.0.2: it was not found healthy in time" "$strata" upgrade status

new=$(other 9.1.0 --level 90)
shows "strata upgrade rollback returns to $old" upgrade "$new" --watch 0
[ -x "$STRATA_DIR/machines/m1/agent/versions/9.1.0/backupscheduler" ] || fail "a program that no job runs yet was left out"
"$strata" down --kill && "$strata" up --machines 2 || fail "the reboot"
for process in init clusteragent clustermaster; do soon "$process m1 9.1.0" "$strata" upgrade status; done

shows '1 of 2 machines and tasks runs another version' status
refuses 'machine m2 does not run 9.1.0 yet' finish
shows 'machine m2 runs 9.1.0' upgrade "$new" --watch 0
"$strata" machine stop m2 -9
refuses 'its version is not known' finish
"$strata" machine start m2
soon "clusteragent m2 9.1.0 $level of 90" "$strata" upgrade status

shows 'version 9.1.0, feature level 90' upgrade finish
for process in 'clusteragent m2' 'clustermaster m1'; do soon "$process 9.1.0 90 of 90" "$strata" upgrade status; done
[ "$(ls "$STRATA_DIR/machines/m1/agent/versions" | xargs)" = '9.1.0 current' ] || fail "old versions are left"
refuses 'no unfinished upgrade' rollback
refuses 'cannot read this cluster, which has level 90' "$bin"

# Old programs that come in by the back door.
for machine in m2 m1; do
  "$strata" machine stop $machine -9
  rm "$STRATA_DIR/machines/$machine/agent/versions/current"
  "$strata" machine start $machine >/dev/null 2>&1 &
  soon 'the cluster has feature level 90' sh -c "cat $STRATA_DIR/machines/$machine/*.log"
  kill $! 2>/dev/null
  wait $!
done
exit $failed
