"""The git tags of releases."""

import subprocess
from pathlib import Path

from platform_checks import Failed, output


def commit_of(repository: Path, name: str) -> str | None:
    """The full hash, or None if the repository has no such commit."""
    try:
        return output(["git", "-C", repository, "rev-parse", "--verify", f"{name}^{{commit}}"]).strip()
    except subprocess.CalledProcessError:
        return None


def tag_releases(repository: Path, commits: dict[str, str]) -> list[str]:
    """Returns the tags that it has created. Checks all releases before it creates the first."""
    untagged = {}
    for release, name in commits.items():
        commit = commit_of(repository, name)
        if commit is None:
            raise Failed(f"{repository} lacks commit {name} of release {release}. Fetch the whole history.")
        tagged = commit_of(repository, f"refs/tags/{release}")
        if tagged is None:
            untagged[release] = commit
        elif tagged != commit:
            raise Failed(f"The tag {release} names {tagged[:8]}, not {name}. Correct the tag or the list of releases.")
    for release, commit in untagged.items():
        output(["git", "-C", repository, "tag", "--no-sign", release, commit])
    return list(untagged)
