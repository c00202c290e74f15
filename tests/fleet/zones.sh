#!/usr/bin/env bash
# Three cells with authorities of their own become the zones of one system. A client's key counts in all of them, also when the zone
# that made it is lost. A zone gets nothing of another but the transaction layer.   zones.sh STRATA
tests=$(readlink -f "$(dirname "$0")/..")
. "$(dirname "$0")/story.sh"
story_begin 3

step "a cell with data"
on 1 "$strata" cluster init --advertise "$net.1" --name north
context_join 1 anna
"$strata" credentials create --project shop web
cp h1/credentials/cell.pem roots.pem
load_start "$net.1"
writes_go_on

step "a second zone and a witness"
level=$(on 1 "$strata" upgrade status | grep -oP 'feature level \K\d+')
"$tests/support/other-version" "${strata%/bin/*}" "$dir/old" 0.9.0 --level $((level - 1))
on 2 "$dir/old/bin/strata" cluster init --advertise "$net.2" --name south --zone-of north
on 3 "$strata" cluster init --advertise "$net.3" --name tower --zone-of north --witness
context_join 3 anna
context_join 2 anna
refused 'north too' "$strata" zones connect south tower
refused "south has feature level $((level - 1))" "$strata" zones connect north south tower
on 2 "$strata" down --yes
on 2 "$strata" upgrade offline --yes
on 2 "$strata" up
"$strata" zones connect north south tower
voting() { "$strata" shards | tail -n +2 | tee shards && [ -s shards ] && ! grep -qvE '\(voter.*\(witness|\(witness.*\(voter' shards; }
eventually voting
eventually "$strata" --context tower status
[[ $("$strata" --context tower status) != *blockmaster* ]] || fail "the witness misses a blockmaster, though it needs none"
writes_go_on
load_stop
cp h2/credentials/cell.pem roots.pem
eventually client check "$net.2"
for shard in $(cut -d' ' -f1 shards); do # south can lead once it has copied everything
  eventually says "^$shard +south" "$strata" shards move "$shard" south/txserver/0
done
says made "$strata" --context north backup create "$dir/vault" # while the other zone leads

step "one zone's machine and administrator call each method of another zone"
node "$here/inner.js" zones "$strata" h2 h1/credentials config/strata/contexts/north/admin

step "a zone replaces its CA and its machine's key, and the zones go on replicating"
south() { "$strata" --context south "$@"; }
cp h1/credentials/cell.pem roots.pem
load_start "$net.1"
refused 'zone north does not trust the new CA' south ca rotate --timeout 2s
"$strata" zones connect north south tower
south ca rotate >/dev/null
on 2 "$strata" ca >/dev/null
south ca switch --yes >/dev/null
on 2 "$strata" ca >/dev/null
refused 'zone north still trusts both' south ca finish --timeout 2s
"$strata" zones connect north south tower
says 'has one CA' south ca finish
says revoked south machine rotate-key --all
writes_go_on
load_stop
cp h2/credentials/cell.pem roots.pem

step "the first zone is lost"
host_kill 1
load_start "$net.2"
writes_go_on
on 1 "$strata" up
load_stop
eventually client check "$net.1"

step "a key that one zone deletes is refused in the other"
says '^north/.* shop ' "$strata" --context south credentials list
"$strata" --context north credentials delete "$(node -p 'require("./web.json").private_key_id')"
eventually refused UNAUTHENTICATED client digest "$net.2"

step "a project is deleted with its keys of all zones, which needs a context for each"
for zone in north south tower; do "$strata" --context $zone credentials create --project blog blog-$zone; done
south put Post/1 '{}' --project blog
south table create posts --project blog
eventually says '^tower/.* blog ' "$strata" --context north credentials list
mv config/strata/contexts/tower tower-context
refused 'nothing has changed: zone tower: .* context' "$strata" --context north project delete blog --yes
mv tower-context config/strata/contexts/tower
says 'project blog is deleted' "$strata" --context north project delete blog --yes
for zone in north south tower; do ! "$strata" --context $zone credentials list | grep blog || fail "$zone has a key of the project"; done
! south project list | grep blog || fail "the project is left in south"

step "the first zone is lost for good, removed and replaced"
north_begin() {
  host_kill 1
  rm -rf h1 config/strata/contexts/north
  on 1 "$strata" cluster init --advertise "$net.1" --name north "$@"
  context_join 1 anna
}
north_begin
refused 'knows another zone of the name north' "$strata" zones connect north south tower
for zone in south tower; do "$strata" --context $zone zone remove north --yes; done
refused 'a system of their own' "$strata" zones connect north south tower
north_begin --zone-of tower
"$strata" zones connect north south tower
eventually voting
eventually says '^shard-0 +north' "$strata" shards move shard-0 north/txserver/0

step "a zone is given up"
for zone in north south; do "$strata" --context $zone zone remove tower --yes; done
eventually bash -c "! grep tower h1/credentials/roster h2/credentials/roster"
! "$strata" shards | grep tower || fail "the witness is still a member"
