#!/usr/bin/env bash
# A secured cluster with its clustermasters' state in an etcd that demands client certificates. Only
# machines with a clustermaster have the key, it can be renewed, the cluster outlives its first
# machine, and no other cluster gets its prefix. The story "life" runs all jobs under load, adds a
# drain, an expired certificate and an upgrade, and takes minutes, so it is run by hand.
#   etcd.sh STRATA [life]
# shellcheck disable=SC2317 # the functions are called through must, eventually and $strata
set -uo pipefail
here=$(dirname "$(readlink -f "$0")") program=$(readlink -f "$1") story=${2:-}
dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-etcd-XXXXXX") strata=$program etcd_pid='' load=''
unset endpoints ca cert key address
# shellcheck source=tests/process/cli/expect.sh
. "$here/../process/cli/expect.sh"
# shellcheck source=tests/fleet/hosts.sh
. "$here/hosts.sh"
trap '{ kill -9 $etcd_pid $load; wait; } 2>/dev/null; hosts_remove; [ -n "${KEEP:-}" ] || rm -rf "$dir"' EXIT
hosts_make 5 || { echo "network namespaces are not permitted here"; exit 77; }
cd "$dir" || exit 1

step() { echo "$SECONDS s: $*"; }
must() { "$@" || { fail "$*"; exit 1; }; }
eventually() {
  local end=$((SECONDS + 90))
  until "$@" >last 2>&1; do
    ((SECONDS < end)) || { fail "never: $*: $(cat last)"; exit 1; }
    sleep 0.3
  done
}
# From here on, "$strata" runs on this host.
use() { host=$1 strata=strata_there; }
strata_there() { on "$host" "$program" "$@"; }
join() { strata=$program must host_join "$1" "$(strata_there machine token)" --no-limits; }
has_key() { grep -aqF "$(sed -n 2p "$2.key")" "h$1/credentials/etcd"; }
masters_are() {
  [ "$(strata_there masters | awk '/ (leader|standby)$/ { printf "%s ", $2 }')" = "$* " ] &&
    strata_there status
}

new_key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)
ca_make() { openssl req -x509 "${new_key[@]}" -subj "/CN=$1" -keyout "$1.key" -out "$1.pem"; }
# issue NAME CA [DAYS]
issue() {
  openssl req "${new_key[@]}" -subj "/CN=$1" -keyout "$1.key" |
    openssl x509 -req -CA "$2.pem" -CAkey "$2.key" -days "${3:-90}" -out "$1.pem" \
      -extfile <(echo "subjectAltName=IP:$net.254")
}
# etcd_start CA: restarts etcd, which then trusts the clients of this CA only.
etcd_start() {
  [ -z "$etcd_pid" ] || { kill -9 "$etcd_pid"; wait "$etcd_pid"; } 2>/dev/null
  setpriv --pdeathsig KILL /usr/bin/etcd --data-dir etcd --listen-client-urls "https://$etcd" \
    --advertise-client-urls "https://$etcd" --listen-peer-urls "http://$net.254:0" \
    --cert-file server.pem --key-file server.key --client-cert-auth --trusted-ca-file "$1.pem" \
    --enable-grpc-gateway=false --logger zap >>etcd.log 2>&1 &
  etcd_pid=$!
  eventually bash -c ": </dev/tcp/${etcd/://}"
}
etcd=$net.254:23790
{
  ca_make ca && ca_make ca2 && ca_make ca3 && issue server ca && issue first ca &&
    issue expired ca 0 && issue second ca2 && issue third ca3
} 2>openssl.log || { cat openssl.log; exit 1; }
cat ca.pem ca2.pem >both.pem
etcd_start both
mkdir jobs
# The variables endpoints, ca, cert, key and address replace the right values.
init() {
  local jobs=(--jobs jobs)
  [ "$story$host" != life1 ] || jobs=()
  strata_there cluster init --advertise "${address:-$net.$host}" --no-limits "${jobs[@]}" \
    --etcd "${endpoints:-$etcd}" --etcd-ca "${ca:-ca.pem}" --etcd-cert "${cert:-first.pem}" \
    --etcd-key "${key:-first.key}" "$@"
}
init_refuses() { strata=init refuses "$@"; }

