#!/usr/bin/env bash
# The CA and all keys of a cluster of three are replaced while Google's client writes, and no call fails. Afterwards the old
# certificates and keys are refused. Each step survives an interrupted command, a new leader and a crash. At the end
# the cluster is off in the middle of a rotation until all its certificates have expired.   rotation.sh STRATA
# shellcheck source=story.sh
. "$(dirname "$0")/story.sh"
# shellcheck source=dates.sh
. "$here/dates.sh"
story_begin 5
all=("$net".{1,2,3})
first() { on 1 "$strata" "$@"; }
bob() { "$strata" --context bob "$@"; }
count_is() { [ "$(grep -c BEGIN "$2")" = "$1" ] || fail "$2 has $(grep -c BEGIN "$2") PEM blocks instead of $1"; }
keys() { awk '/machine/{print $2}' h1/credentials/roster; }
# as_machine FILE…: runs a command of m2 on this host, with these files instead of its present ones.
as_machine() {
  rm -rf copy && mkdir -m 700 copy && cp -r h2/cell.json h2/credentials copy && cp "$@" copy/credentials
  "$strata" --dir copy names /prod/trust
}
is_valid() { openssl verify -CAfile h1/credentials/cell.pem "$1/own.pem"; }

step "a cluster of three"
first cluster init --advertise "$net.1" --name prod
context_join 1 bob --as bob # his roster has only m1
for i in 2 3; do host_join $i "$(first machine token)"; done
context_join 1 anna
"$strata" credentials create --project shop web
eventually whole
cp -r h2/credentials old

step "the leader is a machine that a workstation has never heard of"
eventually "$strata" masters move-lead clustermaster m2
says m3 bob names /prod/trust

step "a rotation is interrupted, gets a new leader, and is cancelled"
refused 'ca rotate. must complete first' "$strata" ca switch --yes
refused 'not complete yet' "$strata" ca rotate --timeout 1s
eventually "$strata" masters move-lead clustermaster m3
says 'trust both CAs' "$strata" ca rotate
says 'has one CA' "$strata" ca cancel
cmp old/cell.pem h2/credentials/cell.pem
cmp old/authority.key h2/credentials/authority.key

