"""The benchmarks of remote references and unique names."""

from collections.abc import Sequence
from typing import NamedTuple

from cluster import say
from load_servers import WARM_UP_SECONDS, LoadServer, ask_all, total_rate


class Row(NamedTuple):
    title: str
    command: str
    goal: float
    """How many times better than Erlang."""
    is_rate: bool = True
    clients: int = 1


ROWS = {
    "pair": Row("round trips/s, 1 pair", "round-trips {} 1", 1.2),
    "pairs": Row("round trips/s, 100 pairs", "round-trips {} 100", 2),
    "one-way": Row("small messages/s, one way", "one-way {}", 2),
    "pings": Row("p99 in ms of a ping beside 100 MB messages", "pings {} 100000000", 10, is_rate=False),
    "names": Row("names registered/s, 3 clients", "register {}", 5, clients=3),
}


def measure(row: Row, servers: Sequence[LoadServer], seconds: float) -> float:
    for time in (WARM_UP_SECONDS, seconds):
        answers = ask_all(servers[:row.clients], [row.command.format(int(time * 1000))] * row.clients)
    if row.is_rate:
        return total_rate(answers)
    say(f"    large messages pass at {answers[0]['megabytes_per_second']:.0f} MB/s")
    return answers[0]["p99_ms"]


def text(figure: float) -> str:
    return f"{figure:,.0f}" if figure >= 100 else f"{figure:.1f}"
