"""Say that a capacity is extrapolated from a lower load, in the same words in every command."""

from gxsim.analysis.fit.utilisation.extrapolation import CapacityRange

INSIDE_RANGE = "This load is inside that range, so the answer is uncertain. Measure at a higher load."


def describe_extrapolation(extent: CapacityRange, subject: str) -> str:
    """Say how many times today's traffic *subject* can serve, and how uncertain that is."""
    return (
        f"Extrapolated from a lower load, {subject} can serve {extent.estimate:g} times today's traffic. "
        f"That could be {extent.describe(' to ')} times."
    )
