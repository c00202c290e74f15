#!/usr/bin/env bash
# A file gives the same entities however it was saved. What is ambiguous or malformed is named, and
# stores nothing. A CSV export is safe in a spreadsheet, and comes back as it was.   import.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-import-XXXXXX")
export STRATA_DIR=$dir/cell DATASTORE_PROJECT_ID=p
# shellcheck source=tests/process/cli/expect.sh
. "$(dirname "$0")/expect.sh"
"$strata" up --machines 1 --datastore-port 0 --bigtable-port 0 || { echo "no cluster"; exit 1; }
cd "$dir" || exit 1

put() { printf '%b' "$2" >"$1"; }
# holds KIND 'TEXT'
holds() { [[ $(entities "$1") = *"$2"* ]] || fail "no $2 in $(entities "$1")"; }
n=0
# same ARGUMENTS...: the import gives these two towns.
same() {
  local kind=T$((++n)) text
  text=$("$strata" import --kind $kind "$@" 2>&1) || fail "import $n, $*: $text"
  holds $kind "{\"key\": \"$kind/1\", \"name\": \"Zürich\", \"size\": 1234.5, \"old\": true} {\"key\": \"$kind/2\", \"name\": \"Bern\", \"size\": 10.0, \"old\": false}"
}
clean='__key__,name,size,old\n1,Zürich,1234.5,true\n2,Bern,10,false'
while read -r text; do
  put towns.CSV "$text"
  same towns.CSV
done <<EOF
$clean
\xef\xbb\xbfsep=;\r\n__KEY__;name;size;old;\r\n;;;;\r\n1;"Zürich";1234,5;TRUE;\r\n\r\n2;Bern;10;False;\r\n
__key__\tname\tsize\told\r \r1\tZürich\t1 234,5\tTrue\r2\tBern\t10\tfalse\r
__key__ , name, size, old\n1, Zürich , 1234.5, true\n2, Bern, 1e1, false \n
__key__|name|size|old\n1|Zürich|1'234.5|true\n2|Bern|10|false
"__key__","name","size","old"\n"1","Zürich","1,234.50","true"\n"2","Bern","10","false"
__key__;name;size;old\n1;Zürich;1.234,5;true\n2;Bern;10;false
Towns\n$clean
Towns,,,\n,,,\n$clean
Towns, as of May\n\n$clean
# Exported: today\n# Source: here\n$clean
EOF
shows '2 results' gql 'SELECT * FROM T1 WHERE size > 5.0'
put towns.csv "$clean"
# Only a byte order mark or --encoding tells an encoding. The mark wins.
for encoding in UTF-16 UTF-32; do iconv -t $encoding -f UTF-8 towns.csv >towns.txt && same towns.txt; done
same towns.txt --encoding latin1
same <(printf '\xef\xbb\xbf'; cat towns.csv) --encoding latin1
for encoding in UTF-16LE UTF-16BE UTF-32BE WINDOWS-1252 macintosh; do
  iconv -t $encoding -f UTF-8 towns.csv >towns.txt
  refuses 'with --encoding' import towns.txt --kind Bad
  same towns.txt --encoding $encoding
done
gzip -k towns.csv && same towns.csv.gz
same - <towns.csv.gz
same <(cat towns.csv)
same <(head -c 30 towns.csv | gzip; tail -c +31 towns.csv | gzip)
same <(cat towns.csv.gz; head -c 40000 /dev/zero)
# What follows a gzip member may be rows: unpacked, with a damaged start, or behind a hole.
for rest in 'cat towns.csv' 'tail -c +2 towns.csv.gz' 'head -c 40000 /dev/zero; cat towns.csv.gz' 'head -c 1 towns.csv.gz'; do
  refuses 'its gzip data is followed by' import <(cat towns.csv.gz; eval "$rest") --kind Bad
done
same <(iconv -f UTF-8 -t WINDOWS-1252 towns.csv | gzip) --encoding WINDOWS-1252
put odd.csv '1,2,3,4,5\nID:name:size:old\n1:Zürich:1234.5:true\n2:Bern:10:false'
same odd.csv --header-line 2 --separator : --key id
one='{"id": 1, "name": "Zürich", "size": 1234.5, "old": true}' two='{"id": 2, "name": "Bern",\n"size": 10, "old": false}'
for text in "$one\n\n$two" "\xef\xbb\xbf[\r\n$one,\r\n$two\r\n]\r\n"; do
  put towns.json "$text"
  same towns.json --key id
  same - --key id <towns.json
