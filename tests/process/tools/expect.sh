# shellcheck shell=bash
# What the tests of the tools share. Each runs in an empty directory, with a copy of the scripts in
# tools/. The scripts take that directory for their checkout.
set -euo pipefail
repo=$(readlink -f "$(dirname "$0")/../../..") scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"
mkdir tools
find "$repo/tools" -maxdepth 1 -type f -exec cp -t tools {} +

fail() { echo "FAILED: $*"; exit 1; }

# The command must fail, and say the text. 77 is no failure, because ctest takes it for a skip.
refuses() { # TEXT COMMAND…
  local code=0
  output=$("${@:2}" 2>&1 </dev/null) || code=$?
  [[ $code != 0 && $code != 77 && $output == *"$1"* ]] ||
    fail "${*:2} should fail with \"$1\", but exits with $code and says: $output"
  echo "ok: $1"
}
