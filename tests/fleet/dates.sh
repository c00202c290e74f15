# shellcheck shell=bash
# dates.sh: changes the dates of certificates. The working directory has the first machine's directory as h1.

# redate DIRECTORY FROM UNTIL: the CA that signed its certificate, whose key m1 has, signs it again with these dates.
redate() {
  local n from until
  from=$(date -ud "$2" +%y%m%d%H%M%SZ) until=$(date -ud "$3" +%y%m%d%H%M%SZ)
  rm -rf ca && mkdir ca && touch ca/index
  printf '%s\n' '[ca]' default_ca=it '[it]' database=ca/index serial=ca/serial policy=any copy_extensions=copy default_md=sha256 '[any]' >ca/conf
  awk '/BEGIN/{n++} {print >"ca/" n ".pem"}' h1/credentials/cell.pem
  awk '/BEGIN/{n++} {print >"ca/" n ".key"}' h1/credentials/authority.key
  openssl verify -no_check_time -CAfile ca/1.pem "$1/own.pem" >/dev/null 2>&1 && n=1 || n=2
  openssl x509 -x509toreq -in "$1/own.pem" -key "$1/own.key" -copy_extensions copy -out ca/request
  openssl ca -batch -notext -preserveDN -rand_serial -config ca/conf -cert ca/$n.pem -keyfile ca/$n.key -startdate "$from" -enddate "$until" \
    -in ca/request -outdir ca -out ca/new 2>ca/log || { cat ca/log >&2; return 1; }
  awk 'after; /END/{after = 1}' "$1/own.pem" | cat ca/new - >ca/chain
  cp ca/chain "$1/own.pem"
}
expire() { local each; for each; do redate "$each" '400 days ago' '35 days ago'; done; }
