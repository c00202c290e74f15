#!/usr/bin/env bash
# The files of other databases keep their types, and a table without a header keeps its first row. A file that
# is valid as plain JSON is stored as that, with a note. Following a note works. An export in many files is stored
# whole or not at all. A dry run finds what the service would refuse.
#   import_formats.sh STRATA
# shellcheck disable=SC2016 # the dollar signs are MongoDB's
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-formats-XXXXXX")
export STRATA_DIR=$dir/cell DATASTORE_PROJECT_ID=p
# shellcheck source=tests/process/cli/expect.sh
. "$(dirname "$0")/expect.sh"
"$strata" up --machines 1 --datastore-port 0 --bigtable-port 0 || { echo "no cluster"; exit 1; }
cd "$dir" || exit 1

cat >schema.json <<'EOF'
[{"name": "id", "type": "INTEGER", "mode": "REQUIRED"}, {"name": "at", "type": "TIMESTAMP"}, {"name": "raw", "type": "BYTES"},
 {"name": "zip", "type": "STRING"}, {"name": "f", "type": "FLOAT", "mode": "REPEATED"}, {"name": "sum", "type": "NUMERIC"},
 {"name": "ok", "type": "BOOLEAN"}, {"name": "day", "type": "DATE"}, {"name": "j", "type": "JSON"},
 {"name": "r", "type": "RECORD", "mode": "REPEATED", "fields": [{"name": "n", "type": "INT64"}, {"name": "d", "type": "BIGNUMERIC"}]}]
EOF
echo "{\"id\": \"p:d.t\", \"schema\": {\"fields\": $(cat schema.json)}}" | iconv -t UTF-16 >table.json
refuses 'line 2 is not in UTF-8; save' import - --kind Bad --schema <(printf '[\n{"name": "Z\xfcrich", "type": "STRING"}]')

# A row is: the file, the flags, what the command says, and all entities. K stands for the row's kind.
n=0
while IFS='|' read -r text flags said stored; do
  kind=K$((++n))
  read -ra flags <<<"$flags"
  shows "$said" import - --kind $kind "${flags[@]}" < <(printf '%b' "$text")
  got=$(entities $kind | sed "s|$kind/|K/|g")
  [ "$got" = "$stored" ] || fail "$text: stored $got"
