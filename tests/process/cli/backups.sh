#!/usr/bin/env bash
# A secured cell makes backups by itself, and gives a database back as it was. Every backup is restored and compared. Each command comes by
# TLS, with an administrator's certificate.   backups.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-backups-XXXXXX")
export STRATA_DIR=$dir/cell STRATA_JOBS_DIR=$dir/jobs DATASTORE_PROJECT_ID=p
. "$(dirname "$0")/expect.sh"
vault=$dir/vault main='projects/p/databases/(default)'
tasks() { "$strata" gql 'SELECT * FROM Task ORDER BY n' "$@" 2>&1 | grep Task/; }
same() { [ -n "$1" ] && [ "$1" = "$2" ] || fail "$3: \"$1\", not \"$2\""; }
backups() { "$strata" backup list "$vault" | awk -v main="$main" '$2 == main { print $1, $5 }'; } # name and time

# The usual retention is an hour; here, seconds.
cp -r "$(dirname "$strata")/jobs" "$dir/jobs"
echo 'args: [--retention=3s, --sweep-every=1s, --sweep-behind=2s]' >>"$dir/jobs/txserver.yaml"
"$strata" cluster init --advertise "127.77.$((RANDOM % 250)).$((1 + RANDOM % 250))" --name prod --datastore-port 0 --bigtable-port 0 >/dev/null || { echo "no cell"; exit 1; }

refuses 'look for backups' backup list "$dir/typo"
[ ! -e "$dir/typo" ] || fail "backup list has made a folder"

# A database whose last entity is deleted counts as absent, although it keeps a few rows.
shows '' put Task/1 '{}' --database emptied
shows '' delete Task/1 --database emptied
refuses 'nothing to back up' backup create "$dir/emptied"

# Under another name, own keys go on matching, and a key of the database with that name becomes an own key.
link() { echo '{"key": {"path": [{"kind": "Link", "id": '"$1"'}]}, "properties": {"to": {"keyValue": {"partitionId": {"projectId": "p", "databaseId": "'"$2"'"}, "path": [{"kind": "Task", "id": 1}]}}}}'; }
links() { "$strata" gql 'SELECT __key__ FROM Link WHERE to = KEY(Task, 1)' --database "$1" 2>&1 | grep -o 'Link/[0-9]' | paste -sd' '; }
{ link 1 links; link 2 named; } >"$dir/links.jsonl"
shows 'imported 2' import "$dir/links.jsonl" --database links
shows made backup create "$dir/links"
shows restored backup restore "$dir/links" --database projects/p/databases/links --as projects/p/databases/named
same "$(links named)" 'Link/1 Link/2' 'the restored links'
shows 'exported 2' export "$dir/exported.jsonl" --database links
shows 'imported 2' import "$dir/exported.jsonl" --database imported
same "$(links imported)" Link/1 'the imported links'
for database in links named imported; do shows '' delete Link/1 Link/2 --database $database; done

# The commands about data.
printf 'indexes:\n- kind: Task\n  properties:\n  - name: n\n  - name: text\n' >"$dir/index.yaml"
shows added index load "$dir/index.yaml"
shows 'for 7d' backup history on --database "$main"
for n in 1 2 3; do shows '' put Task/$n "{\"n\": $n, \"text\": \"first\"}"; done
shows first get Task/2
shows 'exported 3' export "$dir/tasks.jsonl" --kinds Task
shows 'imported 3' import "$dir/tasks.jsonl" --database brief
before=$(tasks) moment=$(date -u +%FT%T.%6NZ)
shows '' delete Task/1 Task/2 # the mistake
shows made backup create "$vault"
by_hand=$(backups)

# A schedule, while somebody writes.
refuses 'absolute path' backup schedule vault
refuses 'time of day' backup schedule "$vault" --at 25:00
refuses 'no machine m9' backup schedule "$vault" --machine m9
shows 'keep 7d' backup schedule "$vault" --every 1s --machine m1
for ((n = 4; n < 300 && $(backups | wc -l) < 4; n++)); do
  shows '' put Task/$n "{\"n\": $n}"
  sleep 0.2
done
soon 'last good +2' backup schedule
refuses 'job backupscheduler may run only on machine m1' machine drain m1

# The scheduler is gone: strata status notices by itself.
shows '' job kill backupscheduler
soon 'backups: no good backup since' status
count=0
while read -r name time; do
  count=$((count + 1))
  shows restored backup restore "$vault" "$name" --database "$main" --as projects/p/databases/restored$count
  shows made backup clone --database "$main" --at "$time" --as projects/p/databases/cloned$count
  same "$(tasks --database restored$count)" "$(tasks --database cloned$count)" "backup $name"
