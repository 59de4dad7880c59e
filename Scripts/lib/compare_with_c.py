"""Measures three of our servers and three of canonical/raft's in turns, with redis-benchmark. For bench-raft."""

import argparse
import contextlib
import csv
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from cluster import ROOT, Client, Cluster, ToolMissing, check, eventually, free_base_port, require_tool, say
from server import Server

SOURCE = Path(ROOT, "Scripts", "peers", "c-raft", "main.c")
PACKAGES = "on Debian, run apt-get install gcc libraft-dev libuv1-dev"
KEYS = 10_000
ROW = "{:<32} {:<9} {:>9} {:>7} {:>8} {:>10}  {}"


class Load(NamedTuple):
    name: str
    command: str
    clients: int
    pipeline: int
    # Requests of a first run, which warms the servers up and shows how many requests fill the time of a run.
    trial: int


LOADS = [
    Load("writes, 1 client", "set", 1, 1, 500),
    Load("writes, 64 clients", "set", 64, 1, 10_000),
    Load("writes, 256 clients", "set", 256, 1, 10_000),
    Load("writes, 64 clients, pipeline 16", "set", 64, 16, 50_000),
    Load("reads, 64 clients", "get", 64, 1, 15_000),
]


class Leader(NamedTuple):
    port: int
    pid: int


@dataclass(frozen=True)
class Run:
    per_second: float
    p99_ms: float
    # The leader's processor time for each request.
    user_us: float
    kernel_us: float


def build_c_server(folder: Path) -> Path:
    compiler = require_tool("cc", PACKAGES)
    for header in ["raft.h", "uv.h"]:
        found = subprocess.run([compiler, "-E", "-"], input=f"#include <{header}>\n", capture_output=True, text=True)
        if found.returncode != 0:
            raise ToolMissing(f"the C header {header}; {PACKAGES}")
    program = folder / "c-raft"
    done = subprocess.run([compiler, "-O2", "-o", program, SOURCE, "-lraft", "-luv"], capture_output=True, text=True)
    check(done.returncode == 0, f"{SOURCE} does not compile; it is written for libraft 0.15: {done.stderr[-500:]}")
    return program


@contextlib.contextmanager
def c_cluster() -> Iterator[Callable[[], Leader]]:
    """Runs three servers on 127.0.0.1. Yields a function that finds their leader."""
    with contextlib.ExitStack() as cleanup:
        folder = Path(tempfile.mkdtemp(prefix="conclave-c-raft-"))
        cleanup.callback(shutil.rmtree, folder, ignore_errors=True)
        program, base = build_c_server(folder), free_base_port()
        peers = [f"127.0.0.1:{base + 100 + index}" for index in range(3)]
        servers = {}
        for index in range(3):
            data = folder / str(index)
            data.mkdir()
            command = [str(program), str(data), str(index), str(base + index), *peers]
            servers[base + index] = cleanup.enter_context(Server(command))

        def find() -> Leader | None:
            for port, server in servers.items():
                server.check_alive()
                with contextlib.suppress(ConnectionError), Client(port) as client:
                    if client.command("ROLE") == "leader":
                        return Leader(port, server.process.pid)
            return None

        yield lambda: eventually(find, 30, "the C servers elect a leader", pause=0.1)


@contextlib.contextmanager
def our_cluster(options: argparse.Namespace) -> Iterator[Callable[[], Leader]]:
    """Like c_cluster."""
    with Cluster(options.binary, keep=options.keep) as cluster:
        cluster.wait_ready()
        yield lambda: Leader(cluster.ports[cluster.leader()], cluster.pids[cluster.leader()])


def processor_microseconds(pid: int) -> tuple[float, float]:
    """The time that all threads of a process have spent in user code and in the kernel."""
    fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
    tick = 1e6 / os.sysconf("SC_CLK_TCK")
    return int(fields[11]) * tick, int(fields[12]) * tick


def run_load(port: int, load: Load, requests: int, size: int) -> dict[str, str]:
    """Returns the figures of redis-benchmark by the names of its columns."""
    command = ["redis-benchmark", "-p", str(port), "-t", load.command, "-c", str(load.clients),
               "-P", str(load.pipeline), "-n", str(requests), "-d", str(size), "-r", str(KEYS), "--csv"]
    done = subprocess.run(command, capture_output=True, text=True)
    rows = list(csv.DictReader(done.stdout.splitlines()))
    check(done.returncode == 0 and len(rows) == 1, f"{' '.join(command)} fails: {done.stderr[-300:]}")
    return rows[0]


def measure(find_leader: Callable[[], Leader], load: Load, requests: int, size: int) -> Run:
    leader = find_leader()
    before = processor_microseconds(leader.pid)
    figures = run_load(leader.port, load, requests, size)
    check(find_leader() == leader, "the leader changed under load; use a quiet machine")
    after = processor_microseconds(leader.pid)
    return Run(float(figures["rps"]), float(figures["p99_latency_ms"]),
               (after[0] - before[0]) / requests, (after[1] - before[1]) / requests)


def report(load: Load, runs: dict[str, list[Run]]) -> None:
    ratios = [ours.per_second / theirs.per_second for ours, theirs in zip(runs["conclave"], runs["C"], strict=True)]
    ratio = f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
    for name, found in runs.items():
        is_ours = name == "conclave"
        say(ROW.format(load.name if is_ours else "", name,
                       f"{statistics.median(run.per_second for run in found):.0f}",
                       f"{statistics.median(run.p99_ms for run in found):.1f}",
                       f"{statistics.median(run.user_us for run in found):.1f}",
                       f"{statistics.median(run.kernel_us for run in found):.1f}", ratio if is_ours else "").rstrip())


def compare_with_c(options: argparse.Namespace) -> None:
    if not sys.platform.startswith("linux"):
        raise ToolMissing("Linux, which canonical/raft needs")
    check(options.rounds > 0 and options.seconds > 0, "--rounds and --seconds must be positive")
    require_tool("redis-benchmark")
    with c_cluster() as theirs, our_cluster(options) as ours:
        say(f"three servers each, {KEYS} keys, values of {options.size} bytes, about {options.seconds} s a run, "
            f"{options.rounds} rounds in turns, {os.cpu_count()} cores")
        say("Medians. User and kernel time are the leader's, for each request. Ratios are of paired runs.\n")
        say(ROW.format("", "", "ops/s", "p99 ms", "user us", "kernel us", "ratio"))
        systems = [("conclave", ours), ("C", theirs)]
        for load in LOADS:
            rate = statistics.mean(measure(find, load, load.trial, options.size).per_second for _, find in systems)
            requests = max(load.trial, round(rate * options.seconds))
            runs: dict[str, list[Run]] = {name: [] for name, _ in systems}
            for turn in range(options.rounds):
                for name, find in systems if turn % 2 == 0 else reversed(systems):
                    runs[name].append(measure(find, load, requests, options.size))
            report(load, runs)
