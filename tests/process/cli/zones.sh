#!/usr/bin/env bash
# Two zones on one computer: each finds the other's servers by their names, a zone that is stopped or cut off is not reached, and
# comes back. The only job is a service that does nothing (clu_echo).   zones.sh STRATA ZONE_ASK
set -uo pipefail
strata=$(readlink -f "$1") ask=$(readlink -f "$2") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-zones-XXXXXX")
export STRATA_DIR=$dir/system STRATA_SOCKETS=$dir/system/sockets
. "$(dirname "$0")/expect.sh"
answers() { "$ask" "$STRATA_DIR/zones" "$1" "$2" 10000 || fail "$1 does not reach $2 ($3)"; }
silent() { "$ask" "$STRATA_DIR/zones" "$1" "$2" 1000 2>/dev/null && fail "$1 reaches $2 ($3)"; }

mkdir "$dir/jobs"
printf 'name: echo\ncommand: clu_echo\ntasks: 1\nfront: bigtable\n' >"$dir/jobs/echo.yaml"
export STRATA_JOBS_DIR=$dir/jobs
"$strata" up --zones 2 --machines 1 --zone-delay 5ms --datastore-port 0 --bigtable-port 0 || { echo "no zones"; exit 1; }
shows 'zone-b data up 1 127.0.1.1:' zones
shows 'from zone to zone: 5 ms' zones
shows '"zone": "zone-b", "kind": "data", "state": "up", "machines": 1, "machinesOn": 1,' zones --json
shows 'export BIGTABLE_EMULATOR_HOST=127.0.0.1:' env
shows 'export BIGTABLE_EMULATOR_HOST=127.0.1.1:' env --zone zone-b
shows 'cluster zone-b in' status
shows '"summary": "2 of 2 zones are healthy."' status --json
shows /zone-b/echo/0 names --zone zone-b
"$strata" ps --zone zone-x 2>/dev/null && fail "there is no zone-x"
answers zone-a /zone-a/echo/0 "its own"
answers zone-a /zone-b/echo/0 "both are up"
answers zone-b /zone-a/echo/0 "both are up"

shows 'zone zone-b: cut' zone partition zone-b
silent zone-a /zone-b/echo/0 "zone-b is cut off"
silent zone-b /zone-a/echo/0 "zone-b is cut off"
answers zone-b /zone-b/echo/0 "inside it"
shows 'zone zone-b: up' zone heal zone-b
answers zone-a /zone-b/echo/0 "it was mended"

relay=$(pgrep -f -- "zone-relay $STRATA_DIR/relay") && kill -KILL "$relay" || fail "there is no relay"
soon 'the relay between them does not run' zones
shows 'zone zone-b: up' zone heal zone-b
answers zone-a /zone-b/echo/0 "the command has started the relay again"

shows 'zone zone-a is down' zone stop zone-a -9
shows 'zone-a data down 0 of 1' zones
shows /zone-b/echo/0 names
silent zone-b /zone-a/echo/0 "zone-a is down"
shows 'zone zone-a is up' zone start zone-a
answers zone-b /zone-a/echo/0 "it was started again"
shows '2 zones are up' up
refuses 'no txserver' zone remove zone-a --yes
shows '2 zones are down' down
rm -r "$STRATA_SOCKETS" # as after a reboot, when it is in /tmp
shows '2 zones are up' up
answers zone-a /zone-b/echo/0 "the relay needs the sockets' folder"
shows '2 zones are down' down
left=$(grep -laz "STRATA_CELL_DIR=$STRATA_DIR" /proc/[0-9]*/environ 2>/dev/null)
[ -z "$left" ] || fail "processes are left: $left"
exit $failed