done

# A row is: the file, the flags, what the command says, and the properties of its rows, by key.
while IFS='|' read -r text flags said first second; do
  kind=C$((++n))
  read -ra flags <<<"$flags"
  shows "$said" import - --kind $kind "${flags[@]}" < <(printf '%b' "$text")
  holds $kind "$kind/1\", $first}${second:+ {\"key\": \"$kind/2\", $second\}}"
done <<'EOF'
__key__,a\n1,01067\n2,10115||line 2 is not a number; --types a:integer|"a": "01067"|"a": "10115"
__key__,a\n1,01067\n2,12.0|--types A:Integer|a integer 2|"a": 1067|"a": 12
__key__,a\n1,0.5\n2,9007199254740993||a double would round|"a": "0.5"|"a": "9007199254740993"
__key__,a\n1,1\n2,99999999999999999999||a text 2|"a": "1"|"a": "99999999999999999999"
__key__,a\n1,NaN\n2,−2||a double 2|"a": "NaN"|"a": -2.0
__key__,a\n1,NULL\n2,2||a null 1|"a": null|"a": 2
__key__,a\n1,true\n2,5||a text 2|"a": "true"|"a": "5"
__key__,a\n1,"34"||in quotes; --types a:integer|"a": "34"|
"__key__","a","b"\n"1","34",""||--types a:text|"a": 34|
__key__,a\n1,"1,250"|--decimal point|imported|"a": 1250|
__key__,a\n1,"1,250"|--decimal comma|imported|"a": 1.25|
__key__,a\n1,"1,250"|--types a:text|imported|"a": "1,250"|
__key__,a\n1,"1,250"\n2,"1,250,000"||imported|"a": 1250|"a": 1250000
__key__,a\n1,1.250||imported|"a": 1.25|
__key__,a\n1,192.168.100.200||addresses|"a": "192.168.100.200"|
__key__,a\n1,5" nail\n2,"two\nlines"||imported|"a": "5\" nail"|"a": "two\nlines"
__key__,a\n1,x |--types a:text|imported|"a": "x "|
__key__,a\n1,"[1, 2]"\n2,[3]||a json 2|"a": [1, 2]|"a": [3]
__key__,a\n1,"[1, 2]"\n2,x||a text 2|"a": "[1, 2]"|"a": "x"
__key__,a\n1,2026-04-03||--types a:timestamp|"a": "2026-04-03"|
__key__,a\n1,03/04/2026\n2,25/04/2026|--types a:timestamp|a timestamp 2|"a": "2026-04-03T00:00:00Z"|"a": "2026-04-25T00:00:00Z"
__key__,a\n1,03/04/2026|--types a:timestamp --date-order mdy|imported|"a": "2026-03-04T00:00:00Z"|
{"__key__": 1, "a": "x"}{"__key__": 2, "a": 5}||column a has values of several types|"a": "x"|"a": 5
{"__key__": 1, "a": true, "b": 2}{"__key__": 2, "a": 0.5, "b": 0.5}||several types|"a": true, "b": 2.0|"a": 0.5, "b": 0.5
{"__key__": 1, "a": 9007199254740993}{"__key__": 2, "a": 0.5}||stay integers|"a": 9007199254740993|"a": 0.5
{"__key__": 1, "a": 2}{"__key__": 2, "a": 0.5}|--infer cell|imported|"a": 2|"a": 0.5
{"__key__": 1, "s": "\\"}1e-999", "a": [{"b": 1e-999}]}||in column a.b, a double rounds 1e-999 to 0.0; --types a.b:text|"s": "\"}1e-999", "a": [{"b": 0.0}]|
{"__key__": 1, "a" : 1.10 }|--types a:text|imported|"a": "1.10"|
__key__,a,b\n1,5,true\n2,x,1.5|--infer cell|imported|"a": 5, "b": true|"a": "x", "b": 1.5
__key__,a\n1,1.1\n2,1.10|--types a:double|imported|"a": 1.1|"a": 1.1
__key__,a\n1,1.1\n2,1.10|--types a:text|imported|"a": "1.1"|"a": "1.10"
__key__,a\n1,1.1\n2,1.10|--infer cell|in column a, 1.1 and 1.10 become the same number|"a": 1.1|"a": 1.1
__key__,a\n1,0\n2,0.00||in column a, 0 and 0.00 become the same number; --types a:text|"a": 0.0|"a": 0.0
__key__,a\n1,1.20\n2,1.9||1.20 loses its last zero|"a": 1.2|"a": 1.9
__key__,Version\n1,1.0\n2,1.1||imported|"Version": 1.0|"Version": 1.1
__key__,a\n1,0.10000000000000000001|--types a:double|a double rounds 0.10000000000000000001 to 0.1|"a": 0.1|
__key__,a\n1,9007199254740993|--types a:double|a double rounds 9007199254740993|"a": 9007199254740992.0|
__key__,a\n1,12E3||12E3 is read with an exponent|"a": 12000.0|
__key__,a\n1,"3,7"||may be a list|"a": 3.7|
__key__;a\n1;192.168.100.200||may be a list or an address|"a": 192168100200|
__key__,a\n1,+4930123||imported|"a": "+4930123"|
__key__,a\n1,2026-04-03 18:30:00.000000001|--types a:timestamp|only six decimals|"a": "2026-04-03T18:30:00Z"|
__key__,a\n1,null\n2,x||null in column a is stored as null|"a": null|"a": "x"
__key__,a,b\n1,NA,NA\n2,5,DE||NA in column a is stored as null|"a": null, "b": "NA"|"a": 5, "b": "DE"
__key__,a,b\n1,NA,NA\n2,true,x||NA in column b stays text|"a": null, "b": "NA"|"a": true, "b": "x"
"","id","a"\n"0","1","5"|--key id|as all cells have quotes|"index": 0, "a": 5|
__key__,a\n1,NA\n2,5|--types a:text|imported|"a": "NA"|"a": "5"
,Index,a,b\n0,1,True,inf\n1,2,,-inf|--key index|it is stored as index_2|"index_2": 0, "a": true, "b": "Infinity"|"index_2": 1, "b": "-Infinity"
"","a","b","c"\n"1","NA",TRUE,"1,5"\n"2",NA,NA,""|--key index|imported|"a": "NA", "b": true, "c": "1,5"|"a": null, "b": null, "c": ""
"";"id";"a"\n"1";1;1,234\n"2";2;NA|--key id|with a decimal comma, as R|"index": 1, "a": 1.234|"index": 2, "a": null
"a" "t"\n"1" "5\\" nail" 2026-04-03 18:30:00\n"2" "" NA|--key index|imported|"a": "5\" nail", "t": "2026-04-03 18:30:00"|"a": "", "t": null
"id"\t"a"\n"x"\t1\t""\n"y"\t2\t"z"|--key id|it is stored as index|"index": "x", "a": ""|"index": "y", "a": "z"
"id","a"\n"1","x",""\n"2","y",""|--key id|imported|"a": "x"|"a": "y"
{"id":{"0":1,"3":2},"a":{"0":"x,}","3":[1, {}]}}|--key id|members are taken for columns|"index": 0, "a": "x,}"|"index": 3, "a": [1, {}]
{"id":{"x":1},"a":{"x":null}}|--key id --orient columns|imported|"index": "x", "a": null|
{"__key__": 1, "a": ["2026-04-03"], "b": "7"}|--types a:timestamp --types b:integer|imported|"a": ["2026-04-03T00:00:00Z"], "b": 7|
{"__key__": 1, "key": "a/b", "c": {"d": [null]}}||imported|"key": "a/b", "c": {"d": [null]}|
__key__,a\n1,x\n2,x\n1,y\n2,z|--keep-last|lines 2 and 4 have the same key (2 duplicates|"a": "y"|"a": "z"
id,a\n1,x\n1,y|--key id --keep-last|imported 1 entity|"a": "y"|
__key__,a\n1,"1,250"||1,250 in column a may mark thousands or decimals; say which with --decimal|"a": "1,250"|
EOF
shows '--orient columns stores their rows' import - --kind One <<<'{"a": {"x": 1, "y": 2}}'
shows 'imported 1 entity' import - --kind One --orient records <<<'{"a": {"0": 1, "1": 2}}'
# What programs ordinarily write gets no note, and no note is hidden by others.
put plain.csv 'price,real,mixed\n1.10,0.30000000000000004,2\n12.25,1e+05,0.5\n1.10,1.0000000000000001e-07,3.0\n0.00,5e-324,2'
"$strata" import plain.csv --kind Plain --dry-run 2>&1 | grep note: && fail "plain numbers have a note"
put wide.csv "$(echo c{1..30})\n$(echo {1..30}e5)" && sed -i 's/ /,/g' wide.csv
shows 'in column c30, 30e5' import wide.csv --kind Wide --dry-run
shows 'the keys are names, because not all values of column id' import - --kind Real --key id <<<'{"id": 1.0}'
shows 'imported 1' import - --kind Real --key id --types id:integer <<<'{"id": 2.0}'
shows "Real/2 Real/1.0" gql 'SELECT * FROM Real'
put keys.csv 'zip,a,b\n10115,x,x\n01067,y,y\na/b,z,z'
shows 'would import 3 entities' import keys.csv --kind Zip --key zip --dry-run
shows '{"entities": 3, "properties": [{"name": "a", "type": "text", "rows": 3}, {' import keys.csv --kind Zip --key zip --dry-run --json
shows '0 results' gql 'SELECT * FROM Zip'
shows 'left out: 3' import keys.csv --kind Zip --kinds Other
shows 'b text, unindexed 3' import keys.csv --kind Zip --key zip --unindexed b
shows "Zip/01067 y y Zip/'10115' x x Zip/'a/b' z z" gql 'SELECT * FROM Zip'
shows '0 results' gql "SELECT * FROM Zip WHERE b = 'x'"

# More rows than the commits in flight hold. With duplicate keys, the commits keep their order.
{ echo __key__,a; seq -f '%g,old' 9000; } >many.csv
shows 'imported 9000 entities' import many.csv --kind Many --unindexed a
shows 'n: 9000' gql 'SELECT COUNT(*) AS n FROM Many'
{ head -2001 many.csv; echo 2000,new; } >again.csv
shows 'imported 2000 entities' import again.csv --kind Many --keep-last
shows '"new"' get Many/2000
# The service would refuse an entity with so many index entries.
{ seq -f '{"a": %g}' 2000; echo "{\"a\": [$(seq -s, 30000)]}"; } >refused.jsonl
refuses 'nothing is stored: refused.jsonl, line 2001' import refused.jsonl --kind Refused
shows 'n: 0' gql 'SELECT COUNT(*) AS n FROM Refused'
# Only a dry run checks a managed export first. Here a composite index makes its last entity too large.
shows 'imported 1' import - --kind Pairs <<<"{\"a\": [$(seq -s, 150)], \"b\": [$(seq -s, 150)]}"
shows 'exported 9001' export partial --kinds Many,Pairs
put index.yaml 'indexes:\n- kind: Pairs\n  properties:\n  - name: a\n  - name: b\n'
shows ready index load index.yaml --project partial
refuses 'more than 20000 index entries' import partial --project partial --dry-run
refuses '9000 entities are stored, but not the rest' import partial --project partial
shows 'n: 9000' gql 'SELECT COUNT(*) AS n FROM Many' --project partial

good=$(printf '1,2\\n%.0s' {1..2100}) # more than one commit
while IFS='|' read -r wanted file text flags; do
  put "$file" "$text"
  read -ra flags <<<"$flags"
  refuses "$wanted" import "$file" --kind Bad "${flags[@]}"
done <<EOF
line 2102: cell 3 has a value|bad.csv|a,b\n${good}Bern, old town,2
line 2102: it has only 1 of the 2|bad.csv|a,b\n${good}1
line 2102: a quote is not closed|bad.csv|a,b\n${good}"1,2\n3,4
line 2103 is not in UTF-8|bad.csv|a,b\n${good}Zürich,1\nZ\xfcrich,2
line 2102: column a: "x": it is not of the type integer|bad.csv|a,b\n${good}x,2|--types a:integer
line 2 is not in UTF-8|bad.csv|a\n\xcc\xee\xf1\xea\xe2\xe0
line 2102 is not in UTF-8; name the file's encoding with --encoding|bad.csv|a,b\n${good}\xa3\xf3d\x9f,2
line 3 is not in UTF-8|bad.json|{\n"a":\n"Z\xfcrich"}
line 2: it is not in UTF-8|bad.csv|a\n\xf4\x90\x80\x80
line 1 is not in UTF-8, as it has a NUL byte|bad.csv|a\x00\n\x00b\x00
line 1 is not in UTF-8, as it has a NUL byte|bad.csv|\x30\x04\n\x00\x31\x04
line 2 is not in UTF-16|bad.csv|\xff\xfea\x00\n\x00b
line 2: text follows a closing quote|bad.csv|a,b\n"5" nail,2
line 2: cell 2 has a value|bad.csv|name\nSmith, John\nDoe, Jane
line 2: cell 3 has a value|bad.csv|"a","b"\n"x","y","z"\n"x","y"
line 3: it has only 2 of the 3|bad.txt|"a" "b"\n"1" 2 3\n"2" 4
row 2: column a: "x"|bad.json|{"a": {"0": 1, "1": "x"}}|--types a:integer
--orient columns needs one|bad.json|{"a": {"0": 1}, "b": {"1": 1}}|--orient columns
line 1: two columns|bad.csv|a,a\n1,2
line 2: Datastore reserves the name __x__|bad.csv|__x__\n1
line 2: 2024/01 is not a key of kind Bad|bad.csv|__key__\n2024/01
line 3: the column of --key has no value|bad.csv|a,b\n1,2\n,3|--key a
lines 2 and 4 have the same key (2 duplicates|bad.csv|a\n1\n2\n1\n2|--key a
lines 2 and 3 have the same key (1 duplicate|bad.csv|__key__,a\n1,x\n1,y
1.1 and 1.10 become the same number; --types a:text keeps the text, and --types a:double|bad.csv|a\n1.1\n1.10
1,1 and 1,10 become the same number|bad.csv|a;b\n1,1;x\n1,10;y
a double rounds 0.10000000000000000001 to 0.1; --types a:text|bad.csv|a\n0\n0.00\n0.10000000000000000001
1.10 loses its last zero, and may be a version; --types Version:text|bad.csv|Version\n1.10
objects 1 and 2 have the same key|bad.json|[{"a": "x"}, {"a": "x"}]|--key a
1,250 in column a may mark thousands|bad.csv|a\n"1,250"|--types a:double
421.878 in column b may mark thousands|bad.csv|a;b\n1.5;421.878\n2.125;900
1.250 in column b|bad.csv|a\tb\n1,5\t1.250
--date-order|bad.csv|a\n03/04/2026|--types a:timestamp
--types: there is no column "b"|bad.csv|a\n1|--types b:text
is not NAME:TYPE|bad.csv|a\n1|--types a:txet
--separator takes one|bad.csv|a\n1|--separator ab
the encoding none is not known|bad.csv|a\n1|--encoding none
the file is empty|bad.csv|
a workbook|bad.csv|PK\x03\x04
damaged or cut off|bad.csv.gz|\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03K
line 2: the object is not closed|bad.jsonl|{"a": 1}\n{"a": 2\n{"a": 3}
line 2: JSON: duplicate|bad.jsonl|{"a": 1}\n{"a": 2, "a": 3}
line 1, element 2: a JSON object should begin|bad.json|[{"a": 1}, 5]
the array is not closed|bad.json|[{"a": 1}
text follows the end|bad.json|[{"a": 1}] x
--kinds chooses|bad.jsonl|{"key": {"path": [{"kind": "Bad"}]}}
EOF
# These lines never end, so only a command that stops at the limit returns.
endless() { printf '%s' "$1"; yes "$2" | tr -d '\n'; }
refuses 'line 2: it is longer than 16777216' import <(endless $'a\r\n' x | gzip -1) --kind Bad
refuses 'line 2: it is longer than' import <(endless $'a\n' x | gzip -1) --kind Bad --encoding latin1
refuses 'line 1: an object is longer than' import <(endless '{"a": [' '{"b": "}"},') --kind Bad
shows 'would import 20 entities' import <(printf '['; for _ in {1..19}; do printf '{"a": "%1000000s"},' ''; done; echo '{}]') --kind Bad --dry-run
shows '0 results in' gql 'SELECT * FROM Bad'

# In an export each cell has its own type, and only one with a column __types__ has escapes.
put old.csv "__key__,a\r\nOld/1,9.5\r\nOld/2,10\r\nOld/3,\"34\"\r\nOld/4,'=1\r\nOld/5,\"1,250\"\r\n"
shows 'imported 5' import old.csv
shows "Old/1 9.5 Old/2 10 Old/3 34 Old/4 '=1 Old/5 1,250" gql 'SELECT * FROM Old'
"$strata" put Old/6 '{"__key__": "Old/6", "key": "x/y", "a": [1, {"b": 2.0}]}'
"$strata" gql 'SELECT * FROM Old' --json | tee old.json | "$strata" import - --project gql || fail "import of gql"
"$strata" gql 'SELECT * FROM Old' --json --project gql | diff - old.json || fail "gql --json has changed an entity"

properties='"=name": {"integerValue": "-5"}'
for value in '"stringValue": "'{=1+1,+1,-5,@A,\\t=1,' =1',"'=1","'a",123,,null,'[1]','[1, 2]','{\"a\": 1}'}'"' \
  '"doubleValue": '{2,-0.5,1e300,'"NaN"','"-Infinity"'} '"nullValue": null'{,', "excludeFromIndexes": true'} \
  '"timestampValue": "'{2024-03-05T10:00:00.000001Z,0001-01-01T00:00:00Z}'"' '"blobValue": "'{+/8=,1234,}'"' \
  '"stringValue": "x", "excludeFromIndexes": true' '"geoPointValue": {"latitude": -1.5, "longitude": 2}' \
  '"keyValue": {"path": [{"kind": "K", "name": "a\"b"}]}' '"integerValue": "9007199254740993"' \
  '"arrayValue": {"values": [{"stringValue": "a", "excludeFromIndexes": true}]}'; do
  properties+=", \"p$((++n))\": {$value}"
done
echo "{\"key\": {\"path\": [{\"kind\": \"=R\", \"id\": \"1\"}]}, \"properties\": {$properties}}" >all.jsonl
shows 'imported 1' import all.jsonl --project from
"$strata" export from.jsonl --project from
for file in all.csv all.tsv; do
  [ "$("$strata" export $file --project from 2>&1)" = 'exported 1 entity' ] || fail "$file is said to lose a value"
  grep -P '(^|,|(?<!\x27)\t)"?[ \t]*([=+@]|-(?![0-9.]+[,\t]))' $file && fail "$file has a formula"
  shows 'imported 1' import $file --project $file
  "$strata" export to.jsonl --project $file
  sed "s/\"$file\"/\"from\"/g" to.jsonl | diff - from.jsonl || fail "$file has changed a value"
done
put lost.jsonl '{"key": {"path": [{"kind": "L", "id": "1"}]}, "properties": {"m": {"stringValue": "x", "meaning": 15},
  "t": {"arrayValue": {"values": [{"timestampValue": "2024-03-05T10:00:00Z"}]}}}}'
shows 'imported 1' import lost.jsonl
shows '2 values, such as m of L/1' export lost.csv --kinds L

# Statistics belong to the service, so an import leaves them out.
put stat.jsonl '{"key": {"path": [{"kind": "__Stat_Total__", "name": "t"}]}}\n{"key": {"path": [{"kind": "S", "id": "1"}]}}'
shows 'left out: 1 of other kinds or namespaces imported 1 entity' import stat.jsonl
# An export replaces what an interrupted one has left, and does not write through a link.
ln -s stat.jsonl s.jsonl.unfinished
shows 'exported 1 entity' export s.jsonl --kinds S
grep -q __Stat_ stat.jsonl || fail "an export has overwritten another file"
shows 'exported 0 entities' export none.csv --project empty

# Both commands need only the Datastore API. The queryserver keeps its connection to the txserver.
txserver=$("$strata" names /local/txserver | grep -o '127.0.0.1:[0-9]*')
rm "${STRATA_SOCKETS:-$STRATA_DIR/sockets}/$txserver" || fail "the txserver has no socket"
"$strata" import s.jsonl --project apart &
shows 'does not notice an unfinished restore exported 1 entity' export apart --kinds S
wait $! || fail "an import needs the txservers"
exit "$failed"