done <<'EOF'
{"_id":{"$oid":"64b000000000000000000001"},"a":{"$date":"2024-03-04T05:06:07.5Z"}}|--key _id|is read as MongoDB's|{"key": "K/64b000000000000000000001", "a": "2024-03-04T05:06:07.500Z"}
[{\n"_id": 1,\n"a": {"$date": "2009-04-01T00:00:00.000-0700"}}]|--key _id --types a:timestamp|a timestamp 1|{"key": "K/1", "a": "2009-04-01T07:00:00Z"}
{"_id":1,"a":{"$date":5}}|--key _id|--from mongodb|{"key": "K/1", "a": {"$date": 5}}
{"_id":"x"}{"_id":{"$oid":"64b000000000000000000001"}}|--key _id|--from mongodb|{"key": "K/x"} {"key": "K/{\"$oid\": \"64b000000000000000000001\"}"}
{"_id":{"$numberLong":"9007199254740993"},"a":[{"$date":-1},{"$date":{"$numberLong":"1000"}},0.5]}|--key _id|imported|{"key": "K/9007199254740993", "a": ["1969-12-31T23:59:59.999Z", "1970-01-01T00:00:01Z", 0.5]}
{"_id":1,"a":{"$date":{"$numberLong":"253402300800000"}}}|--key _id --from mongodb|outside the years|{"key": "K/1", "a": 253402300800000}
{"_id":1,"a":{"b":[{"$numberInt":"2"},{"$numberDouble":"2.5"},{"$numberDouble":"-Infinity"}]}}|--key _id --from mongodb|imported|{"key": "K/1", "a": {"b": [2.0, 2.5, "-Infinity"]}}
{"_id":1,"a":NaN,"b":[+Infinity,"NaN"],"c":1.5}|--key _id --from mongodb|a double 1|{"key": "K/1", "a": "NaN", "b": ["Infinity", "NaN"], "c": 1.5}
{"_id":1,"a":{"t":{"$date":7},"b":{"$numberDecimal":"1234567890.123456789012"}}}|--key _id --from mongodb|in column a.b, a double rounds 1234567890.123456789012|{"key": "K/1", "a": {"t": "1970-01-01T00:00:00.007Z", "b": 1234567890.1234567}}
{"_id":1,"a":{"t":{"$date":7},"b":{"$numberDecimal":"1.10"}},"c":{"$numberDecimal":"1E+6000"}}|--key _id --types a.b:text --from mongodb|too large for a double|{"key": "K/1", "a": {"t": "1970-01-01T00:00:00.007Z", "b": "1.10"}, "c": "1E+6000"}
{"_id":{"$binary":{"base64":"c//SZESzTGmQ6OfR38A11A==","subType":"04"}},"a":{"$binary":"+/8=","$type":"80"}}|--key _id|without its subtype|{"key": "K/73ffd264-44b3-4c69-90e8-e7d1dfc035d4", "a": "+/8="}
{"_id":{"$uuid":"73ffd264-44b3-4c69-90e8-e7d1dfc035d4"},"a":{"$binary":{"base64":"AA==","subType":"00"}}}|--key _id|a blob 1|{"key": "K/73ffd264-44b3-4c69-90e8-e7d1dfc035d4", "a": "AA=="}
{"_id":1,"a":{"$regex":"^a","$options":"i"},"b":{"$regularExpression":{"pattern":"b","options":""}}}|--key _id --from mongodb|in column b, a regular expression|{"key": "K/1", "a": {"pattern": "^a", "options": "i"}, "b": {"pattern": "b", "options": ""}}
{"_id":1,"a":{"$timestamp":{"t":5,"i":1}},"b":{"$undefined":true},"c":{"$minKey":1},"d":{"$code":"f()"}}|--key _id --from mongodb|undefined is stored as null|{"key": "K/1", "a": {"t": 5, "i": 1}, "b": null, "c": {"$minKey": 1}, "d": "f()"}
{"_id":{"y":{"$numberInt":"5"}},"a":{"$ref":"c","$id":{"$numberInt":"7"}}}|--key _id|the keys are names|{"key": "K/{\"y\": 5}", "a": {"$ref": "c", "$id": 7}}
{"_id":1,"a":{"b":[[1.5,2]]}}|--key _id --from mongodb|column a.b has an array inside an array|{"key": "K/1", "a": {"b": "[[1.5, 2]]"}}
{"Item":{"id":{"N":"7"},"s":{"S":"5"},"b":{"B":"+/8="},"t":{"BOOL":true},"z":{"NULL":true}}}|--key id|is read as DynamoDB|{"key": "K/7", "s": "5", "b": "+/8=", "t": true, "z": null}
{"Item":{"id":{"S":"7"},"m":{"M":{"l":{"L":[{"N":"1"},{"S":"x"}]}}},"s":{"SS":["a"]},"n":{"NS":["2",".5"]},"b":{"BS":["AA=="]}}}|--key id|imported|{"key": "K/'7'", "m": {"l": [1, "x"]}, "s": ["a"], "n": [2.0, 0.5], "b": ["AA=="]}
{"id":{"N":"1"},"a":{"N":"123456789012345678901234567890"}}|--key id|a double rounds 123456789012345678901234567890|{"key": "K/1", "a": 1.2345678901234568e+29}
{"id":{"N":"123456789012345678901234567890"},"a":{"NS":["1.10"]}}|--key id --types a:text --from dynamodb|imported|{"key": "K/123456789012345678901234567890", "a": ["1.10"]}
{"__key__":1,"a":1}{"__key__":2,"a":{"N":"1"}}||imported|{"key": "K/1", "a": 1} {"key": "K/2", "a": {"N": "1"}}
{"id":{"S":"x"}}|--key id --types id:text|--from dynamodb|{"key": "K/{\"S\": \"x\"}"}
{"Count":2,"Items":[{"c":{"S":"ada"},"n":{"N":"10"}},\n{"c":{"S":"ada"},"n":{"N":"9"}}],"ConsumedCapacity":null}|--parent C:c --key n|imported 2|{"key": "C/ada/K/9"} {"key": "C/ada/K/10"}
{"Items":[],"NextToken":"x"}{"Items":[{"id":{"N":"1"}}],"LastEvaluatedKey":{"id":{"N":"1"}}}|--key id|the scan ends before|{"key": "K/1"}
{"id":"5","at":"2024-03-04 05:06:07.123456 UTC","raw":"+/8=","zip":"01","f":[1,2.5,"NaN"],"ok":true}|--key id --schema schema.json|raw blob 1|{"key": "K/5", "at": "2024-03-04T05:06:07.123456Z", "raw": "+/8=", "zip": "01", "f": [1.0, 2.5, "NaN"], "ok": true}
{"id":"5","sum":"3","j":{"x":[1]},"r":[{"n":"-9007199254740993","d":"0.10000000000000000001"}]}|--key id --schema table.json|in column r.d, a double rounds|{"key": "K/5", "sum": 3.0, "j": {"x": [1]}, "r": [{"n": -9007199254740993, "d": 0.1}]}
{"id":"5","sum":"19.90"}|--key id --schema schema.json|in column sum, a decimal is stored as a double|{"key": "K/5", "sum": 19.9}
{"id":"5","sum":"19.90"}|--key id --schema schema.json --types sum:text|sum text 1|{"key": "K/5", "sum": "19.90"}
{"id":"5","day":"2024-03-04","at":null}|--key id --schema schema.json|--types day:timestamp|{"key": "K/5", "day": "2024-03-04", "at": null}
{"id":"5","at":"2024-03-04 05:06:07 UTC"}|--key id|--schema with the output|{"key": "K/'5'", "at": "2024-03-04 05:06:07 UTC"}
{"id":1,"o":{"p":2}}{"id":2,"o":[{"p":1.5}]}|--key id|column o.p has integers among doubles|{"key": "K/1", "o": {"p": 2}} {"key": "K/2", "o": [{"p": 1.5}]}
{"id":1,"o":{"p":2}}{"id":2,"o":[{"p":1.5}]}|--key id --infer nested|imported|{"key": "K/1", "o": {"p": 2.0}} {"key": "K/2", "o": [{"p": 1.5}]}
{"id":1,"a":2}{"id":2,"a":[1.5]}|--key id|column a has integers among doubles|{"key": "K/1", "a": 2} {"key": "K/2", "a": [1.5]}
{"id":1,"a":2}{"id":2,"a":[1.5,3]}|--key id --infer nested|imported|{"key": "K/1", "a": 2.0} {"key": "K/2", "a": [1.5, 3.0]}
{"id":1,"o":{"p":2,"t":"25/04/2026","e":"","v":[1.10]}}|--key id --types o.p:double,o.t:timestamp,o.e:integer,o.v:text|imported|{"key": "K/1", "o": {"p": 2.0, "t": "2026-04-25T00:00:00Z", "v": ["1.10"]}}
{"id":1,"o":{"t":"2026-04-03"}}|--key id|--types o.t:timestamp converts it|{"key": "K/1", "o": {"t": "2026-04-03"}}
{"id":1,"o":{"p":"x"}}{"id":2,"o":{"p":1}}|--key id|column o.p has values of several types|{"key": "K/1", "o": {"p": "x"}} {"key": "K/2", "o": {"p": 1}}
{"id":1,"o.p":1,"o":{"p":1}}|--key id --types o.p:text|imported|{"key": "K/1", "o.p": "1", "o": {"p": 1}}
{"id":1,"a":[[1],[2]]}|--key id --types a:text|imported|{"key": "K/1", "a": "[[1], [2]]"}
id,o\n1,"{""p"": 2}"\n2,"{""p"": 1.5}"|--key id|--types o.p:double|{"key": "K/1", "o": {"p": 2}} {"key": "K/2", "o": {"p": 1.5}}
id,o,a\n1,"{""p"": 2}","[1, 2.5]"|--key id --types o.p:double,a:double|imported|{"key": "K/1", "o": {"p": 2.0}, "a": [1.0, 2.5]}
1,kettle\n2,cup|--key 1|its cell "1" looks like data; if the file has no header|{"key": "K/2", "kettle": "cup"}
ada,DE\nbob,DE|--key ada|its cell "DE" looks like data|{"key": "K/bob", "DE": "DE"}
1,kettle,1\n2,cup,4|--no-header --key column1|imported 2|{"key": "K/1", "column2": "kettle", "column3": 1} {"key": "K/2", "column2": "cup", "column3": 4}
\xef\xbb\xbfa;1,5;2,5\r\nb;3,25;4,5|--columns id,x,y --key id|',' fits too|{"key": "K/a", "x": 1.5, "y": 2.5} {"key": "K/b", "x": 3.25, "y": 4.5}
1,a;b,c\n2,d;e,f|--columns id,x,y --key id|imported 2|{"key": "K/1", "x": "a;b", "y": "c"} {"key": "K/2", "x": "d;e", "y": "f"}
id,x\n1,a|--columns id,x --key id|if it is the header|{"key": "K/'1'", "x": "a"} {"key": "K/id", "x": "x"}
Stock,\n1,a|--columns id,x --key id|remove it if it is a title|{"key": "K/'1'", "x": "a"} {"key": "K/Stock"}
{"T":[{"PutRequest":{"Item":{"id":{"N":"1"}}}},\n{"PutRequest":{"Item":{"id":{"N":"2"}}}}]}{"T":[]}|--key id|is read as DynamoDB|{"key": "K/1"} {"key": "K/2"}
{"RequestItems":{"Items":[{"PutRequest":{"Item":{"id":{"N":"1"}}}}]},"ReturnConsumedCapacity":"TOTAL"}|--key id --from dynamodb|imported 1|{"key": "K/1"}
1,007, a ,Y,1534680695.25,+inf\n2,"",null,f,2018/08/19T12:11,\n3,,,,,|--key id --schema id:integer,z,s:STRING,b:bool,t:timestamp,f:float|imported 3|{"key": "K/1", "z": "007", "s": " a ", "b": true, "t": "2018-08-19T12:11:35.250Z", "f": "Infinity"} {"key": "K/2", "z": "", "s": "null", "b": false, "t": "2018-08-19T12:11:00Z"} {"key": "K/3"}
J,ID,sum,raw\n"{""x"": [1.5]}",1,19.90,+/8=|--key id --schema schema.json --types sum:text|imported 1|{"key": "K/1", "j": {"x": [1.5]}, "sum": "19.90", "raw": "+/8="}
Report\nNr;When\n1;03/04/2026|--key id --schema id:int64,t:timestamp --header-line 2 --date-order dmy|imported 1|{"key": "K/1", "t": "2026-04-03T00:00:00Z"}
id,Town\n1,Bern|--key id --schema id,name|if it is the header, give --header-line 1|{"key": "K/'1'", "name": "Bern"} {"key": "K/id", "name": "Town"}
{"id":5.0,"zip":1.10,"ok":1,"at":-1.5,"day":true,"more":1}|--key id --schema schema.json --omit more|imported 1|{"key": "K/5", "zip": "1.10", "ok": true, "at": "1969-12-31T23:59:58.500Z", "day": "true"}
id,a,b,c\n1,x,01,y|--key id --omit C --rename a:b,b:a --types b:integer --unindexed a|b text, unindexed 1|{"key": "K/1", "b": "x", "a": 1}
{"id":1,"__key__":"A/1","o":[{"a":1e-999,"b":1.10,"c":2}]}|--key id --omit o.a --rename __key__:old,o.c:o.d --types o.b:text|imported 1|{"key": "K/1", "old": "A/1", "o": [{"b": "1.10", "d": 2}]}
1,2,3,4,5|--key id --schema id:integer,ab:integer,B,a:float,AB_c|imported 1|{"key": "K/1", "ab": 2, "B": "3", "a": 4.0, "AB_c": "5"}
{"id":1,"zip":"a","R":[{"N":1}]}{"ID":2,"Zip":"b","r":[{"n":2}]}|--key Id --schema schema.json|zip text 2|{"key": "K/1", "zip": "a", "r": [{"n": 1}]} {"key": "K/2", "zip": "b", "r": [{"n": 2}]}
{"id":1,"zip":"a","more":1,"r":[{"n":1,"d":1}]}{"id":2,"Zip":"b","More":1,"R":[{"N":2,"D":1}]}|--key id --schema schema.json --omit ZIP,MORE,R.D|imported 2|{"key": "K/1", "r": [{"n": 1}]} {"key": "K/2", "r": [{"n": 2}]}
{"id":1,"zip":"a","r":[{"n":1}]}{"id":2,"Zip":"b","R":[{"N":2}]}|--key id --schema schema.json --rename Zip:Code,R.N:R.M|imported 2|{"key": "K/1", "Code": "a", "r": [{"M": 1}]} {"key": "K/2", "Code": "b", "r": [{"M": 2}]}
{"id":1,"J":{"a":1,"A":2}}|--key id --schema schema.json --omit J.a|imported 1|{"key": "K/1", "j": {"A": 2}}
1,a|--key id --schema schema.json --columns ID,ZIP|imported 1|{"key": "K/1", "zip": "a"}
1,33217|--key id --schema id:integer,d:date|in column d, a value is no date|{"key": "K/1", "d": "33217"}
1, Bern|--key id --schema id:integer,s|such spaces stay|{"key": "K/1", "s": " Bern"}
Nr,Nr\n1,a|--columns id,x --header-line 1 --key id|imported 1|{"key": "K/1", "x": "a"}
EOF
shows 'imported 1' import - --kind Hidden --unindexed o.a <<<'{"o": {"a": 1, "b": 1}}'
shows '0 results' gql 'SELECT * FROM Hidden WHERE o.a = 1'
shows '1 result' gql 'SELECT * FROM Hidden WHERE o.b = 1'
shows 'further notes on values inside' import - --kind Map --dry-run <<<"{\"id\": 1, \"o\": {$(seq -f '"k%g": [1, 0.5]' -s, 50)}}"
"$strata" import - --kind Plain --dry-run <<<$'id,address1,Q1 2024,e-mail\n1,a,2,b' 2>&1 | grep note: && fail "a header has a note"

