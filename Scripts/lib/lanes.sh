# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154  # Scripts/check uses these variables, and first reads whole-modules.sh.
# The steps of Scripts/check. Each lane is a function. Scripts/lib/step-seconds has the times.

lanes_of_changes=(optimized servers platforms)
lanes_of_releases=(upgrades timed faults hosts sanitizer deployments benchmarks toolchains repeats)
all_lanes=(gate "${lanes_of_changes[@]}" "${lanes_of_releases[@]}")

# usage: concerns LANE <FILES
concerns() {
    local pattern
    case $1 in
        optimized)
            pattern='(Sources|Demos)/.*\.(swift|c|h)$|Tests/(Support|Raft|[^/]+/[^/]+Tests)/'
            pattern+='|Scripts/(test|planted|simulate|lib/suite_queue)'
            ;;
        servers)
            pattern='Sources/(Support|Actors|Raft|Store|Cluster|Commands|Manual/(Store|Durable|Raft))/'
            pattern+='|Sources/Faults/(ConclaveHarness|ConclaveLinearizability|FaultLanguage|PlantedBugs)/'
            pattern+='|(Demos|Tests/Programs)/|Scripts/(lib/|scenarios/|platforms/portable|[a-z-]+$)'
            ;;
        platforms)
            pattern='(Sources|Demos)/|README\.md|Tests/(API|Actors|DefaultIsolation|Support|Releases|.*Stress)'
            pattern+='|Tests/(Mistakes|Programs/Supervision|ScriptTests/test_platforms)'
            pattern+='|Scripts/(lib/|platforms/|rules/|scenarios/otp|docs|api|thread)'
            ;;
    esac
    # The gate's rules check the pages that describe a folder, and no lane of a change runs a benchmark.
    sed -E '/^(Demos|Scripts|Tests|Sources\/[^M][^\/]*).*\/README\.md$/d; /^Scripts\/bench/d' |
        grep -E "^(Package\.swift|Scripts/lib/(lanes|whole-modules)\.sh|$pattern)" >/dev/null
}

# MARK: Builds. All lanes share them, and each runs at most once.

strict=(-Xswiftc -warnings-as-errors)
# The folder and the options of a plain Scripts/test.
quick=(--scratch-path .build-quick "${whole_modules[@]}")
debug=$PWD/.build-quick/debug
with_invariants=(--scratch-path .build-check-optimized "${strict[@]}")
programs=$PWD/.build-check-optimized/release
binary=$programs/conclave
untimed=(--binary "$binary" --untimed)
released=$PWD/.build-check-release/release
fast=(--binary "$released/conclave")
load=("${fast[@]}" --program "$released/ClusterLoad")

debug_programs() { build_step "debug programs" without_warnings without_remarks swift build "${quick[@]}"; }

debug_tests() { build_step "debug tests" without_remarks swift build "${quick[@]}" --build-tests; }

optimized_build() { CONCLAVE_OPTIMIZE_ONLY_SOURCES=1 swift build "${with_assertions[@]}" "${with_invariants[@]}" "$@"; }

optimized_programs() { build_step "optimized programs" optimized_build; }

# usage: release_programs PRODUCT...
release_programs() {
    local product
    for product in "$@"; do
        build_step "release build of $product" swift build --scratch-path .build-check-release "${strict[@]}" \
            -debug-info-format none -c release --product "$product"
    done
}

# MARK: Commands

# Runs at the lowest priority. `nice` is not enough: as root, the build tool's threads reset it.
when_idle() {
    if chrt --idle 0 true 2>/dev/null; then chrt --idle 0 "$@"; else nice "$@"; fi
}

# A check that needs another platform or tool ends with 3 if it cannot run.
# The run then continues, and its last line names that check.
if_possible() { "$@" || (($? == 3)); }

# Runs a build, and fails if it warns. An option of the compiler would make the build differ from that of Scripts/test.
without_warnings() {
    local files
    "$@" 2>&1 | tee "$step_logs/build" || return
    files=$(LC_ALL=C sed -nE 's/^(\/[^:]*):[0-9]+:[0-9]+: warning: .*/\1/p' "$step_logs/build" | sort -u)
    [[ -n $files ]] || return 0
    printf 'The compiler warns about:\n%s\n' "$files"
    # The next build then compiles them again, and repeats the warnings.
    tr '\n' '\0' <<<"$files" | xargs -0 touch -c
    return 1
}

