#!/usr/bin/env bash
# An offline upgrade on several hosts refuses while an older machine runs, and keeps out a host that the operator forgot. A damaged cluster is
# recovered once its survivors have the new binaries. The hosts are network namespaces.   offline_hosts.sh STRATA
set -uo pipefail
new=$(readlink -f "$1") here=$(dirname "$(readlink -f "$0")") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-offline-XXXXXX")
export DATASTORE_PROJECT_ID=p
# shellcheck source=tests/process/cli/expect.sh
. "$here/expect.sh"
# shellcheck source=tests/fleet/hosts.sh
. "$here/../../fleet/hosts.sh"
trap 'hosts_remove; rm -rf "$dir"' EXIT
hosts_make 4 || { echo "network namespaces are not permitted here"; exit 77; }
level=$(sed -n 's/^set(STRATA_LEVEL \([0-9]*\)).*/\1/p' "$here/../../../CMakeLists.txt")
at_level() { "$here/../../support/other-version" "${new%/bin/*}" "$dir/$1" "0.$1.0" --level "$1" && echo "$dir/$1/bin/strata"; }
old=$(at_level $((level - 1))) next=$(at_level $((level + 1)))

# use STRATA HOST: from now on "$strata" runs that program on that host.
use() {
  strata=$dir/strata
  printf '#!/bin/sh\nSTRATA_DIR=%s exec ip netns exec %s %s "$@"\n' "$dir/h$2" "$space$2" "$1" >"$strata"
  chmod +x "$strata"
}
# Starts hosts as their service does. An init hands over to the version that its machine has stored.
boot() { for host in "${@:2}"; do (on "$host" "$1" machine-init >"$dir/h$host.log" 2>&1 &); done; }
stop() { for host in "$@"; do use "$new" "$host" && shows 'is down' down --yes; done; }
upgrade() { for host in "${@:2}"; do use "$1" "$host" && shows 'this machine is upgraded' upgrade offline --yes; done; }
logged() { # TEXT PATH
  local end=$((SECONDS + 60))
  until grep -qrsF "$1" "$2"; do
    ((SECONDS < end)) || { fail "never \"$1\" in $2"; exit 1; }
    sleep 0.2
  done
}

on 1 "$old" cluster init --advertise "$net.1" --no-limits --shards 1 >/dev/null || exit 1
for host in 2 3; do strata=$old host_join $host "$(on 1 "$old" machine token)" --no-limits >/dev/null || exit 1; done
use "$old" 1
soon '1 of the disks without loss of data, 1 of the machines' status
strata=$old host_join 4 "$(on 1 "$old" machine token)" --no-limits >/dev/null || exit 1
shows '' put Order/1 '{"state": "kept"}'

echo "m3 is forgotten, and starts before the others"
stop 1 2 4 3
upgrade "$new" 1 2
boot "$old" 3
use "$new" 1
soon 'machine m3 of main still runs an older release' upgrade offline --yes
boot "$new" 1 2
for host in 1 2; do logged 'the feature level stays' "$dir/h$host.log"; done
soon kept get Order/1
for leader in m1 m2; do shows '' masters move-lead clustermaster $leader; done
shows "feature level $((level - 1))" upgrade status

echo "m3 still runs, and is then forgotten until the level has risen"
stop 1 2
use "$new" 1
refuses 'machine m3 of main still runs an older release' upgrade offline --yes
host_kill 3
upgrade "$new" 1 2
# The chart's init container upgrades a volume only if its image has the version that was asked for.
touch "$dir/h4/entered"
enter() { PATH=${new%/*}:$PATH CLUSTER=main DOMAIN=test on 4 "$here/../../../packages/helm/strata-kubernetes" enter "$1" 2>&1; }
[ -z "$(enter 0.0.1)" ] || fail "the chart upgrades with an image of another version"
[[ $(enter "$("$new" --version | grep -oP ' \K[\d.]+')") == *'this machine is upgraded'* ]] || fail "the chart does not upgrade"
boot "$new" 1 2 4
use "$new" 1
soon "feature level $level" upgrade status
soon kept get Order/1
logs=$dir/h3/machines/m3/agent/logs
rm "$logs"/*
boot "$new" 3
logged 'run strata upgrade offline there' "$dir/h3.log"
logged '/main/blockmaster: no member is registered' "$logs" # Its tasks have started, and find nobody.
shows /main/unconfirmed/m3 names /main/unconfirmed
! grep -r 'listens on' "$logs"/{query,tablet}server* || fail "an old task serves clients"
stop 3
upgrade "$new" 3
boot "$new" 3
use "$new" 1
soon 'is healthy' status
soon '1 of the disks without loss of data, 1 of the machines' status
[[ $("$strata" names /main/unconfirmed) != *unconfirmed/m* ]] || fail "marks are left: $("$strata" names /main/unconfirmed)"

echo "m2 and m3 are lost, and the command is of a later release"
host_kill 2
host_kill 3
use "$next" 1
refuses 'still runs an older release' recover cluster --lost m2,m3 --yes
stop 1 4
upgrade "$next" 1 4
boot "$next" 1 4
use "$next" 1
soon 'It knows' recover cluster --lost m2,m3 --dry-run
shows 'The cluster is recovered' recover cluster --lost m2,m3 --yes
shows "feature level $((level + 1))" upgrade status
shows kept get Order/1
exit $failed
