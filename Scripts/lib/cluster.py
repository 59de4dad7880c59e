"""Starts a test cluster, follows its events, sends commands to it, and cleans up. Uses only the standard library."""

import argparse
import collections
import contextlib
import ctypes
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

# Exit codes of the scripts: 0 success, 1 a check failed, 2 wrong arguments (argparse), 3 a tool is missing.
CHECK_FAILED = 1
TOOL_MISSING = 3

CLONE_NEWNET = 0x40000000

# Options for tests that are not about elections. With the default timeout, one slow disk sync can depose a leader.
STABLE_LEADER = ("--election-timeout", "2000")

# With --untimed, a wait fails only after this number of seconds, which only a hang reaches.
HANG_SECONDS = 120
_is_timed = True


class CheckFailed(Exception):
    """The system under test violated a guarantee."""


class ToolMissing(Exception):
    """The machine lacks something that the script needs."""


class OutOfTime(BaseException):
    """The script took too long. Not an Exception, so that no handler of a single step catches it."""


def check(condition, message):
    if not condition:
        raise CheckFailed(message)


def say(text):
    print(text, flush=True)


def skip(what: str, reason: str) -> None:
    """Reports a part that this machine cannot run. Scripts/check names it in its last line."""
    say(f"skipped: {what}: {reason}")


def skip_missing(what: str, tool: str) -> None:
    """Reports a part that lacks a tool which Scripts/install-tools installs. Fails if CI is set."""
    line = f"{what}: {tool} is not installed; run Scripts/install-tools"
    if os.environ.get("CI"):
        raise ToolMissing(line)
    say(f"missing: {line}")


def is_timed() -> bool:
    """Whether limits on real time are checked. False with --untimed."""
    return _is_timed


def patience(seconds: float) -> float:
    """The time limit of a wait: `seconds`, or with --untimed a limit that only stops a hang."""
    return seconds if _is_timed else max(seconds, HANG_SECONDS)


def stable_leader() -> tuple[str, ...]:
    """STABLE_LEADER. With --untimed, a leader is deposed no sooner than its requests time out."""
    return STABLE_LEADER if _is_timed else ("--election-timeout", "5000")


def is_transient(reply: object) -> bool:
    """With --untimed, whether an election or a stalled disk explains a reply. Clients then repeat the command."""
    return not _is_timed and isinstance(reply, str) and reply.startswith(("NOLEADER", "OVERLOADED", "TIMEOUT"))


def arguments(description, time_bound):
    """A parser with the options that all scripts have."""
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--binary", help="the conclave to test (default: build it with swift build -c release)")
    parser.add_argument("--time-bound", type=int, default=time_bound, metavar="SECONDS",
                        help="time limit for the whole script (default %(default)s)")
    parser.add_argument("--keep", action="store_true", help="keep the data directory and print its path")
    parser.add_argument("--untimed", action="store_true",
                        help="check no limit on real time, for a busy machine; timeouts only stop a hang")
    return parser


def run(main, options):
    """Runs a script's body with a time limit. Converts exceptions to exit codes."""
    def out_of_time(_number, _frame):
        raise OutOfTime()

    def terminated(_number, _frame):
        raise KeyboardInterrupt()

    global _is_timed
    _is_timed = not getattr(options, "untimed", False)
    if not _is_timed:
        options.time_bound = max(options.time_bound, 5 * HANG_SECONDS)
    signal.signal(signal.SIGALRM, out_of_time)
    signal.signal(signal.SIGTERM, terminated)
    try:
        options.binary = os.path.abspath(options.binary or build())
        if not os.access(options.binary, os.X_OK):
            raise ToolMissing(f"the program {options.binary}")
        signal.alarm(options.time_bound)
        main(options)
    except CheckFailed as failure:
        say(f"FAILED: {failure}")
        return CHECK_FAILED
    except OutOfTime:
        say(f"FAILED: not done within {options.time_bound} s")
        return CHECK_FAILED
    except ToolMissing as missing:
        say(f"missing: {missing}")
        return TOOL_MISSING
    except KeyboardInterrupt:
        return 130
    finally:
        signal.alarm(0)
    return 0


