"""Identify the build of gxsim, which a remote worker and a saved run must share with this process."""

import functools
import hashlib
from pathlib import Path

from gxsim import version


def check_build(code: str) -> None:
    """Raise ImportError unless *code* is the digest of this gxsim build."""
    if code != code_digest():
        raise ImportError(f"the worker has a different build of gxsim ({version.VERSION})")


@functools.cache
def code_digest() -> str:
    """Hash the source of this gxsim build, because other builds may give other results."""
    package = Path(version.__file__).parent
    sources = (file.read_bytes().replace(b"\r", b"") for file in package.rglob("*.py"))
    return hashlib.sha256(b"".join(sorted(hashlib.sha256(source).digest() for source in sources))).hexdigest()