step "bad input leaves no cluster, and no claim on the prefix"
use 1
refuses 'needs all of' cluster init --advertise "$net.1" --etcd "$etcd"
endpoints=http://$etcd init_refuses 'neither HOST:PORT'
init_refuses '--etcd-prefix: must be' --etcd-prefix 'a b'
ca=ca.key init_refuses 'has no certificate'
key=second.key init_refuses 'is not the key of'
eventually sh -c '! openssl x509 -checkend 0 -in expired.pem'
cert=expired.pem key=expired.key init_refuses 'has expired'
ca=ca3.pem init_refuses 'a certificate of --etcd-ca'
address=$net.99 init_refuses 'no such address' --etcd-prefix prod
[ ! -e h1/cell.json ] || fail "a cluster was made"

step "three machines"
printf '\xef\xbb\xbf%s' "$(sed 's/$/\r/' ca.pem)" >windows.pem
ca=windows.pem endpoints=https://$etcd must init --etcd-prefix prod
join 2
join 3
eventually masters_are m1 m2 m3
join 4
for i in 1 2 3; do must has_key $i first; done
grep -rqF "$(sed -n 2p first.key)" h4 h1/admin etcd && fail "the key is where no clustermaster is"
[ -z "$(find h? -path '*/machines/*/master*/segment-*')" ] || fail "a clustermaster has a log"
strata_there admin token anna | awk '/^strata /{ print $4, $5 }' >invitation
# shellcheck disable=SC2046 # two words
must "$program" context join $(cat invitation)
if [ "$story" = life ]; then
  export NODE_PATH=$here/../clients/node_modules NODE_NO_WARNINGS=1 DATASTORE=$net.2:8081 \
    BIGTABLE=$net.2:8086 GOOGLE_APPLICATION_CREDENTIALS=$dir/web.json \
    GRPC_DEFAULT_SSL_ROOTS_FILE_PATH=$dir/h2/credentials/cell.pem
  must strata_there credentials create --project shop --role admin web
  eventually strata_there status
  node "$here/../process/cli/recover_load.js" write acked &
  load=$!
  eventually test -s acked
fi

step "another cluster gets another prefix"
use 5
init_refuses "another cluster's state below /strata/prod/" --etcd-prefix prod
init_refuses "another cluster's state below /strata/prod/" --etcd-prefix prod --name other
must init
eventually masters_are m1
shows "$net.5:7340 m1 leader" masters
host_kill 5
rm -r h5

step "the client certificate is renewed"
use 4
refuses 'only machines with a clustermaster' masters etcd
use 2
refuses "Strata's own" masters etcd --etcd-cert h2/credentials/own.pem \
  --etcd-key h2/credentials/own.key
refuses 'trust --etcd-cert' masters etcd --etcd-cert third.pem --etcd-key third.key
must has_key 2 first
shows "$etcd/prod" masters etcd --etcd-cert second.pem --etcd-key second.key
for i in 1 2 3; do eventually has_key $i second; done
etcd_start ca2
eventually masters_are m1 m2 m3

step "the first machine is lost, and m4 gets its clustermaster"
host_kill 1
replace=(machine replace m1 --yes)
[ "$story" = life ] || replace+=(--lose-data) # without jobs, no blockmaster can say that it has none
eventually "$program" "${replace[@]}"
eventually masters_are m2 m3 m4
must has_key 4 second
[ "$story" = life ] || exit "$failed"

step "m3 is drained"
strata=$program must host_join 5 "$("$program" machine token)" --no-limits
must "$program" machine drain m3
eventually masters_are m2 m4 m5
grep -rqF "$(sed -n 2p second.key)" h3 && fail "m3 has kept the key"
must "$program" machine forget m3 --yes
host_kill 3

step "etcd refuses the certificate before it is renewed"
etcd_start ca3
refuses 'no clustermaster answers' status
shows "$etcd/prod" masters etcd --etcd-cert third.pem --etcd-key third.key
eventually masters_are m2 m4 m5

step "an upgrade"
must "$here/../support/other-version" "$(dirname "$program")/.." next 9.9.9
must "$program" upgrade "$dir/next/bin"
eventually masters_are m2 m4 m5
kill "$load"
must node "$here/../process/cli/recover_load.js" check acked
exit "$failed"
