"""Runs fifteen benchmarks of the Savina suite on Conclave, Go and Erlang in turns, and prints the medians.

A ratio is the best peer's time divided by Conclave's: above 1, Conclave is faster. Seconds cover the measured part.
Processor seconds and peak memory cover the whole process, and memory never reads below this script's own.

Differences from the original suite:
- Most sizes are larger. All busy work is steps of one xorshift generator.
- Actors report their results to one collector. Servers are not told to exit afterwards.
- The dictionary starts empty, radix sort has 32 stages instead of 60, and queens uses bit masks on a board of 14.
- The tree has no urgent nodes, and it ends from the leaves up, counting its nodes.
- In logistic-map and bank an actor waits for its reply, as in Savina's "await" variants. In their rows with
  "-held", Conclave's actors hold their mailbox instead of awaiting. The mean leaves these two rows out.

In philosophers and barber, refused actors try again at once, so the number of messages depends on the scheduler.
The barber's retries can grow quadratically in Conclave and in Go: do not make it much larger.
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
    if counted := [ratio for name, ratio in ratios.items() if not name.endswith(HELD)]:
        print(f"geometric mean of {len(counted)} ratios: {statistics.geometric_mean(counted):.2f}")
