#!/usr/bin/env bash
# HAProxy, configured as docs/operate/load-balancer.md says, serves both APIs. It drops a host that it still reaches, but that is cut off from the cluster.
#   balancer.sh STRATA
. "$(dirname "$0")/story.sh"
PATH=$PATH:/usr/sbin
command -v haproxy >/dev/null || { echo "haproxy is not installed"; exit 77; }
story_begin 4

# Host 4 has HAProxy and the clients.
states() { curl -sf --noproxy '*' "http://$net.4:9000/;csv" | awk -F, '$2 ~ /^m/ {printf "%s ", $18 ":" $38}'; }
clients() { on 4 node "$here/balancer.js"; }
routes() { for i in 1 2; do on 3 ip route "$1" blackhole "$net.$i"; done; }

step "three machines"
on 1 "$strata" cluster init --advertise "$net.1" --no-limits
context_join 1 anna
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost -keyout tls.key -out roots.pem 2>/dev/null
"$strata" tls set localhost roots.pem tls.key
"$strata" credentials create --project shop --role admin web
for i in 2 3; do host_join $i "$("$strata" machine token)" --no-limits; done
sed -n '/^    defaults/,/^[^ ]/s/^    //p' "$here/../../docs/operate/load-balancer.md" | sed "s|/etc/haproxy|h1/credentials|; s/10\.0\.0\./$net./" >haproxy.cfg
printf 'frontend stats\n mode http\n bind :9000\n stats uri /\n' >>haproxy.cfg
on 4 haproxy -f haproxy.cfg -n 100 & disown
eventually whole
eventually says '^(UP:200 ){6}$' states

step "m3 is cut off from the other machines"
routes add
eventually says '^UP:200 UP:200 DOWN:503 UP:200 UP:200 DOWN' states
says "no shard's leader can be reached" curl -s --noproxy '*' --cacert h1/credentials/cell.pem "https://$net.3:8081/readyz"
clients

step "m3 returns"
routes del
eventually says '^(UP:200 ){3}' states
step "done"
