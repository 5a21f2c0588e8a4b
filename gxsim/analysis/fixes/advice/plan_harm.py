"""Find what a plan makes worse, without a failure, in the failure of a node or zone, and in a drain.

Start with ``PlanComparison``. Each harm carries the run that showed it, so that a search can repeat only that run.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from contextlib import closing
from functools import cached_property, partial
from math import inf
from typing import NamedTuple

from gxsim.analysis.base.runs.failures import BEGIN_S, FailureKey
from gxsim.analysis.base.runs.order_search import MAX_RUNS
from gxsim.analysis.base.runs.parallel import map_failures, map_runs
from gxsim.analysis.base.runs.work_budget import WorkBudget, estimate_work
from gxsim.analysis.failures.outage.comparison import (
    DOWNTIME_NOISE_S,
    TIMING_NOISE,
    Exemption,
    Regression,
    SweepImpacts,
    Tolerance,
    compare_sweeps,
)
from gxsim.analysis.failures.outage.damage import Damage
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.outage.out_of_memory import detect_out_of_memory
from gxsim.analysis.failures.outage.outages import RunSubjects
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.scheduling_orders import compare_orders, list_stranded
from gxsim.analysis.fit.displaced_pods import belongs_to_node
from gxsim.analysis.fit.orders import can_strand_pod
from gxsim.analysis.fit.outcomes import pending_reason
from gxsim.analysis.fit.placement.starved_pods import describe_new_attach_errors, find_cpu_shortages
from gxsim.analysis.fixes.advice.plan_nodes import SHORTAGES, find_nodes_for_failures, list_crowded_nodes
from gxsim.analysis.fixes.advice.trial import Trial
from gxsim.analysis.fixes.remediation.causes import Unavailability
from gxsim.analysis.fixes.remediation.outcomes import NODE, ZONE, Outcomes, count_pending
from gxsim.analysis.inputs.input_summary import rejected_pods_table
from gxsim.kube.controllers.disruption.pdb import pdbs_for_pod
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import pod_workload_key
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.reasons import brief_text
from gxsim.util.units import human_duration, listed

DRAIN = "drain"  # the kind of a FailureKey
DRAIN_HORIZON_S = 900.0  # assumed: what is still down or not evicted by then waits for a person
NODES_PER_PART = 40  # enough to keep all workers busy
EXEMPTIONS = (
    Exemption.WARNING,
    Exemption.ROUTE,
    Exemption.DOWN_ALREADY,
    Exemption.NEW_OBJECT,
    Exemption.HIDDEN_BY_OUTAGE,
    Exemption.UNMEASURED,
    Exemption.ADMITTED_USERS,
    Exemption.SHORTER_FOR_APPLICATION,
)


class PlanHarm(NamedTuple):
    """A clause on what is worse, and the failure or drain that is its *witness*. Without one, it needs neither.

    It *is_shortage* if running pods lack memory or CPU. *crowded* names the nodes that run out of memory.
    """

    text: str
    witness: FailureKey | None = None
    is_shortage: bool = False
    crowded: frozenset[str] = frozenset()


class TradeOff(NamedTuple):
    """The *regression* that a plan accepts in the failure of a *zone*."""

    zone: str
    regression: Regression

    @property
    def is_permanent(self) -> bool:
        return self.regression.after.downtime_s == inf


def collect_impacts(judge: Judge, impacts: Sequence[Impact], down_now: Collection[str] = ()) -> SweepImpacts:
    """Return *impacts* as one side of a comparison, with what *judge* knows of their cluster."""
    applications = judge.applications
    return SweepImpacts(
        impacts,
        down_now=down_now,
        names={vertex.key for vertex in judge.classifier.graph.vertices},
        list_workloads=lambda subject: [workload.key for workload in applications.workloads(subject)],
        find_application=applications.of,
    )


class PlanBaseline:
    """The *outcomes* without a plan, with the drains that its comparisons share."""

    def __init__(self, outcomes: Outcomes):
        self.outcomes = outcomes
        self._stranded: dict[str, set[str]] = {}

    def select_newly_stranded(self, names: set[str], node: str) -> set[str]:
        """Return those of *names* that no drain strands. *node* is tried first, and further ones only while needed."""
        nodes = sorted(self.outcomes.simulated_nodes, key=lambda other: other != node)
        unknown = [other for other in nodes if other not in self._stranded]
        with closing(map_runs(partial(_find_stranded, self.outcomes.sweep), unknown)) as drains:
            for other in nodes:
                if not names:
                    break
                if other not in self._stranded:
                    self._stranded[other] = next(drains)
                names = names - self._stranded[other]
        return names


class PlanComparison:
    """Compares the cluster of *trial* with the *baseline*. Pods that it adds to *grown* workloads may be Pending."""

    def __init__(self, baseline: PlanBaseline, trial: Trial, grown: Collection[str] = ()):
        self._baseline, self._trial, self.grown = baseline, trial, grown
        self.before, self.after = baseline.outcomes, baseline.outcomes.after_change(trial.start)

    def list_harm(self) -> Iterator[PlanHarm]:
        """Yield all that is worse. Each kind of run is simulated only when the iteration reaches it."""
        yield from self.repeat(None)
        failures = [self.after.failures[FailureKey(NODE, name)] for name in self.after.simulated_nodes]
        # One harm rejects a plan, so a long sweep is compared in parts as well.
        for count in range(NODES_PER_PART, len(failures), NODES_PER_PART):
            damages = self.after.sweep.evaluate_all(failures[:count], subject="node failures")
            yield from self._compare_failures(NODE, damages)
        for kind in (NODE, ZONE):
            yield from self._compare_failures(kind, self.after.damages(kind))
        nodes = list(filter(self._may_stall, self.after.simulated_nodes))
        drains = map_failures(
            partial(_find_stranded, self.after.sweep),
            nodes,
            "drains",
            len(nodes) * estimate_work(self.after.start.state),
        )
        for node, stranded in zip(nodes, drains, strict=True):
            yield from self._compare_drain(node, stranded)

    def repeat(self, witness: FailureKey | None) -> Iterator[PlanHarm]:
        """Yield only what is worse in the run of *witness*. That may blame a step, but must not accept a plan."""
        if witness is None:
            yield from map(PlanHarm, self._compare_baselines())
            yield from self._compare_usage()
        elif witness.kind == DRAIN and witness.name in self.after.start.state.node_index:
            yield from self._compare_drain(witness.name, _find_stranded(self.after.sweep, witness.name))
        elif failure := self.after.failures.get(witness):
            yield from self._compare_failures(witness.kind, [self.after.sweep.evaluate(failure)])

    def list_trade_offs(self) -> list[TradeOff]:
        """Return what is worse in the failure of a zone, but is not held against the plan. The longest is first."""
        damages = self.after.damages(ZONE)
        traded = list(filter(self._is_traded, self._find_regressions(ZONE, damages)))
        reordered = self._list_newly_contested_zones()
        traded += (regression for regression in self._find_regressions(ZONE, reordered) if regression.after.is_down)
        traded.sort(key=lambda regression: regression.after.downtime_s or 0.0, reverse=True)
        longest: dict[str, TradeOff] = {}
        for regression in traded:
            zone = _find_witness([*damages, *reordered], regression).name
            longest.setdefault(regression.after.name, TradeOff(zone, regression))
        return list(longest.values())

    def find_nodes_against(self, trade_offs: Sequence[TradeOff]) -> list[str]:
        """Name the nodes to copy for the pods that the permanent *trade_offs* newly leave Pending."""
        zones = dict.fromkeys(trade_off.zone for trade_off in trade_offs if trade_off.is_permanent)
        failures = [Unavailability(self.after.failures[FailureKey(ZONE, zone)].nodes, True) for zone in zones]
        was_pending, _ = count_pending(self.before.damages(ZONE))
        return find_nodes_for_failures(self._trial, failures, {*self.grown, *was_pending}) if failures else []

    def _list_newly_contested_zones(self) -> list[Damage]:
        """Return the worst scheduling order of each zone failure in which the order matters only with the plan."""
        start = self.before.start
        uncontested = {damage.failure.key: damage for damage in self.before.damages(ZONE) if not damage.is_contested}
        failures = [damage.failure for damage in self.after.damages(ZONE) if damage.failure.key in uncontested]
        contested = []
        for failure, worst in compare_orders(self.after.sweep, failures, WorkBudget(), self.after.judge).worst.items():
            old = uncontested[failure.key]
            if not can_strand_pod(start.state, start.case.profile, old.failure.nodes, MAX_RUNS, list_stranded(old)):
                contested.append(worst)
        return contested

    def _compare_failures(self, kind: str, damages: Sequence[Damage]) -> Iterator[PlanHarm]:
        regressions = self._find_regressions(kind, damages)
        regressions = [item for item in regressions if not (kind == ZONE and self._is_traded(item))]
        # One repair relieves all nodes, since like tenants have like shortages, and the rounds of repair are few.
        crowded = list_crowded_nodes(regression.after for regression in regressions)
        for regression in regressions:
            witness = _find_witness(damages, regression)
            text = f"worse for {regression.after.name} if {witness.label} fails: {describe_change(regression)}"
            yield PlanHarm(text, witness, regression.after.effect in SHORTAGES, crowded)
        if kind == ZONE and self._is_zone_short:
            return
        was_pending, _ = count_pending(self.before.damages(kind), self.grown)
        pending, failure = count_pending(damages, self.grown)
        if failure and pending.total() > was_pending.total():  # which pods stay Pending is random, but not how many
            names = listed(sorted(pending - was_pending), 2)
            yield PlanHarm(f"pods of {names} stay Pending if {failure.key.label} fails", failure.key)

    def _find_regressions(self, kind: str, damages: Sequence[Damage]) -> list[Regression]:
        old, new = (
            [impact for damage in side for impact in damage.impacts] for side in (self.before.damages(kind), damages)
        )
        before = collect_impacts(self.before.judge, old, self.before.sweep.down_now)
        return compare_sweeps(before, collect_impacts(self.after.judge, new), TIMING_NOISE, EXEMPTIONS)

    @cached_property
    def _is_zone_short(self) -> bool:
        pending, _ = count_pending(self.before.damages(ZONE))
        return bool(pending)

    def _is_traded(self, regression: Regression) -> bool:
        """Return True for harm without a target, in a cluster that keeps no capacity for a whole zone anyway.

        It is then random which of the displaced pods stay Pending, or wait for a pool's new node.
        """
        if any(judgement.fails for judgement in self.after.judge.judge([regression.after], Disruption.ZONE)):
            return False
        if self._is_zone_short:
            return True
        pools = self.after.start.state.cluster.node_pools
        if not (pools and regression.before and regression.after.is_down):
            return False
        tolerance = Tolerance(DOWNTIME_NOISE_S + max(pool.start_s for pool in pools))
        return not compare_sweeps(SweepImpacts([regression.before]), SweepImpacts([regression.after]), tolerance)

    def _compare_baselines(self) -> Iterator[str]:
        """Describe what the plan breaks without any failure."""
        before, after = self.before, self.after
        old, new = (RunSubjects(side.sweep.observed_baseline) for side in (before, after))
        pending = {pod: pod_workload_key(new.state, pod) for pod in new.state.pending_pods()}
        was_pending = Counter(pod_workload_key(old.state, pod) for pod in old.state.pending_pods())
        if names := sorted(Counter(pending.values()) - was_pending):
            pod = next(pod for pod in pending if pending[pod] == names[0])
            why = brief_text(pending_reason(Framework(new.state, after.start.case.profile).decide(pod)))
            yield f"pods of {listed(names, 2)} are Pending ({why})"
        was_rejected, rejected = (
            sum(row.missing for row in rejected_pods_table(run.state).records()) for run in (old, new)
        )
        if rejected > was_rejected:
            yield "admission rejects more pods"
        if why := describe_new_attach_errors(before.start, after.start):
            yield why
        down = [subject.name for subject in new.downtime_s if subject not in old.downtime_s and new.is_desired(subject)]
        if down:
            yield f"it takes down {listed(down, 2)}"

    def _compare_usage(self) -> Iterator[PlanHarm]:
        """Describe the CPU and memory that pods newly lack without any failure."""
        before, after = self.before, self.after
        for text in find_cpu_shortages(before.start.state, after.start.state, before.start.case.model):
            yield PlanHarm(text, is_shortage=True)
        was_killed, killed = (
            detect_out_of_memory(ObservedRun(side.start, side.sweep.baseline, 0.0)) for side in (before, after)
        )
        regressions = compare_sweeps(SweepImpacts(list(was_killed)), SweepImpacts(list(killed)))
        crowded = list_crowded_nodes(regression.after for regression in regressions)
        for regression in regressions:
            yield PlanHarm(f"pods of {regression.after.name} run out of memory", is_shortage=True, crowded=crowded)

    def _may_stall(self, node: str) -> bool:
        """Return False if a drain of *node* leaves no pod Pending, and no PDB on it rests on a changed workload."""
        state, changed = self.after.start.state, self._changed_workloads
        for pod in pods_on_nodes(state, [state.node_index[node]]):
            if pod_workload_key(state, pod) in changed and pdbs_for_pod(state, pod):
                return True
        return bool(self._trial.find_pending(node))

    @cached_property
    def _changed_workloads(self) -> set[str]:
        """The keys of the workloads that have other pods or other PDBs than before."""
        old, new = (_count_protected_pods(side) for side in (self.before, self.after))
        return {key for key, *_ in (new - old) + (old - new)}

    def _compare_drain(self, node: str, stranded: set[str]) -> Iterator[PlanHarm]:
        if stranded := self._baseline.select_newly_stranded(stranded, node):
            yield PlanHarm(f"a drain of {node} strands {listed(sorted(stranded), 2)}", FailureKey(DRAIN, node))


def _count_protected_pods(cluster: Outcomes) -> Counter[tuple[str, str, tuple[object, ...]]]:
    state = cluster.start.state
    return Counter(
        (
            pod_workload_key(state, pod),
            state.node_name(state.pod_node[pod]),
            tuple((pdb.key, pdb.min_available, pdb.max_unavailable) for pdb in pdbs_for_pod(state, pod)),
        )
        for pod in state.bound_pods().tolist()
    )


def _find_stranded(sweep: FailureSweep, node: str) -> set[str]:
    """Return the names of what a drain of *node* leaves down, and of the workloads that it cannot evict."""
    fault = Fault(
        name="drain", kind="NodeChaos", action="node-drain", selector=FaultSelector(nodes=(node,)), at_s=BEGIN_S
    )
    health = sweep.run([fault], DRAIN_HORIZON_S)
    run = ObservedRun(sweep.start, health, BEGIN_S, lambda: sweep.observed_baseline)
    caused = (outage for outage in run.outages if outage.is_certain and not outage.is_preexisting)
    down = {outage.name for outage in caused if outage.is_permanent and outage.is_direct}
    state = run.state
    remaining = pods_on_nodes(state, [state.node_index[node]])
    return down | {pod_workload_key(state, pod) for pod in remaining if not belongs_to_node(state, pod)}


def _find_witness(damages: Sequence[Damage], regression: Regression) -> FailureKey:
    return next(damage.failure.key for damage in damages if any(item is regression.after for item in damage.impacts))


def describe_change(regression: Regression) -> str:
    """Give the downtime before and after *regression*, or else its effect."""
    before, after = regression
    if not after.is_down:
        return after.effect.replace("_", " ")
    return f"{_format_downtime(before.downtime_s if before else 0.0)} → {_format_downtime(after.downtime_s)}"


def _format_downtime(down_s: float | None) -> str:
    if down_s is None:
        return "down"
    if down_s == inf:
        return "until repair"
    return human_duration(down_s) if down_s else "0"