# Tests that count steps run in the gate, so they do not count as skipped.
# shellcheck disable=SC2266  # The script is not the command `test`.
optimized_tests() {
    Scripts/test --optimized "$@" "${with_invariants[@]}" | grep --line-buffered -v '^skipped: .* cannot count steps$'
}

# One process starts all suites at once, as for a plain `swift test`.
parallel_actor_tests() {
    CONCLAVE_OPTIMIZE_ONLY_SOURCES=1 swift test "${with_assertions[@]}" "${with_invariants[@]}" --skip-build \
        --disable-xctest --filter '^Conclave(Net)?Tests\.' </dev/null
}

measured_tests() { CONCLAVE_MEASURE=1 swift test "${quick[@]}" --skip-build --no-parallel "$@"; }

# MARK: The gate

rules() {
    step "pitfalls" Scripts/pitfalls
    step "contract" Scripts/contract
    step "names of the last release" if_possible Scripts/rules/last-release --only names
    step "imports" Scripts/rules/imports
    step "links" Scripts/rules/links
    step "examples" Scripts/rules/examples
    step "suites" Scripts/rules/suites
    step "wording" Scripts/wording README.md CONTRIBUTING.md CHANGELOG.md Demos Scripts Sources Tests Package.swift
    step "tests of the scripts" python3 -B -m unittest discover -s Tests/ScriptTests
    step "lint" Scripts/rules/lint
    step "format" swift format lint -r --strict Sources Tests Demos Package.swift
}

debug_servers() {
    step "smoke" Scripts/smoke --binary "$debug/conclave" --untimed
    step "releases" Scripts/releases --binary "$debug/conclave" --untimed --programs "$debug"
}

short_simulations() {
    local workload
    for workload in store register actors durable; do
        step "a few seeds of $workload" "$debug/conclave" sim --seed 1 --runs 2 --workload "$workload"
    done
    step "a few seeds of deployments" "$debug/conclave" sim --seed 1 --runs 2 --profile deploy
}

# The libraries build one after the other, and real servers mostly wait. So other steps run beside both.
gate() {
    in_background rules
    debug_programs
    in_background debug_servers
    in_background short_simulations
    step "tests" without_warnings Scripts/test
}

# MARK: The lanes of a change

simulations() {
    step "planted bugs" when_idle Scripts/planted-bugs --binary "$binary"
    step "same seed, same steps" when_idle Scripts/simulate-twice --binary "$binary" --other "$debug/conclave" \
        --seeds 60
    step "same steps of durable actors" when_idle Scripts/simulate-twice --binary "$binary" --other "$debug/conclave" \
        --seeds 3 --workload durable
    step "simulated clusters" when_idle "$binary" sim --seed 1 --runs 50 --nodes 3
    step "simulated registers" when_idle "$binary" sim --seed 51 --runs 60 --nodes 3 --workload register
    step "planted bugs of actor clusters" when_idle "$binary" sim --planted --workload actors
    step "simulated actor clusters" when_idle "$binary" sim --seed 1 --runs 30 --workload actors
    step "planted bugs of durable actors" when_idle "$binary" sim --planted --workload durable
    step "simulated durable actors" when_idle "$binary" sim --seed 1 --runs 30 --workload durable
    step "simulated deployments" when_idle "$binary" sim --seed 1 --runs 30 --profile deploy
    step "larger simulated clusters" when_idle "$binary" sim --seed 1 --runs 40 --nodes 5
}

optimized() {
    debug_programs
    optimized_programs
    in_background simulations
    build_step "optimized tests" optimized_build --build-tests
    CONCLAVE_TEST_SIZE=full step "tests at full size" optimized_tests
    step "actor tests with swift test" parallel_actor_tests
    # This comes last, because it links only some of the tests.
    step "first tests" optimized_tests --first
}

