"""Processes that take one command on each line and answer with JSON, such as Tests/Programs/ClusterLoad."""

import argparse
import contextlib
import json
import os
import statistics
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path

from cluster import ROOT, check, eventually, free_base_port, memory_bytes, require_tool, say, skip
from server import Server

Figures = dict[str, float]
WARM_UP_SECONDS = 0.3
# How far the last third of the run may be above the middle third: a factor, and a constant.
LEVEL = {"megabytes": (1.05, 2), "descriptors": (1, 2), "actors": (1, 20)}


class LoadServer(Server):
    """A server that answers with figures."""

    def __init__(self, command: Sequence[str], log: Path, environment: Mapping[str, str] | None = None) -> None:
        super().__init__(command, log, is_interactive=True, environment=environment)

    def answer(self) -> Figures:
        line = self.read_line()
        check(line.startswith("{") and '"error"' not in line, f"{self.name} answers: {line}")
        figures: Figures = json.loads(line)
        return figures

    def ask(self, command: str) -> Figures:
        self.tell(command)
        return self.answer()


def ask_all(servers: Sequence[LoadServer], commands: Sequence[str]) -> list[Figures]:
    """Runs one command on each server, all at once."""
    for server, command in zip(servers, commands, strict=True):
        server.tell(command)
    return [server.answer() for server in servers]


def total_rate(answers: Sequence[Figures]) -> float:
    """The operations of all servers per second, until the last one was done."""
    return sum(answer["count"] for answer in answers) / max(answer["seconds"] for answer in answers)


def find_leader(servers: Sequence[LoadServer]) -> LoadServer:
    return servers[int(servers[0].ask("status")["leader"]) - 1]


def await_ready(servers: Sequence[LoadServer], seconds: float = 60) -> None:
    eventually(lambda: all(server.ask("status")["ready"] == len(servers) for server in servers), seconds,
               "all servers are active and connected", pause=0.1)


def start_server(program: str, number: int, addresses: Sequence[str], folder: Path, stack: contextlib.ExitStack,
                 entrance: Sequence[str] = ()) -> LoadServer:
    """Starts or restarts ClusterLoad or JobLoad. Its data, its log and its journal are in `folder`."""
    secret, data = folder / "secret", folder / f"server-{number}"
    if not secret.exists():
        secret.write_bytes(os.urandom(24))
    command = [*entrance, program, str(number), str(data), str(secret), *addresses]
    return stack.enter_context(LoadServer(command, data.with_suffix(".log")))


def usage_of(server: LoadServer) -> Figures:
    """One sample for `growth_failures`. It leaves out the heap's free pages, which grow for minutes without a leak."""
    server.ask("trim")
    return {"megabytes": memory_bytes(server.process.pid) / 1e6,
            "descriptors": len(os.listdir(f"/proc/{server.process.pid}/fd")),
            "actors": server.ask("status")["actors"]}


def growth_failures(usage: list[dict[str, float]]) -> list[str]:
    third, failures = len(usage) // 3, []
    if third < 3:
        skip("level memory and descriptors", "the run has fewer than nine faults")
        return []
    for name, (factor, slack) in LEVEL.items():
        middle, last = (statistics.median(sample[name] for sample in part)
                        for part in (usage[third:-third], usage[-third:]))
        say(f"{name}: {middle:.0f} in the middle third, {last:.0f} in the last")
        if last > middle * factor + slack:
            failures.append(f"{name} grew from {middle:.0f} to {last:.0f}")
    return failures


def loopback_addresses(count: int) -> list[str]:
    base = free_base_port(count)
    return [f"127.0.0.1:{base + number}" for number in range(count)]


def share_processors(server_count: int) -> None:
    """Gives each server that starts from now on its share of the processors, like those of the store."""
    os.environ["LOAD_WORKERS"] = str(max(1, (os.cpu_count() or 1) // server_count))


def start_cluster(program: str, addresses: Sequence[str], folder: Path,
                  stack: contextlib.ExitStack) -> list[LoadServer]:
    folder.mkdir(exist_ok=True)
    servers = [start_server(program, number + 1, addresses, folder, stack) for number in range(len(addresses))]
    await_ready(servers)
    return servers


def start_durable_cluster(program: str, addresses: Sequence[str], folder: Path,
                          stack: contextlib.ExitStack) -> list[LoadServer]:
    """Returns when each server owns a fair part of the shards."""
    share_processors(len(addresses))
    servers = start_cluster(program, addresses, folder, stack)
    eventually(lambda: min(server.ask("host")["shards"] for server in servers) >= 128 // len(servers), 60,
               "the shards are spread", pause=0.2)
    return servers


def durable_rate(servers: Sequence[LoadServer], command: str, seconds: float, callers: int, *numbers: int) -> float:
    shares = [len(range(index, callers, len(servers))) for index in range(len(servers))]
    for span in (WARM_UP_SECONDS, seconds):
        commands = [" ".join(map(str, [command, int(span * 1000), share, *numbers])) for share in shares]
        answers = ask_all(servers, commands)
    return total_rate(answers)


def add_program_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--program", help="the ClusterLoad to run, with the other programs in the same folder "
                                          "(default: build them with swift build -c release)")


def find_program(options: argparse.Namespace, name: str = "ClusterLoad") -> str:
    if options.program:
        path = options.program if name == "ClusterLoad" else os.path.join(os.path.dirname(options.program), name)
        return os.path.abspath(require_tool(path, f"build {name}, and pass the path of ClusterLoad"))
    command = [require_tool("swift"), "build", "-c", "release", "--product", name, "--package-path", ROOT]
    say("building: " + " ".join(command))
    check(subprocess.run(command, stdout=subprocess.DEVNULL).returncode == 0, "the build fails; run it to see why")
    return os.path.join(subprocess.check_output([*command, "--show-bin-path"], text=True).strip(), name)
