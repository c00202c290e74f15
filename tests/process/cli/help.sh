#!/usr/bin/env bash
# The command explains itself without a cluster: help, the man page and the reference page come from
# its table.   help.sh STRATA
set -uo pipefail
here=$(dirname "$(readlink -f "$0")")
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-help-XXXXXX")
export STRATA_DIR=$dir/cluster HOME=$dir XDG_CONFIG_HOME=$dir
# shellcheck source=tests/process/cli/expect.sh
. "$here/expect.sh"
cd "$dir" || exit 1

# exits CODE COMMAND…: and the reason is not the command line.
exits() {
  local wanted=$1 text value
  shift
  text=$("$strata" "$@" 2>&1 </dev/null)
  value=$?
  [ $value = "$wanted" ] || fail "strata $*: exit code $value: $text"
  [ $value = 0 ] || ! grep -qE 'usage:|no command' <<<"$text" || fail "strata $*: $text"
}
exits 0 --version
exits 0 help tls
exits 0 upgrade rollback -h
exits 0 context list
exits 0 authority new ca main
exits 1 authority new ca main
exits 1 context use nowhere
exits 1 zones connect nowhere else
exits 1 backup verify nowhere
exits 2 metrics some_metric --last 5m
exits 2 credentials list
exits 2 entity-groups move - - 1
exits 2 zone heal zone-a
exits 2 upgrade rollback --timeout 5

shows 'usage: strata machine drain NAME' machine drain --help
"$strata" machine drain --help | grep -q 'machine forget' && fail "the help of a verb has other verbs"
refuses 'Did you mean "strata status"?' stauts
refuses 'did you mean --json?' status --jsno
refuses 'unknown flag --as' context list --as other
refuses 'unknown flag --yes' backup verify nowhere --yes
refuses 'no command "\u001b[2J"' $'\e[2J'

"$strata" manual markdown | diff "$here/../../../docs/reference/cli.md" - >changes ||
  fail "run: strata manual markdown > docs/reference/cli.md; $(head changes)"

# The page has the example of each command's help, unless that is only the command's name.
# Asking for every command's help takes seconds, so the rest are counted against the man page.
"$strata" manual markdown >reference
examples=0
examples_check() { # COMMAND, and then its verbs
  local words text example verb
  read -ra words <<<"$1"
  text=$("$strata" help "${words[@]}") || fail "help $1: exit code $?"
  example=${text##*$'\nExample:\n  '}
  if [ "$example" != "$text" ] && [ "$example" != "strata $1" ]; then
    grep -qxF "$example" reference || fail "the reference page lacks the example: $example"
    examples=$((examples + 1))
  fi
  [[ $text == *$'\nCommands:\n'* ]] || return 0
  while read -r verb; do examples_check "$verb"; done < <(grep -oE "^  $1 [a-z-]+" <<<"$text")
}
for name in up gql put backup check manual; do examples_check $name; done
[ $examples -gt 0 ] || fail "the help has no examples"
[ "$(grep -c '^```sh' reference)" = "$("$strata" manual man | grep -cx Example:)" ] ||
  fail "the reference page and the man page differ in their examples"
grep -iP '(^|[.:;,] |\()see (?!\[[^]]+\]\()' reference && fail 'the page says "see" without a link'

"$strata" manual man >strata.1 || fail "manual man: exit code $?"
if command -v groff >/dev/null; then
  groff -man -ww -Tascii -P-cbou strata.1 >page 2>warnings || fail "groff: exit code $?"
  [ -s warnings ] && fail "the man page: $(cat warnings)"
  grep -qF 'strata zone heal NAME' page || fail "the man page lacks a command"
fi
exit $failed
