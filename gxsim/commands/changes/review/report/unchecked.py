"""Say which parts of a change ``diff`` and ``whatif`` could not judge."""

from collections.abc import Iterator, Sequence

from gxsim.report.text.formatting import listed

MAX_NAMED = 3


def describe_unchecked(unjudged: Sequence[str], lacking: Sequence[str], unmeasured: Sequence[str]) -> Iterator[str]:
    """Yield a sentence each on the *unjudged* edits, the *lacking* objects and the *unmeasured* workloads."""
    if unjudged:
        yield f"gxsim does not simulate {listed(unjudged, MAX_NAMED)}, so the change may do more."
    if lacking:
        yield f"The input lacks {listed(lacking, MAX_NAMED)}, on which the change depends."
    if unmeasured:
        yield f"The new memory limit of {listed(unmeasured, 1)} may be too low, because the input has no usage."
