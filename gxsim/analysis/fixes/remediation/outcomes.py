"""The outcomes of the node and zone failures that test a plan. ``advice.plan_checks`` compares them."""

from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import replace
from functools import cached_property

from gxsim.analysis.base.runs.failures import Failure, FailureKey, FailureKind, failures_by_key
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.runs.work_budget import WorkBudget, estimate_work
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.damage import Damage
from gxsim.analysis.failures.outage.effects import MissingPods
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.find_impacts import filter_impacts
from gxsim.analysis.failures.targets.assessment import Assessment, judge_damages
from gxsim.analysis.failures.targets.judge import Judge, disruption_of
from gxsim.analysis.failures.targets.luck import Luck, find_luck
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.kube.state import READY
from gxsim.loader.scenario.targets import node_location
from gxsim.simulation.reasons.causes import Cause

NODE, ZONE = FailureKind.NODE, FailureKind.ZONE
MIN_NODES = 2  # simulated whatever they cost


def count_affordable_nodes(start: SimulationStart) -> int:
    """Return how many node failures to simulate in each sweep. A plan takes several sweeps."""
    return max(MIN_NODES, WorkBudget().count_runs(estimate_work(start.state), len(start.state.nodes)))


class Outcomes:
    """The outcome of each node and zone failure in *sweep*, judged by *suite* and evaluated on first use.

    Every zone is simulated, and so are the *most* riskiest nodes, the nodes named in *also*, and any failure whose
    duration decides a target. After a change, *before* gives the nodes to simulate again.
    """

    def __init__(
        self,
        sweep: FailureSweep,
        suite: Suite,
        *,
        most: int = 0,
        also: Collection[str] = (),
        before: Outcomes | None = None,
    ):
        self.sweep, self.start, self.suite, self._also, self._before = sweep, sweep.start, suite, also, before
        self.most, state = most or count_affordable_nodes(sweep.start), sweep.start.state
        self.failures = failures_by_key(state)
        self.judge = Judge(suite, sweep.classifier)
        is_ready = state.node_exists & (state.node_ready == READY)
        self.nodes = [node for node, ready in zip(state.nodes, is_ready, strict=True) if ready]
        zones = sorted({node_location(node, "Zone") for node in self.nodes} - {""})
        self.zones: list[str] = zones if zones[1:] or (before and before.zones) else []
        sweep.hits_every_pod |= bool(self.zones) or self.most >= len(self.nodes)
        self._damages: dict[str, list[Damage]] = {}
        self._luck: dict[str, tuple[Luck, ...]] = {}

    @classmethod
    def of_cluster(cls, start: SimulationStart, suite: Suite | None = None, most: int = 0) -> Outcomes:
        """Return the outcomes in the cluster at *start*, with a sweep of their own."""
        suite = suite or Suite()
        return cls(FailureSweep(start, tolerance=suite.error_tolerance), suite, most=most)

    def after_change(self, start: SimulationStart) -> Outcomes:
        """Return the outcomes of the same failures in the changed cluster at *start*."""
        return Outcomes(self.sweep.with_new_cluster(start), self.suite, most=self.most, before=self)

    def lend_runs(self, sweep: FailureSweep) -> None:
        """Let *sweep* use the runs that these outcomes need anyway. They must measure all that its own do."""
        sweep.borrow_runs(self.sweep, [*self._list_sampled(NODE), *self._list_sampled(ZONE), *self.sweep.simulated])

    def _list_sampled(self, kind: str) -> list[Failure]:
        names = self.simulated_nodes if kind == NODE else self.zones
        return [self.failures[FailureKey(kind, name)] for name in names]

    @cached_property
    def simulated_nodes(self) -> list[str]:
        """The names of the nodes whose failure is simulated regardless of targets."""
        ready, before = sorted(node.name for node in self.nodes), self._before
        if before is None:
            failures = [self.failures[FailureKey(NODE, name)] for name in ready]
            riskiest = [failure.name for failure in self.sweep.rank(self.sweep.select(failures, self.most))]
            return list(dict.fromkeys([*riskiest, *(name for name in ready if name in self._also)]))
        added = [name for name in ready if name not in before.start.state.node_index]
        is_sampled = len(before.simulated_nodes) < len(before.nodes)
        return [*(name for name in before.simulated_nodes if name in ready), *(added[:1] if is_sampled else added)]

    def damages(self, kind: str) -> list[Damage]:
        """Return the outcome of each failure of one *kind*."""
        if kind not in self._damages:
            others = [node.name for node in self.nodes if node.name not in self.simulated_nodes] if kind == NODE else []
            self._damages[kind] = self.sweep.evaluate_all(self._list_sampled(kind), subject=f"{kind} failures")
            self._damages[kind] += (self._predict(self.failures[FailureKey(kind, name)]) for name in others)
        return self._damages[kind]

    def _predict(self, failure: Failure) -> Damage:
        damage = self.sweep.predict(failure)
        judgements = self.judge.judge(damage.impacts, disruption_of(failure.kind)) if self.suite else ()
        may_fail = any(judgement.fails for judgement in judgements)
        may_fail = may_fail or (self.suite.relaxes and self.sweep.may_hide_errors(failure))
        return self.sweep.evaluate(failure) if may_fail else damage

    def assess(self, namespace: str = "") -> Assessment:
        """Judge the impacts on *namespace*, or on the whole cluster."""
        damages = (
            replace(damage, impacts=filter_impacts(damage.impacts, namespace, self.start.case.model))
            for damage in (*self.damages(NODE), *self.damages(ZONE))
        )
        if namespace not in self._luck:
            self._luck[namespace] = find_luck(self.judge, namespace)
        return Assessment(self.judge, judge_damages(self.judge, damages), namespace, lucky=self._luck[namespace])


def count_pending(damages: Sequence[Damage], excluded: Collection[str] = ()) -> tuple[Counter[str], Failure | None]:
    """Count by workload the pods that find no node in the worst of *damages*, and return that failure too."""
    counts: list[tuple[Counter[str], Failure | None]] = [(Counter(), None)]
    for damage in damages:
        pending = Counter[str]()
        for impact in damage.impacts:
            is_pending = isinstance(impact.payload, MissingPods) and impact.payload.cause == Cause.UNSCHEDULABLE
            if is_pending and impact.verdict is not Verdict.OK and impact.name not in excluded:
                pending[impact.name] += impact.missing_pods
        counts.append((pending, damage.failure))
    return max(counts, key=lambda entry: entry[0].total())
