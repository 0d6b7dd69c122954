# What `.ci/run` and `.ci/full` share: the command line, the timing of steps, and steps in the background.
#
# A script sets `steps` (a name and a description on each line), defines `run_step NAME` and `run_all`, and calls `main "$@"`.
# shellcheck shell=bash

export CARGO_TERM_COLOR=never
# The checks must not reach the user's own cluster or data through a variable such as KAFKARIUM_DATA.
unset "${!KAFKARIUM_@}"
script=.ci/$(basename "$0")
durations=()

# Sets `processor_s` to the processor time of all commands that have ended. A subshell would not see it, so it goes through a file.
read_processor_time() {
    local file=target/ci-times-$$.txt
    LC_ALL=C times >"$file"
    processor_s=$(awk -F '[ms ]' 'NR == 2 { printf "%d", 60 * ($1 + $4) + $2 + $5 }' "$file")
    rm "$file"
}

# timed HEADING COMMAND…: runs a command under a heading, and records its duration.
timed() {
    local began=$SECONDS
    printf '\n== %s (%s s)\n' "$1" "$SECONDS"
    "${@:2}"
    durations+=("$(printf '%5s s  %s' "$((SECONDS - began))" "$1")")
}

run_steps() { for name in "$@"; do timed "$name" run_step "$name"; done; }

# start_job NICENESS STEP…: runs steps in the background. Linux shares the processor between sessions first, so the session gets the niceness too.
start_job() {
    # shellcheck disable=SC2016,SC2046 # The inner shell expands its arguments, and macOS has no setsid.
    nice -n "$1" $(command -v setsid) bash -c '{ echo "$0" >/proc/self/autogroup; } 2>/dev/null; exec "$@"' \
        "$1" "$script" "${@:2}" >"target/ci-$2.txt" 2>&1 &
}

# finish_job PID FIRST-STEP: waits for a job, and prints its output.
finish_job() {
    local status=0
    wait "$1" || status=$?
    cat "target/ci-$2.txt"
    return "$status"
}

stop_jobs() { for job in $(jobs -p); do kill -- "-$job" || kill "$job" || true; done 2>/dev/null; }

# shellcheck disable=SC2154 # The script sets `steps`.
main() {
    for name in "$@"; do
        if [[ $'\n'$steps != *$'\n'"$name "* ]]; then
            printf 'usage: %s [STEP…]\n\n%s\n' "$script" "$steps"
            [[ $name == --help ]] && exit
            printf '\nno such step: %s\n' "$name" >&2
            exit 2
        fi
    done

    mkdir -p target
    if (($#)); then
        run_steps "$@"
    else
        # The project's crates compile a fifth faster without the records for a later build. With
        # CARGO_PROFILE_DEV_INCREMENTAL=true and no CI, the checks reuse an incremental build.
        export CARGO_PROFILE_DEV_INCREMENTAL=${CARGO_PROFILE_DEV_INCREMENTAL:-false}
        trap stop_jobs EXIT
        run_all
    fi

    read_processor_time
    printf '%s\n' '' "${durations[@]}"
    printf '%s passed in %s s, with %s s of processor time\n' "${*:-all checks}" "$SECONDS" "$processor_s"
}
