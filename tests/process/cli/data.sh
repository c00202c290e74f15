#!/usr/bin/env bash
# What a person types to look at data shows what is stored, in words or as JSON, and a mistake is named.   data.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-data-XXXXXX")
export STRATA_DIR=$dir/cell DATASTORE_PROJECT_ID=p
. "$(dirname "$0")/expect.sh"

"$strata" up --machines 1 --datastore-port 0 --bigtable-port 0 || { echo "no cell"; exit 1; }
ln -s cell "$dir/a link"
for path in "$dir/cell/" "$dir/cell/../cell" "$dir/a link"; do shows queryserver/0 ps queryserver/0 --dir "$path"; done
[ "$(eval "$("$strata" env --dir "$dir/a link")" && echo "$STRATA_DIR")" = "$dir/a link" ] || fail "env with a space"
shows --project help gql
refuses 'is not a task' why txserver/4294967296
[ -z "$("$strata" gql 'SELECT * FROM City' 2>&1 >/dev/null)" ] || fail "the first query of a new cluster has a note"
"$strata" put City/Basel '{"people": 178000, "tags": ["Rhine", "old"], "founded": null}' || fail put
"$strata" put City/Bern '{"people": 134000, "tags": ["Aare"], "lat": 46.9}' || fail put
"$strata" put City/Bern/Street/7 '{"name": "Marktgasse"}' || fail "put with an ancestor"
shows 178000 get City/Basel
shows Marktgasse get City/Bern/Street/7
DATASTORE_PROJECT_ID= GOOGLE_CLOUD_PROJECT=p shows 178000 get City/Basel
shows 'City/Bern 134000' gql 'SELECT people FROM City ORDER BY people LIMIT 1'
shows '"people": 178000' gql "SELECT * FROM City WHERE tags = 'Rhine'" --json
shows 'shard-0 txserver/0 m1' shards
shows '{"n": 2}' gql 'SELECT COUNT(*) AS n FROM City' --json
shows 2 gql 'SELECT COUNT(*) FROM City'
shows City/Bern gql "SELECT * FROM City WHERE tags = 'Aare' ORDER BY lat" --without-index
shows 134000 gql "SELECT SUM(people) FROM City WHERE tags = 'Aare'" --without-index
shows '(tags ASC, __name__ ASC) filtered and sorted in memory, for lack of this index: - kind: City properties: - name: tags - name: lat results: 0 index entries read: 1 entities read: 1' \
  gql "SELECT * FROM City WHERE tags = 'old' ORDER BY lat" --without-index --explain
shows '"index_entries_scanned":"2"' gql 'SELECT COUNT(*) FROM City' --explain --json
"$strata" index yaml | grep -q 'kind:' && fail "--without-index has made an index"
shows City/Basel gql "SELECT * FROM City WHERE tags = 'old' ORDER BY people DESC"
"$strata" index yaml >"$dir/index.yaml"
grep -q 'direction: desc' "$dir/index.yaml" || fail "the index that a query got is not in $(cat "$dir/index.yaml")"
shows existed index load "$dir/index.yaml"
printf '%s\n' '<datastore-indexes>' '<datastore-index kind="K"><property name="a"/></datastore-index>' \
  '<datastore-index kind="K"><property name="a"/><property name="b"/></datastore-index>' '</datastore-indexes>' >"$dir/indexes.xml"
