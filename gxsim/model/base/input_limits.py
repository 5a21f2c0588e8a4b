"""The option that raises the bounds on how large an input may be; docs/limits.md lists them."""

import os

OPTION = "GXSIM_LIMITS"  # in the environment, so that it holds for every command and for programs
_VALUE = os.environ.get(OPTION, "")
TIMES = max(1, int(_VALUE)) if _VALUE.isdecimal() and len(_VALUE) < 10 else 1  # how much larger all bounds are
RAISE = f"; set {OPTION}={10 * TIMES} in the environment to raise the limit tenfold"


def at_most(bound: int) -> str:
    """The end of a refusal: the *bound*, and how to raise it."""
    return f"at most {bound:,}{RAISE}"
