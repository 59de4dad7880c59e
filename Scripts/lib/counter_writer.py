"""A client of the store that keeps writing while servers restart."""

import contextlib
import threading
import time

from cluster import Client, ProtocolError, ReplyError, check


class CounterWriter(threading.Thread):
    """Increments a counter through one server until `done` is set. `times` has the time of each acknowledgement."""

    def __init__(self, port: int, done: threading.Event, *, pause: float, timeout: float) -> None:
        super().__init__(daemon=True)
        self.port = port
        self.key = f"count-{port}"
        self.times: list[float] = []
        self._done = done
        self._pause = pause
        self._timeout = timeout
        self._unknown = 0
        self._errors: set[str] = set()
        self.start()

    def run(self) -> None:
        while not self._done.wait(0.02):
            with contextlib.suppress(OSError, ProtocolError), Client(self.port, self._timeout) as client:
                while not self._done.wait(self._pause):
                    self._increment(client)

    def check_count(self, count: int) -> None:
        """Takes the counter's value after the thread has ended."""
        check(not self._errors, f"unexpected errors: {self._errors}")
        least = len(self.times)
        check(0 < least <= count <= least + self._unknown, f"{count} after {least} acknowledged increments")

    def _increment(self, client: Client) -> None:
        self._unknown += 1
        reply = client.command("INCR", self.key)
        if not isinstance(reply, ReplyError):
            self.times.append(time.monotonic())
        elif reply.startswith(("TIMEOUT", "UNKNOWN")):
            return
        elif not reply.startswith(("NOLEADER", "OVERLOADED", "STOPPING")):
            self._errors.add(reply)
        self._unknown -= 1
