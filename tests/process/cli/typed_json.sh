# shellcheck shell=bash disable=SC2154
# Sourced by data.sh. What get and gql --json print, put and import store as it was, or refuse, because people edit entities that way.
typed=(--project typed --database other --namespace home)
stored() { "$strata" export "$dir/stored.jsonl" "${typed[@]}" >/dev/null && cat "$dir/stored.jsonl"; }
key_in() { echo "{\"partitionId\": {\"projectId\": \"$1\", \"databaseId\": \"$2\", \"namespaceId\": \"$3\"}, \"path\": [{\"kind\": \"U\"$4}]}"; }
array() { local IFS=,; echo "\"arrayValue\": {\"values\": [$*]}"; }
off='"excludeFromIndexes": true' long=$(printf 'x%.0s' {1..1501}) time='"timestampValue": "2026-01-01T00:00:00.000001Z"'
point='"geoPointValue": {"latitude": -1.5, "longitude": 0}' properties='"agent": {"stringValue": "ada"}' n=0
for value in '"integerValue": "'{-9223372036854775808,9007199254740993}'"' '"doubleValue": '{2,-0.0,0.1,1e20,5e-324,'"NaN"','"-Infinity"'} \
  "$time" '"timestampValue": "'{0001-01-01T00:00:00Z,9999-12-31T23:59:59.999999Z}'"' '"blobValue": "'{+/8=,1234,}'"' "$point" \
  '"geoPointValue": {"latitude": 0, "longitude": 0.30000000000000004}' \
  '"stringValue": "'{NaN,U/2,'a\u0000b',2026-01-01T00:00:00Z}'"' "\"stringValue\": \"$long\", $off" \
  {'"stringValue": "x"','"nullValue": null','"booleanValue": true','"integerValue": "1"','"blobValue": "aGk="',"$point"}", "{"$off",'"meaning": 22'} \
  "\"keyValue\": "{"$(key_in typed other home ', "name": "5"')","$(key_in typed '' home ', "id": 2')","$(key_in typed other '' ', "id": 2')"} \
  "\"keyValue\": "{"$(key_in far other home ', "name": "a (in b)"')","$(key_in far x y ', "id": -2')"} \
  "$(array)" "$(array "{$point}")" "$(array '{"doubleValue": -1.5}' '{"integerValue": "0"}')" "$(array "{$time, $off}" "{$time, $off}")" \
  "$(array '{"nullValue": null}' "{$point}" '{"stringValue": "a"}' "{\"stringValue\": \"a\", $off}")" \
  "$(array '{"doubleValue": 1}' '{"doubleValue": 0.5}'), \"meaning\": 31, $off" "$(array), \"meaning\": 5" '"entityValue": {}' \
  "\"entityValue\": {\"properties\": {\"key\": {\"stringValue\": \"U/2\"}, \"long\": {\"stringValue\": \"$long\"}}}, $off" \
  "$(array "{\"entityValue\": {\"key\": $(key_in typed other home ''), \"properties\": {\"at\": {$time}}}}")" \
  "\"entityValue\": {\"key\": $(key_in far '' '' ', "id": 2'), \"properties\": {\"key\": {$time}}}"; do
  properties+=", \"p$((++n))\": {$value}"
done
{
  echo "{\"key\": $(key_in typed other home ', "id": 1'), \"properties\": {$properties}}"
  echo "{\"key\": $(key_in typed other home ', "id": 2'), \"properties\": {\"key\": {\"stringValue\": \"U/2\", $off}}}"
} >"$dir/typed.jsonl"
shows 'imported 2' import "$dir/typed.jsonl" "${typed[@]}"
before=$(stored) first=$("$strata" get U/1 "${typed[@]}") second=$("$strata" get U/2 "${typed[@]}")
listed=$("$strata" gql 'SELECT * FROM U' --json "${typed[@]}")
[ "$listed" = "$first"$'\n'"$second" ] || fail "gql --json differs from get: $listed"
shows '' delete U/1 U/2 "${typed[@]}"
shows '' put U/1 "${first/ada/bob}" "${typed[@]}"
shows '' put U/2 "$second" "${typed[@]}"
diff <(echo "${before/ada/bob}" | tr , '\n') <(stored | tr , '\n') || fail "get and put have changed a value"
shows 'imported 2' import - "${typed[@]}" <<<"$listed"
diff <(echo "$before" | tr , '\n') <(stored | tr , '\n') || fail "gql --json and import have changed a value"

# A row is: the JSON that is put as E/1, and what get prints then.
while IFS='|' read -r json printed; do
  shows '' put E/1 "$json"
  shows "$printed" get E/1
done <<'END'
{"key": "E/1", "a": 1}|{"key": "E/1", "a": 1}
{"a": 1, "key": "images/a.png"}|{"__key__": "E/1", "a": 1, "key": "images/a.png"}
{"key": "secret"}|{"__key__": "E/1", "key": "secret"}
{"key": "E/2", "__key__": "E/1"}|{"__key__": "E/1", "key": "E/2"}
{"__types__": {"a": "double", "deleted": "blob"}, "a": 2}|{"key": "E/1", "a": 2.0, "__types__": {"a": "double"}}
{"a": ["2026-04-03", null], "__types__": {"a": "timestamp"}}|"a": ["2026-04-03T00:00:00Z", null], "__types__": {"a": ["timestamp", "null"]}}
{"a": 5, "__types__": {"a": "null unindexed"}}|"a": 5, "__types__": {"a": "integer unindexed"}}
END
while IFS='|' read -r said json; do refuses "$said" put E/1 "$json"; done <<'END'
If it is a property, add "__key__": "E/1"|{"key": "Other/1"}
names the entity E/2|{"a": 1, "key": "E/2"}
names the entity E/2|{"__key__": "E/2"}
property o: property a: it is not of the type timestamp|{"o": {"a": "soon", "__types__": {"a": "timestamp"}}}
it is not of the type text|{"a": 5, "__types__": {"a": "text unindexed"}}
it has 1 elements, but __types__ has entries for 2|{"a": [1], "__types__": {"a": ["integer", "double"]}}
is not TYPE [unindexed]|{"a": 1, "__types__": {"a": "integer excluded"}}
is not TYPE [unindexed]|{"a": 1, "__types__": {"a": "integer meaning 4294967296"}}
is not an object|{"__types__": 1}
END
# A projection lacks the other properties, and this name reads like a key of another namespace.
shows '' put E/1 '{"a": 1, "b": 2}'
refuses 'is from a projection' put E/1 "$("$strata" gql 'SELECT a FROM E' --json)"
shows 'imported 1' import - <<<"{\"key\": $(key_in p '' '' ', "id": 1'), \"properties\": {\"a\": {\"keyValue\": $(key_in p '' '' ', "name": "a (in namespace b)"')}}}"
refuses 'strata export FILE.jsonl' put U/1 "$("$strata" get U/1)"
shows '"a": 1, "b": 2}' get E/1
