#!/usr/bin/env bash
# What an administrator installs must run without this repository, and the machine's service must do what systemd asks: when it dies, its
# tasks live on and the next one takes them over; told to stop, it leaves no process.   install.sh BUILD
set -uo pipefail
repo=$(readlink -f "$(dirname "$0")/../../..") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-packages-XXXXXX")
root=$dir/root strata=$dir/root/usr/bin/strata
export STRATA_DIR=$dir/cell DATASTORE_PROJECT_ID=p DPKG_DEB_COMPRESSOR_TYPE=none
. "$repo/tests/process/cli/expect.sh"

"$repo/packages/build" "$1" "$dir" >"$dir/log" 2>&1 || { cat "$dir/log"; exit 1; }
# A sanitized build is never shipped, and needs the compiler's own runtime.
grep -q '^STRATA_SANITIZE:[A-Z]*=.' "$1/CMakeCache.txt" ||
  ! grep -E 'unresolvable reference|found in none of the libraries' "$dir/log" || fail "the programs need more than Debian's libraries have, such as the compiler's own libstdc++"
for package in "$dir"/*.deb; do
  dpkg-deb -c "$package" | grep -vE '^(drwxr-xr-x|-rw-r--r--|lrwxrwxrwx) root/root |^-rwxr-xr-x root/root .* \./usr/lib/strata/[0-9.]+/[a-z]+$' &&
    fail "$package: these have another mode or owner than they should"
done

if [ "$(id -u)" = 0 ]; then
  mkdir -p "$root/var/lib/dpkg" "$root/etc"
  dpkg --root="$root" --force-depends --force-script-chrootless --log=/dev/null -i "$dir"/*.deb >"$dir/log" 2>&1 || fail "dpkg -i: $(cat "$dir/log")"
  wanted="700 $(sed -n 's/^strata:[^:]*:\([0-9]*:[0-9]*\):.*/\1/p' "$root/etc/passwd")"
  [ "$(stat -c '%a %u:%g' "$root/var/lib/strata")" = "$wanted" ] || fail "/var/lib/strata is not $wanted: $(stat "$root/var/lib/strata")"
  [ -L "$root/etc/systemd/system/multi-user.target.wants/strata.service" ] || fail "the service does not start at boot"
else # only root can give a folder to another user
  for package in "$dir"/*.deb; do dpkg-deb -x "$package" "$root"; done
fi
sed "s|=/usr/bin/|=$root/usr/bin/|" "$root/usr/lib/systemd/system/strata.service" >"$dir/strata.service"
complaints=$(systemd-analyze verify --man=no "$dir/strata.service" 2>&1) && [ -z "$complaints" ] || fail "strata.service: $complaints"
gzip -dc "$root/usr/share/man/man1/strata.1.gz" | cmp - <("$strata" manual man) || fail "the man page differs"
zgrep -q '^\.SH' "$root/usr/share/man/man1/strata.1.gz" || fail "the man page has no sections"
"$strata" completion bash | cmp - "$root/usr/share/bash-completion/completions/strata" || fail "bash's completion differs"
"$strata" completion zsh | cmp - "$root/usr/share/zsh/vendor-completions/_strata" || fail "zsh's completion differs"
manual=$root/usr/share/doc/strata
diff -r "$repo/docs" "$manual/docs" || fail "the manual differs"
while IFS=: read -r page link; do
  [ -f "${page%/*}/${link#](}" ] || fail "$page links to ${link#](}, which is not installed"
done < <(grep -roE '\]\([^):#]+\.md' "$manual")
(cd "$dir" && "$strata" new-service greeter >/dev/null) && [ -f "$dir/services/greeter/CMakeLists.txt" ] || fail "new-service lacks its templates"
[ "$(grep -ci 'redistribution and use' "$root"/usr/share/doc/*/header-licences.txt)" = 4 ] || fail "a header's licence is missing"

# `cmake --install` installs the packages' files, except for the service and the notices, and lists each one in its manifest.
prefix="$dir/a prefix"
cmake --install "$1" --prefix "$prefix" >"$dir/log" 2>&1 || fail "cmake --install: $(cat "$dir/log")"
files() { (cd "$1" && find bin lib/strata share ! -type d ! -path 'share/doc/strata-*' | sed 's/\.gz$//; s/site-functions/vendor-completions/' | sort); }
diff <(files "$prefix") <(files "$root/usr") || fail "cmake --install and the packages install different files"
diff <(find "$prefix" ! -type d | sort) <(sort "$1/install_manifest.txt") || fail "the manifest differs from the installed files"
[ "$("$prefix/bin/strata" --version)" = "$("$strata" --version)" ] || fail "the installed command does not run"

"$strata" up --machines 1 --datastore-port 0 --bigtable-port 0 || fail "up: exit value $?"
"$strata" put City/Bern '{"people": 134000}' || fail put
shows 'people in French cities' sample "$root/usr/share/strata/samples/cities.tsv" --project sample
if [ -d "$repo/build/pages" ]; then
  curl -s --noproxy '*' "$("$strata" console --where)/console.js" | cmp - "$repo/build/pages/console.js" || fail "the console lacks its pages"
  grep -q react "$root"/usr/share/doc/*/console-licences.txt || fail "the licences of the console's packages are missing"
fi
"$strata" down || fail down

echo m1 >"$STRATA_DIR/machine"
service() { "$strata" machine-init >>"$dir/log" 2>&1 & service=$!; }
running() { # the process of a task, when the service has it running
  for _ in $(seq 300); do
    "$strata" ps queryserver 2>/dev/null | awk '/ running /{print $3; found = 1} END {exit !found}' && return
    sleep 0.1
  done
}
service
before=$(running)
shows 134000 get City/Bern
kill -9 $service
service
after=$(running)
[ -n "$before" ] && [ "$before" = "$after" ] || fail "the task had process $before, and with the next service $after: $(cat "$dir/log")"
kill $service
wait $service || fail "the service ended with $?: $(cat "$dir/log")"
left=$(grep -lsz "^STRATA_CELL_DIR=$STRATA_DIR$" /proc/[0-9]*/environ)
[ -z "$left" ] || fail "still there after a stop: $left"
exit $failed