# Real clusters mostly wait, so two scripts run at a time. This list has all that mount disks, limit memory, start a
# browser or put much load on the machine. So no two of those run together.
demanding_clusters() {
    step "launcher" Scripts/launcher "${untimed[@]}"
    step "unoptimized build" Scripts/scenarios/unoptimized "${untimed[@]}" --debug "$debug"
    step "page" Scripts/page "${untimed[@]}"
    step "recipes" Scripts/scenarios/recipes "${untimed[@]}" --programs "$programs"
    step "client libraries" Scripts/client-libraries "${untimed[@]}"
    step "operators" Scripts/scenarios/operators "${untimed[@]}"
    step "memory for clients" Scripts/scenarios/client-memory "${untimed[@]}"
    step "exhausted memory and disks" Scripts/exhaustion "${untimed[@]}"
    step "clients" Scripts/clients "${untimed[@]}"
    step "fenced lock" Scripts/fenced-lock "${untimed[@]}" --demo "$debug/demo-fenced-lock"
    step "torture" Scripts/torture "${untimed[@]}" --planted "$debug/PlantedConclave"
    step "harness" Scripts/scenarios/harness "${untimed[@]}" --programs "$debug"
    step "code paths of macOS" Scripts/platforms/portable-paths "${untimed[@]}" --programs "$debug"
}

other_clusters() {
    step "lost data" "$@" Scripts/lost-data "${untimed[@]}"
    step "advice" "$@" Scripts/scenarios/advice "${untimed[@]}"
    step "backup" "$@" Scripts/backup "${untimed[@]}"
    step "several hosts" "$@" Scripts/hosts "${untimed[@]}"
    step "encryption" "$@" Scripts/scenarios/encryption "${untimed[@]}"
    step "exactly once" "$@" Scripts/exactly-once "${untimed[@]}" --changes 10
    step "network faults" "$@" Scripts/network-faults "${untimed[@]}"
    step "membership" "$@" Scripts/membership "${untimed[@]}" --transfers 4
}

servers() {
    debug_programs
    optimized_programs
    two_at_a_time demanding_clusters other_clusters
}

compilations() {
    step "compile check for macOS" if_possible Scripts/platforms/macos Sources Demos README.md
    step "compile check for iOS" if_possible Scripts/platforms/macos --ios
    step "dependency on a version" if_possible Scripts/platforms/versions
    step "likely mistakes" Scripts/rules/mistakes --build "$debug"
    step "guides with default isolation" Scripts/rules/default-isolation --build "$debug" --only guides
    step "programs with default isolation" Scripts/rules/default-isolation --build "$debug" --only readme products
}

platforms() {
    debug_tests
    in_background compilations
    step "programs of the last release" if_possible Scripts/rules/last-release --build "$debug" --only programs
    step "documentation and public API" bash -c "Scripts/docs --build '$debug' && Scripts/api --no-build"
    step "comparison with OTP" if_possible Scripts/scenarios/otp --programs "$debug"
    step "planted errors of platforms" env CONCLAVE_PLATFORM_BUILDS=1 \
        python3 -B -m unittest discover -s Tests/ScriptTests -k test_platforms.BuildTests
    build_step "build with the thread sanitizer" Scripts/thread-sanitizer --build-only
    await_background
    step "stress under the thread sanitizer" Scripts/thread-sanitizer --seconds 30
}

# MARK: The lanes of a release. Their steps have limits on real time, so they run alone, and without assertions.

upgrades() {
    release_programs conclave
    step "rolling upgrade of the store" Scripts/scenarios/rolling-upgrade "${fast[@]}"
    step "rolling upgrade with reused ids" Scripts/scenarios/rolling-upgrade "${fast[@]}" --reused-ids
    release_programs ClusterLoad
    step "rolling upgrade of durable actors" Scripts/scenarios/durable-upgrade "${load[@]}"
    step "rolling upgrades and rollbacks" Scripts/scenarios/rolling-restarts "${load[@]}" --upgrade --restarts 45
    release_programs JobLoad
    step "rolling upgrade of jobs" Scripts/scenarios/job-hosts "${load[@]}" --upgrade
}

timed() {
    local script
    debug_tests
    # These limits are for a debug build. The skipped suite has a step of its own.
    step "time limits of the tests" measured_tests --skip InvoiceGuideMeasurements
    step "time limit of the work queue" "$debug/demo-work-queue"
    release_programs conclave
    for script in smoke launcher lost-data exhaustion clients client-libraries; do
        step "time limits of $script" "Scripts/$script" "${fast[@]}"
    done
    step "time limits of torture" Scripts/torture "${fast[@]}" --planted "$debug/PlantedConclave"
    step "idle CPU" Scripts/idle-cpu "${fast[@]}"
    step "idle page" Scripts/page "${fast[@]}" --idle
}

