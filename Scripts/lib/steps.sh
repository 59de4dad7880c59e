# shellcheck shell=bash
# Runs the steps of Scripts/check, and sums them up in one last line. The caller sets `-euo pipefail`.
#
# A step reports a part that it does not run with one of these lines:
#
#     skipped: WHAT: REASON    this machine cannot run it, for example without root
#     missing: WHAT: REASON    this machine could run it, for example with a tool installed; fails the run if CI is set

background_pids=()
background_logs=()
are_steps_done=false
# The steps and the builds that the current lane leaves out. One is in each line.
omitted_steps=""
omitted_builds=""
# What the run is about, for its last line.
scope=""
# Whether the run continues after a failed step. A failed build always ends it.
keeps_going=false
# See `keep_results`.
results_file=""

# Empties the folder for the steps' logs. From here on, the shell prints the last line when it exits.
# The output of a failed step also goes to a folder beside it, which no run empties.
begin_steps() {
    step_logs=$1
    failure_logs=$(dirname "$1")/failures/$(date +%F-%H%M%S)
    rm -rf "$step_logs"
    mkdir -p "$step_logs"
    touch "$step_logs/passed"
    trap 'sum_up $?' EXIT
    trap 'exit 130' INT TERM
}

# Marks the end of the steps. A shell that exits before has failed.
end_steps() {
    await_background
    are_steps_done=true
}

# usage: list_steps_and_builds FUNCTION
# Prints the names of a function's steps in their order, and runs none. Each build has the prefix "build: ".
# shellcheck disable=SC2317  # FUNCTION calls the replacements.
list_steps_and_builds() (
    step() { echo "$1"; }
    build_step() { echo "build: $1"; }
    in_background() { "$@"; }
    await_background() { :; }
    two_at_a_time() { "$1" && "$2"; }
    "$1"
)

list_steps() { list_steps_and_builds "$1" | sed '/^build: /d'; }

# usage: run_lane FUNCTION STEPS
# Runs the function's steps that are among STEPS, which has one in each line, and the builds before the last of them.
run_lane() {
    local all last start=$SECONDS
    all=$(list_steps_and_builds "$1")
    last=$(grep -nxF -- "$2" <<<"$all" | tail -n 1) || return 0
    omitted_builds=$(sed -n "1,${last%%:*}d; s/^build: //p" <<<"$all")
    omitted_steps=$(list_steps "$1" | grep -vxF -- "$2") || true
    "$1"
    await_background
    [[ -n $omitted_steps ]] || printf '%7d %9s  %s\n' $((SECONDS - start)) - "lane $1" >>"$step_logs/seconds"
}

# usage: step NAME COMMAND...
step() { grep -qxF -- "$1" <<<"$omitted_steps" || run_step "$keeps_going" "$@"; }

# A step that runs if any later step of its lane does, because those must not use an outdated build. It runs only once,
# even if several lanes have it.
build_step() { grep -qxF -- "$1" - "$step_logs/passed" <<<"$omitted_builds" || run_step false "$@"; }

# usage: run_step CONTINUES_AFTER_FAILURE NAME COMMAND...
run_step() {
    local continues=$1 name=$2 start=$SECONDS TIMEFORMAT='%0R %1U %1S'
    shift 2
    # Does not start another step after one has failed in the background.
    [[ ! -e $step_logs/stopped ]] || exit 1
    echo "== $name: $*"
    if ! { time "$@" 2>&1 | tee -a "$step_logs/$name.step"; } 2>"$step_logs/$name.time"; then
        record_time "$name" " (failed)"
        echo "$name" >>"$step_logs/failed"
        mkdir -p "$failure_logs"
        cp "$step_logs/$name.step" "$failure_logs/$name"
        $continues || touch "$step_logs/stopped"
        record_result "$name" failed
        $continues || exit 1
        echo "== $name: failed after $((SECONDS - start)) s"
        return 0
    fi
    record_result "$name" "$(result_of_success "$step_logs/$name.step")"
    record_time "$name"
    echo "$name" >>"$step_logs/passed"
    echo "== $name: done in $((SECONDS - start)) s"
}

# usage: record_time NAME [SUFFIX]
record_time() {
    NAME=$1${2:-} awk '{ printf "%7d %9.0f  %s\n", $1, $2 + $3, ENVIRON["NAME"] }' "$step_logs/$1.time" \
        >>"$step_logs/seconds"
}

# usage: save_times FILE
# Replaces the lines of FILE for which this run has a time, and sorts them by name.
save_times() {
    touch "$1"
    awk '{ name = substr($0, 20) } !(name in seen) { seen[name]; print }' "$step_logs/seconds" "$1" |
        LC_ALL=C sort -b -k 3 -o "$1"
}

# usage: keep_results FILE
# From here on, each step appends a line to FILE: the commit, the result and the step's name, separated by tabs.
keep_results() {
    results_file=$1
    checked_commit=$(clean_commit)
}

# Prints the hash of HEAD, or "uncommitted" if the files differ from it. A new file counts unless git ignores it.
clean_commit() {
    local changes
    if changes=$(git --no-optional-locks status --porcelain --untracked-files=no 2>/dev/null &&
        git ls-files --others --exclude-standard --exclude=__pycache__) &&
        [[ -z $changes ]] && git rev-parse --quiet --verify HEAD; then
        return
    fi
    echo uncommitted
}

# usage: result_of_success LOG
result_of_success() {
    if grep -q '^missing: ' "$1"; then
        echo incomplete
    elif grep -q '^skipped: ' "$1"; then
        echo "passed with skips"
    else
        echo passed
    fi
}

