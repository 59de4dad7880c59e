"""Records and checks the command lines that a release's executables accept.

A line of the file has an exit code and a command. No command does real work: it ends with --help, or it fails after its
arguments are parsed, because its directory cannot be created or no server listens on its port. The
exception is a simulation of less than a second for each workload.
"""

import concurrent.futures
import os
import pathlib
import re
import socket
import subprocess
import sys
from collections.abc import Iterator, Sequence

from cluster import ToolMissing, check, free_base_port
from release_inspector import ACTOR_ORDERS
from release_support import PATIENCE, help_text, new_folder

FILE = "calls.txt"

# The exit codes for wrong arguments.
USAGE_OF_CONCLAVE = 64
USAGE_OF_OTHERS = 2

# What the help texts do not list as flags: hidden flags, words, and the forms of values.
# {file} is a file with a secret, {closed} a port that refuses connections, and {port} a free port.
LIMITS = "--memory 64mb --snapshot-bytes 1g --snapshot-entries 1000 --max-clients 1 --threads 1"
TIMES = "--heartbeat 5 --election-timeout 500 --lease-reads 5"
ACCESS = "--host 127.0.0.1 --advertise localhost --password-file {file} --cluster-secret-file={file}"
NODE = "conclave node --id 1 --client-port {port} --data {file}/data"
TORTURE = "conclave torture --output {file}/runs --seconds 2 --nodes 3 --clients 1 --seed 0 --allowed-gap 1 --faults"
WRITTEN_CALLS = [
    "conclave --help",
    "conclave -h",
    "conclave help",
    "conclave help cluster",
    "conclave --version",
    f"conclave cluster -n 1 -p {{port}} -d {{file}}/data --http-port off --json {LIMITS} {TIMES} {ACCESS}",
    "conclave cluster --nodes=9 --port={port} --data={file}/data --faults --restore {file}/backup",
    f"{NODE} --peers 1=127.0.0.1:{{closed}} --new-cluster --http-port off {LIMITS} {TIMES} {ACCESS}",
    f"{NODE} --peers 1=[::1]:{{closed}} --host 127.0.0.1 --cluster-id {'0f' * 16} --adopt-term 3",
    f"{NODE} --join localhost:{{closed}} --peer-port {{closed}} --peer-proxy 127.0.0.1:{{closed}}",
    f"{NODE} --peers 1=localhost:{{closed}}, --memory 1.5gb --snapshot-bytes 64MiB --heartbeat 150ms"
    " --election-timeout 1.5s --request-timeout 2s --cluster-secret-file {file} --old-secret-file {file}",
    f"{NODE} --peers 1=127.0.0.1:{{closed}} --clock-shift-file {{file}}/clock",
    "conclave client -h 127.0.0.1 -p {closed} --resp3 --password-file {file} -- GET -key",
    *(f"conclave sim --seed 1 --runs 1 --minutes 0.01 --twice --profile {name} --plan {{file}}/plan"
      for name in ("calm", "net", "disk", "operators", "slow", "deploy", "all")),
    *(f"conclave sim --seed 1 --runs 1 --minutes 0.01 --workload {name}"
      for name in ("store", "register", "actors", "durable")),
    "conclave sim --scenario {file}/scenario",
    *(f"{TORTURE} {faults}" for faults in ("all", "none", "kill,pause,partition,one-way,slow,disk,membership")),
    f"{TORTURE} thin,clock",
    f"{TORTURE} membership --replacements new-id,same-id,new-address",
    "conclave check -",
    "conclave check {file}/history --timeline {file}/timeline",
    "conclave recover -d {file}/data --yes",
    "conclave status --json --endpoints 127.0.0.1:{closed},localhost:{closed}",
    *(f"conclave {words} -p {{closed}}" for words in (
        "members", "health", "hash", "snapshot", "snapshot save backup", "add 4 127.0.0.1:{closed} --learner",
        "remove 1", "promote 1", "demote 1", "transfer", "transfer 1",
        "change add 4 127.0.0.1:{closed} learner promote 1 demote 2 remove 3")),
    *(f"{NODE} --peers 1=127.0.0.1:{{closed}} --cluster-secret-file {{file}} --encryption {mode}"
      for mode in ("off", "preferred", "required")),
    *(f"conclave inspect {words} -p {{closed}}" for words in (
        "--json", "cluster", "actors", "actors 1", "kinds", "keys kind prefix --after key --limit 5", "keys --job kind",
        "show kind key", "show --job kind key", "set-aside", "jobs", "retry 1", "discard 1", "retry kind key",
        "cancel kind key", "history", "actors --library", "actors --search text", "jobs kind key", "keys kind --all",
        "count kind", "count kind prefix --by address.city --where step=charging --idle 1h",
        "keys kind --where a!=null --where b<1.5 --where c<=2026-01-31 --where d>2026-01-31T12:00:00+01:00",
        'keys kind --where lines[0].count>=1 --where prices["a"]="null" --where isPaid=false',
        "get kind key", "get --job kind key", "send kind key 1 --request-id id", "send kind key @{file}",
        "send kind key -", "replace kind key @{file}", "replace --job kind key 1 --revision 1 --request-id id",
        "delete kind key", "delete kind key --revision 1 --request-id id", "remove kind",
        "remove --job kind --request-id id", "export kind", "export kind -", "export kind export", "import kind -",
        "import kind {file} --replace --request-id id", "backup inspected")),
    *(f"conclave inspect {words} {option} -p {{closed}}" for option in ("--dry-run", "--plan 1") for words in (
        "retry 1", "discard 1", "retry kind key", "cancel kind key", "send kind key 1", "replace kind key @{file}",
        "delete kind key", "remove kind", "import kind {file}")),
    *(f"conclave inspect {words} -p {{closed}}" for words in (
        "remove kind --force", "import kind {file} --replace --force --partial", "backup inspected --force",
        "backup -", "keys kind --where patience>90s")),
    "conclave inspect restore - {file}/data --name name",
    "conclave snapshot save - -p {closed}",
    *(f"conclave recover -d {{file}}/data --yes --kind {kind}" for kind in ("store", "program")),
    *(f"conclave inspect actors --sort {order} -p {{closed}}" for order in ACTOR_ORDERS),
    *(f"conclave inspect keys kind --idle {time} -p {{closed}}" for time in ("90s", "15min", "1h", "7d")),
    "conclave inspect --url http://127.0.0.1:{closed}/shop/ --password-file {file}",
    "conclave inspect restore {file} {file}/data --name name --id 2",
    *(f"conclave inspect {words} -p {{closed}}" for words in (
        "export kind table --csv --where step=charging", "export kind sheet --semicolons",
        "export kind rows --csv --raw",
        "export kind changes --position position --begin", "migrate kind", "migrate kind --dry-run --force")),
    f"{NODE} --peers 1=127.0.0.1:{{closed}} --routes 2=127.0.0.1:{{closed}},3=localhost:{{closed}}",
    "conclave cluster --port {port} --data {file}/data --replace 2,3",
    "conclave recover -d {file}/data --yes --force --password-file {file}",
    "conclave recover -d {file}/data --yes --restore {file}/backup --id 2",
    "conclave sim --seed 1 --minutes 0.01 --story",
    *(f"conclave completion {shell}" for shell in ("bash", "zsh", "fish")),
    "conclave snapshot status {file} --json",
    "conclave status -h 127.0.0.1 -p {closed}",
    "conclave snapshot save backup -h 127.0.0.1 -p {closed}",
    "conclave-store cluster --help",
    "demo-chat-server --clients-of 1 --help",
    "demo-tortured-locks --help",
    "tour --part forked-sum 100",
]  # fmt: skip


