#!/usr/bin/env bash
# Attacks on the inner doors of a real cell: by strangers, by its own machines, and by those that it has locked out. Certificates last only
# seconds here, so the cell works only if they renew themselves.   attacks.sh STRATA
. "$(dirname "$0")/story.sh"
story_begin 5
refused 'unknown flag --nmae' on 1 "$strata" cluster init --advertise "$net.1" --nmae prod # and leaves no cell
refused 'without a port' on 1 "$strata" cluster init --advertise 0.0.0.0
on 1 "$strata" cluster init --advertise "$net.1" --name prod --certificate-lifetime 30s
cp -r h1/credentials expired
first_master=$(pgrep -f "clustermaster --listen=$net.1:")
grep -qz '^STRATA_MEMORY_LIMIT=[1-9]' "/proc/$first_master/environ" || fail "the clustermaster has no memory limit"
admin() { on 1 "$strata" "$@"; }
export STRATA_DIR=$dir/h1

step "tokens"
invitation=$(admin machine token)
read -r address token < <(awk '/^strata /{print $4, $5}' <<<"$invitation")
join() { on 2 "$strata" machine join "$address" "$1" --machine "$2" --advertise "$net.2"; }
zeros=$(printf '0%.0s' {1..64})
refused 'token is not valid' join "${token%.*}.$zeros" m2
refused 'not of the cluster that the token is for' join "strata-join.prod.$zeros.${token##*.}" m2
refused 'm1 has this name' join "$token" m1
refused 'must be small letters' join "$token" ../admin/eve
refused 'is for strata machine join' "$strata" context join "$address" "$token"
refused 'loopback' on 2 "$strata" machine join "$address" "$token" --machine m2 --advertise 127.0.1.1
refused 'no clustermaster answers' on 2 "$strata" machine join "$net.1:8081" "$token" --machine m2 --advertise "$net.2"
[ ! -e h2/credentials ] || fail "a join that was refused has left credentials"
host_join 2 "$invitation"
refused 'token is not valid' host_join 3 "$invitation"
host_join 3 "$(admin machine token)"
eventually whole
admin scaling off # or m4 could get a txserver before it is cordoned
host_join 4 "$(admin machine token)"
admin machine cordon m4 # it plays the thief, and a machine has more rights over its own tasks

step "a machine's own user"
refused 'for administrators' on 4 "$strata" job kill queryserver --yes
refused 'for administrators' on 4 "$strata" machine token
refused 'for administrators' on 4 "$strata" credentials create --project shop thief
refused 'only on a machine that has a clustermaster' on 4 "$strata" admin recover eve
refused 'for administrators' on 2 "$strata" machine forget m3 --yes

step "an administrator is deleted; another is made on a clustermaster's machine"
context_join 1 bob
"$strata" --context prod job list >/dev/null
spare=$(admin admin token bob | sed -n 's/^strata //p')
by_bob=$("$strata" --context prod machine token)
refused 'there is no administrator bib' admin admin delete bib
says 'tokens are withdrawn' admin admin delete bob
XDG_CONFIG_HOME=$dir/elsewhere refused 'token is not valid' "$strata" $spare
refused 'token is not valid' host_join 5 "$by_bob"
invitation=$(admin admin token eve | sed -n 's/^strata //p')
admin admin delete eve
XDG_CONFIG_HOME=$dir/elsewhere refused 'token is not valid' "$strata" $invitation
eventually refused 'bob is not on the roster' "$strata" --context prod job list
on 2 "$strata" admin recover carol
says carol on 2 "$strata" admin list
refused 'carol, who would be locked out' on 3 "$strata" admin recover carol
admin admin delete carol
eventually says "only the machine's rights" on 2 "$strata" ps
says 'm2 .* is up' on 2 "$strata" up
says 'administrator dora now' on 2 "$strata" admin recover dora

step "each inner method, by each kind of caller"
"$strata" authority issue h3/credentials admin admin minted
"$strata" authority new foreign prod
"$strata" authority issue foreign admin admin foreign
eventually refused . openssl verify -CAfile expired/cell.pem expired/own.pem
eventually whole
cp -r config/strata/contexts/prod config/strata/contexts/old
cp expired/own.* config/strata/contexts/old/admin
refused 'certificate .* has expired' "$strata" --context old job list
node "$here/inner.js" cell "$strata" h1
kill -0 "$first_master" || fail "a new certificate needed a restart"

step "a machine is replaced while it runs: its successor gets in, and it gets no more data"
eventually whole
eventually admin put S/1 '{"v":"before"}' --project shop
invitation=$(admin machine replace m3 --yes)
says 'strata admin delete' echo "$invitation"
on 5 "$strata" machine join $(awk '/^strata /{print $4, $5}' <<<"$invitation") --machine m3 --advertise "$net.5"
eventually whole
eventually admin put S/1 '{"v":"AFTER-THE-LOCK-OUT"}' --project shop
eventually grep -rqs AFTER-THE-LOCK-OUT h5
! grep -rls AFTER-THE-LOCK-OUT h3 || fail "the machine that is locked out has got new data"
