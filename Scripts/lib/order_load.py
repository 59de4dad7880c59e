"""Runs the program OrderLoad for a benchmark."""

import argparse
import subprocess
import sys
import tempfile

from cluster import CheckFailed, ToolMissing
from load_servers import find_program


def run_order_load(parser: argparse.ArgumentParser, seconds: float, rows: str) -> int:
    """Adds the options with these defaults, and returns the exit code."""
    parser.add_argument("--program", help="the path of OrderLoad (default: build it with swift build -c release)")
    parser.add_argument("--seconds", type=float, default=seconds, help="of one side of a pair (default %(default)s)")
    parser.add_argument("--keys", type=int, default=1_000_000, help="a multiple of 10,000 (default %(default)s)")
    parser.add_argument("--rows", default=rows, metavar="PREFIX", help="run only the rows that begin with this")
    options = parser.parse_args()
    if options.keys <= 0 or options.keys % 10_000 or not 0 < options.seconds <= 600:
        parser.error("--keys is a multiple of 10,000, and --seconds is above 0 and at most 600")
    try:
        program = find_program(options, "OrderLoad")
    except (CheckFailed, ToolMissing) as error:
        print(f"OrderLoad is missing: {error}", file=sys.stderr)
        return 3
    with tempfile.TemporaryDirectory(prefix="conclave-orders-") as folder:
        return subprocess.call([program, folder, str(options.seconds), str(options.keys), options.rows])
