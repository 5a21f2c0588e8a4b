"""The environment variable that scales all input size limits. ``gxsim.load`` lists the main ones."""

import os

OPTION = "GXSIM_LIMITS"  # an environment variable, so that it applies to every command and to Python callers
_VALUE = os.environ.get(OPTION, "")
LIMIT_FACTOR = max(1, int(_VALUE)) if _VALUE.isdecimal() and len(_VALUE) < 10 else 1  # multiplies every limit
RAISE_LIMIT_HINT = f"; set {OPTION}={10 * LIMIT_FACTOR} in the environment to raise the limit tenfold"


def format_limit(bound: int) -> str:
    """Format the end of a size error: the *bound*, and how to raise it."""
    return f"at most {bound:,}{RAISE_LIMIT_HINT}"
