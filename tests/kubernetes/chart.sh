#!/usr/bin/env bash
# On a real Kubernetes, the Helm chart installs, grows, loses a pod and a volume, shrinks, upgrades
# and rolls back under load, and no acknowledged write is lost. It never founds a second cluster.
#   chart.sh BUILD [STEP…]     run by hand; it needs helm, prometheus, tini, and what ./node needs
set -euo pipefail
here=$(dirname "$(readlink -f "$0")") build=$(readlink -f "$1")
if [ "$(hostname)" != node ] || [ "${KUBECONFIG:-}" != "$PWD/config" ]; then
  dir=$(mktemp -d)
  trap '[ -n "${KEEP:-}" ] && echo "kept: $dir" || rm -rf "$dir"' EXIT
  "$here/node" "$dir" "$here/chart.sh" "$build" "${@:2}"
  exit
fi
. "$here/images.sh"
readonly SERVICE=strata.db.svc.cluster.local CHART=$repo/packages/helm/strata
export NODE_PATH=$repo/tests/clients/node_modules NODE_NO_WARNINGS=1 METADATA_SERVER_DETECTION=none
export GOOGLE_APPLICATION_CREDENTIALS=$PWD/web.json GRPC_DEFAULT_SSL_ROOTS_FILE_PATH=$PWD/ca.crt

fail() { echo "FAILED: $*" >&2; kubectl get pods >&2; exit 1; }
eventually() {
  local until=$((SECONDS + 300)) text
  until text=$("$@" 2>&1); do
    ((SECONDS < until)) || fail "$*: $text"
    sleep 2
  done
}
has() { "${@:2}" 2>&1 | grep -E -e "$1" >/dev/null; }
says() { has "$@" || fail "${*:2} does not say: $1"; }
refused() {
  local text
  if text=$("${@:2}" 2>&1); then fail "${*:2} succeeds"; fi
  says "$1" echo "$text"
}

strata() { kubectl exec strata-0 -- strata "$@"; }
change() {
  helm upgrade strata "$CHART" --reset-then-reuse-values --wait --timeout 15m "$@" >/dev/null
}
ca_read() { kubectl get configmap strata-ca -o 'jsonpath={.data.ca\.crt}'; }
verifies() { openssl s_client -connect "$SERVICE:$1" -servername "$2" -verify_hostname "$2" \
  -CAfile ca.crt -verify_return_error </dev/null >/dev/null 2>&1; }

# whole COUNT: so many pods are ready machines of a healthy cluster, with six voters.
whole() {
  kubectl wait statefulset/strata --for "jsonpath={.status.readyReplicas}=$1" --timeout 0 &&
    strata status && (($(strata machine list | grep -c ' on ') == $1)) &&
    (($(strata masters | grep -cE ' (leader|voter) .* answers') == 6))
}

acked_over() { (($(wc -l <acked) > $1)); }
writes_go_on() {
  eventually acked_over $(($(wc -l <acked) + 20))
  awk -v from="$acked_seen" 'NR > from && $2 - last > most {most = $2 - last} {last = $2}
    END {printf "        %d writes so far; longest pause %.1f s\n", NR, most / 1000}' acked
  acked_seen=$(wc -l <acked)
}

# ---- the steps ----

prepare() {
  local i
  base_make "$build/bin"
  image_make "$build" 9.0.0
  image_make "$build" 9.1.0
  image_make "$build" 9.0.1 --ends tabletserver
  kubectl create namespace db
  kubectl label namespace db pod-security.kubernetes.io/enforce=restricted
  kubectl config set-context --current --namespace db
  for i in $(seq 12); do
    mkdir -p "volumes/$i"
    kubectl create -f - <<TXT
{ "apiVersion": "v1", "kind": "PersistentVolume", "metadata": { "name": "v$i" }, "spec": {
  "capacity": { "storage": "100Gi" }, "accessModes": ["ReadWriteOnce"],
  "local": { "path": "$PWD/volumes/$i" }, "nodeAffinity": { "required": { "nodeSelectorTerms": [
    { "matchExpressions": [{ "key": "kubernetes.io/hostname", "operator": "Exists" }] }] } } } }
TXT
  done
  cat >values.yaml <<TXT
image: { tag: 9.0.0 }
spreadBy: ""
minReadySeconds: 10
resources: { requests: { cpu: 400m, memory: 1Gi } }
jobs: { upgradeFlags: [--timeout, 2m, --watch, 3s] }
serviceAccount: { annotations: { example.com/role: backups } }
extraVolumes: [{ name: more, configMap: { name: kube-root-ca.crt } }]
extraVolumeMounts: [{ name: more, mountPath: /mnt/more }]
TXT
} >/dev/null