shows 'K a, b no ready added' index load "$dir/indexes.xml" --project xml
shows 'line 2: skipped an index' index load "$dir/indexes.xml" --project xml
printf '%s\n' 'indexes:' '- kind: K' '  properties:' '  - name: "a\x0ab"' '  - name: c' '  - name: "No"' '  - name: "1"' >"$dir/lines.yaml"
shows added index load "$dir/lines.yaml" --project lines
"$strata" index yaml --project lines | diff - "$dir/lines.yaml" || fail "a name does not come back as a string"
"$strata" delete City/Bern City/Basel || fail delete
refuses City/Bern get City/Bern
shows Marktgasse get City/Bern/Street/7
refuses 'SELECT' gql 'SELEKT * FROM City'
refuses JSON put City/Bern '{"people":'
shows '0 results in project p' gql 'SELECT * FROM Nothing;' --database '(default)'
shows '{"n": 1}' gql 'SELECT COUNT(*) AS n FROM Street' --json
refuses 'strata: GQL:' gql 'SELECT * FORM City'
refuses 'not a local file or directory' export gs://vault/cities
"$strata" put Wide/1 "{$(printf '"p%d": 1, ' {1..20})\"last\": 2.0, \"long\": \"$(printf 'x%.0s' {1..1501})\"}" || fail "put of a long text"
shows '1 1 2.0 xxx' gql 'SELECT * FROM Wide'
for name in 007 99999999999999999999 "'-5'" "'it''s/a'"; do
  "$strata" put "Odd/$name" '{"key": [1], "x": 1.0, "text": " 5"}'
  "$strata" export "$dir/odd.csv" --kinds Odd && "$strata" import "$dir/odd.csv" --project copy
  shows "{\"__key__\": \"Odd/$name\", \"key\": [1], \"x\": 1.0, \"text\": \" 5\", \"__types__\": {\"x\": \"double\"}}" get "Odd/$name" --project copy
done
nul="Nul/''\\0'a'\\0''''" # NUL, a, NUL, a quote
"$strata" put "$nul" '{"n": 7}' && "$strata" export "$dir/nul.csv" --kinds Nul && "$strata" import "$dir/nul.csv" --project copy
shows "$nul 7" gql 'SELECT * FROM Nul' --project copy
shows 'Nul/' gql "SELECT * FROM Nul WHERE __key__ = KEY(Nul, '\\0a\\0\\'')" --project copy
shows 'exported 5' export "$dir/both.jsonl" --kinds 'Nul, Odd,Nul'
refuses 'is not a key' delete Odd/007 bad
shows Odd/007 get Odd/007
# Python's ndb marks a compressed blob with a meaning, and the API writes that before the bytes.
echo '{"key": {"path": [{"kind": "Blob", "id": "1"}]}, "properties": {"b": {"meaning": 22, "blobValue": "aGk="}}}' >"$dir/blob.jsonl"
"$strata" import "$dir/blob.jsonl" || fail "import of a blob"
shows '"b": "aGk="' get Blob/1
echo '{"key": {"path": [{"kind": "Place", "id": "1"}]}, "properties": {"at": {"geoPointValue": {"latitude": 0.30000000000000004, "longitude": 0}}}}' >"$dir/place.jsonl"
"$strata" import "$dir/place.jsonl" || fail "import of a place"
shows '"at": [0.30000000000000004, 0]' get Place/1
key() { echo "{\"partitionId\": {\"projectId\": \"$1\", \"namespaceId\": \"$2\"}, \"path\": [{\"kind\": \"U\"$3}]}"; }
echo "{\"key\": $(key p '' ', "id": 1'), \"properties\": {\"near\": {\"keyValue\": $(key p '' ', "id": 2')},
  \"far\": {\"keyValue\": $(key p tenant ', "id": 2')}, \"inner\": {\"entityValue\": {\"key\": $(key p '' '')}}}}" | tr -d '\n' >"$dir/keys.jsonl"
"$strata" import "$dir/keys.jsonl" || fail "import of keys"
for text in '"near": "U/2"' '"far": "U/2 (in namespace tenant)"' '"inner": {"key": "U/",'; do shows "$text" get U/1; done
shows 'U/2 (in namespace tenant)' gql 'SELECT * FROM U'

