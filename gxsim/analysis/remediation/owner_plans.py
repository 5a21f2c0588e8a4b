"""Split a plan by who can act on it: one part for each release, Application or manifest, most important first."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from gxsim.analysis.base.fix_locations import FixLocation, find_fix_location
from gxsim.analysis.remediation.plan import Decision, PatchPlan, WorkloadFixes
from gxsim.analysis.targets.importance import FOUNDATION, ORDINARY, Rating


@dataclass(frozen=True, slots=True)
class OwnerPlan:
    """The part of a plan that is made at one ``location``, or else in one namespace.

    ``plan`` has only its steps and decisions. ``first`` is the most important of them, and has the ``rating``. A part
    without a location and without ``namespaces`` concerns the cluster itself.
    """

    location: FixLocation | None
    namespaces: tuple[str, ...]
    plan: PatchPlan
    first: WorkloadFixes | Decision
    rating: Rating


def split_by_owner(plan: PatchPlan) -> list[OwnerPlan]:
    """Return the part of *plan* for each place where a change is made or decided, most important first."""
    groups: dict[FixLocation | str, list[WorkloadFixes | Decision]] = {}
    items: list[WorkloadFixes | Decision] = [*plan.decisions, *plan.steps]
    for item in sorted(items, key=lambda item: item.position):
        location = find_fix_location(plan.case, item.object) if item.object.namespace else None
        groups.setdefault(location or item.object.namespace, []).append(item)
    parts = []
    for key, group in groups.items():
        namespaces = dict.fromkeys(item.object.namespace for item in group if item.object.namespace)
        location = key if isinstance(key, FixLocation) else None
        parts.append(OwnerPlan(location, tuple(namespaces), _select(plan, group), group[0], _rate(plan, group[0])))
    return parts


def split_minor_steps(plan: PatchPlan) -> tuple[list[WorkloadFixes], list[WorkloadFixes]]:
    """Return the steps of *plan* that matter, and those for tools and for what is not production."""
    minor = [step for step in plan.steps if _rate(plan, step).is_minor and not step.misses_target]
    return [step for step in plan.steps if step not in minor], minor


def _select(plan: PatchPlan, items: Sequence[WorkloadFixes | Decision]) -> PatchPlan:
    steps = tuple(item for item in items if isinstance(item, WorkloadFixes))
    return replace(
        plan,
        steps=steps,
        decisions=tuple(item for item in items if isinstance(item, Decision)),
        fixes=tuple(fix for step in steps for fix in step.fixes),
        new_nodes=(),
        before=None,
        after=None,
    )


def _rate(plan: PatchPlan, item: WorkloadFixes | Decision) -> Rating:
    if not item.object.namespace:  # a part of the cluster itself
        return FOUNDATION
    return plan.importance.of(item.object) if plan.importance else ORDINARY
