"""Runs the built Swift tests in two processes, which take suites from one queue. Scripts/test calls this.

usage: suite_queue.py LOG_FOLDER [OPTIONS OF swift test]

Prints the verdict to standard output, and all else to standard error. The run passes only if each test that
`swift test list` names has exactly one result, and no process fails.

This file must run with Python 3.9, which macOS has.
"""

import re
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree

PROCESSES = 2
# How long the slow suites took in one run. These times decide only the order.
KNOWN_SECONDS = Path(__file__).with_name("suite-seconds")
SECONDS_OF_OTHER_SUITES = 0.3
# Starting a process takes about a second, so short suites share one.
SHORTEST_BATCH_SECONDS = 8
PROGRESS = re.compile(r"Suite .* (passed|failed) after")


class Result(NamedTuple):
    test: str
    outcome: str
    seconds: float


def report(text: str) -> None:
    sys.stderr.write(text + "\n")
    sys.stderr.flush()


def suite_of(test: str) -> str:
    """The outermost suite of `Module.Suite/Inner/test()`. A test outside all suites is its own suite."""
    return test.split("/")[0]


def list_tests(command: Sequence[str]) -> list[str]:
    listing = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout
    # Two private tests may have the same name. The list then adds their places, which the results do not have.
    return [re.sub(r"/[^/]+\.swift:\d+:\d+$", "", line) for line in listing.splitlines() if line]


def expected_seconds(tests: list[str]) -> dict[str, float]:
    known = dict(line.split() for line in KNOWN_SECONDS.read_text().splitlines())
    return {suite: float(known.get(suite, SECONDS_OF_OTHER_SUITES)) for suite in map(suite_of, tests)}


def batches(seconds: dict[str, float]) -> Iterator[list[str]]:
    """All suites, longest first. Each batch has a share of the remaining time, so the processes end together."""
    remaining = sum(seconds.values())
    batch: list[str] = []
    for suite in sorted(seconds, key=lambda name: (-seconds[name], name)):
        batch.append(suite)
        total = sum(seconds[name] for name in batch)
        if total >= max(remaining / (3 * PROCESSES), SHORTEST_BATCH_SECONDS):
            yield batch
            remaining -= total
            batch = []
    if batch:
        yield batch


def read_results(file: Path) -> list[Result]:
    """Empty after a crash, because the process writes the results at its end."""
    try:
        cases = ElementTree.parse(file).iter("testcase")
    except (OSError, ElementTree.ParseError):
        return []
    results = []
    for case in cases:
        module, *names = [*case.attrib["classname"].split("."), case.attrib["name"]]
        tags = {child.tag for child in case}
        outcome = "failed" if tags - {"skipped"} else "skipped" if tags else "passed"
        results.append(Result(f"{module}.{'/'.join(names)}", outcome, float(case.get("time", 0))))
    return results


def batch_options(suites: list[str], log: Path) -> list[str]:
    """The options that run these suites, and write their results beside the log."""
    pattern = f"^(?:{'|'.join(map(re.escape, suites))})(?:/|$)"
    return ["--no-parallel", "--filter", pattern, "--xunit-output", str(log.with_suffix(".xml"))]


def run_batch(command: Sequence[str], suites: list[str], log: Path) -> int:
    """Returns the exit code."""
    words = [*command, *batch_options(suites, log)]
    with log.open("wb", buffering=0) as file, subprocess.Popen(
            words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        for line in process.stdout or ():
            file.write(line)
            if PROGRESS.search(text := line.decode(errors="replace")):
                report(text.rstrip())
    return process.returncode


def run_batches(command: Sequence[str], queue: dict[Path, list[str]]) -> list[str]:
    """Runs the suites of each log. Returns a line for each process that has failed."""
    pool = ThreadPoolExecutor(PROCESSES)
    try:
        runs = {log: pool.submit(run_batch, command, suites, log) for log, suites in queue.items()}
        return [f"a process ended with code {run.result()}; see {log}" for log, run in runs.items() if run.result()]
    finally:
        # Ctrl-C ends the running processes. No further one may start.
        pool.shutdown(cancel_futures=True)


def write_seconds(results: list[Result], file: Path) -> None:
    seconds: dict[str, float] = {}
    for result in results:
        seconds[suite_of(result.test)] = seconds.get(suite_of(result.test), 0) + result.seconds
    file.write_text("".join(f"{suite} {seconds[suite]:.0f}\n" for suite in sorted(seconds) if seconds[suite] >= 1))


def main(logs: Path, options: list[str]) -> int:
    start = time.monotonic()
    command = ["swift", "test", *options, "--skip-build", "--ignore-lock", "--disable-xctest"]
    tests = list_tests([*command, "list"])
    queue = {logs / f"{number:02}.log": suites for number, suites in enumerate(batches(expected_seconds(tests)), 1)}
    faults = run_batches(command, queue)
    # Some versions of SwiftPM add a word to the name of the file.
    results = [result for file in sorted(logs.glob("*.xml")) for result in read_results(file)]
    write_seconds(results, logs / KNOWN_SECONDS.name)

    ran = Counter(result.test for result in results)
    lost = Counter(tests) - ran
    lost_count = sum(lost.values())
    if lost:
        faults.append(f"{lost_count} tests have no result, in {', '.join(sorted(set(map(suite_of, lost))))}")
    faults += [f"{test} ran more often than it is listed" for test in ran - Counter(tests)]
    faults += [f"{result.test} failed" for result in results if result.outcome == "failed"]
    if not tests:
        faults.append("the build has no tests")
    for fault in faults:
        report(f"test: {fault}")
    counts = Counter(result.outcome for result in results)
    print(f"test: {'FAILED' if faults else 'ok'}: {counts['passed']} passed, {counts['failed'] + lost_count} failed, "
          f"{counts['skipped']} skipped in {time.monotonic() - start:.0f} s")
    return 1 if faults else 0


if __name__ == "__main__":
    try:
        sys.exit(main(Path(sys.argv[1]), sys.argv[2:]))
    except subprocess.CalledProcessError:
        print("test: FAILED: cannot list the tests")
        sys.exit(1)
    except KeyboardInterrupt:
        sys.exit(130)
