"""A client that keeps storing new keys through a Service, and remembers which writes were acknowledged."""

import contextlib
import itertools
import threading
import time
from collections.abc import Iterator

from cluster import Client, ProtocolError, eventually

PORT = 7001


@contextlib.contextmanager
def connection(address: str, password: str) -> Iterator[Client]:
    with Client(PORT, 6, address) as client:
        if (reply := client.command("AUTH", password)) != "OK":
            raise ProtocolError(f"AUTH gets {reply}")
        yield client


class Writer:
    """Writes until `stack` closes. After an error, it connects again."""

    def __init__(self, address: str, password: str, stack: contextlib.ExitStack) -> None:
        # Each key, and the time of its acknowledgement.
        self.acknowledged: list[tuple[str, float]] = []
        self._began = time.monotonic()
        self._address = address
        self._password = password
        self._keys = (f"key-{number}" for number in itertools.count())
        self._is_over = threading.Event()
        thread = threading.Thread(target=self._run)
        thread.start()
        stack.callback(thread.join)
        stack.callback(self._is_over.set)

    def await_writes(self, seconds: float) -> None:
        """Waits until a write that began after this call is acknowledged."""
        count = len(self.acknowledged)
        eventually(lambda: len(self.acknowledged) > count + 1, seconds, "the Service takes writes")

    def longest_pause(self, since: float) -> float:
        times = [max(since, self._began), *(at for _, at in self.acknowledged if at > since)]
        return max((later - earlier for earlier, later in itertools.pairwise(times)), default=0)

    def _run(self) -> None:
        while not self._is_over.wait(0.1):
            with contextlib.suppress(OSError, ProtocolError), connection(self._address, self._password) as client:
                self._write_until_error(client)

    def _write_until_error(self, client: Client) -> None:
        while not self._is_over.wait(0.05):
            key = next(self._keys)
            if client.command("SET", key, "written") != "OK":
                return
            self.acknowledged.append((key, time.monotonic()))
