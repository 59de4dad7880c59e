"""Starts the process of a server, and ends it."""

import contextlib
import re
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TypeVar

from cluster import CheckFailed, check, patience

_Server = TypeVar("_Server", bound="Server")


def node_command(binary: str, number: int, *options: str, client_port: int, data: str | Path,
                 peers: Mapping[int, int | str] | None = None) -> list[str]:
    """The command line of a `conclave node`, for `Server`. Each peer has an address, or a port on loopback."""
    command = [binary, "node", "--id", str(number), "--client-port", str(client_port), "--data", str(data)]
    if peers:
        command += ["--peers", ",".join(f"{peer}=127.0.0.1:{at}" if isinstance(at, int) else f"{peer}={at}"
                                        for peer, at in peers.items())]
    return [*command, *options]


class Server:
    """A running process. As a context manager, it kills the process at the end.

    Its output is appended to `log`. Without a log, it goes to the output of the script. An interactive server
    instead takes lines from `tell` and answers to `read_line`, so its log has only the errors.
    """

    def __init__(self, command: Sequence[str | Path], log: Path | None = None, *, is_interactive: bool = False,
                 environment: Mapping[str, str] | None = None, folder: Path | None = None) -> None:
        self.log = log
        self.name = log.stem if log else Path(command[0]).name
        with log.open("ab") if log else contextlib.nullcontext() as output:
            self.process = subprocess.Popen(
                command, stdin=subprocess.PIPE if is_interactive else subprocess.DEVNULL,
                stdout=subprocess.PIPE if is_interactive else output, stderr=output, text=True, env=environment,
                cwd=folder)

    def __enter__(self: _Server) -> _Server:
        return self

    def __exit__(self, *_: object) -> None:
        # A line that `tell` could not deliver fails again when the pipe closes.
        with contextlib.suppress(BrokenPipeError), self.process:
            self.kill()

    def output(self) -> str:
        return self.log.read_text(errors="replace") if self.log else ""

    def tell(self, line: str) -> None:
        self.check_alive()
        print(line, file=self.process.stdin, flush=True)

    def read_line(self) -> str:
        """The next line of an interactive server. Fails if the server ends first."""
        assert self.process.stdout
        line: str = self.process.stdout.readline()
        if not line:
            self.process.wait()
            self.check_alive()
        return line.strip()

    def check_alive(self) -> None:
        if self.process.poll() is not None:
            raise CheckFailed(self._ending())

    def stop(self, seconds: float = 60) -> None:
        """Ends the input of an interactive server, and sends SIGTERM to another. The exit code must be 0."""
        self.check_alive()
        if not self.process.stdin:
            self.process.terminate()
        try:
            self.process.communicate(timeout=patience(seconds))
        except subprocess.TimeoutExpired:
            raise CheckFailed(f"{self.name} does not stop within {patience(seconds)} s") from None
        check(self.process.returncode == 0, self._ending())

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def _ending(self) -> str:
        output = self.output()
        # Swift prints the other threads after the one that has crashed.
        crash = re.search(r"^Thread .* crashed:$", output, re.MULTILINE)
        excerpt = output[max(crash.start() - 1000, 0):crash.end() + 4000] if crash else output[-2000:]
        return f"{self.name} ended with code {self.process.returncode}: {excerpt}"
