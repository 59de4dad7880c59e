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
# The steps that the last run has passed or left out, and those that this run leaves out. One is in each line.
passed_steps=""
omitted_steps=""
omitted_builds=""
# Whether the run continues after a failed step. A failed build always ends it.
keeps_going=false
# See `keep_results`.
results_file=""

# Empties the folder for the steps' logs. From here on, the shell prints the last line when it exits.
begin_steps() {
    step_logs=$1
    [[ ! -e $step_logs/passed ]] || passed_steps=$(<"$step_logs/passed")
    rm -rf "$step_logs"
    mkdir -p "$step_logs"
    trap 'sum_up $?' EXIT
    trap 'exit 130' INT TERM
}

# Marks the end of the steps. A shell that exits before has failed.
end_steps() {
    await_background
    are_steps_done=true
}

# usage: list_steps FUNCTION
# Prints the names of a function's steps in their order, and runs none.
# shellcheck disable=SC2317  # FUNCTION calls the replacements.
list_steps() (
    run_step() { echo "$2"; }
    in_background() { "$@"; }
    await_background() { :; }
    two_at_a_time() { "$1" && "$2"; }
    "$1"
)

# usage: omit_steps_before NAME FUNCTION
# Leaves out only steps that have passed, because a failure also stops earlier steps that run in the background.
# Fails if the function has no such step. The last line says that steps are left out.
omit_steps_before() {
    local names
    names=$(list_steps "$2")
    if ! grep -qxF -- "$1" <<<"$names"; then
        printf "There is no step '%s'. Use one of these:\n%s\n" "$1" "$names" >&2
        echo "$passed_steps" >"$step_logs/passed"
        return 2
    fi
    names=$(NAME=$1 awk '$0 == ENVIRON["NAME"] { exit } { print }' <<<"$names")
    omitted_steps=$(grep -xF -- "$passed_steps" <<<"$names") || return 0
    echo "$omitted_steps" >"$step_logs/passed"
    echo "skipped: checks before '$1': they have passed in an earlier run" >"$step_logs/from.step"
}

# usage: omit_steps_except NAMES FUNCTION
# NAMES has one step in each line. The builds before the last of them still run.
omit_steps_except() {
    local names last
    names=$(list_steps "$2")
    last=$(grep -nxF -- "$1" <<<"$names" | tail -n 1)
    omitted_builds=$(sed "1,${last%%:*}d" <<<"$names")
    omitted_steps=$(grep -vxF -- "$1" <<<"$names") || return 0
    # A later run can still continue the one before this.
    grep -vxF -- "$1" <<<"$passed_steps" >"$step_logs/passed" || true
    echo "skipped: all other checks: --only leaves them out" >"$step_logs/only.step"
}

# usage: step NAME COMMAND...
step() { grep -qxF -- "$1" <<<"$omitted_steps" || run_step "$keeps_going" "$@"; }

# A step that runs if any later step does, because those must not use an outdated build.
build_step() { grep -qxF -- "$1" <<<"$omitted_builds" || run_step false "$@"; }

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

# usage: results_at_head FILE FUNCTION
# Prints the last result at HEAD, a tab and the name of each step.
results_at_head() {
    list_steps "$2" | FILE=$1 COMMIT=$(git rev-parse HEAD) awk -F '\t' '
        BEGIN {
            while ((getline <ENVIRON["FILE"]) > 0) {
                if ($1 != ENVIRON["COMMIT"]) continue
                results[$3] = $2 (($3 in failed) && $2 != "failed" ? ", failed before" : "")
                if ($2 == "failed") failed[$3] = 1
            }
        }
        { print ($0 in results ? results[$0] : "not run") "\t" $0 }'
}

# usage: pending_steps FILE FUNCTION
pending_steps() { results_at_head "$@" | awk -F '\t' '$1 !~ /^passed/ { print $2 }'; }

# usage: show_status FILE FUNCTION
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

# usage: await_background [FUNCTION]
# Waits for the functions in the background in the order of their start, up to FUNCTION. Fails if one has failed.
# shellcheck disable=SC2120  # Scripts/check passes FUNCTION.
await_background() {
    local log
    while ((${#background_pids[@]} > 0)); do
        wait "${background_pids[0]}" || exit 1
        log=${background_logs[0]}
        show_background "$log"
        background_pids=("${background_pids[@]:1}")
        background_logs=("${background_logs[@]:1}")
        [[ $log != "$step_logs/${1:-}.background" ]] || break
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
        sort -k 2 -n -r "$step_logs/seconds"
    fi
    skipped=$(reported 'skipped|missing')
    if ! $are_steps_done || ((status != 0)) || [[ -n $failed ]]; then
        echo "== failed after $SECONDS s${failed:+: $failed}${skipped:+. Skipped: $skipped}"
        exit $((status == 0 ? 1 : status))
    elif [[ -n ${CI:-} && -n $(reported missing) ]]; then
        echo "== failed, because CI is set and this machine could have run more. Skipped: $skipped"
        exit 1
    elif [[ -n $skipped ]]; then
        echo "== the checks that ran passed in $SECONDS s. Skipped: $skipped"
    else
        echo "== all checks passed in $SECONDS s"
    fi
}
