#!/usr/bin/env bash
# Whichever file call fails, a command or a server succeeds or names the error, and a clean run afterwards has all the data.
# Other people's files stop nothing, and stay as they are.
#   [STRATA_FAIL_EVERY=1] file_errors.sh STRATA LIBRARY commands|servers|other_files [SERVER…]
# shellcheck disable=SC2317 # The stories and their steps are called by name.
set -uo pipefail
strata=$(readlink -f "$1") library=$(readlink -f "$2") dir=$(readlink -f "$(mktemp -d "${TMPDIR:-/tmp}/strata-files-XXXXXX")")
export STRATA_DIR=$dir/cluster STRATA_JOBS_DIR=$dir/jobs DATASTORE_PROJECT_ID=p STRATA_BALLAST=0
# shellcheck source=tests/process/cli/expect.sh
. "$(dirname "$0")/expect.sh"
target=$dir/target shop=projects/p/databases/shop cause='Input/output error' ports=(--datastore-port 0 --bigtable-port 0)
blockserver=$STRATA_DIR/machines/m1/agent/tasks/blockserver/0
export FAIL_PROGRAM=strata FAIL_BELOW=$target FAIL_NOTE=$dir/note FAIL_ERRNO=5 FAIL_CALL='' FAIL_AT=0
fail() { echo "FAILED: $FAIL_PROGRAM, call $FAIL_AT, errno $FAIL_ERRNO, $(grep -s ^failed "$FAIL_NOTE"): $*"; exit 1; }
replace() { rm -rf "$2" && cp -a "$1" "$2"; }
crash() { shows '' down --kill; }
has_items() { shows 'n: 3 ' gql 'SELECT COUNT(*) AS n FROM Item' --database "$1"; }

# sweep STEP EVERY [+]: runs the step with every so many calls failing in turn. With +, all later calls fail too.
sweep() {
  local every=${STRATA_FAIL_EVERY:-$2} count=0
  while :; do
    FAIL_AT=$((count * every + (every + 1) / 2))${3:-}
    rm -f "$FAIL_NOTE"
    "$1"
    grep -q ^failed "$FAIL_NOTE" || break
    count=$((count + 1))
  done
  ((count > 0)) || fail "$1 met no failure"
  echo "$FAIL_PROGRAM $1: $count ${FAIL_CALL:-file} calls failed with errno $FAIL_ERRNO${3:+, each with all later ones}"
}

# ---- commands ----

# Runs a command with the library, and says whether it succeeded. If the cause is empty, it must succeed.
attempt() {
  local text code=0
  text=$(timeout 60 env LD_PRELOAD="$library" "$strata" "$@" 2>&1) || code=$?
  [[ $code = 0 || ($code = 1 && -n $cause && $text = *"$cause"*) ]] || fail "strata $*: exit value $code: $text"
  return $code
}

create() {
  replace "$dir/two" "$target"
  attempt backup create "$target" --database $shop || shows made backup create "$target" --database $shop
  shows restored backup restore "$target" --database $shop --as "projects/p/databases/copy$((++copies))"
  has_items "copy$copies"
  diff -r "$dir/two" "$target" | grep -v "^Only in $target" && fail "an older backup has changed"
}

delete() {
  replace "$dir/three" "$target"
  attempt backup delete "$target" "$oldest" && ! diff -r -x leases "$dir/deleted" "$target" && [ "$FAIL_ERRNO" != 0 ] && fail "it left garbage"
  diff -r "$dir/deleted" "$target" | grep -v "^Only in $target" && fail "another backup has changed"
}

restore() {
  local command=(backup restore "$target" --database "$shop" --as "projects/p/databases/copy$((++copies))")
  attempt "${command[@]}" || "$strata" "${command[@]}" >/dev/null 2>&1 || shows restored "${command[@]}" --resume
  has_items "copy$copies"
}

export_files() {
  rm -rf "$target"
  attempt export "$target" --database shop && shows 'imported 3 ' import "$target" --database exported
}

import_files() {
  attempt import "$target" --database "copy$((++copies))" && has_items "copy$copies"
}

survey() {
  LD_PRELOAD=$library "$strata" recover cluster --dry-run >"$dir/plan" 2>&1
  grep 'is damaged' "$dir/plan" && fail "the error was taken for damage"
}

