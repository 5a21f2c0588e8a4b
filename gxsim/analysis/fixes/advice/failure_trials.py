"""The question of the commands that fail or drain nodes, for ``try_fix``. Start with ``FailureTrials``.

A rollout may move pods off the node that failed, and a fix must not get credit for that. So the node or zone on which
the victim then depends most fails too. Of a sweep, only such failures are repeated.
"""

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import replace
from functools import cache, cached_property, partial
from math import inf
from typing import NamedTuple

from msgspec import Struct

from gxsim.analysis.base.fix_table import Effort, Fix, Measure
from gxsim.analysis.base.result import tables_by_name
from gxsim.analysis.base.runs.failures import Failure, fail_nodes, zone_failures
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.impact import IMPACTS, Impact, impacts_table, is_route
from gxsim.analysis.failures.outage.roles import affects_only_reads
from gxsim.analysis.failures.targets.applications import Applications
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.risk_records import list_keys
from gxsim.analysis.failures.targets.root_causes import ROOT_CAUSES, Harm, RootCause, focus_on_victim, root_causes_table
from gxsim.analysis.fixes.advice.candidate import TrialFinding
from gxsim.analysis.fixes.advice.fix_sentences import describe_downtime
from gxsim.analysis.fixes.advice.question import ChangedCluster, Question, TrialReply
from gxsim.analysis.fixes.remediation.causes import Unavailability, find_worst_failure
from gxsim.kube.kubelet.pod_timing import PodLifecycles, is_unprobed
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.node import zone_of
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.graph import ENTRY, GROUP, SERVICE
from gxsim.util.sharing import SharedResults
from gxsim.util.units import approximate_duration

MAX_RUNS = 6  # of one trial, for the objects that share a block with its first
MAX_REPEATED_FAILURES = 3  # of one cause, if its fix changes the cluster and not its pods
DEPENDS_ON = "depends_on"  # the column that selects what clients suffer through a dependency
TIMED_HARMS = (Harm.OUTAGE, Harm.OVERLOAD)
_HOSTS = SharedResults[SimulationStart, dict[str, set[int]]]()


class EventOutcome(NamedTuple):
    """The outcome of one event: its *impacts*, how they are *judged*, and the *verdict* of the command."""

    judged: Assessment
    impacts: Sequence[Impact]
    verdict: Verdict


class AskedEvent(Struct, frozen=True):
    """The failure, drain or Scenario that the user has asked about.

    Attributes
    ----------
    outcome, repeat
        What it does, and the function that simulates it in another cluster.
    nodes
        Those that fail or are drained in it, unless that is so for none or for each in turn.
    move
        Simulates it on another node. By default that node fails.
    can_show
        Tells whether *repeat* would show an impact. By default it shows all.
    """

    outcome: EventOutcome
    repeat: Callable[[SimulationStart], EventOutcome]
    nodes: Unavailability | None = None
    move: Callable[[SimulationStart, Failure], Sequence[Impact]] | None = None
    can_show: Callable[[Impact], bool] | None = None


class _Watch(NamedTuple):
    """The names of the *victims* of a finding, and of the *roots* in which their harm begins.

    The nodes of the *placed* ones decide which failure is repeated.
    """

    victims: frozenset[str]
    roots: frozenset[str]
    placed: frozenset[str]
    lead: Impact
    failures: tuple[tuple[str, ...], ...]  # the names of the nodes that fail together, worst first
    is_zonal: bool
    hits_victims: bool  # False if they only depend on something on those nodes, such as a copy of their volume
    is_drained: bool  # the harm is that of an upgrade, in a sweep
    pod_order: int | None  # the scheduling order that showed it, unless that is the first
    bystanders: frozenset[str] = frozenset()  # victims only because a migration has created them