def calls_of_conclave(binary: str) -> Iterator[str]:
    """The help text of a subcommand comes from the parser's own table, so it has every flag."""
    for subcommand in re.findall(r"^  ([a-z-]+)  +\S", help_text(binary).partition("--help")[0], re.MULTILINE):
        table = help_text(binary, subcommand).split("\n\n")[1]
        for short, name, value in re.findall(r"^  (?:(-\w), )?(--[\w-]+)( \S+)?  ", table, re.MULTILINE):
            for flag in filter(None, (name, short)):
                ending = "" if name == "--help" else f"{' 1' if value else ''} --help"
                yield f"conclave {subcommand} {flag}{ending}"


def calls_of_others(programs: pathlib.Path) -> Iterator[str]:
    demos = sorted(path.name for path in programs.glob("demo-*") if path.is_file() and not path.suffix)
    # It takes --help only alone. Scripts/scenarios/harness runs it with its one flag.
    demos.remove("demo-tortured-locks")
    for name in ["actor-bench", "tour", *demos]:
        text = help_text(str(programs / name))
        yield from (f"{name} --help", f"{name} -h")
        usage = text[text.index("usage:") :].splitlines()[0]
        for flag, value in re.findall(r"(--[\w-]+)( \w+)?", usage):
            yield f"{name} {flag}{' 1' if value else ''} --help"
    benchmarks = help_text(str(programs / "actor-bench")).partition("Benchmarks:")[2]
    for name in re.findall(r"^  (\S+)", benchmarks, re.MULTILINE):
        # No implementation has this name, so nothing is measured.
        yield f"actor-bench --bench {name} --impl none"
    entries = help_text(str(programs / "tour")).partition("Approaches:")[2].replace("Questions:", ",")
    for name in entries.split(","):
        yield f"tour {name.strip()} --list"