# Users' text stays text: no control reaches the terminal, no name begins a line, and what programs read means the same.
# plain LINES COMMAND…: stdout and stderr have so many lines, and no other control than their ends.
plain() {
  local lines=$1 text
  shift
  text=$("$strata" "$@" --project odd 2>&1)
  LC_ALL=C grep -qP '[\x00-\x09\x0b-\x1f\x7f]|\xc2[\x80-\x9f]|\xe2\x80[\xa8-\xae]' <<<"$text" && fail "strata $*: a control in ${text@Q}"
  [ "$(wc -l <<<"$text")" = "$lines" ] || fail "strata $*: not $lines lines in ${text@Q}"
}
odd='\u001b[31m\u009b\u202e\u007f\r\n\tz' raw=$'\e[31m\xc2\x9b\xe2\x80\xae\x7f\r\n\tz'
echo "{\"key\": {\"path\": [{\"kind\": \"K$odd\", \"name\": \"n$odd\"}]}, \"properties\": {\"p$odd\": {\"stringValue\": \"v$odd\"}}}" >"$dir/odd.jsonl"
plain 1 import "$dir/odd.jsonl"
plain 3 gql 'SELECT *'
plain 1 gql "SELECT COUNT(*) AS \`a${raw//$'\r\n'/\\n}\`"
plain 1 get "K$raw/n$raw"
plain 1 get "K$raw/missing"
plain 1 gql 'SELECT *' --json
"$strata" gql 'SELECT *' --json --project odd | node -e '
  const entity = JSON.parse(fs.readFileSync(0)), odd = process.argv[1];
  assert(entity["p" + odd] === "v" + odd && entity.key.includes("n" + odd))' "$raw" || fail "JSON has changed a text"
printf 'indexes:\n- kind: "K%s"\n  properties:\n  - name: "p%s"\n  - name: q\n' "$odd" "$odd" >"$dir/odd.yaml"
plain 2 index load "$dir/odd.yaml"
plain 5 index yaml
"$strata" index yaml --project odd >"$dir/odd.yaml"
shows existed index load "$dir/odd.yaml" --project odd
plain 1 export "$dir/odd.csv"
grep -q $'z"\r$' "$dir/odd.csv" || fail "a CSV file has lost its line ends"
shows 'imported 1' import "$dir/odd.csv" --project odd-copy
[ "$("$strata" gql 'SELECT *' --json --project odd-copy)" = "$("$strata" gql 'SELECT *' --json --project odd)" ] || fail "CSV has changed a text"
printf '"%s","%s"\n1,2\n' "$raw" "$raw" >"$dir/twice.csv"
plain 1 import "$dir/twice.csv" --kind K
"$strata" prices | sed 's/$/\r/' >"$dir/prices.json"
shows loaded prices load "$dir/prices.json"
"$strata" prices | node -e 'JSON.parse(fs.readFileSync(0))' || fail "a price list with CRLF does not come back as JSON"
shows '' put -- --help/k '{"a": 1}'
shows '"key": "--help/k"' get -- --help/k

# Tables as people save them: table FILE TEXT
table() { printf "$2" >"$dir/$1"; }
n=0
for text in '__key__,name,size,old\n1,Bern,5,true' '\xef\xbb\xbfsep=;\r\n__KEY__;name;size;old;\r\n;;;;\r\n1;"Bern";5;TRUE;\r\n' \
  '__key__\tname\tsize\told\r \r1\tBern\t5\tTrue\r' '__key__ , name, size, old\n1, Bern, 5, true\n'; do
  table towns.CSV "$text"
  shows 'size integer 1 5 old boolean 1 true imported 1 entity' import "$dir/towns.CSV" --kind T$((++n))
  shows "{\"key\": \"T$n/1\", \"name\": \"Bern\", \"size\": 5, \"old\": true}" get T$n/1
done
table nails.csv '__key__,name,zip\n1,5" nail,01067\n2,"two\nlines",75001\n'
shows 'zip text 2 "01067" imported 2' import "$dir/nails.csv" --kind Nail
shows '"5\" nail"' get Nail/1
shows '"two\nlines"' get Nail/2
shows 'left out: 2' import "$dir/nails.csv" --kind Nail --kinds Other
good=$(printf '1,2\\n%.0s' {1..400}) # more than one commit
while IFS='|' read -r wanted text; do
  table bad.csv "$text"
  refuses "$wanted" import "$dir/bad.csv" --kind Bad