commands() {
  copies=0
  replace "$dir/three" "$dir/deleted"
  shows deleted backup delete "$dir/deleted" "$oldest"
  shows '' export "$dir/export" --database shop
  find "$dir/export" -name '*export_metadata' -delete # Then only the listings say which files there are.
  mkdir "$dir/export/more" && touch "$dir/export/more/output-0"
  for later in '' ${STRATA_FAIL_EVERY:++}; do
    sweep create 13 "$later"
    sweep delete 23 "$later"
    sweep export_files 13 "$later"
    replace "$dir/three" "$target"
    sweep restore 11 "$later"
    replace "$dir/export" "$target"
    sweep import_files 5 "$later"
  done
  # The listings of backups decide what is deleted. They fail, end early without an error, or find no directory.
  FAIL_BELOW=$target/backups FAIL_CALL=readdir sweep delete 1
  FAIL_BELOW=$target/backups FAIL_CALL=readdir FAIL_ERRNO=0 cause='is incomplete' sweep delete 1
  FAIL_BELOW=$target/backups FAIL_CALL=opendir FAIL_ERRNO=2 cause='is incomplete' sweep delete 1 +
  FAIL_BELOW=$target/leases FAIL_CALL=opendir FAIL_ERRNO=2 FAIL_AT=1 FAIL_NOTE=$dir/leases LD_PRELOAD=$library \
    refuses 'is incomplete' backup delete "$target" "$newest"
  # These are no failures: EINTR, EINVAL from the fsync of a directory, and EROFS from the mkdir of one that exists.
  FAIL_ERRNO=4 cause='' sweep create 13
  FAIL_CALL=fsync FAIL_ERRNO=22 cause='' sweep create 9 +
  FAIL_CALL=mkdir FAIL_ERRNO=30 cause='' sweep restore 2 +
  crash
  FAIL_BELOW=$STRATA_DIR/machines/m1/master FAIL_CALL=pread sweep survey 3
}

# ---- servers ----

runs() { local state; read -r _ _ state _ <"/proc/$1/stat" && [ "$state" != Z ]; } 2>/dev/null
has_ended() { local pid; [ -s "$FAIL_NOTE" ] && read -r _ pid <"$FAIL_NOTE" && ! runs "$pid"; }
is_logged() { grep -rqs --include='*.log' "$cause" "$STRATA_DIR"; }
gave_up() { has_ended || { [[ $FAIL_AT = *+ ]] && is_logged; }; }

# Runs a command until it ends, or the server gives up. It says whether the command succeeded.
watched() {
  "$strata" "$@" >"$STRATA_DIR/command.log" 2>&1 &
  while runs $! && ! gave_up; do sleep 0.05; done
  kill -9 $!
  wait $! && return
  gave_up || fail "strata $*: $(cat "$STRATA_DIR/command.log")"
  return 1
} 2>/dev/null