done < <(backups)
[ $count -ge 4 ] || fail "only $count backups"

# Old ones expire, but not the one that a person made.
old=$(backups | tail -n 1 | cut -d' ' -f1)
shows "target $vault" backup schedule --every 1d --keep 1s
soon "backup $old has expired" logs backupscheduler/0
same "$(backups | head -n 1)" "$by_hand" "the backup made by hand"
shows restored backup restore "$vault" --database "$main" --as projects/p/databases/newest
same "$(tasks --database newest)" "$(tasks)" "the last good backup"
"$strata" status | grep '^warning: backups:' && fail "a warning without a reason"

# A damaged manifest may name any chunk, so nothing expires until somebody deletes it.
old=$(backups | tail -n 1 | cut -d' ' -f1)
touch "$vault/backups/2000-damaged"
shows '' backup schedule --every 1s
soon 'backups: the last attempt failed.*old ones stay.*2000-damaged' status
shows '' backup verify "$vault" "$old"
shows '' backup delete "$vault" 2000-damaged
soon "backup $old has expired" logs backupscheduler/0

# The path means another disk, as it does when the task moves. Then the right one is back.
mkdir "$dir/other"
ln -s vault "$dir/mount"
shows '' backup schedule "$dir/mount" --every 1s --keep 1h
soon 'last good +2' backup schedule
ln -sfn other "$dir/mount"
soon 'backups: the last attempt failed.*on m1: .*lacks the last good backup' status
ln -sfn vault "$dir/mount"
for ((i = 0; i < 300; i++)); do
  grep -q 'try failed' <<<"$("$strata" backup schedule)" || break
  sleep 0.2
done
[ $i -lt 300 ] || fail "backups do not come back: $("$strata" backup schedule)"
shows 'no backups are scheduled' backup schedule off
"$strata" job list | grep backupscheduler && fail "the job stays"

# The mistake is undone, long after the usual retention.
soon 'is too old' backup clone --database projects/p/databases/brief --at "$moment" --as projects/p/databases/no
shows made backup clone --database "$main" --at "$moment" --as projects/p/databases/undone
same "$(tasks --database undone)" "$before" "the clone"
shows made backup create "$dir/past" --database "$main" --at "$moment"
shows restored backup restore "$dir/past" --database "$main" --as 'projects/q/databases/(default)'
same "$(tasks --project q)" "$before" "the backup of the past"
refuses 'is there already' backup clone --database "$main" --at 1s --as projects/p/databases/undone
refuses 'is too old' backup create "$dir/past" --database "$main" --at 1d
refuses 'in the future' backup create "$dir/past" --database "$main" --at 2200-01-01T00:00:00+01:00
refuses usage backup restore "$dir/past" --database "$main" --at 1s
refuses 'loses its old versions' backup history off --database "$main"
shows 'for 3s' backup history off --database "$main" --yes
refuses 'is too old' backup create "$dir/past" --database "$main" --at "$moment"

# A clone is killed half way. Backups are partial, and say so, until it is given up.
shows made backup create "$dir/all"
complete=$(ls "$dir/all/backups") half=projects/p/databases/half
"$strata" backup clone --database "$main" --at 0s --as $half --rate 1 &
soon Task gql 'SELECT __key__ LIMIT 1' --database half
kill -9 $!
wait $! 2>/dev/null
refuses "lacks $half (the clone of" backup create "$dir/all"
refuses "no chunk is damaged: backup" backup verify "$dir/all"
refuses "The newest complete one is $complete" backup restore "$dir/all"
shows "warning: backup" backup restore "$dir/all" --database "$main" --as projects/p/databases/partial
refuses 'stays incomplete' backup abandon --database $half
shows 'again' backup abandon --database $half --yes
refuses 'is unfinished' backup abandon --database $half --yes
shows made backup create "$dir/all"

# Path tricks. And no key of the cell is in a backup.
refuses 'not the name of a backup' backup delete "$vault" ../../cell/cell.json
refuses 'is not a database' backup restore "$vault" --database "$main" --as projects/p/databases/../../q
refuses 'belongs to the cluster itself' backup create "$vault" --table projects/strata/instances/strata/tables/txdata
node -e 'for (const file of process.argv.slice(1)) process.stdout.write(zlib.inflateSync(fs.readFileSync(file)))' "$vault"/chunks/*/* >"$dir/plain"
grep -qa first "$dir/plain" || fail "the chunks could not be searched"
grep -qa 'PRIVATE KEY' "$dir/plain" && fail "a backup has a key"
exit $failed