def build():
    """Builds the release product. Returns the path of the program."""
    require_tool("swift", "install a Swift toolchain from https://www.swift.org/install")
    command = ["swift", "build", "-c", "release", "--product", "conclave", "--package-path", ROOT]
    say("building: " + " ".join(command))
    if subprocess.run(command, stdout=subprocess.DEVNULL).returncode != 0:
        raise CheckFailed("the release build fails; run the command above to see why")
    folder = subprocess.run(command + ["--show-bin-path"], stdout=subprocess.PIPE, check=True, text=True).stdout.strip()
    return os.path.join(folder, "conclave")


def require_tool(name, advice="run Scripts/install-tools"):
    path = shutil.which(name)
    if path is None:
        raise ToolMissing(f"{name}; {advice}")
    return path


def enter_empty_network():
    """Moves this process into an empty network. Returns the reason if that is not possible, else None."""
    if not sys.platform.startswith("linux"):
        return "network namespaces are a feature of Linux"
    if os.geteuid() != 0:
        return "a network namespace needs root"
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
        return f"no network namespace here: {os.strerror(ctypes.get_errno())}"
    done = subprocess.run([require_tool("ip"), "link", "set", "lo", "up"], stderr=subprocess.PIPE, text=True)
    return f"cannot configure a network here: {done.stderr.strip()}" if done.returncode else None


# The ports of the latest clusters. They look free while their servers are down.
_given_ports = collections.deque(maxlen=100)
_given_ports_lock = threading.Lock()


def free_base_port(nodes=3):
    """A random first client port. All ports of a cluster are free and below the range for outgoing connections."""
    with _given_ports_lock:
        for _ in range(100):
            base = random.randrange(20000, 30000)
            ports = {base + offset for offset in range(nodes)} | {base + 100 + offset for offset in range(nodes)}
            if all(map(ports.isdisjoint, _given_ports)) and all(map(is_free, ports)):
                _given_ports.append(ports)
                return base
    raise ToolMissing("free ports between 20000 and 30000")


def is_free(port):
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def is_running(pid):
    """Whether a process runs. False for a zombie."""
    try:
        with open(f"/proc/{pid}/stat", encoding="ascii", errors="replace") as file:
            return file.read().rpartition(")")[2].split()[0] != "Z"
    except FileNotFoundError:
        if os.path.isdir("/proc/self"):
            return False
    answer = subprocess.run(["ps", "-o", "stat=", "-p", str(pid)], stdout=subprocess.PIPE, text=True).stdout.strip()
    return answer != "" and not answer.startswith("Z")


def memory_bytes(pid, field="VmRSS"):
    """A field of /proc/<pid>/status in bytes (Linux only)."""
    with open(f"/proc/{pid}/status", encoding="ascii") as file:
        for line in file:
            if line.startswith(field + ":"):
                return int(line.split()[1]) * 1024
    raise CheckFailed(f"no {field} for process {pid}")


def cpu_seconds(pid):
    """The CPU time of a process, user and system (Linux only)."""
    with open(f"/proc/{pid}/stat", encoding="ascii", errors="replace") as file:
        fields = file.read().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def eventually(condition, timeout, message, pause=0.02):
    """Waits until the condition returns a true value. Returns this value."""
    timeout = patience(timeout)
    deadline = time.monotonic() + timeout
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > deadline:
            raise CheckFailed(f"not within {timeout} s: {message}")
        time.sleep(pause)


