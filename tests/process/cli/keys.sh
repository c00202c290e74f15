#!/usr/bin/env bash
# A key of a client is in one file, which only its owner can read and nothing overwrites. The cell knows it until it is deleted.
#   keys.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-keys-XXXXXX")
export STRATA_DIR=$dir/cell
. "$(dirname "$0")/expect.sh"
cd "$dir" || exit 1
mkdir jobs
"$strata" up --machines 1 --jobs "$dir/jobs" --datastore-port 0 --bigtable-port 0 || { echo "no cell"; exit 1; }

shows 'wrote web.json: writer of shop' credentials create --project shop web
[ "$(stat -c %a web.json)" = 600 ] || fail "others can read the file: $(ls -l web.json)"
grep -q '"token_uri": "https://127.0.0.1:[0-9]*/token"' web.json || fail "no token_uri"
id=$(sed -n 's/.*"private_key_id": "\(.*\)".*/\1/p' web.json)
shows "$id web@shop.iam.gserviceaccount.com shop writer" credentials list

cp web.json before
"$strata" credentials create --project shop web 2>/dev/null && fail "a second key of this name was made"
cmp before web.json || fail "the first one was overwritten"
[ "$("$strata" credentials list | grep -c shop)" = 1 ] || fail "the cell knows a key that nobody has"

shows '"token_uri": "https://ds.example/token"' credentials create --project '*' --role admin --expires 90d --token-uri https://ds.example/token -
shows 'admin@all-projects.iam.gserviceaccount.com * admin' credentials list
[ "$("$strata" credentials list | grep -c never)" = 1 ] || fail "only the first key never expires: $("$strata" credentials list)"

"$strata" credentials delete "$id" || fail "delete: exit value $?"
"$strata" credentials list | grep -q "$id" && fail "the deleted key is there"
"$strata" credentials delete "$id" 2>/dev/null && fail "it was deleted twice"
exit $failed