class FailureTrials:
    """Measures the harm in *assessment* again in a changed cluster.

    *start* is the unchanged one, and *sweep* has its failures. Without an *event*, *assessment* judges a sweep.
    Then *drain_all* returns the impacts of an upgrade, if the fixes for its drains are to be tried too.
    A fix that only helps clients is tried only if the result *has_impacts* as a table, which can show that gain.
    """

    def __init__(
        self,
        assessment: Assessment,
        start: SimulationStart,
        sweep: FailureSweep | None = None,
        event: AskedEvent | None = None,
        drain_all: Callable[[FailureSweep], Sequence[Impact]] | None = None,
        *,
        has_impacts: bool = True,
    ):
        self.assessment, self.start, self.event, self._drain_all = assessment, start, event, drain_all
        self.sweep = sweep or FailureSweep(start, tolerance=assessment.judge.suite.error_tolerance)
        self._has_impacts = has_impacts
        self._watches: dict[Measure, _Watch] = {}
        self._readers: dict[Measure, Callable[[FailureSweep], float]] = {}
        self._values: dict[Measure, float] = {}  # of the readers, in the unchanged cluster

    @cached_property
    def question(self) -> Question:
        """The question of a command that has no other findings."""
        reply = TrialReply(tables_by_name(root_causes_table(self.assessment.root_causes)), measured=self._values)
        reply = _as_reply(self.event.outcome) if self.event else reply
        return Question(self.start.case, reply, self._ask, start=self.start, sweep=self.sweep, can_advise=True)

    def build_finding(
        self, subjects: Sequence[str], troubles: Sequence[RootCause | Impact], candidates: Sequence[Fix]
    ) -> TrialFinding:
        """Return the finding of a block with these *troubles*. It has no measure if no run can bring back the first."""
        # Once a primary and its read replica are one workload, the row of their root cause would mix up both.
        merges_workloads = any(item.effort is Effort.MIGRATION and len(item.workloads) > 1 for item in candidates)
        measures = [self._watch(trouble, by_service=merges_workloads and len(troubles) == 1) for trouble in troubles]
        if measures[0] and (clients := candidates[0].terms.spared_clients):
            measures = [self._watch_clients(troubles[0], measures[0], clients) if self._has_impacts else None]
        if not measures[0]:
            return TrialFinding(tuple(subjects), (), candidates)
        describe_gain = partial(self._describe_gain, measures[0])
        return TrialFinding(tuple(subjects), tuple(dict.fromkeys(filter(None, measures))), candidates, describe_gain)

    def track(self, measure: Measure, value: float, read: Callable[[FailureSweep], float]) -> Measure:
        """Let the trials of a sweep *read* a *measure* that belongs to no root cause, and has this *value* now."""
        self._values[measure], self._readers[measure] = value, read
        return measure

    def _watch(self, trouble: RootCause | Impact, *, by_service: bool) -> Measure | None:
        measure = self._choose_measure(trouble, by_service=by_service)
        judge, state = self.assessment.judge, self.start.state
        if measure is None or state.cluster.has_placeholder_nodes:
            return None
        if isinstance(trouble, Impact):
            impacts, origins, is_indirect = [trouble], [], False
        else:
            suffered = focus_on_victim(judge, trouble)
            impacts, origins = [item.impact for item in (*suffered.own, *trouble.own)], [trouble.object]
            is_indirect = suffered.object != trouble.object
        if self.event and self.event.can_show and not self.event.can_show(impacts[0]):
            return None
        victims = list_keys(judge, [*origins, *(impact.object for impact in impacts)])
        roots = victims | {str(impact.root_object) for impact in impacts}
        failures = self._list_failures(trouble)
        placed = list_keys(judge, origins) if is_indirect else victims  # a client's own node is another cause
        hits_victims = bool(failures) and not _find_hosts(self.start, placed).isdisjoint(failures[0].nodes)
        names = tuple(tuple(map(state.node_name, failure.nodes)) for failure in failures)
        is_zonal = bool(failures) and failures[0].is_zonal
        shown = self.sweep.simulated.get(fail_nodes(state, failures[0].nodes)) if failures else None
        self._watches[measure] = _Watch(
            victims,
            roots,
            placed,
            impacts[0],
            names,
            is_zonal,
            hits_victims,
            is_drained=self._is_drained(trouble),
            pod_order=shown.pod_order if shown else None,
        )
        return measure

    def _watch_clients(self, cause: RootCause | Impact, own: Measure, clients: Collection[str]) -> Measure | None:
        """Measure the downtime that *cause*, which has the measure *own*, gives the workloads *clients*."""
        judge, watch = self.assessment.judge, self._watches[own]
        dependants = [item.impact for item in cause.dependants] if isinstance(cause, RootCause) else []
        timed = [impact for impact in dependants if impact.is_downtime and impact.downtime_s and impact.dependency]
        spared = [impact for impact in timed if not list_keys(judge, [impact.object]).isdisjoint(clients)]
        if not spared:
            return None
        lead = max(spared, key=lambda impact: (impact.is_certain, impact.downtime_s))
        measure = Measure(IMPACTS.name, "downtime_s", (("object", lead.name), (DEPENDS_ON, str(lead.dependency))))
        victims = list_keys(judge, (impact.object for impact in spared))
        roots = watch.roots | {str(impact.dependency) for impact in spared}
        self._watches[measure] = watch._replace(victims=victims, roots=roots, lead=lead)
        self._values[measure] = lead.downtime_s or 0.0
        return measure

    def _choose_measure(self, trouble: RootCause | Impact, *, by_service: bool) -> Measure | None:
        if isinstance(trouble, Impact):
            where = ("object", trouble.name), ("effect", trouble.effect.value)
            return Measure(IMPACTS.name, "", where) if self.event else None
        where = ("object", str(trouble.object)), ("harm", str(trouble.harm))
        is_repeatable = trouble.harm is Harm.DOWN_NOW or (trouble.failed and not trouble.lead.impact.recovery)
        if not (self.event or is_repeatable or self._is_drained(trouble)):
            return None
        lead = trouble.lead.impact
        if by_service and self.event and lead.is_down and not lead.dependency:
            # Without the effect, this would also select the risk that the new store runs from another cause, like DNS.
            service = ("object", lead.name), ("kind", lead.object.kind), ("effect", lead.effect.value)
            return Measure(IMPACTS.name, "downtime_s", service)
        failure = () if self.event else (("failure", str(trouble.failure or "")),)
        if trouble.harm not in TIMED_HARMS:
            return Measure(ROOT_CAUSES.name, "", (*where, *failure))
        return Measure(ROOT_CAUSES.name, "downtime_s", (*where, *failure)) if trouble.lead.downtime_s else None

    def _is_drained(self, trouble: RootCause | Impact) -> bool:
        return bool(self._drain_all) and isinstance(trouble, RootCause) and trouble.failure is Disruption.DRAIN

    def _list_failures(self, trouble: RootCause | Impact) -> list[Unavailability]:
        if self.event or isinstance(trouble, Impact):
            return [self.event.nodes] if self.event and self.event.nodes and self.event.nodes.nodes else []
        names = trouble.failed[:MAX_REPEATED_FAILURES] if trouble.harm is not Harm.DOWN_NOW else ()
        failures = (find_worst_failure(self.start.state, replace(trouble, failed=(name,))) for name in names)
        return [failure for failure in failures if failure.nodes]

    def _ask(self, changed: ChangedCluster) -> TrialReply:
        if self.event is None:
            return TrialReply({}, measured=self.measure(changed))
        outcome = self.event.repeat(changed.start)
        reply, measured = _as_reply(outcome), dict[Measure, float | None]()
        for measure, watch in self._list_watches(changed, changed.sweep):
            values = [reply.read(measure), _read(outcome.impacts, watch, measure)]
            if elsewhere := self._find_other_place(changed, watch):
                move = self.event.move
                impacts = move(changed.start, elsewhere) if move else changed.sweep.evaluate(elsewhere).impacts
                values.append(_read(impacts, watch, measure))
            measured[measure] = _find_worst(values)
        return replace(reply, measured=measured)

    def measure(self, changed: ChangedCluster) -> dict[Measure, float | None]:
        """Repeat the worst failures of those findings of *changed* that were built here, and return their measures."""
        sweep, measured = changed.sweep, dict[Measure, float | None]()
        in_order, drain_all = cache(sweep.in_order), cache(lambda: self._drain_all(sweep) if self._drain_all else ())
        leading = {finding.measures[0] for finding in changed.findings}
        runs: dict[FailureSweep, set[Failure]] = {sweep: set(sweep.simulated)}
        repeated: list[tuple[Measure, _Watch, FailureSweep, list[Failure]]] = []
        for measure, watch in sorted(self._list_watches(changed, sweep), key=lambda item: item[0] not in leading):
            down = _list_down(sweep, watch)
            if watch.is_drained:
                measured[measure] = _read(drain_all(), watch, measure)
            elif not watch.failures:  # it is down without any
                measured[measure] = float(bool(down) or _is_unready(changed.start.state, watch.victims))
            elif down - _list_down(self.sweep, watch):
                measured[measure] = inf  # a failure adds no outage to one that the fix itself has caused
            else:
                failures = _choose_failures(sweep, watch, runs[sweep])
                is_free = watch.pod_order is None and runs[sweep].issuperset(failures)
                if measure in leading or is_free or len(runs[sweep].union(failures)) <= MAX_RUNS:
                    ordered = sweep if watch.pod_order is None else in_order(watch.pod_order)
                    runs.setdefault(ordered, set()).update(failures)
                    repeated.append((measure, watch, ordered, failures))
        for ordered, planned in runs.items():
            ordered.evaluate_all(sorted(planned))
        for measure, watch, ordered, failures in repeated:
            measured[measure] = _find_worst(
                [_read(ordered.evaluate(item).impacts, watch, measure) for item in failures]
            )
        tracked = (measure for finding in changed.findings for measure in finding.measures if measure in self._readers)
        return measured | {measure: self._readers[measure](sweep) for measure in tracked}

    def measure_new_stores(self, changed: ChangedCluster, sweep: FailureSweep) -> dict[Measure, float | None]:
        """Return the measures of the migrations in *changed*, after the worst failure of a node of each new store.

        A command that judges all failures of *sweep* again needs these, because it would miss a store with a new name.
        """
        measured = dict[Measure, float | None]()
        for measure, watch in self._list_watches(changed, sweep):
            if watch.bystanders and watch.failures:
                hosts = sorted(_find_hosts(sweep.start, watch.placed))
                damages = [sweep.evaluate(fail_nodes(sweep.start.state, [node])) for node in hosts]
                values = [_read(damage.impacts, watch, measure) for damage in damages]
                measured[measure] = _find_worst(values) if values else None
        return measured

    def _list_watches(self, changed: ChangedCluster, sweep: FailureSweep) -> Iterable[tuple[Measure, _Watch]]:
        """Yield the measures to read in the *sweep* of *changed*. A migration is measured on its new store as well."""
        for finding in changed.findings:
            tried = [item for item in finding.candidates if item.changes and set(item.changes) <= set(changed.changes)]
            replaced = {key for item in tried if item.effort is Effort.MIGRATION for key in item.workloads}
            new = self._list_new_objects(sweep, replaced) if replaced else set()
            moves_pods = any(item.workloads for item in tried)
            for measure in filter(self._watches.__contains__, finding.measures):
                watch = self._watches[measure]
                if measure == finding.measures[0]:
                    others = frozenset(new) - watch.victims
                    victims, roots, placed = watch.victims | others, watch.roots | others, watch.placed | replaced
                    watch = watch._replace(victims=victims, roots=roots, placed=placed, bystanders=others)
                yield measure, watch._replace(failures=watch.failures[:1]) if moves_pods else watch

    def _list_new_objects(self, sweep: FailureSweep, workloads: set[str]) -> set[str]:
        """Name the Services and quorums of *workloads* that only the changed cluster of *sweep* has."""
        applications = Applications(sweep.classifier)
        new = sweep.classifier.graph.vertices.keys() - self.sweep.classifier.graph.vertices.keys()
        return {
            vertex.key
            for vertex in new
            if any(workload.key in workloads for workload in applications.workloads(ObjectRef(*vertex)))
        }

    def _find_other_place(self, changed: ChangedCluster, watch: _Watch) -> Failure | None:
        """Return the node or zone on which the victims now depend most, unless the event has hit it."""
        if not watch.hits_victims:
            return None
        state, hit = changed.start.state, set(watch.failures[0])
        if set(map(state.node_name, _find_hosts(changed.start, watch.placed))) <= hit:
            return None
        failure = _choose_failures(changed.sweep, watch, changed.sweep.simulated)[0]
        return None if hit.issuperset(map(state.node_name, failure.nodes)) else failure

    def _describe_gain(self, measure: Measure, before: float, after: float) -> str:
        watch = self._watches[measure]
        if not measure.column:
            return _describe_end(watch.lead)
        if watch.lead.effect is Effect.OVERLOADED:
            return f"shortens the overload to {approximate_duration(after)}" if after else "ends the overload"
        gain = describe_downtime(before, after, self._describe_remaining_errors(watch))
        return f"{gain} for these clients" if DEPENDS_ON in dict(measure.where) else gain

    def _describe_remaining_errors(self, watch: _Watch) -> str:
        """Say what clients still notice once a fix has ended the outage."""
        if watch.lead.object.kind != SERVICE and not is_route(watch.lead):
            return "none"
        is_drain = Disruption.DRAIN in self.assessment.kinds and self.event is not None
        if watch.failures and not is_drain:  # the pods of a failed node get connections until it is NotReady
            return "brief errors" if watch.hits_victims else "none"
        model, workloads = self.start.case.model, self.start.case.cluster.workloads
        lifecycles = PodLifecycles(model.kubelet, model.pod_timings)
        if any(is_unprobed(lifecycles, workload.template) for workload in workloads if workload.key in watch.victims):
            return "none, if it also gets a readiness probe"
        return "none"