# As Argo CD begins a first sync: with the hooks alone, before the Secret of `tls` exists too.
first_sync() {
  helm template strata "$CHART" -f values.yaml --set tls.secretName=later |
    awk -v RS='---\n' '/helm.sh\/hook/ {print "---\n" $0}' >hooks.yaml
  kubectl apply -f hooks.yaml
  kubectl wait job/strata-upgrade --for condition=Complete --timeout 3m
  says 'no cluster to upgrade yet' kubectl logs job/strata-upgrade
  kubectl delete -f hooks.yaml
} >/dev/null

install() {
  local name
  helm install strata "$CHART" -f values.yaml --wait --timeout 15m >/dev/null
  eventually whole 3
  says '/2000m +[0-9]+M/3840M' strata status
  strata credentials create --project shop - >web.json
  ca_read >ca.crt
  for name in strata strata.db strata.db.svc $SERVICE; do
    { verifies 443 "$name" && verifies 8086 "$name"; } || fail "no certificate for $name"
  done
  mkdir context
  kubectl get secret strata-admin -o 'jsonpath={.data.context\.tar\.gz}' | base64 -d | tar -xzC context
  says '^helm ' "$build/bin/strata" --dir context admin list
  refused 'No such file' kubectl exec strata-1 -- ls /var/run/secrets/kubernetes.io
  says ca.crt kubectl exec strata-1 -- ls /mnt/more
  says 'example.com/role: backups' kubectl get serviceaccount strata -o yaml
}

targets_up() {
  curl -s 127.0.0.1:9090/api/v1/targets |
    jq -e '[.data.activeTargets[].health] | length > 20 and all(. == "up")'
}

scrape() {
  kubectl get secret strata-monitor -o 'jsonpath={.data.token}' | base64 -d >token
  cat >prometheus.yml <<TXT
scrape_configs:
  - job_name: strata
    scheme: https
    scrape_interval: 10s
    authorization: &token { type: Bearer, credentials_file: token }
    tls_config: &tls { ca_file: ca.crt }
    http_sd_configs:
      - url: https://strata-0.strata-machines.db.svc.cluster.local:7339/targets
        authorization: *token
        tls_config: *tls
TXT
  prometheus --config.file prometheus.yml --storage.tsdb.path tsdb 2>prometheus.log &
  eventually targets_up
  kill $!
}

grow() {
  change --set replicas=4
  eventually whole 4
}

evict() {
  echo "{\"apiVersion\": \"policy/v1\", \"kind\": \"Eviction\", \"metadata\": {\"name\": \"$1\"}}" |
    kubectl create --raw "/api/v1/namespaces/db/pods/$1/eviction" -f -
}

lose_pod() {
  local id
  id=$(kubectl get pod strata-1 -o 'jsonpath={.status.containerStatuses[0].containerID}')
  ctr --namespace k8s.io tasks kill --all --signal KILL "${id#*//}"
  kubectl delete pod strata-1 --now >/dev/null
  refused 'disruption budget' evict strata-2
  eventually whole 4
}

volume_delete() {
  kubectl delete pvc "data-$1" --wait=false
  kubectl delete pod "$1" --now --ignore-not-found
  kubectl wait "pvc/data-$1" --for delete --timeout 20s || true # its successor may have the name
} >/dev/null 2>&1

lose_volume() {
  volume_delete strata-0
  eventually whole 3
  says 'is forgotten' kubectl logs strata-0 -c enter
  ca_read | cmp - ca.crt
}

shrink() {
  refused 'pre-upgrade hooks failed' change --set replicas=3
  says 'strata-3 is still a machine' kubectl logs job/strata-upgrade
  kubectl exec strata-0 -- strata-kubernetes remove strata-3 >/dev/null 2>&1
  change --set replicas=3
  kubectl delete pvc data-strata-3 >/dev/null
  eventually whole 3
}

runs() { eventually whole 3 && says "^version $1, feature level [0-9]+$2$" strata upgrade status; }

upgrade_broken() {
  refused 'pre-upgrade hooks failed' change --set image.tag=9.0.1
  says 'the cluster is back at 9.0.0' kubectl logs job/strata-upgrade
  runs 9.0.0 ''
}

upgrade() {
  change --set image.tag=9.1.0
  runs 9.1.0 '; .* rollback returns to 9.0.0'
}

# Without a revision Helm takes the previous one, even if that one failed.
rollback() {
  local revision
  revision=$(helm history strata -o json | jq 'map(select(.status == "superseded"))[-1].revision')
  helm rollback strata "$revision" --wait --timeout 15m >/dev/null
  runs 9.0.0 ''
}