def perform(
    calls: Sequence[str], binary: str, programs: pathlib.Path | None, work: pathlib.Path
) -> list[subprocess.CompletedProcess[str]]:
    folder = new_folder(work)
    secret = folder / "secret"
    secret.write_text("a secret that is long enough\n")

    def call(line: str) -> subprocess.CompletedProcess[str]:
        name, *words = line.split()
        program = binary if name == "conclave" or programs is None else str(programs / name)
        if not os.access(program, os.X_OK):
            return subprocess.CompletedProcess(line, 127, "", f"there is no {program}; 'swift build' must make it")
        port = free_base_port(9) if "{port}" in line else 0
        command = [program, *(word.format(file=secret, closed=closed_port, port=port) for word in words)]
        return subprocess.run(
            command, cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=PATIENCE, check=False
        )

    with socket.socket() as closed, concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        closed.bind(("127.0.0.1", 0))
        closed_port = closed.getsockname()[1]
        if sys.platform == "darwin":
            # There, a port that is bound but does not listen ignores connections instead of refusing them.
            closed.close()
        # Calls that need a free port run one at a time.
        results = {line: call(line) for line in calls if "{port}" in line}
        others = [line for line in calls if line not in results]
        results.update(zip(others, pool.map(call, others), strict=True))
    return [results[line] for line in calls]


def usage_code(line: str) -> int:
    return USAGE_OF_CONCLAVE if line.startswith("conclave ") else USAGE_OF_OTHERS


def record(release: pathlib.Path, binary: str, programs: pathlib.Path, work: pathlib.Path) -> None:
    if not (programs / "tour").exists():
        raise ToolMissing(f"the executables in {programs}; run 'swift build'")
    calls = [*calls_of_conclave(binary), *calls_of_others(programs), *WRITTEN_CALLS]
    lines = []
    for call, done in zip(calls, perform(calls, binary, programs, work), strict=True):
        check(done.returncode not in (usage_code(call), 127) and done.returncode >= 0, f"{call}: {done.stderr}")
        lines.append(f"{done.returncode} {call}\n")
    (release / FILE).write_text("".join(lines))


def verify(release: pathlib.Path, binary: str, programs: pathlib.Path | None, work: pathlib.Path) -> list[str]:
    """Returns what it has checked."""
    lines = (line.split(" ", 1) for line in (release / FILE).read_text().splitlines())
    codes = {call: int(code) for code, call in lines if programs or call.startswith("conclave ")}
    count = len(codes)
    # A call that ends with --help proves something only if the parser still rejects unknown flags before it.
    for call in list(codes):
        if call.endswith(" -h") and call != "conclave -h":
            codes[f"{call.removesuffix(' -h')} --no-such-flag --help"] = usage_code(call)
    failures = [
        f"\n  {call}: exit code {done.returncode}, not {code}. {done.stderr.partition(chr(10))[0]}"
        for (call, code), done in zip(codes.items(), perform(list(codes), binary, programs, work), strict=True)
        if done.returncode != code
    ]
    check(not failures, f"command lines of the release have another result:{''.join(failures)}")
    return [f"{count} command lines work"]
