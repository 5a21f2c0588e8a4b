"""Look up a commit of the git repository around a folder."""

import shutil
import subprocess
from datetime import datetime
from pathlib import Path
from typing import NamedTuple


class Commit(NamedTuple):
    """A commit's *hash*, and when it was *made*, in the committer's time zone."""

    hash: str
    made: datetime


def find_commit(folder: Path, name: str = "HEAD") -> Commit | None:
    """Return the commit *name* of the repository around *folder*; None if it is unknown or git is not installed."""
    if not shutil.which("git"):
        return None
    arguments = ("log", "-1", "--no-show-signature", "--format=%H %cI", "--end-of-options", name, "--")
    output = subprocess.run(["git", "-C", str(folder), *arguments], capture_output=True, check=False).stdout.split()
    return Commit(output[0].decode(), datetime.fromisoformat(output[1].decode())) if output else None
