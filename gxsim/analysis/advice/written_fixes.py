"""Decide what ``--out`` writes for the fixes of a result: the whole plan, and the part of it that is safe to apply."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from gxsim.analysis.advice.cluster_plan import join_plan, prepare_outcomes, with_standings
from gxsim.analysis.advice.settings import select_settings
from gxsim.analysis.advice.whole_plan import WholePlan, build_whole_plan, list_steps
from gxsim.analysis.base.fix_table import Fix
from gxsim.analysis.edits.at_source import SourceChange, write_at_source
from gxsim.analysis.inputs.edit import Patch
from gxsim.analysis.remediation.plan import PatchPlan, PlannedSetting
from gxsim.loader.case import Case


@dataclass(frozen=True, slots=True)
class WrittenFixes:
    """The content of the files with fixes.

    Attributes
    ----------
    fixes
        All advice of the result.
    patches, change, plan
        The patches, their edits of the source, and the search that they come from. Its standings are those of the
        edited source.
    settings
        The changes to operators and charts, which are safe to apply too.
    whole
        All tried fixes, for ``plan.yaml``.
    """

    fixes: Sequence[Fix]
    patches: Sequence[Patch]
    change: SourceChange
    plan: PatchPlan | None
    settings: Sequence[PlannedSetting] = ()
    whole: WholePlan = WholePlan()


def collect_fixes(
    case: Case,
    patches: Sequence[Patch],
    plan: PatchPlan | None,
    fixes: Sequence[Fix],
    *,
    checks_all_failures: bool = True,
) -> WrittenFixes:
    """Edit the source of *case* as the *patches* of *plan* do, and join the tried *fixes* and those into a whole plan.

    Unless it *checks_all_failures*, the whole plan has only the *fixes*, which were tried together.
    """
    change = write_at_source(plan.case if plan else case, patches, plan)
    if plan and change.verification:
        plan = replace(plan, after=change.verification.standing)
    steps = list_steps(fixes)
    has_outcomes = checks_all_failures or bool(plan and plan.measured)
    before = prepare_outcomes(case, plan) if steps and has_outcomes else None
    settings = select_settings(fixes, before) if before else ()
    if before and checks_all_failures:
        whole = with_standings(join_plan(fixes, before, plan), plan, settings)
    else:
        whole = build_whole_plan(steps, None)
    return WrittenFixes(fixes, patches, change, plan, settings, whole)
