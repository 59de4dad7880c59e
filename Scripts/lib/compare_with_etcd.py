"""Measures three of our servers and three of etcd's in turns, with the same loader. For Scripts/bench-raft."""

import json
import os
import shutil
import statistics
import subprocess
import tempfile

from cluster import Cluster, ROOT, ToolMissing, check, cpu_seconds, eventually, free_base_port, require_tool, say

LOADER = os.path.join(ROOT, "Scripts", "peers", "raft-load")
# Operation and number of clients.
LOADS = [("write", 1), ("write", 64), ("write", 256), ("read", 1), ("read", 64)]
ROW = "{:<8} {:>7} {:<9} {:>9} {:>7} {:>7} {:>9} {:>11}"


def install():
    """The loader uses etcd's own Go client, which Debian packages as source."""
    packages = {"golang-go": shutil.which("go"), "etcd-server": shutil.which("etcd"),
                "golang-etcd-server-dev": os.path.isdir("/usr/share/gocode/src/go.etcd.io/etcd/clientv3")}
    missing = [name for name, is_there in packages.items() if not is_there]
    if not missing:
        return
    if shutil.which("apt-get") is None or os.geteuid() != 0:
        raise ToolMissing(f"{' '.join(missing)}; on Debian, root can install them with apt-get")
    say(f"installing {' '.join(missing)}")
    command = ["apt-get", "install", "-y", "-qq", "--no-install-recommends", *missing]
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          env={**os.environ, "DEBIAN_FRONTEND": "noninteractive"})
    if done.returncode != 0:
        raise ToolMissing(f"{' '.join(missing)}: apt-get ends with code {done.returncode}: {done.stdout[-300:]}")


def build_loader():
    program = os.path.join(ROOT, ".build", "peers", "raft-load")
    os.makedirs(os.path.dirname(program), exist_ok=True)
    environment = {**os.environ, "GO111MODULE": "off", "GOPATH": "/usr/share/gocode",
                   "GOCACHE": os.path.join(ROOT, ".build", "peers", "go-cache")}
    done = subprocess.run(["go", "build", "-o", program, "."], cwd=LOADER, env=environment, stderr=subprocess.PIPE, text=True)
    check(done.returncode == 0, f"go build in {LOADER} fails: {done.stderr[-500:]}")
    return program


class Etcd:
    """Three etcd servers with their default settings, on 127.0.0.1."""

    system = "etcd"

    def __enter__(self):
        self._data = tempfile.mkdtemp(prefix="conclave-etcd-")
        self._processes = []
        base = free_base_port()
        clients = [f"http://127.0.0.1:{base + number}" for number in range(3)]
        peers = [f"http://127.0.0.1:{base + 100 + number}" for number in range(3)]
        everyone = ",".join(f"server{number}={peer}" for number, peer in enumerate(peers))
        self._addresses = [client.removeprefix("http://") for client in clients]
        for number in range(3):
            folder = os.path.join(self._data, str(number))
            os.mkdir(folder)
            with open(os.path.join(folder, "log"), "wb") as log:
                self._processes.append(subprocess.Popen(
                    ["etcd", "--name", f"server{number}", "--data-dir", os.path.join(folder, "data"),
                     "--listen-client-urls", clients[number], "--advertise-client-urls", clients[number],
                     "--listen-peer-urls", peers[number], "--initial-advertise-peer-urls", peers[number],
                     "--initial-cluster", everyone, "--log-level", "error"], stdout=log, stderr=log))
        return self

    def __exit__(self, *_):
        for process in self._processes:
            process.kill()
            process.wait()
        shutil.rmtree(self._data, ignore_errors=True)

    def pids(self):
        return [process.pid for process in self._processes]

    def leader_address(self):
        """Asks the metrics page, since etcdctl is another package."""
        def find():
            for address in self._addresses:
                done = subprocess.run(["curl", "-s", "--max-time", "2", f"http://{address}/metrics"],
                                      stdout=subprocess.PIPE, text=True)
                if "\netcd_server_is_leader 1\n" in done.stdout:
                    return address
            return None
        return eventually(find, 30, "etcd elects a leader", pause=0.2)