step "under load: a new CA"
cp old/cell.pem roots.pem
touch acked.failed
load_start "${all[@]}"
writes_go_on
says 'trust both CAs' "$strata" ca rotate
count_is 2 h3/credentials/authority.key
load_stop # a client restarts to read the new file
cp config/strata/contexts/prod/admin/cell.pem roots.pem
load_start "${all[@]}"
read -ra invitation < <("$strata" admin token eve | sed -n 's/^strata //p')
refused 'administrator bob does not trust the new CA' "$strata" ca switch --yes
refused 'ca switch. must complete first' "$strata" ca finish
says 'administrator admin does not trust' bob ca
first ca >/dev/null
says 'ca finish' "$strata" ca switch --yes
refused 'can only be finished' "$strata" ca cancel
[[ $("$strata" names /prod/joins) != *joins/* ]] || fail "a join token is left"
refused 'not of the cluster that the token is for' "$strata" "${invitation[@]}" --as eve
refused 'administrator bob has no certificate of the new CA' "$strata" ca finish
bob ca >/dev/null
says m3 as_machine old/own.pem
says 'has one CA' "$strata" ca finish --force # without the administrator on m1
writes_go_on

step "the old CA is gone"
for i in 1 2 3; do count_is 1 h$i/credentials/cell.pem && count_is 1 h$i/credentials/authority.key; done
! cmp -s old/authority.key h2/credentials/authority.key || fail "the CA has its old key"
! grep -rlF "$(sed -n 2p h2/credentials/authority.key)" h?/machines || fail "the CA's key has left its directory"
says 'CA that was replaced' first ps
says m3 as_machine h2/credentials/own.pem
refused 'no leader' as_machine old/own.pem
refused . openssl verify -CAfile old/cell.pem h2/credentials/own.pem

step "under load: new keys"
keys >old/keys
cp h2/credentials/own.* old
refused 'for administrators' on 2 "$strata" machine rotate-key m2
refused 'no machine m9' "$strata" machine rotate-key m9
refused 'not complete yet' "$strata" machine rotate-key m2 --timeout 1s
"$strata" admin rotate-key >admin.out &
says 'old ones are revoked' "$strata" machine rotate-key --all
wait $!
grep 'anna has a new key' admin.out
writes_go_on
load_stop
! grep -Ff old/keys h?/credentials/roster || fail "an old key is on a roster"
refused 'no leader' as_machine old/own.pem old/own.key
says m3 bob names /prod/trust # whose roster had none of the new keys
echo "        $(wc -l <acked) calls were acknowledged, and $(wc -l <acked.failed) failed"
[ ! -s acked.failed ] || fail "calls have failed: $(head acked.failed)"
cp h1/credentials/cell.pem roots.pem
client check "${all[@]}"

step "a machine crashes between its two files, and a rotation waits for it"
host_kill 3
mv h3/credentials/own.pem h3/credentials/next.pem
cp old/own.pem h3/credentials/own.pem
eventually says 'm3 .* silent' "$strata" machine list
refused 'machine m3 does not trust the new CA yet, and is down' "$strata" ca rotate --timeout 2s
on 3 "$strata" up
says 'trust both CAs' "$strata" ca rotate

step "m4 has no clustermaster and misses the switch, m5 is forgotten, and all certificates expire"
"$strata" scaling off >/dev/null # or the two could get tasks that the cluster would miss
for i in 4 5; do host_join $i "$("$strata" machine token)"; done
host_kill 5
"$strata" machine forget m5 --yes
says 'administrator admin now' first admin recover admin --yes
says 'administrator carol now' on 2 "$strata" admin recover carol
says 'locked out' "$strata" admin delete carol
says 'trust both CAs' "$strata" ca rotate
host_kill 4
refused 'machine m4 has no certificate of the new CA' "$strata" ca switch --yes --force --timeout 1s
for i in 1 2 3; do eventually cmp {h$i/credentials,config/strata/contexts/prod/admin}/cell.pem; done
sha256sum h?/credentials/own.key h1/admin/own.key >keys.sums
for i in 1 2 3; do host_kill $i; done
expire h?/credentials h[12]/admin config/strata/contexts/prod/admin
cp h5/credentials/own.pem old/m5.pem

step "the errors name the command, which needs the CA's key"
refused 'lacks the CA.s key.*m4 expired at .*strata ca renew. on one machine .*\(m1, m2, m3\)' on 4 "$strata" ca renew
refused 'no machine of cluster prod' "$strata" --context prod ca renew
for i in 2 3 4 5; do on $i "$strata" up >up$i.out 2>&1 & up[i]=$!; done
eventually grep -q 'note: the certificate of machine m2 expired at .*strata ca renew' up2.out
eventually grep -q 'strata ca renew' h4/machines/m4/agent.log
refused expired is_valid h2/credentials

step "one command on m1 brings back all machines but m5"
says 'administrator admin has a new certificate' first ca renew
sha256sum h1/{credentials,admin}/own.pem >renewed.sums
says 'machine m1 keeps its certificate' first ca renew
sha256sum --quiet -c renewed.sums
says 'm1 .* is up' first up
for i in 2 3 4; do wait "${up[i]}" || on $i "$strata" up; done # on a busy host the first one may have timed out
sha256sum --quiet -c keys.sums
cp h1/credentials/cell.pem roots.pem
eventually client check "${all[@]}"
eventually says 'Roster.Renew +OK +m4' first audit
refused 'm5 needs .* not on the roster.*must join again' on 5 "$strata" ca renew
cmp old/m5.pem h5/credentials/own.pem
says 'carol is locked out' on 2 "$strata" ca renew
refused expired is_valid h2/admin
refused 'context is locked out.*has expired' "$strata" ps
says 'ca finish' first ca switch --yes

step "a certificate that a wrong clock has signed is replaced only with --yes"
host_kill 3
redate h3/credentials '400 days' '765 days'
refused 'not valid before .* add --yes' on 3 "$strata" ca renew
says 'machine m3 has a new certificate' on 3 "$strata" ca renew --yes
says OK is_valid h3/credentials
