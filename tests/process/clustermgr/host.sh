#!/usr/bin/env bash
# A whole cell fits a small real host, and keeps to its ports. A lost disk is shown and leaves the other one alone. A job follows its
# load. The kernel keeps a hog from starving its neighbour, and no cgroup is left behind.   host.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-host-XXXXXX")
export STRATA_DIR=$dir/cell
. "$(dirname "$0")/../cli/expect.sh"
address=127.$((1 + RANDOM % 250)).$((RANDOM % 250)).1 machine=$dir/cell/machines/m1
tasks=$machine/agent/tasks
hog() { # NAME KEYS
  echo "{ name: $1, command: clu_hog, $2 }" >"$dir/job.yaml"
  "$strata" job submit "$dir/job.yaml" || fail "job $1"
  soon "^$1/0 .* running" ps
}
pid_of() { "$strata" ps | awk -v task="$1" '$1 == task { print $3 }'; }
ticks() { awk '{ print $14 + $15 }' "/proc/$1/stat"; }
cgroups() { while read -r prefix; do compgen -G "$prefix$1*"; done <"$machine/agent/cgroups"; }

mkdir "$dir/a" "$dir/b"
for bad in "--disks $dir/none" "--disks $dir/a,$dir/a" '--disks a' '--ports 9-1' '--cpu many' '--memory 4'; do
  text=$("$strata" cluster init --advertise "$address" $bad 2>&1) && fail "$bad is taken"
  grep -q -e "^strata: ${bad% *}" <<<"$text" || fail "$bad: $text"
done
# A host of 4 GiB has about this much for tasks.
"$strata" cluster init --advertise "$address" --cpu 2 --memory 3500MiB --disks "$dir/a,$dir/b" --ports 7400-7419 \
  --datastore-port 0 --bigtable-port 0 || { echo "no cell"; exit 1; }
soon "^m1 .*/2000m .*/3500M .*/$((3 * $(stat -f -c '%b * %S' "$dir") >> 20))M" status
"$strata" status | awk '$3 == "running" { print $6 }' | grep -v ':74[01][0-9]$' && fail "ports outside the range"
grep -qx "$address:7341" "$machine/agent.ports" || fail "the agent's port: $(cat "$machine/agent.ports")"

# Autoscaling, with a day of 48 seconds.
hog web 'resources: { cpu: 150m }, autoscale: { min: 1, max: 2, cpu: 40m, period: 48s }'
touch "$tasks/web/0/cpu"
soon '^web/1 .* running' ps
soon 'its job gets 2 tasks .* for a load of' why web
rm "$tasks/web/0/cpu"
soon '^web 1 ' job list
"$strata" job kill web

if [ -e "$machine/agent/cgroups" ]; then
  hog hog 'args: [--threads=8], resources: { cpu: 150m, memory_limit: 512MiB }'
  hog meek 'resources: { cpu: 150m }'
  hog=$(pid_of hog/0) meek=$(pid_of meek/0) core=$(awk '/^Cpus_allowed_list/ { print $2 + 0 }' /proc/self/status)
  taskset -acp "$core" "$hog" >/dev/null && taskset -acp "$core" "$meek" >/dev/null || fail taskset
  touch "$tasks"/{hog,meek}/0/cpu
  hog_before=$(ticks "$hog") meek_before=$(ticks "$meek")
  while [ -e "/proc/$hog" ] && (($(ticks "$hog") - hog_before < 60)); do sleep 0.1; done
  got=$(($(ticks "$meek") - meek_before))
  rm "$tasks"/{hog,meek}/0/cpu
  echo "on one core, eight threads of the hog got 60 ticks, and one of its neighbour $got"
  ((got > 30)) || fail "the hog starves its neighbour"
  touch "$tasks/hog/0/memory"
  soon 'killed: out of memory \(its limit is 512 MiB\)' why hog
  [ "$(pid_of meek/0)" = "$meek" ] || fail "the neighbour was killed too"
  [ -n "$(cgroups meek)" ] && [ -z "$(cgroups web)" ] || fail "cgroups are not those of the tasks: $(cgroups '')"
else
  echo "cgroups are not permitted here: limits are not tested"
  [ "$(grep -c 'tasks run without limits' "$machine/agent.log")" = 1 ] || fail "the agent does not say so once"
fi

soon '^blockserver/1 .* running ([0-9]{2,}s|[0-9]+m) ' status # after so long a run, its backoff begins anew
other=$(pid_of blockserver/0)
shows "its disk: $dir/b" why blockserver/1
mv "$dir/b" "$dir/gone" && rm -r "$dir/gone"
soon "^blockserver/1 .*its disk is missing.*$dir/b" status
soon '\(([6-9]|[0-9]{2,}) restarts' why blockserver/1
mapfile -t tries < <(grep 'its disk is missing' "$machine/agent.log" | cut -d'"' -f4 | date -f - +%s%3N)
((tries[-1] - tries[-2] >= 700)) || fail "the agent does not back off: ${tries[*]}"
mkdir "$dir/b"
soon '^blockserver/1 .* running' ps
compgen -G "$dir/b/strata-*/blockserver/1/server-id" >/dev/null || fail "the new disk is not used"
[ "$(pid_of blockserver/0)" = "$other" ] || fail "the other disk's server was restarted"

"$strata" machine stop m1 -9 || fail "the machine does not stop"
[ ! -e "$machine/agent/cgroups" ] || [ -z "$(cgroups '')" ] || fail "cgroups are left: $(cgroups '')"
exit $failed
