"""Records and checks the routes and metrics of the inspector, on a server with the recorded durable actors.

A line of the file is a metric, or a route with its status: `200 GET /api/kinds`.
"""

import pathlib

from cluster import check, eventually
from release_routes import fetch, metrics
from release_support import PATIENCE

FILE = "inspector.txt"

ACTOR_ORDERS = ("trouble", "mailbox", "rate", "restarts", "failures", "name")
PAGES = [
    "/", "/metrics", "/livez", "/readyz", "/api/status", "/api/actors?depth=3&limit=5", "/api/kinds",
    "/api/keys?kind=notebook&prefix=tail&limit=5", "/api/keys?job=errand", "/api/key?kind=notebook&key=both",
    "/api/set-aside", "/api/jobs", "/api/keys?kind=notebook&idle=1h&order=any", "/api/count?kind=notebook",
    "/api/key-jobs?kind=notebook&key=both", "/api/history", "/api/actors?library=0",
    "/api/actors?library=1&search=clerk", *(f"/api/actors?sort={order}" for order in ACTOR_ORDERS),
    "/api/keys?kind=notebook&where=isOpen%3Dfalse&where=cover.weight%3C0",
    "/api/count?kind=notebook&prefix=tail&by=isOpen&where=lines%3Dfirst&idle=1h",
    "/api/value?kind=notebook&key=both", "/api/export?kind=notebook",
    "/api/export?kind=notebook&moment=1&table=1&where=isOpen%3Dfalse",
]  # fmt: skip
# These requests lack their parameters, so they change nothing. An unknown route has the status 404.
INCOMPLETE = [
    "POST /api/retry", "POST /api/discard", "POST /api/retry-job", "POST /api/cancel-job", "POST /api/send",
    "POST /api/replace", "POST /api/delete", "POST /api/remove", "POST /api/import", "POST /api/backup",
    "GET /api/backup-part", "POST /api/follow", "POST /api/migrate", "POST /api/backup-hold",
]  # fmt: skip
DRY_RUN = "POST /api/delete?kind=notebook&key=both&request=plan&dry-run=1"


def expect(port: int, line: str) -> None:
    """Waits, because a server without a leader answers 503 and leaves out metrics."""
    match line.split():
        case ["metric", name]:
            eventually(lambda: name in metrics(port), PATIENCE, f"the inspector has the metric {name}")
        case [status, method, path]:
            eventually(lambda: fetch(port, path, "" if method == "POST" else None)[0] == int(status), PATIENCE,
                       f"the inspector answers {line}")
        case _:
            check(False, f"{FILE} has an unknown line: {line}")


def record(release: pathlib.Path, port: int) -> None:
    lines = [f"200 GET {path}" for path in PAGES] + [f"400 {request}" for request in INCOMPLETE]
    lines.append(f"200 {DRY_RUN}")
    for line in lines:
        expect(port, line)
    lines += [f"metric {name}" for name in metrics(port)]
    (release / FILE).write_text("\n".join(lines) + "\n")


def verify(release: pathlib.Path, port: int) -> None:
    expect(port, "404 POST /api/no-such-route")
    for line in (release / FILE).read_text().splitlines():
        expect(port, line)
