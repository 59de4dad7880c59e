"""The blocks of the manual that have `kubectl` commands."""

import enum
import re

from cluster import check
from platform_checks import ROOT

PAGE = ROOT / "Sources/Manual/Store/Deploying.md"


class Block(enum.Enum):
    """The heading of a block, and its number among the blocks with `kubectl` under that heading."""

    START = ("Kubernetes", 1)
    HEALTH = ("Check the health", 1)
    UPGRADE = ("Upgrade the pods", 1)
    REPLACE = ("Replace a pod", 1)
    READ_LOG = ("Repair a pod", 1)
    REPAIR = ("Repair a pod", 2)
    GROW = ("Grow to five servers", 1)
    SHRINK = ("Grow to five servers", 2)
    BACK_UP = ("Back up the pods", 1)
    RESTORE = ("Restore the pods", 1)
    START_RESTORED = ("Restore the pods", 2)


class Manual:
    """Fails unless the page's blocks with `kubectl` are exactly those of `Block`."""

    def __init__(self, text: str) -> None:
        self.text = text
        self._blocks: dict[tuple[str, int], str] = {}
        self._unused = set(Block)
        heading = ""
        for match in re.finditer(r"^#+ ([^\n]+)|^ *```\w*\n(.*?)^ *```", text, re.MULTILINE | re.DOTALL):
            if match[1]:
                heading = match[1]
            elif "kubectl" in match[2]:
                number = 1 + sum(known == heading for known, _ in self._blocks)
                self._blocks[heading, number] = match[2]
        different = sorted(self._blocks.keys() ^ {block.value for block in Block})
        check(not different, f"{PAGE.name} and `Block` differ in {different}. Run each block in a situation.")

    def take(self, block: Block) -> str:
        self._unused.discard(block)
        return self._blocks[block.value]

    def check_all_taken(self) -> None:
        check(not self._unused, f"no situation runs {sorted(block.value for block in self._unused)}")
