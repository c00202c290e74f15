#!/usr/bin/env bash
# tools/check-docs must accept a sound manual, and name each kind of defect that is put into it.
set -euo pipefail
checker=$(readlink -f "$(dirname "$0")/../../../tools/check-docs")
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"
git init -q
mkdir docs
cat >docs/page.md <<'PAGE'
# The `up` command, twice
## Limits
## Limits
[Back](../README.md), [above](#limits), and `[code](none.md)`.
```sh
# Comment
[code](none.md)
```
PAGE
cat >README.md <<'PAGE'
[One](docs/page.md#the-up-command-twice), [two](docs/page.md#limits-1 "title"), [all](docs/),
and [elsewhere](https://example.com/none.md).
PAGE
git add .
touch untracked.md
"$checker" . | grep -F '5 links, 0 problems'

rejects() { # FILE, the text to append to it, the expected message
  local output
  printf '%s\n' "$2" >>"$1"
  if output=$("$checker" . 2>&1) || [[ $output != *"$3"* ]]; then
    echo "FAILED: expected a failure with \"$3\", and got: $output"
    exit 1
  fi
  git checkout -q -- "$1"
  echo "ok: $3"
}
rejects README.md '[x](docs/none.md)' 'README.md:3: docs/none.md: no such tracked file'
rejects docs/page.md '![x](README.md)' 'docs/page.md:9: README.md: no such tracked file'
rejects README.md '[x](untracked.md)' 'untracked.md: no such tracked file'
rejects README.md '[x]: label.md' 'label.md: no such tracked file'
rejects README.md '<img src="tag.png">' 'tag.png: no such tracked file'
rejects README.md '[x](docs/page.md#limits-2)' '#limits-2: no such heading'
rejects README.md '[x](docs/page.md#comment)' '#comment: no such heading'
rejects README.md '[x](#limits)' '#limits: no such heading'
