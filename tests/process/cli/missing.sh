# shellcheck shell=bash disable=SC2154
# Sourced by data.sh, whose cluster it uses. A command names a missing project or database on stderr, with the nearest existing ones, and keeps its exit code.

# notes CODE 'PATTERN' COMMAND…: the pattern matches the command's whole note. '': there is no note.
notes() {
  local code=$1 wanted=$2 text
  shift 2
  text=$("$strata" "$@" 2>&1 >"$dir/stdout" </dev/null)
  [ $? = "$code" ] || fail "strata $*: the exit code is not $code: $text"
  [[ $(sed -n 's/^note: //p' <<<"$text") =~ ^$wanted$ ]] || fail "strata $*: the note is not \"$wanted\": $text"
}
shop=projects/shop/databases
notes 0 '' put T/1 '{}' --project shop --database orders
notes 0 '' database create empty --project shop
notes 0 '' database create order --project shop
notes 0 '' database delete order --project shop --yes
notes 0 '' backup create "$dir/shop" --database $shop/orders

typo=(--project shop --database ordrs) note='database ordrs does not exist in project shop. Existing databases: orders, empty'
notes 0 "$note" queries "${typo[@]}"
notes 0 "$note" export "$dir/none.jsonl" --json "${typo[@]}"
[ "$(cat "$dir/stdout")" = '{"entities": 0}' ] || fail "the note has changed the JSON: $(cat "$dir/stdout")"
notes 0 "$note" gql 'SELECT * FROM T' "${typo[@]}"
notes 0 "$note" gql 'SELECT * FROM T' --explain "${typo[@]}"
notes 0 "$note" gql 'SELECT COUNT(*) FROM T' "${typo[@]}"
notes 1 "$note" get T/1 "${typo[@]}"
notes 0 "$note" delete T/1 "${typo[@]}"
notes 0 "$note" delete --kinds T --yes "${typo[@]}"
notes 0 "$note" index list "${typo[@]}"
notes 1 "$note" index delete 1 "${typo[@]}"
notes 0 "$note" entity-groups "${typo[@]}"
notes 1 "$note" check "${typo[@]}"
datastore=$(eval "$("$strata" env)" && echo "$DATASTORE_EMULATOR_HOST")
notes 1 'database ordrs does not exist in the source.*: orders, .*' \
  copy datastore --from "$datastore" --to "localhost:${datastore##*:}" --check "${typo[@]}"
notes 1 "$note" database delete ordrs --project shop
notes 1 "$note" backup create "$dir/shop" --database $shop/ordrs
notes 1 "$note" backup clone --database $shop/ordrs --at 0s --as $shop/new
notes 1 "$note" backup abandon --database $shop/ordrs --yes
notes 1 "$note" backup restore "$dir/shop" --database $shop/orders --as $shop/ordrs --replace
notes 1 "the backup has no $shop/ordrs. It has $shop/orders" backup restore "$dir/shop" --database $shop/ordrs
notes 1 'database order does not exist .*: orders, empty' get T/1 --project shop --database order
notes 1 'database .default. has no data in project shop.*orders.*' get T/1 --project shop

# A setting still creates the database.
notes 0 "$note" backup history on --database $shop/ordrs
shows 'ordrs optimistic 7d' database list --project shop
notes 0 'database empti does not exist .*: empty, .*' database protect empti --project shop
echo 'indexes: [{kind: T, properties: [{name: a}, {name: b}]}]' >"$dir/shop.yaml"
notes 0 'database xorders does not exist .*: orders, .*' index load "$dir/shop.yaml" --project shop --database xorders

# A database exists if it was created, or has lost its last entity.
notes 0 '' backup history on --database $shop/empty
notes 0 '' put T/1 '{}' --project shop --database emptied
notes 0 '' delete T/1 --project shop --database emptied
notes 1 '' get T/1 --project shop --database emptied
notes 1 '.*: orders, ordrs, xorders, [a-z]+, [a-z]+, and others' get T/1 --project shop --database orderss

note='project shpo does not exist: it has no database and no table. Existing projects: shop, .*'
notes 0 "$note" usage --project shpo
notes 0 "$note" slow --project shpo
notes 0 "$note" export "$dir/none" --project shpo
notes 0 "$note" database list --project shpo
notes 1 "$note" sql 'SELECT * FROM t' --project shpo
notes 1 "$note" quota delete shpo
notes 0 "$note" quota set shpo --reads-per-second 1000
notes 0 '' quota set shop --reads-per-second 1000
notes 0 "$note" credentials create - --project shpo
notes 0 "$note" database create main --project shpo
notes 0 '' database create main --project unrelated

# A project may have only tables. The cluster's own tables make no project.
bigtable=$(eval "$("$strata" env)" && echo "$BIGTABLE_EMULATOR_HOST")
curl -fsS --noproxy '*' -o /dev/null -H 'content-type: application/json' -d '{"tableId": "t", "table": {}}' \
  "http://$bigtable/v2/projects/metrics/instances/main/tables" || fail "no table"
notes 0 '' database list --project metrics
notes 0 '.*Existing projects: metrics, .*' database list --project metrcs
notes 0 'project strata does not exist.*' database list --project strata
