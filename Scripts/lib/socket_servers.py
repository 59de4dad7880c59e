"""What the benchmarks of connections share: a running server, and its memory."""

import contextlib
import re
import tempfile
from collections.abc import Iterator
from pathlib import Path

from cluster import eventually
from server import Server


@contextlib.contextmanager
def serving(*command: str) -> Iterator[tuple[int, int]]:
    """Yields the pid and the port of a server that prints its port at the end of a line."""
    with tempfile.NamedTemporaryFile(prefix="sockets-") as log, Server(command, Path(log.name)) as server:

        def port() -> re.Match[str] | None:
            server.check_alive()
            return re.search(r"(?:^|listening on .*:)(\d+)\n", server.output(), re.MULTILINE)

        yield server.process.pid, int(eventually(port, 60, f"{command[0]} prints its port")[1])


def memory(pid: int, field: str) -> int:
    return int(Path(f"/proc/{pid}/status").read_text().split(f"{field}:")[1].split()[0]) * 1024
