"""Three servers of ClusterLoad or JobLoad, each on its own host, and their faults."""

import contextlib
import os
import signal
import time
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from cluster import eventually, say
from load_servers import Figures, LoadServer, await_ready, start_server, usage_of
from namespaces import Host, Names

NUMBERS = (1, 2, 3)
FAULT_KINDS = ("kill", "pause", "cut")
FAULT_SECONDS = 6
CALM_SECONDS = 3


class Fault(NamedTuple):
    """The times are monotonic nanoseconds."""

    kind: str
    victim: int
    roles: str
    start: int
    healed: int
    end: int


class Site:
    """Each server gets `commands` whenever it starts. Call `enter_private_machine` first."""

    def __init__(self, program: str, commands: Sequence[str], folder: Path, stack: contextlib.ExitStack,
                 has_names: bool = False) -> None:
        self._commands = commands
        self._folder = folder
        self._stack = stack
        self._hosts = {number: Host(number, stack) for number in NUMBERS}
        self._names = {number: f"shop-{number}" if has_names else host.address for number, host in self._hosts.items()}
        if has_names:
            names = Names(folder, stack)
            for number, host in self._hosts.items():
                names.point(self._names[number], host)
        self._programs: dict[int, str] = {}
        self.servers: dict[int, LoadServer] = {}
        self.faults: list[Fault] = []
        # What the first victim uses after each fault.
        self.usage: list[Figures] = []
        for number in NUMBERS:
            self.start(number, program)
        self.settle()

    def start(self, number: int, program: str) -> None:
        self._programs[number] = program
        addresses = [f"{name}:7101" for name in self._names.values()]
        self.servers[number] = start_server(program, number, addresses, self._folder, self._stack,
                                            self._hosts[number].entrance)
        for command in self._commands:
            self.servers[number].ask(command)

    def settle(self) -> None:
        await_ready(list(self.servers.values()))
        if "LOAD_ENCRYPTION" in os.environ:
            eventually(lambda: all(server.ask("status")["encrypted"] == len(NUMBERS)
                                   for server in self.servers.values()), 60, "all links are encrypted", pause=0.1)
        time.sleep(CALM_SECONDS)

    def inject(self, kind: str, victim: int, roles: dict[str, int]) -> None:
        """Hits a server, repairs it, and waits until it has rejoined. `roles` is only for the report.

        A later kill of the first victim hits the next server instead, so that a leak has time to show.
        """
        if kind == "kill" and self.faults and victim == self.faults[0].victim:
            victim = victim % 3 + 1
        process = self.servers[victim].process
        start = time.monotonic_ns()
        if kind == "cut":
            self._hosts[victim].unplug()
        else:
            process.send_signal(signal.SIGKILL if kind == "kill" else signal.SIGSTOP)
        time.sleep(FAULT_SECONDS)
        healed = time.monotonic_ns()
        if kind == "cut":
            self._hosts[victim].plug_in()
        elif kind == "pause":
            process.send_signal(signal.SIGCONT)
        else:
            self.start(victim, self._programs[victim])
        self.settle()
        held = " and ".join(name for name, number in roles.items() if number == victim) or "no role"
        self.faults.append(Fault(kind, victim, held, start, healed, time.monotonic_ns()))
        self.usage.append(usage_of(self.servers[self.faults[0].victim]))
        figures = ", ".join(f"{number:.0f} {name}" for name, number in self.usage[-1].items())
        say(f"{kind} {self._names[victim]} ({held}); {figures}")
