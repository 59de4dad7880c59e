"""The release with which Scripts/bench/against-release compares each row.

Recording a release does not change these, so it cannot hide a loss. When you advance USUAL, first add each row that
has missed to OLDER. Remove a row from OLDER when a release has mended it.
"""

from contextlib import ExitStack

from cluster import check
from paired_runs import Rows, Start

USUAL = "0.8.0"
# By part and title.
OLDER = {
    "actors": {"channel": "0.7.0", "select": "0.7.0", "select-inline": "0.7.0"},
    "singleton": {"small messages/s to a singleton": "0.7.0", "messages of 50 words/s to a singleton": "0.7.0"},
}


def releases_of(part: str) -> list[str]:
    return list(dict.fromkeys([USUAL, *OLDER.get(part, {}).values()]))


def start_rows(start: Start, part: str, release: str, stack: ExitStack) -> Rows:
    """Starts a build of `release`, and returns the rows that are compared with it. USUAL has all rows."""
    rows, older = start(stack), OLDER.get(part, {})
    if release == USUAL:
        return rows
    titles = [title for title, baseline in older.items() if baseline == release]
    check(set(titles) <= rows.keys(), f"{part} lacks rows that have a baseline: " + "; ".join(titles))
    return {title: rows[title] for title in titles}
