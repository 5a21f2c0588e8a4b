"""Keep the latency objectives of a Suite in ``size --load``, and note those that any plan may still miss.

As in ``forecast --load``, the limit that binds an objective may only be as busy as at the highest load that meets it.
"""

from collections.abc import Iterator, Sequence

from gxsim.analysis.capacity.load.load_placement import LoadPlacer
from gxsim.analysis.capacity.load.load_result import FACTORS
from gxsim.analysis.capacity.load_relief import LoadReliever
from gxsim.analysis.failures.targets.exceptions import ExceptionTracker
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fixes.edits.load import LoadScope
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.questions.latency.highest_load import LoadSearch
from gxsim.analysis.questions.latency.objectives import ObjectiveMeter
from gxsim.loader.case import Case
from gxsim.model.base.notes import UNKNOWN, Gap, GapReason, Note
from gxsim.util.units import listed


def keep_missed_objectives(reliever: LoadReliever, planned: Case, suite: Suite) -> bool:
    """Give *reliever* a ceiling for each objective that *planned* misses. Return True if any ceiling has changed."""
    meter, before = ObjectiveMeter(planned, exceptions=ExceptionTracker(suite)), dict(reliever.ceilings)
    search, factors = LoadSearch(meter, LoadScope()), [factor for factor in FACTORS if factor <= 1]
    for objective in suite.objectives:
        result = meter.judge(objective)
        if result.status is Status.VIOLATED or result.is_close_call:
            placer = LoadPlacer(meter.steady.start.state, planned.model, planned.profile, None, planned.began_unix_s)
            reliever.keep_objective(placer, search.find_limit(objective, factors))
    return reliever.ceilings != before


def notes_on_objectives(planned: Case, removed_nodes: Sequence[str], suite: Suite, when: str = "") -> Iterator[Note]:
    """Yield a gap for each objective that *planned* does not surely meet without the *removed_nodes*.

    *when* names the situation, such as "at 3x the load".
    """
    case = apply_changes(planned, {"remove_node": removed_nodes}) if removed_nodes else planned
    meter = ObjectiveMeter(case, exceptions=ExceptionTracker(suite))
    condition = f"if you remove {listed(removed_nodes, 2)}" if removed_nodes else when
    for objective in suite.objectives:
        result = meter.judge(objective)
        if result.status not in (Status.MET, Status.ACCEPTED):
            subject = f"{objective.text} {condition}".rstrip()
            gap = Gap((), GapReason.UNJUDGED_OBJECTIVE, f"{subject}: {result.describe()}")
            yield Note(category=UNKNOWN, subject=objective.text, reason=result.describe(), gap=gap)
