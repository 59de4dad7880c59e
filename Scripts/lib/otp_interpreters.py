"""Starts the two programs that run scenarios of supervision."""

import contextlib
import os
import select
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

from otp_scenarios import Scenario

PEER = Path(__file__).resolve().parents[1] / "peers" / "supervision"
HANG_SECONDS = 300


class InterpreterFailure(Exception):
    pass


class Interpreter:
    def __init__(self, name: str, process: "subprocess.Popen[bytes]") -> None:
        self.name = name
        self.process = process

    def run(self, scenario: Scenario, seeds: range) -> list[str]:
        """Returns one log for each seed."""
        assert self.process.stdin and self.process.stdout
        os.write(self.process.stdin.fileno(), f"{scenario}\nrun {seeds.start} {len(seeds)}\n".encode())
        output = b""
        while output.count(b"\n") < len(seeds):
            if not select.select([self.process.stdout], [], [], HANG_SECONDS)[0]:
                raise InterpreterFailure(f"{self.name} hangs in this scenario:\n{scenario}")
            if not (part := os.read(self.process.stdout.fileno(), 1 << 20)):
                raise InterpreterFailure(f"{self.name} has crashed in this scenario:\n{scenario}")
            output += part
        return output.decode().splitlines()


@contextlib.contextmanager
def started(name: str, command: list[str], **variables: str) -> Iterator[Interpreter]:
    environment = {**os.environ, **variables}
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment) as process:
        try:
            yield Interpreter(name, process)
        finally:
            process.kill()


def c_compiler() -> str | None:
    return shutil.which("cc") or shutil.which("clang")


def start_conclave(program: Path) -> contextlib.AbstractContextManager[Interpreter]:
    return started("Conclave's interpreter", [str(program)])


def start_otp(folder: Path) -> contextlib.AbstractContextManager[Interpreter]:
    """Compiles the Erlang program and its clock into the folder."""
    library, clock = folder / "virtual_clock.so", folder / "clock"
    subprocess.run(["erlc", "-Werror", "-o", folder, *PEER.glob("*.erl")], check=True)
    subprocess.run([str(c_compiler()), "-O", "-shared", "-fPIC", "-o", library, PEER / "virtual_clock.c"], check=True)
    clock.write_bytes(bytes(8))
    no_spinning = ["+sbwt", "none", "+sbwtdcpu", "none", "+sbwtdio", "none"]
    command = ["erl", "+S", "1", *no_spinning, "-noshell", "-pa", str(folder), "-s", "driver", "main"]
    return started("Erlang", command, LD_PRELOAD=str(library), VIRTUAL_CLOCK=str(clock), ERL_CRASH_DUMP_SECONDS="0")
