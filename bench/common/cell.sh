# cell.sh: a cell that ends with the script that sources this. The first argument is the build's folder. KEEP=1 keeps the cell's.
build=$(readlink -f "${1:-build/release}") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-bench-XXXXXX")
strata=$build/bin/strata
export STRATA_DIR=$dir/cell

# up [FLAGS OF strata up…]: starts the cell, at ports that are free, and exports its addresses.
up() {
  "$strata" up --datastore-port 0 --bigtable-port 0 "$@" >/dev/null
  eval "$("$strata" env)"
}

before_end() { :; } # a script that starts processes of its own ends them here
finish() {
  local code=$?
  before_end 2>/dev/null || true
  [ $code = 0 ] || { "$strata" status; grep -hE '"(warn|error)"' "$STRATA_DIR"/machines/*/agent/logs/*.log 2>/dev/null | tail -n 40; } || true
  "$strata" down --kill >/dev/null 2>&1 || true
  [ -n "${KEEP:-}" ] || rm -rf "$dir"
}
trap finish EXIT
