# shellcheck shell=bash
# Options of `swift build` for a debug build from scratch. They compile each module in one process, which takes a third
# less time. In return, a change to one file rebuilds its whole module.

whole_modules=(-debug-info-format none)
for flag in -wmo -disable-batch-mode -num-threads 2 -no-emit-module-separately-wmo -index-ignore-system-modules; do
    whole_modules+=(-Xswiftc "$flag")
done

# Options for an optimized build that tests can import, and that keeps assertions. With the variable
# CONCLAVE_OPTIMIZE_ONLY_SOURCES, tests and demos are not optimized.
# shellcheck disable=SC2034  # Scripts/check and Scripts/test use it.
with_assertions=(-c release -debug-info-format none -Xswiftc -enable-testing -Xswiftc -assert-config -Xswiftc Debug)

# Runs a build. Leaves out the remark that the compiler makes about these options for each module.
without_remarks() {
    "$@" 2>&1 | { grep --line-buffered -v '^remark: Incremental compilation has been disabled' || true; }
}
