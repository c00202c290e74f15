#!/usr/bin/env bash
# The Helm chart and the manifest name the image of this version. The chart renders, and refuses
# values that cannot make a cluster. tests/kubernetes/chart.sh runs both on Kubernetes.
#   chart.sh VERSION
set -euo pipefail
cd "$(dirname "$(readlink -f "$0")")/../../../packages"
fail() { echo "FAILED: $*" >&2; exit 1; }
render() { helm template "$@" helm/strata 2>&1; }
says() { grep -qF -e "$1" <<<"$(render "${@:2}")" || fail "helm template ${*:2} lacks: $1"; }

grep -qx " *image: strata:$1" kubernetes.yaml || fail "kubernetes.yaml lacks the image strata:$1"
grep -qx "version: &version $1" helm/strata/Chart.yaml || fail "Chart.yaml lacks the version $1"
command -v helm >/dev/null || { echo "helm is not installed"; exit 77; }

helm lint --strict --quiet helm/strata --set prometheus.scrapeConfig=true,tls.secretName=own
says "image: \"strata:$1\"" db
says '"db.example.com db-strata.shop.svc ' db --namespace shop --set 'tls.names={db.example.com}'
says '["upgrade","5","--force"]' db --set 'replicas=5,jobs.upgradeFlags={--force}'
role=(--set 'serviceAccount.annotations.eks\.amazonaws\.com/role-arn=r')
says 'annotations: {"eks.amazonaws.com/role-arn":"r"}' db "${role[@]}" -s templates/access.yaml
says 'kind: ServiceAccount' db --set serviceAccount=null,extraVolumes=null # as values of 1.2.0 are
extra=(--set 'extraVolumes[0].name=more,extraVolumes[0].configMap.name=c'
  --set 'extraVolumeMounts[0].name=more,extraVolumeMounts[0].mountPath=/more')
says '{"configMap":{"name":"c"},"name":"more"}' db "${extra[@]}" -s templates/machines.yaml
[ "$(render db "${extra[@]}" | grep -c '"name":"more"')" = 3 ] ||
  fail "an extra volume is not mounted in just the two containers of a machine"
says 'args: [enter, "1.6.0"]' db --set offlineUpgradeTo=1.6.0
says 'a volume data of its own' db --set 'extraVolumes[0].name=data'
says '["strata-kubernetes","ready","8081"]' db --set readyWith=null
says '"ready","8081","8086"]' db --set 'readyWith={datastore,bigtable}'
says 'readyWith may list' db --set 'readyWith={spanner}'

# Argo CD creates the hooks before all else, so their pod may need only what is an earlier hook.
hooks=$(render db --set tls.secretName=own | awk -v RS='---\n' '/helm.sh\/hook/')
for wanted in 'serviceAccountName: db-strata-upgrade$' 'secretName: "own", optional: true' \
  'kind: ServiceAccount, name: db-strata-upgrade,'; do
  grep -q "$wanted" <<<"$hooks" || fail "the hooks lack: $wanted"
done
[ "$(grep -c '"helm.sh/hook-weight":"-1"' <<<"$hooks")" = 3 ] ||
  fail "the hook's ServiceAccount, Role and RoleBinding do not come before its Job"

says 'replicas must be at least 3' db --set replicas=2
says 'cannot name a cluster' my.db
says 'is too long' "$(printf 'a%.0s' {1..30})"