finish() {
  strata upgrade finish >/dev/null
  runs 9.1.0 ''
}

renewal_run() {
  kubectl create job "$1" --from cronjob/strata-renew
  kubectl wait "job/$1" --for condition=Complete --timeout 3m
} >/dev/null

renew() {
  local before
  before=$(strata tls)
  renewal_run renew
  [ "$(strata tls)" != "$before" ] || fail "the certificate is the same"
  ca_read | cmp - ca.crt
}

rotate_ca() {
  says 'trust both CAs' strata ca rotate
  renewal_run rotated
  says 'ca finish' strata ca switch --yes
  renewal_run switched
  says 'has one CA' strata ca finish
  renewal_run finished
  ! ca_read | cmp -s - ca.crt || fail "ca.crt has the old CA"
}

reinstall() {
  helm uninstall strata --wait --cascade foreground >/dev/null
  helm install strata "$CHART" -f values.yaml --set image.tag=9.1.0 --wait --timeout 15m >/dev/null
  eventually whole 3
  ca_read >ca.crt
}

# Without the Secret and its own volume, the first pod must wait for an administrator.
lose_secret() {
  local address token
  helm uninstall strata --wait --cascade foreground >/dev/null
  volume_delete strata-0
  openssl req -x509 -newkey rsa:2048 -noenc -keyout own.key -out own.crt -subj /CN=own \
    -addext subjectAltName=DNS:$SERVICE 2>/dev/null
  kubectl create secret tls own --cert own.crt --key own.key >/dev/null
  helm install strata "$CHART" -f values.yaml --set image.tag=9.1.0 \
    --set "tls.secretName=own,tls.names={$SERVICE}" >/dev/null
  kubectl wait pod/strata-{1,2} --for condition=Ready --timeout 5m >/dev/null
  says 'waiting for a context' kubectl logs strata-0 -c enter
  refused 'No such file' kubectl exec strata-0 -c enter -- ls cell.json
  kubectl exec strata-1 -- strata admin recover rescuer >/dev/null
  kubectl exec strata-1 -- strata machine replace strata-0 --yes >invitation
  read -r _ _ _ address token _ < <(grep '^strata machine join' invitation)
  kubectl exec strata-0 -c enter -- strata machine join "$address" "$token" --machine strata-0 \
    --advertise strata-0.strata-machines.db.svc.cluster.local >/dev/null
  eventually whole 3
  cp own.crt ca.crt
  verifies 8081 $SERVICE || fail "the certificate is not that of the Secret"
}

manifest() {
  local i address token
  kubectl create namespace plain
  kubectl label namespace plain pod-security.kubernetes.io/enforce=restricted
  helm uninstall strata --wait --cascade foreground
  kubectl config set-context --current --namespace plain
  sed 's/image: strata:.*/image: strata:9.0.0/; /affinity:/,/topologyKey/d
    s/resources: { limits/resources: { requests: { cpu: 400m, memory: 1Gi }, limits/' \
    "$repo/packages/kubernetes.yaml" | kubectl apply -f -
  for i in 0 1 2; do eventually kubectl exec "strata-$i" -- strata --version; done
  refused 'port 8081 does not serve' kubectl exec strata-0 -- strata-kubernetes ready
  strata cluster init --advertise strata-0.strata-machines
  for i in 1 2; do
    read -r _ _ _ address token _ < <(strata machine token | grep '^strata ')
    kubectl exec "strata-$i" -- strata machine join "$address" "$token" --machine "m$((i + 1))" \
      --advertise "strata-$i.strata-machines"
  done
  eventually whole 3
} >/dev/null

steps=("${@:2}") load=
((${#steps[@]})) || steps=(prepare first_sync install load_start scrape grow lose_pod shrink
  lose_volume upgrade_broken upgrade rollback upgrade finish renew rotate_ca load_stop check
  reinstall check lose_secret check manifest)
load_start() {
  touch acked
  acked_seen=$(($(wc -l <acked) + 1))
  node "$repo/tests/fleet/load.js" write acked $SERVICE &
  load=$!
}
load_stop() { kill "$load"; load=; }
check() { node "$repo/tests/fleet/load.js" check acked $SERVICE; }
trap '[ -z "$load" ] || load_stop' EXIT

for step in "${steps[@]}"; do
  printf '%4d s  %s\n' $SECONDS "$step"
  "$step"
  [ -z "$load" ] || writes_go_on
done
printf '%4d s  passed\n' $SECONDS
