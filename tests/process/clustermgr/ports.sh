#!/usr/bin/env bash
# A secured cluster starts although other programs have its default ports, and refuses a client port that its agent needs.
#   ports.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-ports-XXXXXX")
export STRATA_DIR=$dir/cluster
# shellcheck source=../cli/expect.sh
. "$(dirname "$0")/../cli/expect.sh"
address=127.79.$((RANDOM % 250)).$((1 + RANDOM % 250))

for port in 7339 7341; do
  refuses "port $port for datastore is taken" cluster init --advertise "$address" --datastore-port $port --bigtable-port 0 --timeout 5
  "$strata" down --kill >/dev/null 2>&1
  rm -rf "$STRATA_DIR"
done

# This program has the agent's port, and the first 30 ports for tasks. It ends when the test closes its input.
coproc node -e '
  const listen = port => new Promise(done => require("net").createServer(socket => socket.destroy()).listen(port, process.argv[1], done));
  Promise.all(Array.from({ length: 31 }, (_, i) => listen(7341 + i))).then(() => console.log("listening"));
  process.stdin.on("end", process.exit).resume();' "$address"
read -r -u "${COPROC[0]}" || { echo "the ports could not be taken"; exit 1; }
shows 'port 7341 is taken: the clustermaster is at' cluster init --advertise "$address" --datastore-port 0 --bigtable-port 0
shows '7 of 7 tasks healthy' status
grep -r --include='*.log' 'Address already in use' "$STRATA_DIR" && fail "a process got a port that was taken"
exit $failed