done <<EOF
line 402: cell 3 has a value|a,b\n${good}Bern, old town,2
line 402: it has only 1 of the 2|a,b\n${good}1
line 402: a quote is not closed|a,b\n${good}"1,2\n3,4
line 402 is not in UTF-8|a,b\n${good}Z\xfcrich,Zürich
line 2: text follows a closing quote|a,b\n"5" nail,2
line 1: two columns|a,a\n1,2
line 2: 2024/01 is not a key of kind Bad|__key__\n2024/01
421.878 in column b may mark thousands|a;b\n1.5;421.878\n2.125;900
the file is empty|
EOF
shows '0 results in' gql 'SELECT * FROM Bad'
iconv -t UTF-16LE "$dir/indexes.xml" >"$dir/wide.xml"
refuses 'line 1 is not in UTF-8' index load "$dir/wide.xml"
table western.yaml 'indexes:\n- kind: Caf\xe9s'
refuses 'line 2: incomplete UTF-8' index load "$dir/western.yaml"
table western.tsv 'header\n1\tZ\xfcrich\tCH\t25\t1\t47\t8\tPPL'
refuses 'line 2 is not in UTF-8' sample "$dir/western.tsv"
# The flags of `up` count for a cell that runs, as soon as the command returns. Without them it keeps its settings.
shows 'POST /reset deletes' up --enforce-indexes --allow-reset
refuses 'index' gql "SELECT * FROM City WHERE tags = 'old' ORDER BY lat"
shows '0 results' gql "SELECT * FROM City WHERE tags = 'old' ORDER BY lat" --without-index
"$strata" job update "$(dirname "$strata")/jobs/queryserver.yaml" || fail "an update from the job file"
shows 'are refused' up
curl -sf --noproxy '*' -X POST "http://$(eval "$("$strata" env)" && echo "$DATASTORE_EMULATOR_HOST")/reset" >/dev/null || fail reset
refuses 'there is no' get City/Bern/Street/7
# Kinds, namespaces and databases go only when the user agrees.
for key in A/1 A/2 B/1; do for space in '' n; do shows '' put $key '{}' --database gone --namespace "$space"; done; done
refuses 'nothing has changed' delete --kinds A --database gone
refuses 'empty name' delete --kinds '' --database gone --yes
refuses 'either keys' delete A/1 --kinds A --database gone --yes
shows 'deleted 2 entities' delete --kinds A --namespaces '(default)' --database gone --yes
shows 'deleted 3 entities' delete --namespaces n --database gone --yes
shows '1 result' gql 'SELECT __key__' --database gone
refuses 'exists already' database create gone
shows 'cannot be deleted' database protect gone
shows 'gone optimistic 1h yes' database list
refuses 'delete protection' database delete gone --yes
shows 'can be deleted' database protect gone --off
refuses 'nothing has changed' database delete gone
moment=$(date -u +%FT%T.%6NZ) gone=projects/${DATASTORE_PROJECT_ID:-strata}/databases/gone
shows deleted database delete gone --yes
"$strata" database list | grep gone && fail "a deleted database is listed"
shows made backup create "$dir/vault"
"$strata" backup list "$dir/vault" | grep gone && fail "a deleted database was backed up"
shows made backup clone --database "$gone" --at "$moment" --as "$gone" --replace --yes
shows B/1 get B/1 --database gone
shows made backup create "$dir/vault"
shows '' put C/1 '{}' --database gone
refuses 'is there already' backup restore "$dir/vault" --database "$gone"
refuses 'nothing has changed' backup restore "$dir/vault" --database "$gone" --replace
shows restored backup restore "$dir/vault" --database "$gone" --replace --yes
shows 'B/1 1 result' gql 'SELECT __key__' --database gone
shows deleted database delete gone --yes
shows restored backup restore "$dir/vault" --database "$gone"
shows 'B/1 1 result' gql 'SELECT __key__' --database gone
. "$(dirname "$0")/typed_json.sh"
. "$(dirname "$0")/settings.sh"
. "$(dirname "$0")/missing.sh"
. "$(dirname "$0")/submit.sh"
"$strata" down --kill
refuses 'is not running' events
exit $failed