def _as_reply(outcome: EventOutcome) -> TrialReply:
    tables = tables_by_name(root_causes_table(outcome.judged.root_causes), impacts_table(outcome.impacts))
    return TrialReply(tables, outcome.verdict, outcome.impacts)


def _describe_end(impact: Impact) -> str:
    if impact.verdict is Verdict.BLOCKED or impact.effect is Effect.DELETED_BY_FORCE:
        return "that unblocks the drain"
    if impact.is_preexisting:
        return "its pods then run"
    return "no pod is then missing" if impact.missing_pods else "that ends this risk"


def _find_worst(values: Sequence[float | None]) -> float | None:
    return None if None in values else max(filter(None, values), default=0.0)


def _read(impacts: Iterable[Impact], watch: _Watch, measure: Measure) -> float | None:
    """Return the downtime of the victims among *impacts*, or whether they still have their harm. None is undecided."""
    if not measure.column:
        same = (impact for impact in impacts if impact.effect is watch.lead.effect and impact.is_harm)
        return float(any(impact.name in watch.victims - watch.bystanders for impact in same))
    own = _select_own(impacts, watch)
    if any(impact.is_undecided_failover or (impact.downtime_s is None and impact.is_harm) for impact in own):
        return None
    return max((impact.downtime_s or 0.0 for impact in own), default=0.0)