class Cluster:
    """`conclave cluster --json` as a context manager. Ends all processes at the end."""

    def __init__(self, binary, nodes=3, data=None, base_port=None, keep=False, before_start=None, options=()):
        self.nodes = nodes
        self.base_port = base_port or free_base_port(nodes)
        self.ports = {number: self.base_port + number - 1 for number in range(1, nodes + 1)}
        self.peer_ports = {number: self.base_port + 100 + number - 1 for number in range(1, nodes + 1)}
        self._owns_data = data is None
        self._keep = keep
        self.data = data or tempfile.mkdtemp(prefix="conclave-test-")
        self.events = []
        self.pids = {}
        self._every_pid = set()
        self._changed = threading.Condition()
        self.launcher = subprocess.Popen(
            [binary, "cluster", "--json", "--nodes", str(nodes), "--port", str(self.base_port), "--data", self.data,
             *options],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, start_new_session=True, preexec_fn=before_start)
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        self.clean_up()
        if kind is not None and kind is not KeyboardInterrupt:
            self._show_logs()
        if self._keep:
            say(f"data kept in {self.data}")
        elif self._owns_data:
            shutil.rmtree(self.data, ignore_errors=True)

    def _read(self):
        for line in self.launcher.stdout:
            event = json.loads(line)
            event["at"] = time.monotonic()
            with self._changed:
                self.events.append(event)
                if event["event"] == "node-started":
                    self.pids[event["id"]] = event["pid"]
                    self._every_pid.add(event["pid"])
                elif event["event"] == "node-exited":
                    self.pids.pop(event["id"], None)
                    self._every_pid.discard(event["pid"])
                self._changed.notify_all()
        with self._changed:
            self.events.append({"event": "end-of-output", "at": time.monotonic()})
            self._changed.notify_all()

    def mark(self):
        """The number of events so far, so that a later wait can skip them."""
        with self._changed:
            return len(self.events)

    def wait_for(self, event, timeout, since=0, **fields):
        """Waits for an event with these fields and returns it."""
        timeout = patience(timeout)
        deadline = time.monotonic() + timeout
        with self._changed:
            while True:
                for found in self.events[since:]:
                    if found["event"] == event and all(found.get(key) == fields[key] for key in fields):
                        return found
                left = deadline - time.monotonic()
                if any(found["event"] == "end-of-output" for found in self.events):
                    raise CheckFailed(f"the launcher ended while waiting for {event} {fields or ''}")
                if left <= 0:
                    raise CheckFailed(f"no event {event} {fields or ''} within {timeout} s")
                self._changed.wait(left)

    def wait_ready(self, timeout=20):
        self.wait_for("cluster-ready", timeout)
        return self

    def leader(self):
        """The id of the last announced leader."""
        with self._changed:
            leaders = [event for event in self.events if event["event"] == "leader"]
        check(leaders, "no leader so far")
        return leaders[-1]["id"]

    def followers(self):
        leader = self.leader()
        return [number for number in sorted(self.ports) if number != leader]

    def kill(self, *numbers):
        """Kills servers with kill -9 at nearly the same time. Returns the time before that."""
        pids = [self.pids[number] for number in numbers]
        before = time.monotonic()
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
        return before

    @contextlib.contextmanager
    def paused(self, number):
        """Pauses a server inside the context. Returns the time before that."""
        pid = self.pids[number]
        before = time.monotonic()
        os.kill(pid, signal.SIGSTOP)
        try:
            yield before
        finally:
            os.kill(pid, signal.SIGCONT)

    def wait_serving(self, number, timeout=20):
        """Waits until a server answers reads, which means that it knows a leader."""
        def answers():
            with contextlib.suppress(OSError, ProtocolError):
                with Client(self.ports[number], timeout=patience(2)) as client:
                    return not isinstance(client.command("GET", "no-such-key"), ReplyError)
            return False
        eventually(answers, timeout, f"server {number} answers reads")

    @contextlib.contextmanager
    def frozen_launcher(self):
        """Prevents the launcher from restarting servers inside this context."""
        os.kill(self.launcher.pid, signal.SIGSTOP)
        try:
            yield
        finally:
            os.kill(self.launcher.pid, signal.SIGCONT)

    def stop(self, timeout=15):
        """Sends SIGTERM to the launcher and returns its exit code."""
        timeout = patience(timeout)
        self.launcher.send_signal(signal.SIGTERM)
        try:
            return self.launcher.wait(timeout)
        except subprocess.TimeoutExpired:
            raise CheckFailed(f"the launcher did not stop within {timeout} s") from None

    def clean_up(self):
        if self.launcher.poll() is None:
            with contextlib.suppress(ProcessLookupError):
                self.launcher.send_signal(signal.SIGCONT)
                self.launcher.send_signal(signal.SIGTERM)
            try:
                self.launcher.wait(12)
            except subprocess.TimeoutExpired:
                self.launcher.kill()
                self.launcher.wait()
        self._reader.join(5)
        deadline = time.monotonic() + 10
        while time.monotonic() < deadline and any(is_running(pid) for pid in self._every_pid):
            time.sleep(0.05)
        for pid in self._every_pid:
            # Another process may have this pid by now, so check before killing it.
            command = subprocess.run(["ps", "-o", "args=", "-p", str(pid)], stdout=subprocess.PIPE, text=True).stdout
            if self.data in command:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)

    def _show_logs(self, lines=15):
        for number in sorted(self.ports):
            path = os.path.join(self.data, f"node-{number}", "log")
            with contextlib.suppress(OSError), open(path, encoding="utf-8", errors="replace") as file:
                tail = file.readlines()[-lines:]
                if tail:
                    say(f"--- the end of server {number}'s log\n{''.join(tail)}".rstrip())


