#!/usr/bin/env bash
# A restore loses nothing that it was not told to replace: no live write, no history and no protected database.   restores.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-restores-XXXXXX")
export STRATA_DIR=$dir/cell STRATA_JOBS_DIR=$dir/jobs DATASTORE_PROJECT_ID=p
# shellcheck source=tests/process/cli/expect.sh
. "$(dirname "$0")/expect.sh"
vault=$dir/vault shop=projects/p/databases/shop

cp -r "$(dirname "$strata")/jobs" "$dir/jobs"
echo 'args: [--retention=3s]' >>"$dir/jobs/txserver.yaml"
"$strata" up --machines 1 --datastore-port 0 --bigtable-port 0 --console-port 0 >/dev/null || exit 1

for id in shop blog; do shows '' put Order/1 '{"state": "open"}' --database $id; done
shows 'for 7d' backup history on --database $shop
shows made backup create "$vault"
shows '' put Order/2 '{"state": "unsaved"}' --database shop
shows made backup create "$dir/later" --database $shop
moment=$("$strata" backup list "$dir/later" | awk 'NR == 2 { print $5 }')
for id in shop blog; do shows '' database delete $id --yes; done
soon 'is too old' backup create "$dir/none" --database projects/p/databases/blog --at "$moment"

# The deleted database keeps its seven days.
shows restored backup restore "$vault" --database $shop
shows made backup clone --database $shop --at "$moment" --as projects/p/databases/rescued
shows unsaved get Order/2 --database rescued

shows '' database protect shop
refuses 'has delete protection' backup restore "$vault" --database $shop --replace --yes
refuses 'has delete protection' backup clone --database $shop --at "$moment" --as $shop --replace --yes
shows '' database protect shop --off
shows '' database delete shop --yes

# A whole restore dies. The urgent database is replaced and goes live, and then the rest is resumed.
"$strata" backup restore "$vault" --rate 1 &
soon Order gql 'SELECT __key__' --database shop
kill -9 $!
wait $! 2>/dev/null
refuses 'has not finished' put Order/1 '{"state": "paid"}' --database shop
refuses 'has not finished' database protect shop
shows restored backup restore "$vault" --database $shop --replace --yes
shows '' put Order/1 '{"state": "paid"}' --database shop
shows "$shop is left as it is" backup restore "$vault" --resume
shows paid get Order/1 --database shop
shows open get Order/1 --database blog
shows '' put Order/3 '{}' --database blog
shows '' check
shows 'operation=restore-' audit --resource $shop

# An interrupted restore says what it leaves, and its command finishes the work.
copy=projects/p/databases/copy
"$strata" backup restore "$vault" --database $shop --as $copy --rate 1 2>"$dir/said" &
soon Order gql 'SELECT __key__' --database copy
kill $!
wait $! && fail 'an interrupted restore succeeds'
grep -q 'interrupted.* unfinished, .* run: strata backup restore .* --resume ' "$dir/said" || fail "it said: $(cat "$dir/said")"
shows restored backup restore "$vault" --database $shop --as $copy --resume

# A database's own mark suffices to resume it. Another zone knows nothing else of the first command.
for id in shop blog; do shows '' database delete $id --yes; done
refuses 'no such restore' backup restore "$vault" --database $shop --resume
refuses 'no such clone' backup clone --database $shop --at "$moment" --as projects/p/databases/new --resume
"$strata" backup restore "$vault" --rate 1 &
soon Order gql 'SELECT __key__' --database shop
soon Order gql 'SELECT __key__' --database blog
kill -9 $!
wait $! 2>/dev/null
refuses 'no such restore' backup restore "$vault" --database projects/p/databases/blog --as $shop --resume
shows restored backup restore "$vault" --database $shop --resume
shows '' put Order/4 '{}' --database shop
refuses 'has not finished' put Order/4 '{}' --database blog

# An abandon that is stopped during its repair fails, and leaves the database unfinished.
blog=projects/p/databases/blog
"$strata" backup abandon --database $blog --rate 1 --yes &
soon 'abandon has not finished' put Order/4 '{}' --database blog
kill $!
wait $! && fail 'an interrupted abandon succeeds'
soon '^repair-[^ ]+ interrupted' operations
refuses 'abandon has not finished' backup create "$dir/none" --database $blog
shows again backup abandon --database $blog --yes
shows '' put Order/4 '{}' --database blog
shows 'nothing is wrong' check
exit "$failed"
