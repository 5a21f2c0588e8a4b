"""The advice of ``gxsim sweep``."""

from collections.abc import Iterator

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.commands.studies.sweep.results import Sweep


def find_fixes(result: Sweep) -> Iterator[Fix]:
    """Yield the assumed value that is worth measuring, or what to do if the best point misses an expectation."""
    ranking = result.ranking
    if not ranking:
        return
    if not result.has_study:
        if influences := result.significant_influences:
            yield Fix(Label.NEEDS, f"Measure {influences[0].axis}, on which the result depends most.")
    elif result.list_unmet([ranking[0]["point"]]):
        expectations = result.expectations.values()
        point = next((point for point in ranking if all(is_met[point["point"]] for is_met in expectations)), None)
        if point is None:
            yield Fix(Label.TO_DO, "Widen the axes; no point meets every expectation.")
        else:
            label = result.plan.label(point["point"])
            yield Fix(Label.TO_DO, f"Use {label}, the best point that meets every expectation.")