def _select_own(impacts: Iterable[Impact], watch: _Watch) -> list[Impact]:
    """Select the downtime of the victims, except what another root cause adds. That gets its own fix."""
    own = []
    for impact in impacts:
        if not impact.is_downtime or impact.is_preexisting or impact.name not in watch.victims:
            continue
        if impact.name in watch.bystanders and affects_only_reads(impact):  # a read replica is a cause of its own
            continue
        is_quorum = impact.root_object.kind == GROUP  # the fix may have made the victim a member of one
        # The errors of users are one series, named after its longest cause. Those of stale DNS caches may hide in it.
        may_hide_own = impact.object.kind == ENTRY and impact.effect is Effect.CONNECTIONS_FAIL
        if str(impact.root_object) in watch.roots or is_quorum or (may_hide_own and not impact.is_permanent):
            own.append(impact)
        elif impact.own_part:
            own.append(impact.own_part)
    return own


def _find_hosts(start: SimulationStart, workloads: Collection[str]) -> set[int]:
    hosts = _HOSTS.get(start, (), partial(_index_hosts, start.state))
    return {node for key in workloads for node in hosts.get(key, ())}


def _index_hosts(state: ClusterState) -> dict[str, set[int]]:
    """Return the rows of the nodes that hold pods of each workload, by its key."""
    hosts: dict[str, set[int]] = {}
    for pod in state.bound_pods().tolist():
        hosts.setdefault(pod_workload_key(state, pod), set()).add(int(state.pod_node[pod]))
    return hosts


