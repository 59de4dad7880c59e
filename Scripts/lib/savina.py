"""Runs fifteen benchmarks of the Savina suite on Conclave, Go and Erlang in turns, and prints the medians.

A ratio is the best peer's time divided by Conclave's: above 1, Conclave is faster. Seconds cover the measured part.
Processor seconds and peak memory cover the whole process, and memory never reads below this script's own.

Demos/Savina/README.md lists the differences from the original suite. A program's number of messages
must not depend on the scheduler, or its row compares unequal work.
"""

import os
import statistics
import subprocess
import sys
import threading
from pathlib import Path
from typing import NamedTuple

SOURCES = Path(__file__).resolve().parent.parent / "peers" / "savina"
HELD = "-held"
BENCHMARKS = ["throughput", "creation", "fibonacci", "chameneos", "dictionary", "buffer", "philosophers", "barber",
              "smokers", "logistic-map", "logistic-map-held", "bank", "bank-held", "radix-sort", "queens", "quicksort",
              "tree"]
# These have a fixed number of retries, unlike the originals.
FIXED_RETRIES = ["barber", "philosophers"]


class Sample(NamedTuple):
    seconds: float
    processor: float
    megabytes: float


def build_peers(folder: str) -> dict[str, list[str]]:
    """Returns the command of each peer, to which a benchmark's name is added."""
    subprocess.run(["go", "build", "-o", f"{folder}/go-savina", "."], cwd=SOURCES, check=True)
    subprocess.run(["erlc", "-o", folder, SOURCES / "savina.erl"], check=True)
    return {"go": [f"{folder}/go-savina"],
            "erlang": ["erl", "+P", "2000000", "-noshell", "-pa", folder, "-run", "savina", "main"]}


def measure(command: list[str], name: str, time_bound: int) -> Sample:
    with subprocess.Popen([*command, name], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout
        limit = threading.Timer(time_bound, process.kill)
        limit.daemon = True
        limit.start()
        output = process.stdout.read()
        limit.cancel()
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode != 0:
        sys.exit(f"{command[0]} {name} ended with status {process.returncode}: {output.strip()}")
    return Sample(float(output.split()[1]), usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024)


def means(ratios: dict[str, float]) -> list[str]:
    """Returns a line for the mean of the programs, and one for each other choice of rows that `ratios` allows."""
    programs = [name for name in ratios if not name.endswith(HELD)]
    choices = {
        "": programs,
        f", without {' and '.join(FIXED_RETRIES)}": [name for name in programs if name not in FIXED_RETRIES],
        f", with the {HELD} rows instead": [name + HELD if name + HELD in ratios else name for name in programs],
    }
    lines = []
    for title, names in choices.items():
        if names and (not title or names != programs):
            mean = statistics.geometric_mean(ratios[name] for name in names)
            lines.append(f"geometric mean of {len(names)} ratios{title}: {mean:.2f}")
    return lines


def compare(program: str, names: list[str], folder: str, rounds: int, time_bound: int) -> None:
    """Prints a row for each benchmark. The peers are built in `folder`."""
    peers = build_peers(folder)
    print(" " * 17 + "".join(f"{who + ' s':>13}{'cpu s':>7}{'MB':>6}" for who in ["conclave", *peers]) + "   ratio")
    ratios: dict[str, float] = {}
    for name in names:
        turns = [([program], name), *((command, name.removesuffix(HELD)) for command in peers.values())]
        runs = [[measure(*turn, time_bound) for turn in turns] for _ in range(rounds)]
        ours, *theirs = (Sample(*map(statistics.median, zip(*samples, strict=True)))
                         for samples in zip(*runs, strict=True))
        ratios[name] = min(peer.seconds for peer in theirs) / ours.seconds
        cells = "".join(f"{m.seconds:13.3f}{m.processor:7.2f}{m.megabytes:6.0f}" for m in [ours, *theirs])
        print(f"{name:17}{cells}{ratios[name]:8.2f}", flush=True)
    for line in means(ratios):
        print(line)
