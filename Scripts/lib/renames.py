"""Records the renames in a folder with Linux's inotify. Polling would miss a file that exists only for a moment."""

import contextlib
import ctypes
import os
import struct
from collections.abc import Iterator
from pathlib import Path

IN_MOVED_FROM = 0x40
# Of `struct inotify_event`, only the length of the name that follows.
HEADER = struct.Struct("12xI")


def _checked(result: int, folder: Path) -> int:
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), str(folder))
    return result


def _names(events: bytes) -> Iterator[str]:
    offset = 0
    while offset < len(events):
        start = offset + HEADER.size
        offset = start + HEADER.unpack_from(events, offset)[0]
        yield os.fsdecode(events[start:offset].rstrip(b"\0"))


@contextlib.contextmanager
def renames_in(folder: Path) -> Iterator[list[str] | None]:
    """After the block, the list has the old name of each file that was renamed. None on a system without inotify."""
    system = ctypes.CDLL(None, use_errno=True)
    if not hasattr(system, "inotify_init1"):
        yield None
        return
    names: list[str] = []
    with open(_checked(system.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC), folder), "rb", buffering=0) as queue:
        _checked(system.inotify_add_watch(queue.fileno(), bytes(folder), IN_MOVED_FROM), folder)
        yield names
        while events := queue.read(1 << 16):
            names.extend(_names(events))
