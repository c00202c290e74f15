#!/usr/bin/env bash
# tools/generate-reference --check must accept pages that match a small tree of sources, and fail
# for a stale page and for each kind of missing input. Otherwise empty pages could pass it.
set -euo pipefail
generator=$(readlink -f "$(dirname "$0")/../../../tools/generate-reference")
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
mkdir -p "$scratch"/sound/{tools/reference,docs/reference}
cd "$scratch/sound"
cp "$generator" tools
for layer in chassis consensus clustermgr blockstore tablet txlayer queryapi backup console cli; do
  mkdir -p $layer/src
  touch $layer/src/empty.c
done
cat >chassis/src/settings.c <<'CODE'
static const struct ch_config_key keys[] = {
    KEY(rack, "rack", CH_CONFIG_STRING, "", "the rack"),
};
CODE
echo 'ch_gauge(env, "strata_tablet_rows", "", "Rows.");' >tablet/src/metrics.c
echo 'enum { ROWS_MAX = 5 };' >tablet/src/limits.h
echo '{{settings}}' >tools/reference/settings.in
echo '{{metrics}}' >tools/reference/metrics.in
echo '{{ROWS_MAX}}' >tools/reference/limits.in
tools/generate-reference
tools/generate-reference --check

rejects() ( # the expected message, and the command that damages a copy of the tree
  copy=$(mktemp -d -p "$scratch")
  cp -r . "$copy"
  cd "$copy"
  "${@:2}"
  if output=$(tools/generate-reference --check 2>&1) || [[ $output != *"$1"* ]]; then
    echo "FAILED: expected a failure with \"$1\", and got: $output"
    exit 1
  fi
  echo "ok: $1"
)
rejects 'limits.md differs from the code' sed -i s/5/6/ tablet/src/limits.h
rejects docs/reference/metrics.md rm docs/reference/metrics.md
rejects tools/reference/limits.in rm tools/reference/limits.in
rejects 'limits.in has no placeholder' truncate -s 0 tools/reference/limits.in docs/reference/limits.md
rejects 'backup/src has no C sources' rm -r backup
rejects '0 files define ROWS_MAX' rm tablet/src/limits.h
rejects 'no source has a table of settings' rm chassis/src/settings.c
rejects '"Every daemon" has no rows' sed -i /KEY/d chassis/src/settings.c
rejects '"All metrics" has no rows' rm tablet/src/metrics.c
