"""The environment variable that scales all input size limits. docs/concepts/limitations.md lists them."""

import os

OPTION = "GXSIM_LIMITS"  # an environment variable, so that it applies to every command and to Python callers
_VALUE = os.environ.get(OPTION, "")
TIMES = max(1, int(_VALUE)) if _VALUE.isdecimal() and len(_VALUE) < 10 else 1  # multiplies every limit
RAISE = f"; set {OPTION}={10 * TIMES} in the environment to raise the limit tenfold"


def at_most(bound: int) -> str:
    """Format the end of a size error: the *bound*, and how to raise it."""
    return f"at most {bound:,}{RAISE}"