while IFS='|' read -r wanted file text flags; do
  printf '%b' "$text" >"$file"
  read -ra flags <<<"$flags"
  refuses "$wanted" import "$file" --dry-run "${flags[@]}"
done <<'EOF'
line 2: column a: $oid: it is not a string of 24|bad.json|{"a":1}\n{"a":{"$oid":"x"}}|--kind B --from mongodb
$numberLong: "1.5": it is not of the type integer|bad.json|{"a":{"$numberLong":"1.5"}}|--kind B --from mongodb
the key: it is not of the type integer|bad.json|{"_id":{"$oid":"64b000000000000000000001"}}|--kind B --key _id --from json
line 2, element 2: column a: 5 does not name its type|bad.json|{"Items":[{"a":{"N":"1"}},\n{"a":5}]}|--kind B --from dynamodb
"1,250": it is not a plain number|bad.json|{"a":{"N":"1,250"}}|--kind B --from dynamodb
the array is not closed|bad.json|{"Items":[{"a":{"N":"1"}}|--kind B --from dynamodb
the page of the scan is not closed|bad.json|{"Items":[{"a":{"N":"1"}}],"Count"|--kind B --from dynamodb
a page of the scan should begin|bad.json|{"Items":[]}{"a":{"N":"1"}}|--kind B --from dynamodb
incremental export|bad.json|{"Metadata":{"WriteTimestampMicros":{"N":"1"}},"Keys":{}}|--kind B --from dynamodb
--parent KIND:PARTITION_KEY|bad.json|{"Item":{"a":{"S":"x"}}}{"Item":{"a":{"S":"x"}}}|--kind B --key a
line 3: the column of --parent has no value|bad.csv|a,b\n1,2\n,3|--kind B --parent P:a
--parent takes KIND:COLUMN|bad.csv|a\n1|--kind B --parent a
column r: x: the schema has no such field|bad.json|{"r":[{"x":1}]}|--kind B --schema schema.json
two members are the field zip|bad.json|{"zip":"a","Zip":"b"}|--kind B --schema schema.json
column r: two members are the field n|bad.json|{"r":[{"N":1,"n":1}]}|--kind B --schema schema.json
two columns are named "zip"|bad.csv|a,b|--kind B --schema schema.json --columns zip,ZIP
twice, because names ignore letter case|bad.csv|a,b|--kind B --schema zip,ZIP
column id: true does not have the type|bad.json|{"id":true}|--kind B --schema schema.json
the schema bad.json: a table or record has no array|bad.json|{"id":1}|--kind B --schema bad.json
--from bigquery needs --schema|bad.json|{}|--kind B --from bigquery
this file is a table|bad.csv|a\n1|--kind B --from mongodb
for the tables A and B|bad.json|{"A":[{"PutRequest":{"Item":{}}}],"B":[]}|--kind B --from dynamodb
for the tables A and B|bad.json|{"A":[{"PutRequest":{"Item":{}}}]}{"B":[]}|--kind B --from dynamodb
batch-write-item is not closed|bad.json|{"A":[{"PutRequest":{"Item":{}}}]|--kind B --from dynamodb
an import deletes nothing|bad.json|{"A":[{"DeleteRequest":{"Key":{}}}]}|--kind B --from dynamodb
the schema has 10 fields, but the row has 1 cell|bad.csv|a\n1|--kind B --schema schema.json
cannot hold a record|bad.csv|id,r\n1,x|--kind B --schema schema.json
if it is a header, give --header-line 1|bad.csv|Nr\n1|--kind B --schema id:integer
the header has b in cell 1|bad.csv|b,x\n1,2|--kind B --schema a,b --header-line 1
outside the years 1 to 9999|bad.csv|1534680695000|--kind B --schema t:timestamp
--omit: there is no column "o.q"|bad.json|{"o":{"p":1}}|--kind B --omit o.q
--rename gives two values the name b|bad.csv|a,b\n1,2|--kind B --rename a:b
--rename gives two values the name a|bad.csv|a,b\n1,2|--kind B --rename b:a
--rename gives two values the name q|bad.json|{"o":{"p":1,"q":2}}|--kind B --rename o.p:q
cannot name the column of --key|bad.csv|a,b\n1,2|--kind B --key a --omit a
--rename: Datastore reserves|bad.csv|a\n1|--kind B --rename a:__key__
--types: there is no column "o.q"|bad.json|{"o":{"p":1}}|--kind B --types o.q:text
line 2: column o.p: "x": it is not of the type integer|bad.json|{"o":{"p":1}}\n{"o":{"p":"x"}}|--kind B --types o.p:integer
--types o.p:text stores its JSON|bad.json|{"o":{"p":[[1]]}}|--kind B
--no-header reads a file without|bad.csv|1,1\n2,3|--kind B
line 2: it has 2 cells, but the first row has 1|bad.csv|Stock\n1,2|--kind B --no-header
--columns has 2 names, but the row has 3 cells|bad.csv|1,2,3|--kind B --columns a,b
Illegal string|bad.csv|a\n1|--kind B --database a/b/c
an Excel spreadsheet (xlsx)|b.xlsx|PK\x03\x04....xl/workbook.xml|
an OpenDocument spreadsheet|b.ods|PK\x03\x04....mimetypeapplication/vnd.oasis.opendocument.spreadsheet|--kind B
an Excel spreadsheet (xls)|b.csv|\xd0\xcf\x11\xe0|--kind B
a Parquet file|b.parquet|PAR1\x15\x04|--kind B
an Avro file|b.avro|Obj\x01|
an SQLite database|b|SQLite format 3\x00|
a BSON file|b.bson|\x16\x00\x00\x00\x07_id\x00|
xz -dc FILE|b.csv.xz|\xfd7zXZ\x00|
EOF
shows 'would import 1 entity' import - --kind Good --dry-run <<<$'PAR1,PAR2\n1,2'

# A row is: the file, the flags, the flag that a message advises, and the entities after following it.
# Without entities, that flag would fail, so no message may advise it.
while IFS='|' read -r text flags flag stored; do
  kind=K$((++n))
  read -ra flags <<<"--key id $flags"
  printf '%b' "$text" >advised.txt
  said=$("$strata" import advised.txt --kind $kind "${flags[@]}" --dry-run 2>&1)
  advice=$(grep -oP -m1 -e "$flag ('[^']*'|[^' ])+( with --\S+ \S+)?" <<<"$said")
  [ -n "$stored" ] || { [[ -z $advice && $said = note:* ]] || fail "$text: $said"; continue; }
  eval "flags+=(${advice/ with --/ --})"
  shows imported import advised.txt --kind $kind "${flags[@]}"
  got=$(entities $kind | sed "s|$kind/|K/|g")
  [ "$got" = "$stored" ] || fail "$text with $advice: stored $got"
done <<'EOF'
{"id":1,"a":"25"}{"id":2,"a":""}||--types|{"key": "K/1", "a": 25} {"key": "K/2"}
{"id":1,"o":{"a":["2","2.5"]}}||--types|{"key": "K/1", "o": {"a": [2.0, 2.5]}}
{"id":"5"}||--types|{"key": "K/5"}
id,"Owner's size, in\ncm"\n1,01\n2,2||--types|{"key": "K/1", "Owner's size, in\ncm": 1} {"key": "K/2", "Owner's size, in\ncm": 2}
{"id":1,"o":{"it's\\na":"5"}}||--types|{"key": "K/1", "o": {"it's\na": 5}}
id,unit price\n1,01\n2,2||--types|{"key": "K/1", "unit price": 1} {"key": "K/2", "unit price": 2}
id," a"\n1,01.5\n2,2||--types|{"key": "K/1", " a": 1.5} {"key": "K/2", " a": 2.0}
id,a\n1,03/04/2026||--types|{"key": "K/1", "a": "2026-04-03T00:00:00Z"}
id;a\n1;"1,000"||--types|{"key": "K/1", "a": 1000}
{"id":1,"a":[0.10000000000000000001]}|--infer nested|--types|{"key": "K/1", "a": ["0.10000000000000000001"]}
{"id":1,"a":[{"$numberDecimal":"1.10"}]}|--from mongodb|--types|{"key": "K/1", "a": ["1.10"]}
{"id":1,"o":{"a":[1,0.5,"x"]}}||--infer|{"key": "K/1", "o": {"a": [1.0, 0.5, "x"]}}
{"T":[{"PutRequest":{"Item":{"id":{"N":"1"},"__a__":{"S":"x"},"m":{"M":{"__b__":{"N":"2"}}}}}}]}||--omit|{"key": "K/1", "m": {}}
{"id":1,"a":1,"__a__":2}{"id":2,"m":{"__b__":3}}||--rename|{"key": "K/1", "a": 1, "a_": 2} {"key": "K/2", "m": {"b": 3}}
id,a\n1,1\n2,2\n3,n/a||--types|
id,a\n1,13/04/2026\n2,04/13/2026\n3,03/04/2026||--types|
id\n0\n1||--types|
{"id":1,"a":{"$numberLong":"5"}}||--types|
id\n1\nx||--types|
{"id":1,"a":[1,0.5,{}]}||--types|
{"id":1,"a":"2026-04-03"}{"id":2,"a":{}}||--types|
EOF
"$strata" import - --kind Plain --dry-run --from dynamodb <<<'{"a": {"S": "5"}}' 2>&1 | grep note: && fail "a declared text has a note"

# An export of DynamoDB as it was downloaded. One of its files was unpacked, and one is empty.
export=bucket/AWSDynamoDB/0123-abcd
mkdir -p $export/data && touch $export/{_started,manifest-{files,summary}.md5,data/c.json.gz}
items() { seq -f '{"Item":{"id":{"N":"%g"}}}' "$@"; }
items 1 3 | gzip >$export/data/a.json.gz
items 4 5 >$export/data/b.json
refuses 'the export is unfinished' import bucket --kind Bad
printf '{"itemCount":%s,"dataFileS3Key":"AWSDynamoDB/0123-abcd/data/%s.json.gz"}\n' 0 c 3 a 2 b >$export/manifest-files.json
echo '{"itemCount":5,"outputFormat":"DYNAMODB_JSON"}' >$export/manifest-summary.json
shows 'imported 5 entities' import bucket/ --kind Item --key id
shows 'Item/1 Item/2 Item/3 Item/4 Item/5' gql 'SELECT * FROM Item'
shows 'would import 5' import $export/data/* --kind Item --key id --dry-run
items 3 4 >$export/data/b.json
refuses "line 3 of $export/data/a.json.gz and line 1 of $export/data/b.json have the same key" import $export --kind Bad --key id
items 4 4 >$export/data/b.json
refuses "b.json, line 2: the file ends after 1 of the 2 items" import $export --kind Bad
rm $export/data/b.json
refuses 'b.json.gz: No such file' import $export --kind Bad
sed -i '$d' $export/manifest-files.json
refuses 'lists 3 items, but manifest-summary.json has 5' import $export --kind Bad

# BigQuery numbers its files, and gives each the header. One type holds for a column in all of them.
mkdir shards && cp schema.json shards/ && touch shards/{.DS_Store,README}
printf 'id,zip\n1,10115\n' | gzip >shards/t-000000000000
printf 'id,zip\n' >shards/t-000000000001.csv
printf '\xef\xbb\xbfid,zip\r\n2,01067' >shards/t-000000000002.csv
shows 'imported 2' import shards --kind Shard --key id --schema shards/schema.json
shows 'Shard/1 10115 Shard/2 01067' gql 'SELECT * FROM Shard'
shows 'its value in line 2 of shards/t-000000000002.csv is not' import shards/t-* --kind Shard --dry-run
refuses 'mix tables and JSON' import shards/t-* schema.json --kind Bad
rm shards/schema.json
while IFS='|' read -r wanted file text; do
  mkdir -p "$(dirname "shards/$file")" && printf '%b' "$text" >"shards/$file"
  refuses "$wanted" import shards --kind Bad
  rm "shards/$file"
done <<'EOF'
t-000000000003.csv is missing|t-000000000004.csv|id,zip
u.csv, line 1: its header differs|u.csv|zip,id\n1,2
u.csv, line 1: the file is empty|u.csv|
u.csv, line 2: it has only 1|u.csv|id,zip\n1
u.csv.gz: its gzip data is damaged|u.csv.gz|\x1f\x8b\x08
would be imported twice|t-000000000002.csv.gz|
u.csv.part would be left out|u.csv.part|id,zip
more/u.csv would be left out|more/u.csv|id,zip
EOF
shows '0 results' gql 'SELECT * FROM Bad'
: >empty.jsonl && "$strata" export items.jsonl --kinds Item && "$strata" export shards.jsonl --kinds Shard
shows 'imported 7' import empty.jsonl items.jsonl shards.jsonl --project both

# The limits of index entries: their number, with and without a composite index, the length of one, and their size.
long=$(printf '%1400s' '' | tr ' ' x)
printf '{"a": 1}\n{"a": [%s]}\n' "$(seq -s, 25000)" >entries.json
refuses 'entries.json, line 2: too much is indexed' import entries.json --kind Run --dry-run
shows 'imported 2' import entries.json --kind Run --unindexed a
printf '{"a": [%s], "b": [%s]}\n' "$(seq -s, 150)" "$(seq -s, 150)" >pairs.json
shows 'would import 1' import pairs.json --kind Pair --dry-run
printf 'indexes:\n- kind: Pair\n  properties:\n  - name: a\n  - name: b\n' >index.yaml
shows ready index load index.yaml
refuses 'more than 20000 index entries' import pairs.json --kind Pair --dry-run
echo "{\"$long\": {\"$long\": {\"$long\": {\"$long\": {\"$long\": {\"$long\": 1}}}}}}" >deep.json
refuses "an index entry's key is longer" import deep.json --kind Deep --dry-run
echo "{\"id\": \"$long\", \"a\": [$(seq -s, 19000)]}" >heavy.json
refuses 'more than 24 MiB' import heavy.json --kind Heavy --key id --dry-run
# Each of these entities fits into a commit, but not all of them together.
for i in {1..12}; do echo "{\"id\": \"$i$long\", \"a\": [$(seq -s, 2200)]}"; done >heavy.json
shows 'imported 12' import heavy.json --kind Heavy --key id
shows 'n: 12' gql 'SELECT COUNT(*) AS n FROM Heavy'

# Parsed whole, each of these files would take more than 400 MB. A sanitizer needs that address space itself.
echo "{\"a\": [$(yes 1 | head -7000000 | paste -sd,)]}" >large.json
echo "{\"a\": {$(seq -f "\"%g\":[$(yes '{}' | head -1100 | paste -sd,)]" -s, 1000)}}" >frame.json
(
  (ulimit -v 400000 && env -u ASAN_OPTIONS -u UBSAN_OPTIONS "$strata" version) >/dev/null 2>&1 && ulimit -v 400000
  refuses 'line 1: the JSON is too large for one entity' import large.json --kind Large --dry-run
  shows 'would import 1000 entities' import frame.json --kind Large --dry-run
  exit "$failed"
) || failed=1
exit "$failed"
