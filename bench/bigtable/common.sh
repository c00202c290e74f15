# common.sh: what `beside` and `growth` share. Starts a cell of three machines, and builds load.go with Debian's Go and its client.
. "$(dirname "$0")/../common/cell.sh"
[ -d /usr/share/gocode/src/cloud.google.com/go/bigtable ] || { echo "skipped: it needs the packages golang-go and golang-google-cloud-dev"; exit 0; }
GO111MODULE=off GOPATH=/usr/share/gocode go build -o "$build/bin/bench_bigtable" "$(dirname "$0")/load.go"
up

# load LABEL ADDRESS FLAGS…: prints the lines, and keeps them for `ratios`.
load() { "$build/bin/bench_bigtable" -at "$2" "${@:3}" | sed -u "s/^/$(printf '%-9s' "$1")/" | tee -a "$STRATA_DIR/lines"; }

# ratios LABEL OTHER: of the means of all their lines so far.
ratios() {
  awk -v a="$1" -v b="$2" '$2 != "load" {names[$2]; n[$1, $2]++; rate[$1, $2] += $3; tail[$1, $2] += $11}
    END {for (w in names) if (n[a, w] && n[b, w]) printf "  %-5s %s / %s: %.2f of the throughput, %.2f of the p99.9\n", w, a, b,
           rate[a, w] / rate[b, w] * n[b, w] / n[a, w], tail[a, w] / tail[b, w] * n[b, w] / n[a, w]}' "$STRATA_DIR/lines" | sort
}

# The sum of a metric over the tabletservers.
total() { for task in 0 1 2; do $strata page tabletserver/$task metrics; done | awk -v name="^strata_tablet_$1([{]|$)" '$1 ~ name {sum += $2} END {printf "%.0f", sum}'; }

# Waits until no compaction has been due for so many seconds.
settle() { for ((calm = 0; calm < $1; calm++)); do sleep 1; [ "$(total compaction_backlog)" = 0 ] || calm=0; done; }