class Ours:
    """Three of our servers with their default settings."""

    system = "redis"

    def __init__(self, options):
        self._cluster = Cluster(options.binary, keep=options.keep)

    def __enter__(self):
        self._cluster.__enter__().wait_ready()
        return self

    def __exit__(self, *error):
        self._cluster.__exit__(*error)

    def pids(self):
        return list(self._cluster.pids.values())

    def leader_address(self):
        return f"127.0.0.1:{self._cluster.ports[self._cluster.leader()]}"

    def addresses(self) -> list[str]:
        return [f"127.0.0.1:{port}" for port in self._cluster.ports.values()]


def switches(pids):
    """How often each thread of these processes has waited for something (Linux only)."""
    counts = {}
    for pid in pids:
        for thread in os.listdir(f"/proc/{pid}/task"):
            try:
                with open(f"/proc/{pid}/task/{thread}/status", encoding="ascii") as file:
                    counts[thread] = sum(int(line.split()[1]) for line in file if line.startswith("voluntary_ctxt"))
            except (FileNotFoundError, ProcessLookupError):
                pass  # the thread has just ended
    return counts


def measure(loader, servers, operation, clients, options):
    """One run. CPU time and switches are those of all three servers, for each operation."""
    pids, leader = servers.pids(), servers.leader_address()
    cpu, waits = sum(map(cpu_seconds, pids)), switches(pids)
    command = [loader, "-system", servers.system, "-address", leader, "-operation", operation, "-clients", str(clients),
               "-seconds", str(options.seconds), "-size", str(options.size)]
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    check(done.returncode == 0, f"{' '.join(command)} ends with code {done.returncode}: {done.stderr[-300:]}")
    result = json.loads(done.stdout)
    check(result["errors"] == 0, f"{servers.system}: {result['errors']:.0f} requests failed")
    check(servers.pids() == pids, f"{servers.system}: a server died under load")
    check(servers.leader_address() == leader, f"{servers.system}: the leader changed under load; use a quiet machine")
    # The loader runs half a second more than it measures.
    operations = result["per_second"] * (options.seconds + 0.5)
    result["cpu_us"] = (sum(map(cpu_seconds, pids)) - cpu) * 1e6 / operations
    # Threads that ended during the run are not counted.
    result["switches"] = sum(count - waits.get(thread, 0) for thread, count in switches(pids).items()) / operations
    return result


def compare(options):
    require_tool("curl", "install it with apt-get install curl")
    install()
    loader = build_loader()
    say(f"three servers each, values of {options.size} bytes, {options.seconds} s a run, {options.rounds} rounds in turns, "
        f"{os.cpu_count()} cores; every write is synced by a majority, every read is linearizable")
    runs = {}
    with Ours(options) as ours, Etcd() as etcd:
        for turn in range(options.rounds):
            for operation, clients in LOADS:
                for name, servers in [("conclave", ours), ("etcd", etcd)]:
                    result = measure(loader, servers, operation, clients, options)
                    runs.setdefault((operation, clients), {}).setdefault(name, []).append(result)
            say(f"round {turn + 1} of {options.rounds} done")
    say("\nMedians. CPU time and context switches are for each operation, on all three servers together.\n")
    say(ROW.format("", "clients", "", "ops/s", "p50 ms", "p99 ms", "CPU us", "switches"))
    for (operation, clients), found in runs.items():
        medians = {name: {key: statistics.median(run[key] for run in results) for key in results[0]}
                   for name, results in found.items()}
        for name, median in medians.items():
            say(ROW.format(operation, clients, name, f"{median['per_second']:.0f}", f"{median['p50_ms']:.2f}",
                           f"{median['p99_ms']:.2f}", f"{median['cpu_us']:.0f}", f"{median['switches']:.2f}"))
        ratio = medians["conclave"]["per_second"] / medians["etcd"]["per_second"]
        say(f"{'':<17}conclave handles {ratio:.1f} times as many as etcd")