def _is_unready(state: ClusterState, workloads: Collection[str]) -> bool:
    """Return True unless one of *workloads* has a Ready pod."""
    pods = state.bound_pods().tolist()
    return not any(state.pod_ready[pod] and pod_workload_key(state, pod) in workloads for pod in pods)


def _list_down(sweep: FailureSweep, watch: _Watch) -> set[str]:
    """Name the victims that are down without any failure."""
    outages = sweep.observed_baseline.outages
    return {outage.name for outage in outages if outage.is_certain and outage.is_permanent} & watch.victims


def _choose_failures(sweep: FailureSweep, watch: _Watch, planned: Collection[Failure]) -> list[Failure]:
    """Return the failure that the graph shows to be worst for the victims, and then the others of *watch*.

    Of equally bad ones, a failure that is *planned* anyway saves a run.
    """
    state = sweep.start.state
    originals = [state.node_index[nodes[0]] for nodes in watch.failures]
    hosts = _find_hosts(sweep.start, watch.placed) if watch.hits_victims else set()
    hit = {state.node_index[name] for name in watch.failures[0]}
    rows = sorted(hosts or originals[:1], key=lambda row: (row not in hit, row))
    zones = (
        {failure.name: failure for failure in zone_failures(state, include_only_zone=True)} if watch.is_zonal else {}
    )

    def fail(row: int) -> Failure:
        return zones.get(zone_of(state.nodes[row])) or fail_nodes(state, [row])

    def rank(failure: Failure) -> tuple[bool, bool, bool, bool]:
        harm = _select_own(sweep.predict(failure).impacts, watch)
        is_hit = not hit.isdisjoint(failure.nodes)
        return any(impact.is_down for impact in harm), bool(harm), failure in planned, is_hit

    failures = list(dict.fromkeys(map(fail, rows)))
    worst = max(failures, key=rank) if failures[1:] else failures[0]
    return list(dict.fromkeys([worst, *map(fail, originals[1:])]))
