#!/usr/bin/env bash
# An encrypted backup, made by hand or by the schedule, shows none of the cluster's data or names,
# and restores into a new cluster with its key alone. A wrong key or a changed object is a clear
# error.   encrypted_backups.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-encrypted-XXXXXX")
export STRATA_DIR=$dir/cell DATASTORE_PROJECT_ID=p
. "$(dirname "$0")/expect.sh"
vault=$dir/vault key=(--key-file "$dir/key") other_key=(--key-file "$dir/other-key")
database=projects/p/databases/planted-database
markers=(planted-database PlantedKind planted-name planted-value planted-table planted-family)

up() {
  "$strata" up --machines 1 --datastore-port 0 --bigtable-port 0 >/dev/null || exit 1
  eval "$("$strata" env)"
}
# found TARGET prints the markers that occur in the name of an object, in its bytes, or in what
# can be inflated from any of its first 128 offsets.
found() {
  find "$1" -type f -print0 | xargs -0 node -e '
    const lenient = { finishFlush: zlib.constants.Z_SYNC_FLUSH };
    for (const file of process.argv.slice(1)) {
      const bytes = fs.readFileSync(file);
      process.stdout.write(file);
      process.stdout.write(bytes);
      for (let at = 0; at < 128; at++)
        try { process.stdout.write(zlib.inflateRawSync(bytes.subarray(at), lenient)); } catch {}
    }' | grep -aoF "${markers[@]/#/-e}" | sort -u
}
chunks() { find "$1" -path '*/chunks/*' -type f -printf '%f\n' | sort; }
restored() { shows planted-value get PlantedKind/planted-name --database "$1"; }

shows 'wrote key' backup keygen "$dir/key"
shows 'wrote key' backup keygen "$dir/other-key"
cp "$dir/key" "$dir/key-copy"
refuses 'no key was made' backup keygen "$dir/key"
cmp "$dir/key" "$dir/key-copy" || fail "keygen has replaced a key"
[ "$(stat -c %a "$dir/key")" = 600 ] || fail "others can read the key"

up
shows '' put PlantedKind/planted-name '{"text": "planted-value"}' --database planted-database
curl -fsS --noproxy '*' -o /dev/null -H 'Content-Type: application/json' \
  -d '{"tableId": "planted-table", "table": {"columnFamilies": {"planted-family": {}}}}' \
  "http://$BIGTABLE_EMULATOR_HOST/v2/projects/p/instances/i/tables" || fail "no table"

# By hand. The search finds every marker in a plain backup, and none in an encrypted one.
shows made backup create "$dir/plain"
shows made backup create "$vault" "${key[@]}"
first=$(ls "$vault/encrypted-v1/backups")
shows '"newChunks": 0' backup create "$vault" --database $database --json "${key[@]}"
[ "$(found "$dir/plain" | wc -l)" = ${#markers[@]} ] || fail "only $(found "$dir/plain") is found"
[ -z "$(found "$vault")" ] || fail "the encrypted backup shows $(found "$vault")"
[ -z "$(comm -12 <(chunks "$dir/plain") <(chunks "$vault"))" ] || fail "a name is a plain hash"

# Every verb needs the right key.
for verb in create list verify restore delete; do
  words=(backup "$verb" "$vault")
  [ $verb != delete ] || words+=("$first")
  refuses 'is encrypted with key' "${words[@]}"
  refuses 'wrong key' "${words[@]}" "${other_key[@]}"
done
refuses 'only unencrypted backups' backup restore "$dir/plain" "${key[@]}"
refuses 'No such file' backup create "$dir/never" --key-file ''
refuses 'is not a backup key' backup create "$dir/never" --key-file /dev/zero
refuses 'not the key itself' backup create "$dir/never" --key-file "$(cat "$dir/key")"
[ ! -e "$dir/never" ] || fail "a backup was begun without its key"
shows planted-table backup list "$vault" --key-file <(cat "$dir/key")

# The schedule keeps its key, and takes a new one only with a new target.
shows 'encrypted with key' backup schedule "$dir/nightly" "${other_key[@]}"
soon 'last good +2' backup schedule
refuses 'A new key needs a new target' backup schedule "${key[@]}"
shows 'encrypted with key' backup schedule "$dir/nightly2" "${key[@]}"
soon 'last good +2' backup schedule
old=$(ls "$dir/nightly2/encrypted-v1/backups")
shows 'encrypted with key' backup schedule --every 1s --keep 1s
soon "backup $old has expired" logs backupscheduler/0
shows '' backup schedule "$dir/plain"
soon 'last attempt failed.*only unencrypted backups' backup schedule
shows '' backup schedule off
[ -z "$(found "$dir/nightly")$(found "$dir/nightly2")" ] || fail "a scheduled backup shows a marker"
"$strata" down --kill >/dev/null
find "$STRATA_DIR" -name '*.log' -exec cat {} + | grep -F "$(cat "$dir/key")" && fail "a log has the key"

# A new cluster.
export STRATA_DIR=$dir/new
up
shows restored backup restore "$vault" "$first" "${key[@]}"
restored planted-database
shows planted-table table list
shows restored backup restore "$dir/nightly" --database $database --as projects/p/databases/nightly \
  "${other_key[@]}"
restored nightly
shows '' put PlantedKind/planted-name '{"text": "a mistake"}' --database planted-database
shows restored backup restore "$vault" --database $database --replace --yes "${key[@]}"
restored planted-database

# Somebody without the key changes the target.
cp -r "$dir/plain/backups" "$dir/plain/chunks" "$vault"
shows 'They are ignored' backup verify "$vault" "${key[@]}"
refuses 'no such backup' backup restore "$vault" "$(ls "$vault/backups")" "${key[@]}"
cp "$vault/encrypted-v1/backups/"{"$first",2999-renamed}
refuses '2999-renamed fails authentication' backup restore "$vault" "${key[@]}"
shows deleted backup delete "$vault" 2999-renamed "${key[@]}"
shows deleted backup delete "$vault" "$first" "${key[@]}"
shows whole backup verify "$vault" "${key[@]}"
truncate -s -1 "$vault"/encrypted-v1/chunks/*/*
refuses 'fails authentication' backup restore "$vault" --database $database --replace --yes "${key[@]}"
restored planted-database
exit "$failed"
