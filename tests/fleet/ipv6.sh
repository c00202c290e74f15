#!/usr/bin/env bash
# A secured cluster of three hosts without any IPv4 address forms, restarts, and survives the loss of one.   ipv6.sh STRATA
# shellcheck source=tests/fleet/story.sh
. "$(dirname "$0")/story.sh"
story_begin 3
hosts_add_ipv6 || { echo "this kernel has no IPv6"; exit 77; }
for i in 1 2 3; do on $i sh -ec 'ip -4 addr flush dev eth0; ip -4 addr flush dev lo'; done
join() { on "$1" "$strata" machine join "[$net6::1]:7340" "$("$strata" machine token | grep -o 'strata-join[^ ]*')" --machine "m$1" --advertise "$2"; }

for bad in :: fe80::1 "[$net6::2]:7340" "[$net.2]"; do refused 'must be the IP address' on 2 "$strata" cluster init --advertise "$bad"; done
refused 'this host has no such address' on 2 "$strata" cluster init --advertise "$net6::1"
refused '127.0.0.1: this host has no such address' on 1 "$strata" up --dir local

step "the cluster forms, however its addresses are spelled"
on 1 "$strata" cluster init --advertise "$net6::1"
context_join 1 anna
join 2 "[$net6::2]"
join 3 "${net6^^}:0::0003"
eventually whole
says "m3 .*\[$net6::3\]" "$strata" machine list
[ "$(on 3 ss -Hltn | awk '{sub(/:[0-9]+$/, "", $4); print $4}' | sort -u)" = "[$net6::3]" ] || fail "m3 listens elsewhere: $(on 3 ss -ltn)"
says "\[$net6::2\]:7339" curl -fsS --noproxy '*' --cacert h1/credentials/cell.pem -H "Authorization: Bearer $("$strata" monitor create m)" "https://[$net6::3]:7339/targets"
on 1 "$strata" console >console.log 2>&1 &
eventually grep -F 'http://[::1]:' console.log
"$strata" credentials create --project shop web
cp h1/credentials/cell.pem roots.pem
load_start "[$net6::"{1,2,3}"]"
writes_go_on

step "all hosts lose power"
for i in 1 2 3; do host_kill $i; done
starts=()
for i in 1 2 3; do on $i "$strata" up & starts+=($!); done
for start in "${starts[@]}"; do wait "$start"; done
eventually whole
writes_go_on

step "m1 is lost"
host_cut 1
host_kill 1
writes_go_on
load_stop
client check "[$net6::2]"
