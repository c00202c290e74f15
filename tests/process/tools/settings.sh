#!/usr/bin/env bash
# check-settings must fail when a daemon loses a setting of the previous release, and pass all other changes.
# shellcheck source=expect.sh
. "$(dirname "$0")/expect.sh"
git init --quiet
mkdir -p docs/reference tests/clients/released
page=docs/reference/settings.md releases=tests/clients/released/commits.txt
cat >$page <<'END'
# Settings
## Every daemon
|Setting|Default|Meaning|
|---|---|---|
|`listen`||Address|
|`trace` (live)|true|Trace requests|

## first
|`size`|1|Size|

## second
|`size`|2|Size|
END
git add docs
git -c user.name=test -c user.email=test@example.com commit --quiet --message release
echo '# none yet' >$releases
refuses 'names no release' tools/check-settings
echo '0123abcd 1.0.0 1' >$releases
code=0
tools/check-settings || code=$?
[ $code = 77 ] # The check is skipped in a clone without that commit.
sed -i "1i $(git rev-parse HEAD) 2.0.0 2" $releases
tools/check-settings

edit() { git checkout --quiet $page && sed -i "$1" $page; }
edit '/trace/d'
refuses 'Every daemon: the setting trace of 2.0.0 is gone' tools/check-settings
edit '/|2|/d'
refuses 'second: the setting size of 2.0.0 is gone' tools/check-settings
edit 's/## first/## renamed/'
refuses 'first: the setting size' tools/check-settings
edit d
refuses 'lists no settings' tools/check-settings

edit 's/ (live)//; s/|1|Size/|5|Bytes/; /|2|/{p;s/size/new/}'
tools/check-settings
edit '/size/d; /listen/{p;s/listen/size/}' # Every daemon has it now.
tools/check-settings