start() {
  local written="" files="" own=${FAIL_PROGRAM#cluster}
  replace "$dir/crashed" "$STRATA_DIR"
  LD_PRELOAD=$library watched up "${ports[@]}" && watched put Note/1 '{}' --database shop && written=yes
  if has_ended; then
    grep -q '^exit [1-9]' "$FAIL_NOTE" || fail "it crashed, or reported success"
    is_logged || fail "it ended without naming the error"
    files=$(find "$STRATA_DIR" -type f -path "*/${own/init/m1}/*" ! -name '*.log' -exec cksum {} + | sort | cksum)
  fi
  crash
  [[ $FAIL_AT != *+ ]] && grep -r --include='*.log' 'do not match their checksum' "$STRATA_DIR" && fail "one error has spoiled a replica"
  # Most failed starts leave the same files as the one before, which a clean run has checked.
  [[ -n $files && $files = "$checked" && -z $written ]] && return
  checked=$files
  shows 'is up' up "${ports[@]}"
  has_items shop
  [ -z "$written" ] || shows Note/1 get Note/1 --database shop
  shows 'nothing is wrong' check
  crash
  find "$STRATA_DIR" -name 'damaged-*' -o -name lost -o -name doubt | grep . && fail "the error was taken for damage"
}

start_failing_at() {
  FAIL_AT=$1
  rm -f "$FAIL_NOTE"
  start
  grep ^failed "$FAIL_NOTE" || fail "the start met no failure"
}

# A step takes seconds, so by default each server gets one, while it reads its state.
servers() {
  local -A sample=([clusterinit]=2 [clusteragent]=3 [clustermaster]=24 [blockmaster]=36 [blockserver]=34 [txserver]=64)
  (($#)) || set -- "${!sample[@]}"
  crash
  replace "$STRATA_DIR" "$dir/crashed"
  FAIL_BELOW=$STRATA_DIR checked=
  for FAIL_PROGRAM; do
    if [ -n "${STRATA_FAIL_EVERY:-}" ]; then
      sweep start 1
      sweep start 1 +
    else
      start_failing_at "${sample[$FAIL_PROGRAM]}"
    fi
  done
  FAIL_PROGRAM=blockserver FAIL_BELOW=$blockserver/blocks FAIL_CALL=pread start_failing_at 14
  FAIL_PROGRAM=clustermaster FAIL_BELOW=$STRATA_DIR/sockets start_failing_at 1
  # No new log overwrites the old one after a listing that is wrongly empty.
  FAIL_CALL=readdir FAIL_ERRNO=0
  FAIL_PROGRAM=blockserver cause='File exists' start_failing_at 1+
  FAIL_PROGRAM=clustermaster cause='is incomplete' start_failing_at 1+
}

# ---- other people's files ----

# Puts files into a directory and all below it, and notes their checksums.
litter() {
  local path name paths
  mapfile -t paths < <(find "$1" -type d -o -type f)
  for path in "${paths[@]}"; do
    if [ -f "$path" ]; then
      cp "$path" "$path (copy)" && echo attributes >"${path%/*}/._${path##*/}"
      continue
    fi
    mkdir "$path"/{@eaDir,lost+found,old}
    for name in .DS_Store Thumbs.db desktop.ini .nfs0001 notes.{txt,new,tmp} 2026-notes.txt @eaDir/output-0; do echo mine >"$path/$name"; done
  done
  find "$1" -type f | grep -vxFf <(printf '%s\n' "${paths[@]}") | xargs -d '\n' md5sum >>"$dir/sums"
}

other_files() {
  mkdir "$dir/export" && touch "$dir/export/.DS_Store"
  shows '' export "$dir/export" --database shop
  crash
  mv "$dir/three/backups/"{"$newest",before-move.v2} # A renamed backup is still one.
  mkdir "$target" && litter "$target"
  for place in "$STRATA_DIR" "$dir/three" "$dir/export"; do litter "$place"; done
  # Releases up to 1.3.0 wrote the blockserver's journal into any file of its directory.
  for path in "$blockserver"/journal/000[01].journal; do mv "$path" "${path%/*}/.${path##*/}"; done
  for _ in 1 2; do
    crash
    shows 'is up' up "${ports[@]}"
    has_items shop
  done
  shows 'nothing is wrong' check
  grep -r --include='*.log' 'is damaged' "$STRATA_DIR" && fail "a file was taken for damage"
  shows 'imported 3 ' import "$dir/export" --database imported
  for place in "$target" "$dir/three"; do shows made backup create "$place"; done
  shows deleted backup delete "$dir/three" "$oldest"
  shows before-move.v2 backup list "$dir/three"
  shows restored backup restore "$dir/three" --database $shop --as projects/p/databases/restored
  has_items restored
  md5sum --quiet -c "$dir/sums" || fail "other people's files have changed"
}

# A small cluster starts quickly. Its restart leaves finished blocks beside the open ones.
cp -r "$(dirname "$strata")/jobs" "$dir/jobs"
rm "$dir/jobs/console.yaml"
sed -i 's/^tasks: 3/tasks: 1/' "$dir/jobs/tabletserver.yaml"
echo 'args: [--shards=2]' >>"$dir/jobs/txserver.yaml"
echo 'args: [--snapshot-bytes=4KiB]' >>"$dir/jobs/blockmaster.yaml"
echo 'args: [--journal-segments=4, --journal-segment-bytes=2MiB]' >>"$dir/jobs/blockserver.yaml"
shows 'is up' up --machines 1 "${ports[@]}"
for id in 1 2 3; do
  ((id < 3)) || { shows '' down; shows 'is up' up "${ports[@]}"; replace "$dir/three" "$dir/two"; }
  shows '' put Item/$id '{"state": "open"}' --database shop
  shows made backup create "$dir/three"
done
names=("$dir"/three/backups/*)
oldest=${names[0]##*/} newest=${names[2]##*/}
"${@:3}"
echo passed
