# Sourced first by each test of this folder, whose first argument is the program strata. A test is a story: it ends at its first failure.
set -euo pipefail
here=$(dirname "$(readlink -f "$0")") strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-fleet-XXXXXX")
export NODE_PATH=$here/../clients/node_modules NODE_NO_WARNINGS=1
. "$here/hosts.sh"
cd "$dir"

story_end() {
  local code=$?
  set +e
  if [ $code != 0 ] && [ $code != 77 ]; then
    "$strata" status
    find "$dir" -name '*.log' | sort | xargs -r grep -E '"level":"(warn|error)"' | cut -c$((${#dir} + 2))-400 | tail -n 30
  fi
  kill $(jobs -p) 2>/dev/null
  hosts_remove
  [ -n "${KEEP:-}" ] && echo "kept: $dir" || rm -rf "$dir"
  exit $code
}
trap story_end EXIT
trap 'exit 1' TERM INT

story_begin() { hosts_make "$1" || { echo "network namespaces are not permitted here"; exit 77; }; }
step() { printf '%4d s  %s\n' $SECONDS "$*"; }
fail() { echo "FAILED: $*" >&2; exit 1; }

# eventually COMMAND…: it succeeds within two minutes.
eventually() {
  local until=$((SECONDS + 120)) text tenths=0
  until text=$("$@" 2>&1); do
    [ $SECONDS -lt $until ] || fail "$*: $text"
    sleep 0.$((tenths += tenths < 9)) # Each try starts processes.
  done
}
# says PATTERN COMMAND…, refused PATTERN COMMAND…: it succeeds, or fails, with such a text.
says() { local text; text=$("${@:2}" 2>&1) && grep -qE -e "$1" <<<"$text" || fail "${*:2}: not \"$1\" but: $text"; }
refused() { local text; ! text=$("${@:2}" 2>&1 </dev/null) && grep -qE -e "$1" <<<"$text" || fail "${*:2}: not \"$1\" but: $text"; }

# context_join HOST NAME [FLAGS…]: makes this computer an administrator of that host's cell.
context_join() { "$strata" $(on "$1" "$strata" admin token "$2" | sed -n 's/^strata //p') "${@:3}"; }

# whole: all tasks are healthy, and each group has three members that vote, and no others.
whole() {
  local masters shards
  "$strata" status && masters=$("$strata" masters) && shards=$("$strata" shards) || return 1
  echo "$masters" "$shards"
  [ "$(grep -cE ' (leader|voter) .* answers' <<<"$masters")" = 6 ] && [ "$(grep -c . <<<"$masters")" = 8 ] &&
    ! tail -n +2 <<<"$shards" | grep -qvE '^[^(]*\(voter[^(]*\(voter[^(]*$'
}

# Google's client (load.js), with the key web.json and the authorities roots.pem.
export GOOGLE_APPLICATION_CREDENTIALS=$dir/web.json GRPC_DEFAULT_SSL_ROOTS_FILE_PATH=$dir/roots.pem
client() { node "$here/load.js" "$1" acked "${@:2}"; }
load_start() { touch acked; acked_seen=$(($(wc -l <acked) + 1)); node "$here/load.js" write acked "$@" & load=$!; }
load_stop() { kill $load; wait $load || true; }
acked_over() { [ "$(wc -l <acked)" -gt "$1" ]; }
# writes_go_on: also prints the longest pause between two acknowledgements since it was last called.
writes_go_on() {
  eventually acked_over $(($(wc -l <acked) + 20))
  awk -v from="$acked_seen" 'NR > from && $2 - last > most {most = $2 - last} {last = $2}
    END {printf "        writes go on; longest pause %.1f s\n", most / 1000}' acked
  acked_seen=$(wc -l <acked)
}
