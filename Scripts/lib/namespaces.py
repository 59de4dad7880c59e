"""Hosts with addresses and names, as network namespaces on one bridge. Nothing outside the script changes."""

import collections
import contextlib
import ctypes
import fcntl
import os
import select
import struct
import subprocess
import threading
import time
from collections.abc import Sequence
from pathlib import Path

from cluster import enter_empty_network, require_tool

CLONE_NEWNS = 0x20000
TUNSETIFF = 0x400454CA
IFF_TAP_WITHOUT_HEADER = 0x1002


def enter_private_machine() -> str | None:
    """Gives this process an empty network and its own mounts. Returns the reason if that is not possible."""
    reason = enter_empty_network()
    if reason:
        return reason
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS) != 0:
        return f"no mount namespace here: {os.strerror(ctypes.get_errno())}"
    try:
        call("mount", "--make-rprivate", "/")
        # Otherwise the bridge takes the lowest address of its ports, and a new host stalls the open connections.
        ip("link add name switch address 02:00:00:00:00:fe type bridge",
           "address add 10.0.0.254/24 dev switch", "link set switch up")
    except subprocess.CalledProcessError as error:
        return f"no virtual network here: {error.stderr.strip()}"
    return None


def call(*words: str, given: str = "") -> None:
    subprocess.run(words, input=given, text=True, check=True, capture_output=True)


def ip(*commands: str, on: Sequence[str] = ()) -> None:
    call(*on, "ip", "-batch", "-", given="\n".join(commands))


def open_tap(name: str, bridge: str, stack: contextlib.ExitStack) -> int:
    """Adds a port to a bridge. The returned descriptor reads and writes its frames."""
    tap = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    stack.callback(os.close, tap)
    fcntl.ioctl(tap, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TAP_WITHOUT_HEADER))
    ip(f"link set {name} txqueuelen 10000 master {bridge} up")
    return tap


def carry_frames(one: int, other: int, delay_seconds: float, stop: threading.Event) -> None:
    """Passes each frame of one tap to the other after a delay."""
    waiting: collections.deque[tuple[float, int, bytes]] = collections.deque()
    while not stop.is_set():
        pause = max(0.0, waiting[0][0] - time.monotonic()) if waiting else 0.1
        for source in select.select([one, other], [], [], pause)[0]:
            due, target = time.monotonic() + delay_seconds, other if source == one else one
            with contextlib.suppress(BlockingIOError):
                for _ in range(256):
                    waiting.append((due, target, os.read(source, 2048)))
        now = time.monotonic()
        while waiting and waiting[0][0] <= now:
            _, target, frame = waiting.popleft()
            os.write(target, frame)


class Host:
    """A host at 10.0.0.NUMBER, from 1 to 253. Start a command with `entrance` to run it there."""

    def __init__(self, number: int, stack: contextlib.ExitStack) -> None:
        self.address = f"10.0.0.{number}"
        self._link = f"to{number}"
        # This process keeps the namespace alive until its input ends.
        holder = stack.enter_context(subprocess.Popen(["cat"], stdin=subprocess.PIPE, preexec_fn=enter_empty_network))
        self.entrance = [require_tool("nsenter", "install util-linux"), "-n", "-t", str(holder.pid)]
        ip(f"link add name {self._link} type veth peer name eth0 netns {holder.pid}",
           f"link set {self._link} master switch up")
        ip(f"address add {self.address}/24 dev eth0", "link set eth0 up", on=self.entrance)

    def limit(self, megabits: int | None, queue_milliseconds: int = 50) -> None:
        """Limits the bandwidth to and from this host. None removes the limit, which must exist."""
        rule = f"root tbf rate {megabits}mbit burst 64k latency {queue_milliseconds}ms" if megabits else "root"
        for entrance, device in (([], self._link), (self.entrance, "eth0")):
            call(*entrance, "tc", "qdisc", "replace" if megabits else "delete", "dev", device, *rule.split())

    def delay(self, milliseconds: int, stack: contextlib.ExitStack) -> None:
        """Delays each packet to and from this host. A thread does that, because not every kernel has netem."""
        bridge = f"{self._link}-far"
        ip(f"link add name {bridge} type bridge", f"link set {bridge} up", f"link set {self._link} master {bridge}")
        taps = open_tap(f"{self._link}-a", "switch", stack), open_tap(f"{self._link}-b", bridge, stack)
        stop = threading.Event()
        carrier = threading.Thread(target=carry_frames, args=(*taps, milliseconds / 1000, stop))
        carrier.start()
        stack.callback(carrier.join)
        stack.callback(stop.set)

    def unplug(self) -> None:
        """Its peers get no answer and no reset, as after a power failure."""
        ip(f"link set {self._link} down")

    def plug_in(self) -> None:
        ip(f"link set {self._link} up")


class Names:
    """Replaces /etc/hosts for this process and its children. Call `enter_private_machine` first."""

    _SIZE_BYTES = 4096

    def __init__(self, folder: Path, stack: contextlib.ExitStack) -> None:
        self._file = folder / "hosts"
        self._addresses = {"localhost": "127.0.0.1"}
        self._file.touch()
        self._file.chmod(0o644)
        self._write()
        call("mount", "--bind", str(self._file), "/etc/hosts")
        stack.callback(call, "umount", "--lazy", "/etc/hosts")

    def point(self, name: str, host: Host | None) -> None:
        """None removes the name."""
        self._addresses.pop(name, None)
        if host:
            self._addresses[name] = host.address
        self._write()

    def _write(self) -> None:
        """Overwrites the file in one step, because a reader must not find it empty."""
        text = "".join(f"{address} {name}\n" for name, address in self._addresses.items())
        with self._file.open("r+", encoding="ascii") as file:
            file.write(text.ljust(self._SIZE_BYTES - 1) + "\n")
