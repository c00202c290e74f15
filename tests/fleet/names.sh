#!/usr/bin/env bash
# Machines that the cell knows by DNS names may come back at other addresses, as pods do on Kubernetes.   names.sh STRATA
if [ -z "${OWN_MOUNTS:-}" ]; then # for a file of hosts that only this test sees
  unshare --mount true 2>/dev/null || exit 77
  OWN_MOUNTS=1 exec unshare --mount "$0" "$@"
fi
. "$(dirname "$0")/story.sh"
story_begin 3
for i in 1 2 3; do echo "$net.$i pod$i.strata.test"; done >hosts
# Only the first name has addresses of both families, so a resolver might ask DNS about the others.
if hosts_add_ipv6; then echo "$net6::1 pod1.strata.test" >>hosts; fi
node -e "dgram.createSocket('udp4').bind(53, '$net.254')" & # It never answers.
echo "nameserver $net.254" >resolv.conf
mount --bind hosts /etc/hosts
mount --bind resolv.conf /etc/resolv.conf

on 1 "$strata" cluster init --advertise pod1.strata.test
context_join 1 anna
for i in 2 3; do on $i "$strata" $("$strata" machine token | sed -n "s/NAME/m$i/; s/ITS_ADDRESS/pod$i.strata.test/; s/^strata //p"); done
eventually whole
for address in $(awk '/pod1/ {print $1}' hosts); do : <"/dev/tcp/$address/7340"; done
"$strata" credentials create --project shop web
cp h1/credentials/cell.pem roots.pem
load_start pod{1,2,3}.strata.test
writes_go_on

for i in 1 2; do
  step "m$i moves"
  host_kill $i
  ip -n "$space$i" addr flush dev eth0 # The IPv6 address stays in the hosts file, and is silent.
  ip -n "$space$i" addr add "$net.10$i/24" dev eth0
  echo "$(sed "s/^$net.$i /$net.10$i /" hosts)" >hosts
  on $i "$strata" up
  eventually whole
  writes_go_on
done
load_stop
client check pod1.strata.test