class ProtocolError(Exception):
    """The server closed the connection or sent something that is not RESP."""


class ReplyError(str):
    """An error reply. It is returned and not raised, because most checks expect one."""


class Client:
    """A connection with RESP2."""

    def __init__(self, port, timeout=None, host="127.0.0.1"):
        self._socket = socket.create_connection((host, port), timeout=timeout or patience(5))
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._buffer = b""

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self._socket.close()

    @staticmethod
    def encode(*words):
        encoded = [word if isinstance(word, bytes) else str(word).encode() for word in words]
        return b"*%d\r\n" % len(encoded) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in encoded)

    def command(self, *words):
        self._socket.sendall(self.encode(*words))
        return self.read()

    def settled(self, *words: object) -> object:
        """The first reply that is not transient. For commands that may be applied twice."""
        return eventually(lambda: not is_transient(reply := self.command(*words)) and [reply], 0, f"a reply to {words[0]}")[0]

    def pipeline(self, commands):
        self._socket.sendall(b"".join(self.encode(*words) for words in commands))
        return [self.read() for _ in commands]

    def read(self):
        line = self._line()
        kind, rest = line[:1], line[1:]
        if kind == b"+":
            return rest.decode()
        if kind == b"-":
            return ReplyError(rest.decode())
        if kind == b":":
            return int(rest)
        if kind == b"$":
            return None if rest == b"-1" else self._exactly(int(rest))
        if kind == b"*":
            return None if rest == b"-1" else [self.read() for _ in range(int(rest))]
        raise ProtocolError(f"an answer begins with {line[:40]!r}")

    def _line(self):
        while b"\r\n" not in self._buffer:
            self._fill()
        line, _, self._buffer = self._buffer.partition(b"\r\n")
        return line

    def _exactly(self, count):
        while len(self._buffer) < count + 2:
            self._fill()
        content, self._buffer = self._buffer[:count], self._buffer[count + 2:]
        return content

    def _fill(self):
        chunk = self._socket.recv(1 << 16)
        if not chunk:
            raise ProtocolError("the server closed the connection")
        self._buffer += chunk


def fill(port, entries, size, keys=None, clients=200):
    """Writes this number of entries to the log. Each is a separate SET of a random key."""
    command = [require_tool("redis-benchmark"), "-p", str(port), "-t", "set", "-c", str(clients), "-n", str(entries),
               "-d", str(size), "-r", str(keys or entries), "-q"]
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    check(done.returncode == 0, f"{' '.join(command)} ends with code {done.returncode}: {done.stdout[-500:]}")


if __name__ == "__main__":
    sys.exit("a module of the other scripts; nothing to run")
