"""Measures writes with encrypted links against plain ones in turns, with redis-benchmark. For bench-raft."""

import argparse
import contextlib
import functools
import os
import statistics
import sys
import tempfile

from cluster import Cluster, ToolMissing, check, require_tool, say
from compare_with_c import KEYS, LOADS, Leader, Run, measure

GOAL = 0.85
MODES = ("required", "off")


def leader_of(cluster: Cluster) -> Leader:
    return Leader(cluster.ports[cluster.leader()], cluster.pids[cluster.leader()])


def report(name: str, runs: dict[str, list[Run]]) -> None:
    ratios = [encrypted.per_second / plain.per_second for encrypted, plain in zip(*runs.values(), strict=True)]
    rates = " | ".join(f"{statistics.median(run.per_second for run in found):,.0f}/s" for found in runs.values())
    times = " and ".join(f"{statistics.median(run.user_us for run in found):.1f}" for found in runs.values())
    ratio = f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
    say(f"| {name} | {rates} | {ratio} | {GOAL} | {times} µs |")


def compare_with_plain(options: argparse.Namespace) -> None:
    if not sys.platform.startswith("linux"):
        raise ToolMissing("Linux, for the leader's processor time")
    check(options.rounds > 0 and options.seconds > 0, "--rounds and --seconds must be positive")
    require_tool("redis-benchmark")
    with contextlib.ExitStack() as stack:
        secret = stack.enter_context(tempfile.NamedTemporaryFile("w"))
        print(os.urandom(16).hex(), file=secret, flush=True)
        leaders = {}
        for mode in MODES:
            words = ["--cluster-secret-file", secret.name, "--encryption", mode]
            cluster = stack.enter_context(Cluster(options.binary, keep=options.keep, options=words)).wait_ready()
            leaders[mode] = functools.partial(leader_of, cluster)
        say(f"three servers each, {KEYS} keys, values of {options.size} bytes, about {options.seconds} s a run, "
            f"{options.rounds} rounds in turns, {os.cpu_count()} cores. Medians; ratios are of paired runs.\n")
        say("| load | encrypted | plain | ratio | goal | leader's user time, and that without encryption |")
        say("|---|---|---|---|---|---|")
        for load in (load for load in LOADS if load.command == "set"):
            trials = [measure(find, load, load.trial, options.size).per_second for find in leaders.values()]
            requests = max(load.trial, round(statistics.mean(trials) * options.seconds))
            runs: dict[str, list[Run]] = {mode: [] for mode in MODES}
            for turn in range(options.rounds):
                for mode in MODES if turn % 2 == 0 else reversed(MODES):
                    runs[mode].append(measure(leaders[mode], load, requests, options.size))
            report(load.name, runs)
