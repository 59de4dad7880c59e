"""The part of Scripts/scenarios/systemd that runs in the virtual machine.

Server 1 runs under the unit itself. Servers 2 and 3 run under copies with other ports and directories.
"""

import contextlib
import os
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

from cluster import CheckFailed, Client, ProtocolError, check, eventually, say

UNITS = Path("/etc/systemd/system")
ENVIRONMENT = Path("/etc/conclave/environment")
DATA = Path("/var/lib/conclave")
# In the home of the virtual machine's root, which the service cannot read.
BACKUP = "~root/backup"
ADMIN = "--password-file /etc/conclave/password"
PEERS = "1=db-1:7101,2=db-2:7102,3=db-3:7103"
ALL_UNITS = "conclave conclave-2 conclave-3"


def shell(script: str) -> str:
    done = subprocess.run(["sh", "-ec", script], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    check(done.returncode == 0, f"{script}\nends with code {done.returncode}: {done.stdout}")
    return done.stdout


def manual(words: str) -> str:
    """The first block of commands in the guide that has these words."""
    blocks = Path("Sources/Manual/Store/Deploying.md").read_text().split("```")[1::2]
    return next(block for block in blocks if words in block)


def shown(name: str) -> str:
    return shell(f"systemctl show --value -p {name} conclave").strip()


def wait(condition: Callable[[], object], message: str) -> None:
    eventually(condition, 30, message, pause=0.25)


@contextlib.contextmanager
def connection(server: int) -> Iterator[Client]:
    with Client(7000 + server, 10) as client:
        client.command("AUTH", Path("password").read_text())
        yield client


def ask(server: int, *words: object) -> object:
    with contextlib.suppress(OSError, ProtocolError), connection(server) as client:
        return client.command(*words)
    return None


def write(keys: list[str]) -> None:
    for _ in range(5):
        keys.append(f"key-{len(keys):03}")
        wait(lambda: ask(1, "SET", keys[-1], keys[-1]) == "OK", "a write succeeds")


def verify(keys: list[str], count: int) -> None:
    """All servers vote, and have exactly these writes."""
    def is_whole(server: int) -> bool:
        return (f"raft_voters:{','.join('123'[:count])}\\r" in str(ask(server, "INFO", "raft"))
                and all(f"db-{other}:700{other}" in str(ask(server, "RAFT.NODE")) for other in range(1, count + 1))
                and ask(server, "MGET", *keys) == [key.encode() for key in keys] and ask(server, "DBSIZE") == len(keys))

    wait(lambda: all(map(is_whole, range(1, count + 1))), f"{count} voters have all {len(keys)} keys")


def install(peers: str) -> None:
    shell(re.sub(r"PEERS=[^\\]+", f"PEERS={peers}", manual("/etc/conclave/environment")))


def start_others() -> None:
    for server in (2, 3):
        unit = (UNITS / "conclave.service").read_text()
        unit = unit.replace("${ID}", str(server)).replace("7001", f"700{server}").replace("7080", "off")
        unit = re.sub("(%S/|Directory=)conclave", rf"\1db-{server}/data", unit)
        (UNITS / f"conclave-{server}.service").write_text(unit)
    shell("systemctl daemon-reload; systemctl start conclave-2 conclave-3")


def uninstall() -> None:
    shell(f"""systemctl stop 'conclave*'
              rm -rf {UNITS}/conclave* /etc/conclave /var/lib/conclave* /var/lib/db-*
              if grep -q ^conclave: /etc/passwd; then userdel conclave; fi
              systemctl daemon-reload""")


def follow(advice: str) -> str:
    """Runs the commands as a root whose files no other user can read. Returns their output."""
    commands = re.findall(r"^  (\S.*)", advice, re.MULTILINE)
    check(not any(re.search(r"conclave (node|cluster) ", line) for line in commands),
          f"root is told to start a server: {advice}")
    check(commands and "as usual" in advice, f"the advice lacks commands, or the usual start: {advice}")
    return shell("\n".join([f"umask 077; cd /; BACKUP={BACKUP}", *commands]))


def repair(damage: str) -> None:
    """Damages the data of server 1 with a command, and follows the advice in the journal."""
    shell(f"systemctl stop conclave; cd {DATA}; {damage}; systemctl start conclave")
    wait(lambda: shown("ActiveState") == "failed", "the server refuses its data")
    check(shown("ExecMainStatus") == "65", "the exit code is not 65")
    follow(shell(f"journalctl --sync; journalctl -o cat _SYSTEMD_INVOCATION_ID={shown('InvocationID')}"))
    shell("systemctl start conclave")


def repairs() -> None:
    """Each way out, beginning with three servers. Server 1 is alone afterwards."""
    keys: list[str] = []
    write(keys)
    verify(keys, 3)
    shell(f"systemctl stop {ALL_UNITS}")
    advice = shell(f"conclave recover --yes --data {DATA} {ADMIN}")
    name = re.findall(r"JOIN-\w+", advice)[0]
    for server in (2, 3):
        shell(manual("touch JOIN").replace(str(DATA), f"/var/lib/db-{server}/data").replace("JOIN", name))
    shell(f"systemctl start {ALL_UNITS}")
    write(keys)
    follow(advice)
    verify(keys, 3)
    say("  a lost majority is recovered")

    # The cluster's id is no longer zero, and the snapshot from the recovery shows only one voter.
    repair("truncate -s 4096 segment-*.wal")
    verify(keys, 3)
    say("  a server with a damaged log is replaced")

    shell(f"conclave change remove 2 remove 3 {ADMIN}; systemctl stop conclave-2 conclave-3")
    ENVIRONMENT.write_text(ENVIRONMENT.read_text().replace(PEERS, "1=db-1:7101"))
    write(keys)
    shell(f"conclave snapshot -p 7001 {ADMIN}; conclave snapshot save {BACKUP} --force -p 7001 {ADMIN}")
    repair("truncate -s 4096 $(ls segment-*.wal | tail -n 1)")
    verify(keys, 1)
    say("  the only server is recovered")

    repair("rm snapshot-*")
    verify(keys, 1)
    say("  the only server is restored from a backup")


def unit() -> None:
    shell(f"mkdir {DATA}; mount -t tmpfs volume {DATA}")
    try:
        install(PEERS)
        start_others()
        repairs()
    finally:
        shell(f"systemctl stop conclave; umount {DATA}")


def clock() -> None:
    install(PEERS)
    shell("systemctl stop conclave time-sync.target")
    shell(manual("time-wait-sync"))
    # As in a boot, this target starts the services that are enabled for it.
    shell("systemctl start --no-block sysinit.target; systemctl start --no-block conclave")
    wait(lambda: "running" in shell("systemctl list-jobs systemd-time-wait-sync.service"), "the clock is awaited")
    check("waiting" in shell("systemctl list-jobs conclave.service"), "the server does not wait for the clock")
    shell("mkdir -p /run/systemd/timesync; touch /run/systemd/timesync/synchronized")
    wait(lambda: shown("ActiveState") == "active", "the server starts once the clock is set")


def memory() -> None:
    """The kernel counts the unsent bytes of sockets against the limit."""
    # These pages for all sockets are about the default of a machine with 16 GB. A small one runs out of them first.
    Path("/proc/sys/net/ipv4/tcp_mem").write_text("190000 250000 380000")
    (UNITS / "conclave.service.d").mkdir()
    (UNITS / "conclave.service.d/memory.conf").write_text(
        "[Service]\nMemoryMax=256M\nRestart=no\nEnvironment=OPTIONS=--new-cluster\n")
    install("1=db-1:7101")
    write([])
    group = Path("/sys/fs/cgroup/system.slice/conclave.service")
    with contextlib.ExitStack() as stack:
        for _ in range(100):
            stack.enter_context(connection(1)).command("SUBSCRIBE", "news")
        for number in range(50):
            if not isinstance(ask(1, "PUBLISH", "news", bytes(100_000)), int):
                raise CheckFailed(f"message {number} fails, and the unit's result is {shown('Result')}")
        write([])
        peak = int((group / "memory.peak").read_text()) >> 20
    say(f"  with 100 stalled subscribers, the kernel has counted at most {peak} of 256 MiB")
    check(peak < 256, "the server has reached its limit")


PARTS: dict[str, Callable[[], None]] = {"unit": unit, "clock": clock, "memory": memory}


def main(names: list[str]) -> int:
    check("systemd.unit=guest.service" in Path("/proc/cmdline").read_text(),
          "this deletes the data of a server, so it runs only in the virtual machine")
    shell("""cp conclave /usr/local/bin; echo "$PWD/libraries" > /etc/ld.so.conf.d/swift.conf; ldconfig
             echo 127.0.0.1 localhost db-1 db-2 db-3 > /etc/hosts""")
    for file in ("password", "cluster-secret"):
        Path(file).write_text(os.urandom(16).hex())
    code = 0
    for name in names:
        try:
            PARTS[name]()
            say(f"ok: {name}")
        except CheckFailed as failure:
            say(shell("journalctl -o cat -n 30 -u 'conclave*'") + f"FAILED: {name}: {failure}")
            code = 1
        uninstall()
    return code


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