faults() {
    release_programs conclave
    # These limits allow for other load on the machine. The script's defaults are for an idle one.
    step "kill leader" Scripts/kill-leader "${fast[@]}" --kill-bound 0.5 --pause-bound 1.2 --elections 3
    step "long network faults" Scripts/network-faults "${fast[@]}" --seconds 290 --longest-cut 20
    step "real clients" if_possible Scripts/scenarios/real-clients "${fast[@]}"
    step "exactly once with many changes" Scripts/exactly-once "${fast[@]}"
    step "membership with many transfers" Scripts/membership "${fast[@]}" --transfers 20
    step "long torture" "$released/conclave" torture --seconds 120 --allowed-gap 30 --output .build-check/torture
    step "encrypted torture" "$released/conclave" torture --encryption required --allowed-gap 30 \
        --output .build-check/torture
    step "host names" Scripts/scenarios/host-names "${fast[@]}"
    step "garbage" Scripts/garbage "${fast[@]}"
    step "thin links" Scripts/thin-links "${fast[@]}"
    step "stories of the page" Scripts/page "${fast[@]}" --stories
}

hosts() {
    debug_tests
    step "payments under long faults" measured_tests --filter InvoiceGuideMeasurements
    release_programs conclave ClusterLoad JobLoad
    step "actor cluster on three hosts" Scripts/cluster-hosts "${load[@]}"
    step "the same with busy workers" Scripts/cluster-hosts "${load[@]}" --busy --untimed --seconds 120
    step "the same with encryption" Scripts/cluster-hosts "${load[@]}" --encrypted --seconds 120
    step "jobs and watchers on three hosts" Scripts/scenarios/job-hosts "${load[@]}"
    step "rolling restarts" Scripts/scenarios/rolling-restarts "${load[@]}"
    step "inspector" Scripts/scenarios/inspector "${fast[@]}" --programs "$debug"
}

sanitizer() {
    step "long stress under the thread sanitizer" Scripts/thread-sanitizer --seconds 600
    step "actor clusters under the thread sanitizer" Scripts/thread-sanitizer --cluster
    step "all actor tests under the thread sanitizer" Scripts/thread-sanitizer --filter ConclaveTests
    step "the tour under the thread sanitizer" Scripts/thread-sanitizer --tour
}

deployments() {
    debug_programs
    step "harness in a package of its own" Scripts/scenarios/harness --programs "$debug" --package --runs 100
    step "lock service on three hosts" Scripts/scenarios/lock-service
    step "static runtime" Scripts/scenarios/static-runtime
    release_programs conclave
    step "web example" Scripts/scenarios/web-example "${fast[@]}"
    step "deployment" Scripts/scenarios/deployment "${fast[@]}"
    step "kubernetes" Scripts/scenarios/kubernetes "${fast[@]}"
    step "systemd" Scripts/scenarios/systemd "${fast[@]}"
}

benchmarks() {
    release_programs conclave
    step "restart" Scripts/restart "${fast[@]}"
    step "benchmark of a distant snapshot" Scripts/thin-links "${fast[@]}" --snapshot
    step "catch up" Scripts/catch-up "${fast[@]}"
    step "benchmark of the checker" Scripts/bench-check "${fast[@]}"
    step "benchmark of a client that has waited" Scripts/bench/waited-client "${fast[@]}"
    release_programs ClusterLoad
    step "benchmark of the memory of an actor cluster" Scripts/bench/backup-memory "${load[@]}" --actors
    release_programs actor-bench
    step "comparison with the last release" Scripts/bench/against-release "${load[@]}"
    release_programs QueueLoad
    step "benchmark of overload" Scripts/bench/overload "${load[@]}"
    release_programs FailingLoad
    step "benchmark of failing paths" "$released/FailingLoad"
    release_programs TrimLoad
    step "benchmark of trims" "$released/TrimLoad"
    release_programs demo-shop
    step "export and import of many keys" Scripts/scenarios/recipes "${fast[@]}" --programs "$released" --keys 100000
}

toolchains() {
    step "compile check of the tests for macOS" if_possible Scripts/platforms/macos
    step "oldest Swift" if_possible Scripts/platforms/oldest-swift
    step "tests for arm64" if_possible Scripts/platforms/arm64
    step "examples of the README" if_possible Scripts/platforms/readme-examples
    step "the same with the oldest Swift" if_possible Scripts/platforms/readme-examples --oldest-swift
}

repeats() {
    debug_tests
    step "repeated suites" Scripts/repeat-suites --build "$debug"
}
