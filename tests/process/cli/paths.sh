#!/usr/bin/env bash
# A cluster works in a directory whose name means something in a URI, a list, YAML or a shell.   paths.sh STRATA
set -u
strata=$1 dir=$(mktemp -d /tmp/XXXX)
# shellcheck source=tests/process/cli/expect.sh
. "$(dirname "$0")/expect.sh"
odd=$dir/$'a%2Fb ?#:[*]\'"\\${x}`é\t'
export DATASTORE_PROJECT_ID=p XDG_CONFIG_HOME=$dir STRATA_DIR=$odd/secured
ports=(--datastore-port 0 --bigtable-port 0)
mkdir -p "$odd/disk"

shows 'is up' cluster init --advertise "127.75.$(($$ / 250 % 250)).$((1 + $$ % 250))" --disks "$odd/disk" --no-limits "${ports[@]}"
shows '' put K/1 '{}'
[ -n "$(find "$odd/disk" -type f)" ] || fail "the disk has no blocks"
shows '' down --kill --yes

refuses 'not valid UTF-8; rename it' up --dir "$dir/"$'caf\xe9' "${ports[@]}"
refuses 'not valid UTF-8; rename it' up --dir "$dir/"$'zon\xe9' --zones 3
[ ! -e "$dir/"$'zon\xe9' ] || fail "the refused command has made its directory"

# The sockets cannot be in this TMPDIR, and commands reach the emulator's directory by a link.
export TMPDIR=$odd/$'{a,b}\nc'
unset STRATA_DIR
mkdir "$TMPDIR"
"$strata" emulator datastore --host-port localhost:0 --data-dir "$odd/data" &
emulator=$!
trap 'kill $emulator; wait; finish' EXIT
soon EMULATOR_HOST env
eval "$("$strata" env)"
shows '' put K/1 '{"n": 7}'
shows 7 get K/1

mkdir "$dir/gone" && cd "$dir/gone" && rmdir "$dir/gone"
refuses 'the working directory: No such file' status --dir cluster
exit $failed
