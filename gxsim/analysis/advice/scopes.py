"""The failures that test a plan: the one run that a command was asked about, or every node and zone failure.

``lose``, ``drain`` and ``run`` test their fixes against their own failure, and check the capacity for the fullest
nodes. With ``--out`` or ``--advise``, ``lose``, ``drain`` and ``survive`` also test each node failure, zone failure and
drain.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from functools import cache, cached_property, lru_cache
from math import inf
from typing import Protocol

import numpy as np

from gxsim.analysis.advice.goals import Goals, summarise_standing
from gxsim.analysis.advice.problems import OVERLOAD, Problem, diagnose
from gxsim.analysis.advice.trial import Trial
from gxsim.analysis.gaps.assumed_cluster import has_assumed_nodes
from gxsim.analysis.outage.damage import add_failing_callers
from gxsim.analysis.outage.effects import Overloaded
from gxsim.analysis.outage.impact import Impact
from gxsim.analysis.outage.impact_classes import ImpactClassifier
from gxsim.analysis.outage.observed_run import ObservedRun
from gxsim.analysis.outage.outages import API, QUORUM, WORKLOAD, OutageSubject, RunSubjects
from gxsim.analysis.remediation.candidates import FixCandidates
from gxsim.analysis.remediation.fixes import Objection, ObjectionCode, replicated_workloads
from gxsim.analysis.remediation.outcomes import NODE, ZONE, Outcomes, list_harm
from gxsim.analysis.remediation.plan import Advice, Standing
from gxsim.analysis.runs.failures import BEGIN_S, Failure, FailureKey
from gxsim.analysis.runs.reschedule import belongs_to_node
from gxsim.analysis.runs.runner import SimulationStart
from gxsim.analysis.runs.work_budget import count_work
from gxsim.analysis.targets.applications import Applications
from gxsim.analysis.targets.assessment import Assessment
from gxsim.analysis.targets.importance import Importance
from gxsim.analysis.targets.root_causes import Harm
from gxsim.kube.state import pod_workload_key
from gxsim.kube.state.ownership import pods_by_top_owner
from gxsim.loader.scenario.targets import ObjectTarget, node_location
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.names import is_in_namespace
from gxsim.model.k8s.selectors import LabelSelector
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, SERVICE, Vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage
from gxsim.util.progress import SIMULATE, step
from gxsim.util.units import listed

STALLED_S = 900.0  # a drain that takes this much longer is assumed to have waited for a timeout
LONG_OUTAGE_S = 300.0  # assumed: more than a pod takes to restart elsewhere
DRAIN_HORIZON_S = 900.0  # assumed: what is still down or not evicted by then waits for a person
ASKED = FailureKey("", "")  # the failure of a OneRun


class Scope(Protocol):
    """The outages to fix, and the simulations that judge a Trial. ``work`` is what those cost."""

    @property
    def work(self) -> int: ...

    def check_input(self, trial: Trial) -> None:
        """Raise ScenarioError if *trial* cannot be simulated."""

    def get_importance(self) -> Importance:
        """Return how much each workload matters."""

    def list_problems(self) -> list[Problem]:
        """Return the outages without any fix, most critical first."""

    def downtime_s(self, trial: Trial, advice: Advice, *, is_direct: bool) -> float | None:
        """Return the downtime of the subject of *advice* in *trial*; None if it is down in a screened failure.

        With *is_direct*, an outage that only a dependency causes counts as none, since that gets its own fix.
        """

    def list_harm(self, trial: Trial, fixed: Collection[str]) -> list[Objection]:
        """List what is worse in *trial* than without fixes. *fixed* are the keys of the changed workloads."""


class OneRun:
    """The outages of *subjects* in the run *before*. *rerun* repeats its faults from another initial state.

    *is_zonal* says that a zone fails, and *is_upgrade* that all nodes are drained in turn. The nodes that match the
    *selector* fail too.
    """

    def __init__(
        self,
        base: Trial,
        before: RunSubjects,
        subjects: Sequence[OutageSubject],
        rerun: Callable[[SimulationStart], Health],
        classifier: ImpactClassifier,
        goals: Goals,
        *,
        is_zonal: bool = False,
        is_upgrade: bool = False,
        selector: LabelSelector | None = None,
    ):
        self.before, self.subjects, self.classifier, self.goals = before, subjects, classifier, goals
        self.work, workloads = count_work(before.timeline), replicated_workloads(before.state.cluster)
        self.candidates = FixCandidates(
            before, lambda: base.start, workloads, is_zonal=is_zonal, is_upgrade=is_upgrade, selector=selector
        )
        self.simulate: Callable[[Trial], RunSubjects] = lru_cache(maxsize=2)(
            lambda trial: RunSubjects(ObservedRun(trial.start, rerun(trial.start), before.from_s))
        )

    def check_input(self, trial: Trial) -> None:
        """Roll out *trial*, and simulate it if a fault may name pods, which a fix can replace."""
        if trial.start.case.scenario.faults:
            self.simulate(trial)

    def get_importance(self) -> Importance:
        return Importance(self.classifier, Applications(self.classifier))

    def list_problems(self) -> list[Problem]:
        before = self.before
        subjects = [subject for subject in self.subjects if subject != API]
        causes = before.find_root_causes(subjects)
        subjects = sort_outages(before, subjects, self.classifier, is_upgrade=self.candidates.is_upgrade)
        problems = []
        for subject in [API, *subjects] if API in self.subjects else subjects:
            impact_class = before.impact_class(subject, self.classifier)
            advice = Advice(
                subject=subject, failure=ASKED, downtime_s=_downtime_s(before, subject), impact_class=impact_class
            )
            problems.append(diagnose(advice, self.candidates, _name_dependency(before, subject, causes.get(subject))))
            self.goals.assign(advice, before.vertex(subject))
        return problems

    def downtime_s(self, trial: Trial, advice: Advice, *, is_direct: bool) -> float:
        after = self.simulate(trial)
        downtime_s = _downtime_s(after, advice.subject, is_direct=is_direct)
        if is_direct and advice.goal and not advice.is_met_by(downtime_s):
            vertex = after.vertex(advice.subject)
            prolonged = next((item for item in after.impacts if item.vertex == vertex and item.own_outage), None)
            if prolonged:
                return _judged_downtime_s(advice, prolonged, is_direct=True) or downtime_s
        return downtime_s and downtime_s + _margin_s(advice, after.by_subject.get(advice.subject))

    def list_harm(self, trial: Trial, fixed: Collection[str]) -> list[Objection]:
        before, after, drained = self.before, self.simulate(trial), self.candidates.drained
        worse = after.worse_than(before)
        if self.candidates.is_upgrade:  # it restarts every pod anyway, at times that depend on the order of the nodes
            noticed = {
                subject.name
                for subject, down_s in after.downtime_s.items()
                if subject.kind != WORKLOAD or down_s > LONG_OUTAGE_S
            }
            worse = [name for name in worse if name in noticed]
        else:
            worse += after.fewer_pods_than(before)
        harm = [Objection(ObjectionCode.WORSE, name) for name in dict.fromkeys(worse)]
        is_stalled = after.timeline.horizon_s > before.timeline.horizon_s + STALLED_S
        if drained and (is_stalled or _count_not_evicted(after, drained) > _count_not_evicted(before, drained)):
            harm.append(Objection(ObjectionCode.BLOCKS_DRAIN))
        return harm


class AllFailures:
    """The outages in *namespace* that single node and zone failures cause in *before*. Drains must not get worse."""

    def __init__(self, before: Outcomes, namespace: str = ""):
        self.before, self.namespace, self.classifier = before, namespace, before.sweep.classifier
        self.simulate: Callable[[Trial], Outcomes] = lru_cache(maxsize=2)(self._sweep)
        self._stranded_before: dict[str, set[str]] = {}
        self._drains_were_harmful = False

    @cached_property
    def work(self) -> int:
        damages = (*self.before.damages(NODE), *self.before.damages(ZONE))
        return sum(self.before.sweep.estimate_work(damage.failure) for damage in damages if damage.is_simulated)

    def check_input(self, trial: Trial) -> None:
        self._sweep(trial)  # only rolls it out, and so must not displace the runs of another trial from the cache

    def _sweep(self, trial: Trial) -> Outcomes:
        return self.before if trial.start is self.before.start else self.before.after_change(trial.start)

    def get_importance(self) -> Importance:
        return self.before.judge.importance

    def list_problems(self) -> list[Problem]:
        """Return one problem per subject and kind of failure, in the order of their root causes.

        Outages that a dependency causes follow, and luck comes last.
        """
        ranks: dict[tuple[Vertex, bool], int] = {}
        for rank, cause in enumerate(self.assessment.root_causes):
            for judgement in cause.own if cause.harm is not Harm.DATA_LOSS else ():
                ranks.setdefault((judgement.impact.vertex, cause.harm is Harm.OVERLOAD), rank)

        def order(entry: tuple[Vertex, Problem]) -> tuple[bool, float, bool, OutageSubject]:
            vertex, advice = entry[0], entry[1].advice
            is_dependent = advice.obstacle is not None and advice.obstacle.code is ObjectionCode.DEPENDENT
            rank = ranks.get((vertex, advice.subject.kind == OVERLOAD), inf)
            return is_dependent, rank, advice.failure.kind != NODE, advice.subject

        return [*(problem for _, problem in sorted(self._diagnose_all(), key=order)), *self._diagnose_luck()]

    @cached_property
    def assessment(self) -> Assessment:
        """The judgements on the whole cluster without any fix."""
        return self.before.assess()

    def count_callers(self, subjects: Collection[OutageSubject]) -> int:
        """Count the further Services that fail when the Services among *subjects* do."""
        services = [subject.name for subject in subjects if subject.kind == SERVICE]
        return len(add_failing_callers(self.before.sweep.baseline.graph, services)) - len(services)

    def is_in_scope(self, subject: OutageSubject) -> bool:
        """Return True if *subject* is in the namespace. Without one, even the API server is."""
        return not self.namespace or (subject != API and is_in_namespace(subject.name, self.namespace))

    def _diagnose_all(self) -> Iterator[tuple[Vertex, Problem]]:
        """Yield the problems with their goals, by object.

        Zones count only where a target names them, once a team has targets or if gxsim assumed the zones.
        """
        assessment = self.assessment
        judgements = [judgement for failure in assessment.failures for judgement in failure.judgements]
        for_nodes = Goals(item for item in judgements if item.failure is Disruption.NODE)
        zonal = [item for item in judgements if item.failure is Disruption.ZONE]
        if self.before.suite.relaxes:
            zonal = list(filter(assessment.counts, zonal))
        elif has_assumed_nodes(self.before.start.state.cluster):
            zonal = [item for item in zonal if item.target]
        else:  # a fix that was declined must not return for the sake of a zone
            declined = {ObjectRef(*vertex) for vertex in for_nodes.accepted}
            zonal = [item for item in zonal if declined.isdisjoint((item.impact.object, item.impact.dependency))]
        for kind, goals in ((NODE, for_nodes), (ZONE, Goals(zonal))):
            for vertex, impacts in self.before.impacts(kind).items():
                for problem in filter(None, (self._diagnose_outage(vertex, impacts), self._diagnose_overload(impacts))):
                    goals.assign(problem.advice, vertex)
                    if problem.advice.goal and not (problem.advice.obstacle or problem.overload):
                        problem.advice.obstacle = self._find_prolonging_dependency(problem.advice, impacts)
                    yield vertex, problem

    def _find_prolonging_dependency(
        self, advice: Advice, impacts: Sequence[tuple[Impact, Failure]]
    ) -> Objection | None:
        """Return the dependency that prolongs the outage of *advice*, if its own pods are back within the target."""
        direct = [entry[0] for entry in impacts if entry[0].is_down and _is_direct(self.before, advice.subject, *entry)]
        origins = [impact.origin for impact in direct if impact.own_outage and impact.origin]
        if origins and all(advice.is_met_by(_judged_downtime_s(advice, impact, is_direct=True)) for impact in direct):
            return Objection(ObjectionCode.DEPENDENT, str(origins[0]))
        return None

    def _diagnose_luck(self) -> Iterator[Problem]:
        """Yield a problem for each target that is met only by luck in node or zone failures."""
        baseline, state = self.before.baseline, self.before.start.state
        workloads = replicated_workloads(state.cluster)
        for luck in self.before.find_luck(self.namespace):
            subject = baseline.by_vertex.get(luck.subject)
            if subject is None or not self.is_in_scope(subject):
                continue
            node, is_zonal = min(baseline.nodes_before(subject).values()), luck.failure is Disruption.ZONE
            name = node_location(state.nodes[node], "Zone") if is_zonal else state.nodes[node].name
            advice = Advice(
                subject=subject,
                failure=FailureKey(ZONE if is_zonal else NODE, name),
                downtime_s=luck.downtime_s,
                impact_class=luck.judgement.impact.impact_class,
                goal=luck.judgement.target,
                is_luck=True,
            )
            candidates = FixCandidates(baseline, lambda: self.before.start, workloads, is_zonal=is_zonal, failed=[node])
            problem = diagnose(advice, candidates)
            problem.luck = luck
            yield problem

    def _diagnose_outage(self, vertex: Vertex, impacts: Sequence[tuple[Impact, Failure]]) -> Problem | None:
        """Diagnose the worst outage of *vertex*.

        One that hits its own pods comes first, because a longer one through a dependency would hide it.
        """
        before, outages = self.before, [entry for entry in impacts if entry[0].is_down]
        subject = API if vertex == CONTROL_PLANE else before.baseline.by_vertex.get(vertex)
        if not (outages and subject and self.is_in_scope(subject)):
            return None

        def rank(entry: tuple[Impact, Failure]) -> tuple[bool, bool, float]:
            is_direct = _is_direct(before, subject, *entry)
            return is_direct, _takes_its_pods(before, subject, entry[1]), _duration_s(entry[0]) or 0.0

        impact, failure = max(outages, key=rank)
        run = before.run_of(failure)
        if subject != API and (subject not in run.pods or run.is_implied(subject)):
            return None
        advice = Advice(
            subject=subject, failure=failure.key, downtime_s=_duration_s(impact), impact_class=impact.impact_class
        )
        dependency = "" if _is_direct(before, subject, impact, failure) else str(impact.dependency or "a dependency")
        return diagnose(advice, self._candidates(failure), dependency)

    def _diagnose_overload(self, impacts: Sequence[tuple[Impact, Failure]]) -> Problem | None:
        overloads = [entry for entry in impacts if entry[0].is_overload]
        if not overloads:
            return None
        impact, failure = max(overloads, key=lambda entry: entry[0].downtime_s or 0.0)
        target = ObjectTarget(kind=impact.object.kind, name=impact.object.name, namespace=impact.object.namespace)
        subject, candidates = OutageSubject(OVERLOAD, impact.name), self._candidates(failure)
        if target not in candidates.workloads or not self.is_in_scope(subject):
            return None
        state = candidates.run.state
        pod = next(
            pods[0] for row, pods in pods_by_top_owner(state).items() if state.owners[row].full_key == impact.vertex
        )
        advice = Advice(
            subject=subject,
            failure=failure.key,
            downtime_s=impact.downtime_s,
            impact_class=impact.impact_class,
            target=target,
        )
        return Problem(advice, candidates, pod, impact.payload_as(Overloaded).overload)

    @cached_property
    def _candidates(self) -> Callable[[Failure], FixCandidates]:
        before, workloads = self.before, replicated_workloads(self.before.start.state.cluster)

        @cache
        def for_failure(failure: Failure) -> FixCandidates:
            run, is_zonal = before.run_of(failure), failure.kind == ZONE
            return FixCandidates(run, lambda: before.start, workloads, is_zonal=is_zonal, failed=failure.nodes)

        return for_failure

    def downtime_s(self, trial: Trial, advice: Advice, *, is_direct: bool) -> float | None:
        after, subject = self.simulate(trial), advice.subject
        impacts = after.impacts(advice.failure.kind)
        if subject.kind == OVERLOAD and (target := advice.target):
            own = impacts.get(Vertex(target.kind, target.namespace, target.name), ())
            return max((impact.downtime_s or 0.0 for impact, _ in own if impact.is_overload), default=0.0)
        downtimes_s = [
            _judged_downtime_s(advice, impact, is_direct=is_direct)
            for impact, failure in impacts.get(self.before.baseline.vertex(subject), ())
            if impact.is_down and (not is_direct or _is_direct(after, subject, impact, failure))
        ]
        if advice.is_luck:
            vertex, is_zonal = self.before.baseline.vertex(subject), advice.failure.kind == ZONE
            remaining = (luck for luck in after.find_luck(self.namespace) if luck.subject == vertex)
            downtimes_s += (luck.downtime_s for luck in remaining if (luck.failure is Disruption.ZONE) == is_zonal)
        return None if None in downtimes_s else max(filter(None, downtimes_s), default=0.0)

    def list_harm(self, trial: Trial, fixed: Collection[str]) -> list[Objection]:
        after = self.simulate(trial)
        # The search for the fix that is to blame meets the same harm again, so its kind is checked first.
        for checks_drains in (self._drains_were_harmful, not self._drains_were_harmful):
            if harm := list(self._list_drains(after) if checks_drains else list_harm(self.before, after, fixed)):
                self._drains_were_harmful = checks_drains
                return [Objection(ObjectionCode.HARMFUL, text) for text in harm]
        return []

    def _list_drains(self, after: Outcomes) -> Iterator[str]:
        """Describe each drain that now stalls, or leaves something down until the uncordon."""
        for done, node in enumerate(after.simulated_nodes):
            with step(SIMULATE, "drains") as progress:
                progress.advance(done, len(after.simulated_nodes))
                if stranded := _find_stranded(after, node):
                    stranded -= self._stranded_anywhere(stranded, node)
            if stranded:
                yield f"a drain of {node} strands {listed(sorted(stranded), 2)}"

    def _stranded_anywhere(self, names: set[str], node: str) -> set[str]:
        """Return what drains strand without fixes, trying *node* first and further nodes until all *names* are seen."""
        seen: set[str] = set()
        for other in sorted(self.before.simulated_nodes, key=lambda other: other != node):
            if other not in self._stranded_before:
                self._stranded_before[other] = _find_stranded(self.before, other)
            if names <= (seen := seen | self._stranded_before[other]):
                break
        return seen

    def find_standing(self, trial: Trial) -> Standing:
        """Summarise what single failures do to the cluster of *trial*."""
        outcomes = self.simulate(trial)
        return summarise_standing(outcomes.assess(self.namespace), [*outcomes.damages(NODE), *outcomes.damages(ZONE)])


def _duration_s(impact: Impact) -> float | None:
    """Return the simulated downtime of *impact*; None if its failure was only screened."""
    return impact.outage.downtime_s if impact.outage else None


def _margin_s(advice: Advice, outage: Outage | None) -> float:
    """Return what the slowest heartbeat adds to *outage*. That counts only against a target, as for the Judge."""
    return outage.detection_margin_s if outage and advice.goal else 0.0


def _judged_downtime_s(advice: Advice, impact: Impact, *, is_direct: bool) -> float | None:
    """Return the downtime of *impact* as the target of *advice* counts it; None if its failure was only screened.

    With *is_direct*, the wait for a dependency does not count once the object's own pods are back within the target.
    """
    if is_direct and impact.own_outage:
        own_s = impact.own_outage.downtime_s + _margin_s(advice, impact.own_outage)
        if advice.is_met_by(own_s):
            return own_s
    return impact.outage.downtime_s + _margin_s(advice, impact.outage) if impact.outage else None


def _is_direct(cluster: Outcomes, subject: OutageSubject, impact: Impact, failure: Failure) -> bool:
    """Return False if *subject* is down in *failure* only for lack of a dependency, even if through its probes."""
    if impact.outage and not (impact.outage.is_direct and impact.dependency):
        return subject == API or impact.outage.is_direct
    return _takes_its_pods(cluster, subject, failure)


def _takes_its_pods(cluster: Outcomes, subject: OutageSubject, failure: Failure) -> bool:
    """Return True if *failure* takes the pods of *subject*, or else its quorum, and not just a dependency."""
    return subject.kind == QUORUM or set(cluster.baseline.nodes_before(subject).values()).issubset(failure.nodes)


def _find_stranded(cluster: Outcomes, node: str) -> set[str]:
    """Return the names of what a drain of *node* leaves down, and of the workloads that it cannot evict."""
    fault = Fault(
        name="drain", kind="NodeChaos", action="node-drain", selector=FaultSelector(nodes=(node,)), at_s=BEGIN_S
    )
    health = cluster.sweep.run([fault], DRAIN_HORIZON_S)
    run = ObservedRun(cluster.start, health, BEGIN_S, lambda: cluster.sweep.observed_baseline)
    caused = (outage for outage in run.outages if outage.is_certain and not outage.is_preexisting)
    down = {outage.name for outage in caused if outage.is_permanent and outage.is_direct}
    state, row = run.state, run.state.node_index[node]
    remaining = np.flatnonzero(state.pod_active & (state.pod_node == row)).tolist()
    return down | {pod_workload_key(state, pod) for pod in remaining if not belongs_to_node(state, pod)}


def _downtime_s(run: RunSubjects, subject: OutageSubject, *, is_direct: bool = False) -> float:
    """Return the downtime of *subject* in *run*; inf if it never recovers. See ``Scope.downtime_s``."""
    if subject == API:
        return run.api_downtime_s
    outage = run.by_subject.get(subject)
    return 0.0 if outage is None or (is_direct and not outage.is_direct) else outage.downtime_s


def _name_dependency(run: RunSubjects, subject: OutageSubject, root_cause: OutageSubject | None) -> str:
    """Name what *subject* is down for the lack of; empty if its own pods are down."""
    if root_cause:
        return root_cause.name
    return "" if subject == API or run.by_subject[subject].is_direct else "a dependency"


def _count_not_evicted(run: RunSubjects, drained: set[int]) -> int:
    """Count the initial pods that are still on the *drained* nodes at the end of *run*."""
    remains = (run.timeline.at("pod_exists", 0.0) > 0) & run.state.pod_active
    return int((remains & np.isin(run.state.pod_node, list(drained))).sum())


def sort_outages(
    run: RunSubjects, subjects: Sequence[OutageSubject], classifier: ImpactClassifier, *, is_upgrade: bool
) -> list[OutageSubject]:
    """Order by importance and hosts, then by dependents. An upgrade puts the longest outages first instead."""
    ordered = run.sort_by_dependents(subjects, run.find_root_causes(subjects))
    if is_upgrade:
        ordered.sort(key=lambda subject: -run.downtime_s[subject])
    ordered.sort(key=lambda subject: -run.count_hosts(subject, classifier))
    importance = Importance(classifier, Applications(classifier))
    return sorted(ordered, key=lambda subject: importance.of(ObjectRef(*run.vertex(subject))).importance_class)
