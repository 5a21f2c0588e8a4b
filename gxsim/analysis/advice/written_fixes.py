"""Decide what ``--out`` writes for the fixes of a result: the whole plan, and the part of it that is safe to apply."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from gxsim.analysis.advice.patch_plan import FixPlan
from gxsim.analysis.advice.standing import summarise_outcomes
from gxsim.analysis.advice.whole_plan import Standings, WholePlan
from gxsim.analysis.base.patch import Patch
from gxsim.analysis.edits.at_source import SourceChange, write_at_source
from gxsim.analysis.remediation.plan import PatchPlan


@dataclass(frozen=True, slots=True)
class WrittenFixes:
    """The content of the files with fixes.

    Attributes
    ----------
    patches, change, plan
        The patches, their edits of the source, and the plan that they come from. Its standings are those of the
        edited source.
    whole
        All tried fixes, for ``plan.yaml``.
    """

    patches: Sequence[Patch]
    change: SourceChange
    plan: PatchPlan
    whole: WholePlan


def collect_fixes(planned: FixPlan, other_patches: Sequence[Patch] = ()) -> WrittenFixes:
    """Edit the source as the patches that were *planned* do, and the *other_patches* of the same command."""
    whole, plan = planned
    if whole.outcomes and plan.before and plan.after:
        whole = replace(whole, standings=Standings(plan.before, plan.after, summarise_outcomes(whole.outcomes)))
    patches = [*other_patches, *plan.patches]
    change = write_at_source(plan.case, patches, plan)
    if change.verification:
        plan = replace(plan, after=change.verification.standing)
    return WrittenFixes(patches, change, plan, whole)
