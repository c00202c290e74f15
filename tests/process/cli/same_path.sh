#!/usr/bin/env bash
# A container's cluster may have the same path as the host's, and the host sees its processes.
# A command must not take those for its own cluster's, or it would stop them.   same_path.sh STRATA
set -uo pipefail
unshare --mount true 2>/dev/null || { echo "namespaces are not permitted here"; exit 77; }
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-same-path-XXXXXX")
export STRATA_DIR=$dir/cell
# shellcheck source=expect.sh
. "$(dirname "$0")/expect.sh"
up=(up --machines 1 --datastore-port 0 --bigtable-port 0 --console-port 0 --timeout 40s)
mkdir "$dir/other" "$STRATA_DIR"

in_container() {
  unshare --mount sh -c "mount --bind '$dir/other' '$STRATA_DIR' && exec \"\$@\"" sh "$strata" "$@"
}
in_container "${up[@]}" || fail "the container's cluster does not start"
shows 'the cluster is up' "${up[@]}"
shows 'the cluster is down' down --kill
in_container put Task/1 '{}' || fail "the container's cluster was stopped with the host's"
in_container down --kill | grep 'the cluster is down' || fail "the container's cluster does not stop"
exit $failed
