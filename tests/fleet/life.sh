#!/usr/bin/env bash
# The life of a cell on five hosts, as docs/operate/cluster.md tells it. Google's client writes all the while, and no acknowledged write is lost.
#   life.sh STRATA
. "$(dirname "$0")/story.sh"
story_begin 5
all=$(seq -f "$net.%g" 5)

# Each host has the packages in a root of its own, and runs them as a user without rights. Its service waits until it is in a cell.
for version in 1 2; do "$here/../support/other-version" "$(dirname "$strata")/.." "v$version" "9.$version.0" --deb; done
chmod 755 .
on() { STRATA_DIR=$dir/h$1 ip netns exec "$space$1" setpriv --reuid nobody --regid nogroup --clear-groups "$dir/root$1/usr/bin/strata" "${@:3}"; }
boot() { on "$1" "$strata" machine-init >>"h$1.log" 2>&1 & disown; }
host_new() {
  host_kill "$1"
  rm -rf "h$1" "h$1.log" "root$1"
  for package in v1/*.deb; do dpkg-deb --extract "$package" "root$1"; done
  install -d -m 700 -o nobody "h$1"
  boot "$1"
  eventually grep -q 'waiting for strata cluster init' "h$1.log"
}
cell_begin() {
  on 1 "$strata" cluster init --advertise "$net.1" --name "$1" "${@:2}"
  context_join 1 anna
  rm -f web.json
  "$strata" credentials create --project shop web
  cp "config/strata/contexts/$1/admin/cell.pem" roots.pem
}
master_host() { "$strata" masters | awk '/:7340 .* leader /{print substr($2, 2)}'; }
masters_together() { [ "$("$strata" masters | grep -owE 'm[0-9]' | sort -u | wc -l)" = 3 ] || fail "the masters are apart: $("$strata" masters)"; }
shards_use() { [ "$("$strata" shards | grep -oE 'txserver/[0-9]+' | sort -u | wc -l)" -ge "$1" ]; }

step "init"
for i in 1 2 3 4 5; do host_new $i; done
cell_begin prod
load_start $all
writes_go_on

step "four machines join; the cell gives itself three masters of each kind"
for i in 2 3 4 5; do host_join $i "$("$strata" machine token)"; done
eventually whole
[ "$(ls h*/credentials/authority.key | wc -l)" = 3 ] || fail "the authority's key is on $(ls h*/credentials/authority.key)"
refused 'stops only what runs on this host' on 2 "$strata" down
writes_go_on

step "a command spreads the shards to five txservers, which so light a load would not"
"$strata" shards servers 5
eventually shards_use 5
"$strata" shards servers auto
eventually whole
writes_go_on

step "the host where the cell began burns, and is replaced"
host_new 1
writes_go_on
host_join 1 "$("$strata" machine replace m1 --yes)"
eventually whole
masters_together
writes_go_on

leader=$(master_host)
step "the cable of m$leader, which leads, is cut and mended"
host_cut "$leader"
eventually says "m$leader .* silent" "$strata" machine list
writes_go_on
host_mend "$leader"
eventually whole

leader=$(master_host)
step "m$leader, which leads, is drained and forgotten"
says "m$leader is empty" "$strata" machine drain "m$leader"
eventually test ! -e "h$leader/credentials/authority.key"
says 'locked out' "$strata" machine forget "m$leader" --yes
eventually refused "m$leader is not on the roster" on "$leader" "$strata" status
host_kill "$leader"
eventually whole
masters_together
writes_go_on

step "an upgrade"
says 'version 9.2.0.*upgrade finish keeps it' "$strata" upgrade v2/strata-9*.deb --watch 0
writes_go_on

step "a power cut everywhere: the machines come back with the new version"
for i in 1 2 3 4 5; do host_kill $i; done
for i in 1 2 3 4 5; do [ $i = "$leader" ] || boot $i; done
eventually whole
writes_go_on

step "the cell makes backups by itself"
install -d -o nobody nightly
"$strata" backup schedule "$dir/nightly" --machine any
eventually says 'last good +2' "$strata" backup schedule
"$strata" backup schedule off

step "back to the old version"
says 'version 9.2.0.*upgrade finish keeps it' "$strata" upgrade status
says 'version 9.1.0, feature level [0-9]+$' "$strata" upgrade rollback
writes_go_on

step "a backup; everything is destroyed; a new cell gets it back"
load_stop
client check $all
before=$(client digest $all)
"$strata" backup create "$dir/vault"
for i in 2 3 4 5; do host_kill $i; rm -rf "h$i"; done
host_new 1
cell_begin again
"$strata" backup restore "$dir/vault"
says "^$before\$" client digest "$net.1"
step "the same: $before"
