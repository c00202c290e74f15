#!/usr/bin/env bash
# The last zone with all rows stays. Any other can be removed and replaced, also the first.
#   zone_replace.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-zone-replace-XXXXXX")
export STRATA_DIR=$dir/system STRATA_SOCKETS=$dir/system/sockets STRATA_JOBS_DIR=$dir/jobs
# shellcheck source=tests/process/cli/expect.sh
. "$(dirname "$0")/expect.sh"

up() { "$strata" up --zones 3 --machines 1 --datastore-port 0 --bigtable-port 0 || exit 1; }
copied() { # PATTERN: waits until strata zones no longer says it
  local end=$((SECONDS + 60))
  while [[ $("$strata" zones) == *$1* ]]; do
    ((SECONDS < end)) || { fail "a zone copies for ever"; exit 1; }
    sleep 0.2
  done
}

cp -r "$(dirname "$strata")/jobs" "$dir/jobs"
echo 'args: [--behind-bytes=256KiB]' >>"$dir/jobs/txserver.yaml"
up
"$strata" put City/Bern '{"canton": "BE"}' || fail "no write"
copied copying

said=$("$strata" zone stop zone-a -9 2>&1)
[[ $said == *warning* ]] && fail "two complete zones are left, but: $said"
text=$(head -c 75000 /dev/urandom | base64 -w0)
for i in 1 2 3 4; do "$strata" put "Blob/$i" "{\"text\": \"$text\"}" || fail "no write"; done
soon 'zone zone-a is still copying: 3 of 4 shards complete' zones
shows 'zone zone-a is still copying' shards
# This asks only zone-b, whose follower learns of a commit with the leader's next message.
soon 'warning: zone zone-a is still copying' status --zone zone-b

"$strata" zone stop zone-c
refuses 'zone-a is still copying' zone remove zone-b --yes
# A zone that runs reports its progress only now and then, so the four writes may have exceeded its
# allowance too. It copies then, and no later write can put it behind again.
said=$("$strata" zone remove zone-b --yes 2>&1) && fail "the last complete zone was removed: $said"
if [[ $said == *'zone-c is still copying'* ]]; then
  "$strata" zone start zone-c
  copied 'zone zone-c is still copying'
  "$strata" zone stop zone-c
  refuses 'zone-c does not answer' zone remove zone-b --yes
elif [[ $said != *'zone-c does not answer'* ]]; then
  fail "the refusal does not name zone-c: $said"
fi
shows 'warning: no other zone' machine maintenance m1 --zone zone-b
shows 'gets tasks again' machine uncordon m1 --zone zone-b
shows 'warning: no other zone' zone partition zone-b
"$strata" zone heal zone-b
"$strata" zone start zone-c
soon BE get City/Bern

rm -r "$STRATA_DIR/zone-a"
refuses 'strata zone remove zone-a' up
refuses 'strata zone remove zone-a' zone start zone-a

# The next zone becomes the first. Its txservers must not take the system for a new one.
shows 'zone zone-a is removed' zone remove zone-a --yes
shows /zone-b/groups/txserver names --zone zone-b
shows shard-4 shards add 1
up
soon 'shard-4 .*zone-a/txserver/0' shards
copied copying
"$strata" zone stop zone-b -9
soon BE get City/Bern --zone zone-a
exit "$failed"
