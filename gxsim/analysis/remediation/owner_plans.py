"""Split a plan by who can act on it: one part for each release, Application or manifest, most important first."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from math import inf

from gxsim.analysis.base.fix_locations import FixLocation, find_fix_location
from gxsim.analysis.remediation.fixes import replicated_workloads
from gxsim.analysis.remediation.plan import Advice, Decision, PatchPlan, WorkloadFixes
from gxsim.analysis.runs.failures import FailureKind
from gxsim.analysis.targets.importance import FOUNDATION, ORDINARY, Rating
from gxsim.analysis.targets.judge import Status
from gxsim.analysis.targets.stakes import Stake, Urgency
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.names import split_key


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

    @property
    def begins_with_decision(self) -> bool:
        return isinstance(self.first, Decision)


def sort_plan(plan: PatchPlan) -> PatchPlan:
    """Return *plan* with its steps, and its decisions, in the order of their importance."""
    items = _PlanItems(plan)
    steps, decisions = sorted(plan.steps, key=items.rank), sorted(plan.decisions, key=items.rank)
    return replace(plan, steps=tuple(steps), decisions=tuple(decisions))


def split_by_owner(plan: PatchPlan) -> list[OwnerPlan]:
    """Return the part of *plan* for each place where a change is made or decided, most important first."""
    items = _PlanItems(plan)
    groups: dict[FixLocation | str, list[WorkloadFixes | Decision]] = {}
    unsorted: list[WorkloadFixes | Decision] = [*plan.decisions, *plan.steps]
    for item in sorted(unsorted, key=items.rank):
        ref = items.find_object(item)
        location = find_fix_location(plan.case, ref) if ref else None
        groups.setdefault(location or (ref.namespace if ref else ""), []).append(item)
    parts = []
    for key, group in groups.items():
        namespaces = dict.fromkeys(ref.namespace for ref in map(items.find_object, group) if ref)
        location = key if isinstance(key, FixLocation) else None
        parts.append(OwnerPlan(location, tuple(namespaces), _select(plan, group), group[0], items.rate(group[0])))
    return parts


def split_minor_steps(plan: PatchPlan) -> tuple[list[WorkloadFixes], list[WorkloadFixes]]:
    """Return the steps of *plan* that matter, and those for tools and for what is not production."""
    items = _PlanItems(plan)
    steps = sorted(plan.steps, key=items.rank)
    minor = [step for step in steps if items.is_minor(step)]
    return [step for step in steps if step not in minor], minor


def _select(plan: PatchPlan, items: Sequence[WorkloadFixes | Decision]) -> PatchPlan:
    steps = tuple(item for item in items if isinstance(item, WorkloadFixes))
    return replace(
        plan,
        steps=steps,
        decisions=tuple(item for item in items if isinstance(item, Decision)),
        advice=tuple(advice for item in items for advice in item.outages),
        fixes=tuple(fix for step in steps for fix in step.fixes),
        new_nodes=(),
        before=None,
        after=None,
    )


class _PlanItems:
    """Finds the object and the importance of each step and decision of *plan*."""

    def __init__(self, plan: PatchPlan):
        self._importance = plan.get_importance() if plan.get_importance else None
        self._workloads = {target.key: target for target in replicated_workloads(plan.case.cluster)}

    def find_object(self, item: WorkloadFixes | Decision) -> ObjectRef | None:
        """Return the workload that *item* is about, or else its Service; None for a part of the cluster itself."""
        if isinstance(item, WorkloadFixes):
            return _as_ref(item.target)
        targets = (advice.target for advice in item.outages if advice.target)
        if target := next(targets, self._workloads.get(item.name)):
            return _as_ref(target)
        namespace, name = split_key(item.name)
        return ObjectRef(item.outages[0].subject.kind, namespace, name) if namespace and item.outages else None

    def rate(self, item: WorkloadFixes | Decision) -> Rating:
        ref = self.find_object(item)
        if ref is None:
            return FOUNDATION
        return self._importance.of(ref) if self._importance else ORDINARY

    def is_minor(self, item: WorkloadFixes | Decision) -> bool:
        return self.rate(item).is_minor and not _misses_target(item.outages)

    def rank(self, item: WorkloadFixes | Decision) -> tuple[int, ...]:
        # A zone fails far less often than a node, so it does not count as an outage until repair here.
        node_outages = [advice for advice in item.outages if advice.failure.kind is not FailureKind.ZONE]
        is_permanent = any(advice.downtime_s == inf for advice in node_outages)
        is_backup = isinstance(item, Decision) and not item.outages and self.find_object(item) is not None
        urgency = Urgency.DATA_LOSS if is_backup else Urgency.OUTAGE
        status = Status.VIOLATED if _misses_target(item.outages) else Status.UNTARGETED
        return Stake(self.rate(item), urgency, status, is_permanent=is_permanent).rank


def _misses_target(outages: Iterable[Advice]) -> bool:
    return any(advice.goal and not advice.is_met_by(advice.downtime_s) for advice in outages)


def _as_ref(target: ObjectTarget) -> ObjectRef:
    return ObjectRef(target.kind, target.namespace, target.name)