# usage: record_result NAME RESULT
record_result() {
    [[ -n $results_file ]] || return 0
    local commit=$checked_commit
    # A build may contain a change that is undone later, so no further result of this run counts.
    [[ $(clean_commit) == "$commit" ]] || touch "$step_logs/changed"
    [[ ! -e $step_logs/changed ]] || commit=uncommitted
    printf '%s\t%s\t%s\n' "$commit" "$2" "$1" >>"$results_file"
}

# usage: results_at_head FILE <STEPS
# Prints the last result at HEAD, a tab and the name of each step.
results_at_head() {
    FILE=$1 COMMIT=$(git rev-parse HEAD) awk -F '\t' '
        BEGIN {
            while ((getline <ENVIRON["FILE"]) > 0) {
                if ($1 != ENVIRON["COMMIT"]) continue
                results[$3] = $2 (($3 in failed) && $2 != "failed" ? ", failed before" : "")
                if ($2 == "failed") failed[$3] = 1
            }
        }
        { print ($0 in results ? results[$0] : "not run") "\t" $0 }'
}

# usage: pending_steps FILE <STEPS
pending_steps() { results_at_head "$@" | awk -F '\t' '$1 !~ /^passed/ { print $2 }'; }

# usage: show_status FILE <STEPS
# Prints each step that has no plain pass at HEAD. Fails if one is pending.
show_status() {
    [[ $(clean_commit) != uncommitted ]] || echo "The files differ from HEAD. Runs count only after a commit."
    results_at_head "$@" | COMMIT=$(git rev-parse --short HEAD) awk -F '\t' '
        $1 != "passed" { print $1 ": " $2 }
        $1 ~ /^passed/ { passed++ }
        END {
            printf "== %d of %d steps have passed at %s\n", passed, NR, ENVIRON["COMMIT"]
            exit passed != NR
        }'
}

# usage: in_background FUNCTION [ARGUMENT...]
# Runs a function with steps in the background. Its output appears in `await_background`, or at the end.
in_background() {
    # Job control gives it a process group, so that `sum_up` can stop all of its processes.
    set -m
    "$@" </dev/null >"$step_logs/$1.background" 2>&1 &
    set +m
    background_pids+=($!)
    background_logs+=("$step_logs/$1.background")
}

# Waits for the functions in the background in the order of their start. Fails if one has failed.
await_background() {
    while ((${#background_pids[@]} > 0)); do
        wait "${background_pids[0]}" || exit 1
        show_background "${background_logs[0]}"
        background_pids=("${background_pids[@]:1}")
        background_logs=("${background_logs[@]:1}")
    done
}

# Runs a command in an empty network, so that it cannot take a port of another step. Needs root on Linux.
in_own_network() { unshare --net sh -c 'ip link set lo up && exec "$@"' sh "$@"; }

# usage: two_at_a_time FIRST SECOND
# Runs two functions with steps that open ports. SECOND gets a prefix for its commands as its arguments. If this machine
# cannot give them their own network, SECOND runs after FIRST.
two_at_a_time() {
    if in_own_network true 2>/dev/null; then
        in_background "$2" in_own_network
        "$1"
    else
        "$1"
        "$2"
    fi
}

# Leaves out the progress lines of builds and simulations.
show_background() { grep --text -v '^\[' "$1" || true; }

# Turns the skipped tests in logs of `swift test` into the lines above.
#
# A reason that begins with "this" describes the machine. One that names a CONCLAVE_ variable marks an optional test.
report_skipped_tests() {
    sed -n -E \
        -e '/ skipped: ".*CONCLAVE_/d' \
        -e 's/^[^ ]+ +Test (.*) skipped: "(this .*)"$/skipped: test \1: \2/p' \
        -e 's/^[^ ]+ +Test (.*) skipped: "(.*)"$/missing: test \1: \2/p' \
        -e 's/^[^ ]+ +Test (.*) skipped\.$/missing: test \1: no reason is given/p' "$@"
}

# Prints "WHAT: REASON" of all lines whose first word matches, separated by semicolons.
reported() {
    find "$step_logs" -name '*.step' -exec sed -n -E "s/^($1): //p" {} + | sort -u | joined
}

joined() { awk '{ printf "%s%s", (NR > 1 ? "; " : ""), $0 }'; }

# Stops the background, prints the time of each step and the last line, and exits.
sum_up() {
    local status=$1 failed="" skipped place
    [[ ! -e $step_logs/failed ]] || failed=$(joined <"$step_logs/failed")
    for ((place = 0; place < ${#background_pids[@]}; place++)); do
        kill -- "-${background_pids[place]}" 2>/dev/null || true
        show_background "${background_logs[place]}"
    done
    if [[ -e $step_logs/seconds ]]; then
        echo "seconds processor  step"
        sort -k 2,2 -n -r "$step_logs/seconds"
    fi
    skipped=$(reported 'skipped|missing')
    if ! $are_steps_done || ((status != 0)) || [[ -n $failed ]]; then
        [[ -z $failed ]] || echo "The output of each failed step stays in $failure_logs."
        echo "== failed after $SECONDS s${failed:+: $failed}${skipped:+. Skipped: $skipped}"
        exit $((status == 0 ? 1 : status))
    elif [[ -n ${CI:-} && -n $(reported missing) ]]; then
        echo "== failed, because CI is set and this machine could have run more. Skipped: $skipped"
        exit 1
    elif [[ -n $skipped ]]; then
        echo "== the checks that ran passed in $SECONDS s${scope:+: $scope}. Skipped: $skipped"
    else
        echo "== all checks passed in $SECONDS s${scope:+: $scope}"
    fi
}
