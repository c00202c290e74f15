#!/usr/bin/env bash
# The command never takes an error for a missing file or for success, and leaves stray files alone. A link to itself gives the error.
#   unreadable.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-unreadable-XXXXXX")
export STRATA_DIR=$dir/cluster TMPDIR=$dir XDG_CONFIG_HOME=$dir/config
# shellcheck source=tests/process/cli/expect.sh
. "$(dirname "$0")/expect.sh"
# stops FILE COMMAND…: the command fails with the error of that file.
stops() {
  mkdir -p "$(dirname "$1")" && ln -s "$1" "$1"
  grep -q "$1: .*Too many levels" <<<"$(timeout 60 "$strata" "${@:2}" 2>&1)" || fail "strata ${*:2} does not report $1"
  rm "$1"
}
emulator=(emulator datastore --host-port 127.0.0.1:0 --data-dir "$dir/data")
home=$dir/strata-emulators-$(id -u)
mkdir -m 700 "$home" "$home/notes" "$dir/init"

for file in cell.json recovery.stopped; do stops "$STRATA_DIR/$file" up --machines 1 --datastore-port 0 --bigtable-port 0; done
for file in cell.json machines unfinished; do stops "$dir/data/strata/$file" "${emulator[@]}"; done
stops "$dir/config/strata/contexts/c/cell.json" status --context c
[ -d "$home/notes" ] || fail "the emulator has deleted a directory that is not its own"
touch "$dir"/init/{.DS_Store,._a.overall_export_metadata,Thumbs.db}
stops "$dir/init/things.csv" "${emulator[@]}" --init "$dir/init"
"$strata" --help >/dev/full 2>/dev/null && fail "output to a full disk has succeeded"
exit "$failed"
