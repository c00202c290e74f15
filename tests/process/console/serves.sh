#!/usr/bin/env bash
# The console's server shows the tasks and the data of a real cluster, and gives other web sites nothing. This needs no browser.
#   serves.sh STRATA
set -euo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-console-XXXXXX")
export STRATA_DIR=$dir/cluster
trap '"$strata" down --kill >/dev/null; rm -rf "$dir"' EXIT

"$strata" up --machines 1 --datastore-port 0 --bigtable-port 0
"$strata" put City/Basel '{"people": 178000}' --project towns
console=$("$strata" console --where)

# answers STATUS PATTERN PATH [CURL'S FLAGS…]
answers() {
  local status
  status=$(curl --silent --show-error --noproxy '*' --max-time 30 --output "$dir/body" --write-out '%{http_code}' "${@:4}" "${console%/}$3")
  [ "$status" = "$1" ] && grep -qE -e "$2" "$dir/body" && return
  echo "FAILED: $3: expected $1 with $2, and got $status: $(head -c 2000 "$dir/body")"
  exit 1
}
answers 200 '<html' /
answers 200 'txserver/0' /targets
answers 200 '"job": *"queryserver"' /api/strata.clustermgr.v1.Cell/ListTasks --json '{}'
answers 200 178000 /api/google.datastore.v1.Datastore/RunQuery --json '{"projectId": "towns", "query": {"kind": [{"name": "City"}]}}'
answers 403 . /api/strata.clustermgr.v1.Cell/ListTasks --json '{}' --header 'Origin: http://other.example'
answers 404 . /api/strata.clustermgr.v1.Cell/SubmitJob --json '{}'
echo "the console serves"
