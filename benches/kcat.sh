#!/usr/bin/env bash
# Compares `produce --file` and `consume` with kcat, on a million lines and a cluster of three brokers.
# Usage: benches/kcat.sh PROGRAM, with a release build. It needs kcat and GNU time.
# It prints the median processor time and the peak memory of each client. It fails if a read differs from
# the file, or if an aim is missed: at most kcat's time (a tenth more for reading), and less than 64 MB.
set -euo pipefail

program=$(realpath "${1:?usage: benches/kcat.sh PROGRAM}")
records=${RECORDS:-1000000} runs=${RUNS:-5} port=${PORT:-31880}
read -ra sizes <<<"${LINE_BYTES:-10 100}"
broker=127.0.0.1:$port

folder=$(mktemp -d)
cd "$folder"
unset "${!KAFKARIUM_@}"
export LC_ALL=C HOME=$folder XDG_CONFIG_HOME=$folder XDG_DATA_HOME=$folder XDG_STATE_HOME=$folder XDG_RUNTIME_DIR=$folder

"$program" serve --ephemeral --timing tolerant --port "$port" --ready-file ready >log 2>&1 &
server=$!
trap 'kill $server; wait $server || true; rm -rf "$folder"' EXIT
until [[ -e ready ]]; do
    kill -0 $server 2>/dev/null || { cat log >&2; exit 2; }
    sleep 0.1
done

# Runs a command, and appends its user time, system time and peak memory in KiB to a file.
measure() {
    local file=$1
    shift
    command time --append --output "$file" --format '%U %S %M' "$@" 2>errors || { cat errors >&2; exit 2; }
}
seconds() { awk '{ printf "%.2f\n", $1 + $2 }' "$1" | sort -n | sed -n "$((runs / 2 + 1))p"; }
megabytes() { awk '$3 > peak { peak = $3 } END { printf "%.0f", peak * 1024 / 1e6 }' "$1"; }

missed=0
# Prints the row of a verb, whose time may be this factor of kcat's.
report() {
    local verb=$1 factor=$2 ours theirs memory
    ours=$(seconds "ours.$verb") theirs=$(seconds "kcat.$verb") memory=$(megabytes "ours.$verb")
    echo "| $verb | $size | $ours s, $memory MB | $theirs s, $(megabytes "kcat.$verb") MB |"
    awk "BEGIN { exit !($ours <= $theirs * $factor && $memory < 64) }" || missed=1
    rm "ours.$verb" "kcat.$verb"
}

printf '| command | bytes per line | kafkarium | kcat |\n|---|---|---|---|\n'
for size in "${sizes[@]}"; do
    seq --format "%0$size.0f" "$records" >lines
    for run in $(seq "$runs"); do
        topic=lines-$size-$run
        for name in "$topic" "$topic-kcat"; do
            "$program" topics create "$name" --partitions 6 --replicas 1 -b "$broker" >/dev/null
        done

        measure ours.produce "$program" produce "$topic" --file lines -b "$broker"
        measure kcat.produce kcat -P -t "$topic-kcat" -l lines -b "$broker"
        measure ours.consume "$program" consume "$topic" -b "$broker" >output
        sort output | cmp - lines
        measure kcat.consume kcat -C -e -q -t "$topic" -b "$broker" >output
        sort output | cmp - lines

        for name in "$topic" "$topic-kcat"; do
            "$program" topics delete "$name" -b "$broker" >/dev/null 2>&1
        done
    done
    report produce 1
    report consume 1.1
done

((missed == 0)) || { echo 'an aim is missed' >&2; exit 1; }
