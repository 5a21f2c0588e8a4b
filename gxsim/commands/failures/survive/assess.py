"""Assess a cluster under a suite. ``survive`` shows the result, and ``diff`` and ``whatif`` compare two of them."""

import math
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from itertools import chain
from typing import NamedTuple

from msgspec import structs

from gxsim.analysis.base.arguments import check_namespace, unknown_label_error
from gxsim.analysis.base.owner_labels import owners_by_label
from gxsim.analysis.base.runs.failures import (
    MAX_WARM_UP_S,
    Failure,
    FailureKind,
    fail_nodes,
    find_region_label,
    list_failure_domains,
    spot_failures,
)
from gxsim.analysis.base.runs.parallel import keep_workers
from gxsim.analysis.base.runs.runner import SimulationStart, reuse_start
from gxsim.analysis.base.runs.work_budget import DEFAULT_WORK, NOTICEABLE_WORK, SWEEP_WORK, WorkBudget
from gxsim.analysis.base.state.unready_pods import explain_unready
from gxsim.analysis.failures.outage.damage import ONE_NODE, SPOT_POOLS, ZONES, Damage, EvaluationMethod, size_label
from gxsim.analysis.failures.outage.dead_ends import find_dead_ends, find_unseen_backends
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.impact import HOST, Impact, is_behind_proxy, object_ref
from gxsim.analysis.failures.outage.ongoing_outages import find_down_workloads, find_ongoing_outages
from gxsim.analysis.failures.outage.overloads import with_process_gap
from gxsim.analysis.failures.outage.service_impact import scored_services
from gxsim.analysis.failures.targets.assessment import Assessment, judge_damages, judge_disks, judge_orders, needs_run
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.luck import find_luck
from gxsim.analysis.failures.targets.quorum_warnings import find_quorum_warnings, is_accepted
from gxsim.analysis.failures.targets.root_causes import JudgedFailure
from gxsim.analysis.failures.targets.stakes import rank_failures
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fit.placement.blocker_labels import describe_blockers
from gxsim.analysis.fit.placement.place import no_node_error
from gxsim.analysis.fit.placement.restart_tables import (
    build_not_restartable_table,
    find_irreplaceable_workloads,
)
from gxsim.analysis.fixes.advice.lazy_fixes import LazyFixes
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.fixes.remediation.causes import find_fit_error
from gxsim.analysis.inputs.case import with_settled_hpas
from gxsim.analysis.inputs.gaps.assumed_cluster import with_nodes_assumed
from gxsim.analysis.inputs.gaps.external_controllers import workloads_on_nodes
from gxsim.analysis.inputs.input_summary import InputSummary, SingleRun, get_summary
from gxsim.analysis.inputs.missing_kinds import add_missing_kind_notes
from gxsim.commands.failures.survive.damage_search import DamageSearch
from gxsim.commands.failures.survive.drift import SourceDrift, find_source_drift
from gxsim.commands.failures.survive.fixes import find_survival_fixes
from gxsim.commands.failures.survive.measures import measure_failure
from gxsim.commands.failures.survive.planning import HORIZON_S, LazyPlan
from gxsim.commands.failures.survive.result import (
    FAILING_BEFORE,
    IGNORES_REPAIR,
    NEW_NODES_BY_LOSS,
    POOL_REFUSALS_BY_LOSS,
    SELECTS_NO_POD,
    SURVIVAL,
    ZONE_LABELS,
    FailingBeforeRow,
    FailureNewNodeRow,
    FailurePoolRefusalRow,
    Survival,
    SurvivalRow,
)
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state import ClusterState
from gxsim.kube.state.selection import find_unresolved_target_ports
from gxsim.kube.state.usage import usage_coverage
from gxsim.loader.case import Case
from gxsim.loader.files.problems import raise_if_any_left_out
from gxsim.model.base.notes import Action
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.denied_dependencies import find_initial_denials
from gxsim.simulation.dependencies.graph import GROUP, SERVICE, service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage, OutageKind
from gxsim.simulation.dependencies.propagation import FAILS, find_down_by_policy
from gxsim.simulation.dependencies.quorum_stores import quorum_tolerance
from gxsim.simulation.dependencies.root_cause import RootCauseFinder
from gxsim.simulation.reasons import Reason, ReasonCode, brief_text
from gxsim.simulation.results.node_pools import NEW_NODES, POOL_REFUSALS
from gxsim.simulation.results.scope import is_in_scope
from gxsim.util.kernels.intervals import at
from gxsim.util.units import counted
lazy from gxsim.analysis.questions.drain.targets import judge_upgrade

SELF_EXPLAINING = (ReasonCode.BACKEND_SCALED_TO_ZERO, ReasonCode.TERMINATING_AT_START)  # of a Service that is down
WARM_UP_S = MAX_WARM_UP_S  # time for starting pods to become ready before a Service counts as down
MIN_LISTED_SETS = 64  # of the sets that remove the most capacity, if there are too many to screen each
NodeSelection = Callable[[DamageSearch, Judge, Sequence[Failure]], list[Failure]]


@dataclass(frozen=True, slots=True, kw_only=True)
class AssessOptions:
    """The options of ``assess``. The defaults cover the failures that decide the verdict.

    The fields are the arguments of ``survive``. With ``drops_unmatched_targets``, a target that matches nothing is left
    out of the suite instead of being an error. ``select_nodes`` returns the node failures to assess; by default all.
    With ``has_estimates``, every outage gets a downtime. It may be an estimate, which is too coarse to compare.
    ``is_brief`` is the argument ``brief``, and ``needs_plan`` is ``with_plan``.
    """

    sizes: Sequence[int] = (1,)
    label: str = ""
    with_zones: bool = False
    horizon_s: float = HORIZON_S
    duration_s: float | None = None
    most: int = 0
    owner_label: str = ""
    namespace: str = ""
    changes: str | Sequence[str] = ()
    has_advice: bool = False
    advise: bool | None = None  # as for ``LazyFixes``
    has_plan: bool = False
    needs_plan: bool = False
    has_drift: bool = False
    has_estimates: bool = False
    is_brief: bool = False
    drops_unmatched_targets: bool = False
    select_nodes: NodeSelection | None = None
    progress: Callable[[int, int], None] | None = None
    after_singles: Callable[[Survival], None] | None = None
    on_verdict: Callable[[Survival], None] | None = None


class AssessedCluster(NamedTuple):
    """The result of ``assess``, and the *search* that holds its runs and what is left of its budget."""

    survival: Survival
    search: DamageSearch


def assess(case: Case, suite: Suite, options: AssessOptions, sweep: FailureSweep | None = None) -> AssessedCluster:
    """Place the pods of *case*, evaluate its failures, and judge them under *suite*.

    Whatever should decide ``survive``, ``diff`` and ``whatif`` alike belongs in ``survival.assessment``. Raises
    ScenarioError if the input has no node, or lacks the namespace, a label or the object of a target.
    Pass the *sweep* that ``create_sweep`` returns for the same arguments to reuse its runs.
    """
    sweep = sweep or create_sweep(case, suite, options)
    judge = _create_judge(suite, sweep, options)
    budget = WorkBudget(SWEEP_WORK, spent=sum(map(sweep.estimate_work, sweep.simulated)))
    search = DamageSearch(sweep, budget, judge.importance)
    if sweep.start.case.cluster.has_placeholder_nodes:
        # Each pod's ``nodeName`` shows what a node takes down. Recovery depends on the missing Nodes.
        failures = [fail_nodes(sweep.start.state, (node,)) for node in range(len(sweep.start.state.nodes))]
        survival = _describe_baseline(sweep, judge, options.owner_label)
        survival = replace(survival, possible={ONE_NODE: len(failures)}, lacks_nodes=True)
        survival = _with_damages(survival, sweep, search.damages(failures))
    else:
        survival = _simulate_failures(search, judge, options)
    find_fixes = partial(find_survival_fixes, survival, sweep, is_brief=options.is_brief)
    fixes = LazyFixes(keep_workers(find_fixes), options.needs_plan or options.advise)
    planning = LazyPlan(sweep, suite, fixes) if options.has_plan and not survival.lacks_nodes else None
    return AssessedCluster(replace(survival, lazy_fixes=fixes, planning=planning), search)


def create_sweep(case: Case, suite: Suite, options: AssessOptions, given: object = None) -> FailureSweep:
    """Place the pods of *case*, and return the evaluator of its failures. Raises ScenarioError.

    For *given*, see ``reuse_start``.
    """
    namespace = options.namespace
    case = with_settled_hpas(with_nodes_assumed(case))
    if options.changes and case.cluster.nodes:
        case = apply_changes(case, {"changes": options.changes}, namespace=namespace)
    start = reuse_start(case, given)
    if not start.state.nodes:
        raise_if_any_left_out(note for note in case.notes if note.gap)  # no nodes are assumed without a workload
        if any(note.is_file_gap for note in case.notes):
            raise ScenarioError("survive", "the files that could be read have no workload")
        raise no_node_error(case, "survive")
    check_namespace(case, namespace)
    return FailureSweep(
        start,
        duration_s=None if suite.has_targets else options.duration_s,
        horizon_s=options.horizon_s,
        warm_up_s=min(WARM_UP_S, options.horizon_s / 2),
        tolerance=suite.error_tolerance,
        namespace=namespace,
        measure=measure_failure,
        progress=options.progress,
    )


def _create_judge(suite: Suite, sweep: FailureSweep, options: AssessOptions) -> Judge:
    judge = Judge(suite, sweep.classifier)
    if not options.drops_unmatched_targets:
        judge.check_targets()
    elif unmatched := judge.unmatched_targets():
        judge = Judge(suite.without(unmatched), sweep.classifier)
    return judge


def _simulate_failures(search: DamageSearch, judge: Judge, options: AssessOptions) -> Survival:
    sweep, suite, namespace = search.sweep, judge.suite, options.namespace
    start, state = sweep.start, sweep.start.state
    with_zones = options.with_zones or suite.asks_about(Disruption.ZONE)
    domains, warnings = list_domains(start, options.label, with_zones=with_zones)
    if options.duration_s is not None and sweep.duration_s is None:
        warnings = (*warnings, IGNORES_REPAIR)
    if spot := spot_failures(state):
        domains[SPOT_POOLS] = spot
    if len(state.nodes) == 1:
        warnings = (*warnings, "the cluster has only one node, so its failure takes down everything")
    possible = {size_label(size): math.comb(len(state.nodes), size) for size in options.sizes}
    survival = _describe_baseline(sweep, judge, options.owner_label)
    critical_domains = find_quorum_warnings(sweep, judge, options.label)
    survival = replace(
        survival,
        possible=possible | {kind: len(failures) for kind, failures in domains.items()},
        warnings=warnings,
        region_label=options.label,
        quorum_warnings=tuple(warning for warning in critical_domains if not is_accepted(warning, judge)),
        duration_s=sweep.duration_s,
        horizon_s=options.horizon_s,
        drains=judge_upgrade(start.case, judge, namespace) if suite.asks_about(Disruption.DRAIN) else None,
        drift=find_source_drift(start, namespace) if options.has_drift else SourceDrift(),
    )
    return _Stages(survival, search, domains, options).run()


class _Stages:
    """Simulate the failures of *survival* in the order of their use: verdict, zones, other nodes, pairs.

    *domains* lists the failures by kind that are not those of nodes.
    With ``options.most``, that many failures of each size are simulated, whatever the budget.
    """

    def __init__(
        self, survival: Survival, search: DamageSearch, domains: Mapping[str, Sequence[Failure]], options: AssessOptions
    ):
        self._options, self._on_verdict, sizes = options, options.on_verdict, options.sizes
        self._survival, self._search, self._most = survival, search, options.most
        self._nodes, self._larger_sizes = search.sweep.node_sets(1) if 1 in sizes else [], sorted(set(sizes) - {1})
        self._areas = list(chain(*domains.values()))

    def run(self) -> Survival:
        """Return the complete result."""
        search, options, nodes, areas = self._search, self._options, self._nodes, self._areas
        self._announce_error(nodes, areas)
        self._survival = _with_restart_checks(self._survival, search.sweep)
        if options.select_nodes:
            nodes = self._nodes = options.select_nodes(search, self._survival.judge, nodes)
        singles = self._decide_on_nodes()
        if options.is_brief and singles.verdict.is_error:
            self._sets = []  # the single failures need their fixes first
        if options.after_singles and nodes and (areas or self._sets):
            options.after_singles(singles)
        if self._on_verdict and singles.verdict.is_error and self._is_noticeable(areas, *self._sets):
            self._on_verdict(singles)
            self._on_verdict = None

        if options.has_advice and singles.single_points():
            search.budget.reserve(DEFAULT_WORK)  # for the trials of fixes
        search.simulate(areas, "zone failures")
        if not self._most:
            if options.has_estimates:
                search.time_outages(nodes, is_brief=options.is_brief)
                search.simulate_unproven(nodes)
            search.simulate_other_nodes(nodes, decides_verdict=False)
        if self._on_verdict and self._is_noticeable(*self._sets):
            self._on_verdict(self._result(nodes, areas))
        for sets in self._sets:
            if self._most:
                self._force(sets, "failures of several nodes")
            else:
                search.simulate_sets(sets, are_printed=not singles.single_points())
        return self._result(nodes, *self._sets, areas)

    def _announce_error(self, *remaining: Sequence[Failure]) -> None:
        """Report the verdict if the node failures already make it an error, and the *remaining* ones take long."""
        if self._on_verdict and self._is_noticeable(*remaining):
            so_far = _with_damages(self._survival, self._search.sweep, self._search.quick_damages(self._nodes))
            if so_far.verdict.is_error:
                self._on_verdict(so_far)
                self._on_verdict = None

    @cached_property
    def _sets(self) -> list[list[Failure]]:
        """The failures of several nodes, by size."""
        listed = (self._search.sweep.node_sets(size, self._most or MIN_LISTED_SETS) for size in self._larger_sizes)
        return [failures for failures in listed if failures]

    def _decide_on_nodes(self) -> Survival:
        """Simulate the node failures that the table shows or the verdict needs, and return the result for nodes."""
        search, nodes = self._search, self._nodes
        if self._most:
            self._force(nodes, "node failures")
        else:
            is_awaited = self._on_verdict and self._is_noticeable(nodes, self._areas)
            announce = partial(self._announce_error, nodes, self._areas)
            if self._options.has_estimates:
                search.estimate_downtimes(nodes, self._survival.judge)
            rows = search.list_untimed(nodes) if self._options.is_brief else nodes  # only ``-v`` lists the nodes
            search.simulate_worst_nodes(rows, announce if is_awaited else None)
            if self._survival.judge.suite:
                self._announce_error(nodes)
                search.simulate_needed(nodes, partial(needs_run, self._survival.judge))
        singles = self._result(nodes)
        if not (self._most or singles.verdict.is_error):
            search.simulate_other_nodes(nodes, decides_verdict=True)
            singles = self._result(nodes)
        orders = search.compare_orders(nodes, singles.judge, is_decided=singles.verdict.is_error)
        self._survival = replace(
            self._survival,
            at_risk=orders.at_risk,
            uncompared=orders.uncompared,
            has_untried_orders=orders.is_cut_short,
        )
        if orders.worst or orders.uncompared:
            return self._result(nodes)
        return replace(singles, has_untried_orders=self._survival.has_untried_orders)

    def _force(self, failures: Sequence[Failure], subject: str) -> None:
        """Simulate the riskiest *failures* that the user asked for, on top of the budget."""
        selected = self._search.sweep.select(failures, self._most)
        self._search.budget.limit += self._search.estimate_work(selected)
        self._search.simulate(selected, subject)

    def _is_noticeable(self, *groups: Sequence[Failure]) -> bool:
        return self._search.estimate_work(chain(*groups)) >= NOTICEABLE_WORK

    def _result(self, *groups: Sequence[Failure]) -> Survival:
        return _with_damages(self._survival, self._search.sweep, self._search.damages(chain(*groups)))


def _describe_baseline(sweep: FailureSweep, judge: Judge, owner_label: str) -> Survival:
    """Return a result without failures that describes the cluster and what is down in it already."""
    case, state, baseline = sweep.start.case, sweep.start.state, sweep.baseline
    namespace = sweep.namespace
    summary = get_summary(sweep.start).with_node_failures(state, namespace)
    summary = summary.touching(Action.ROUTE, namespace=namespace).with_notes(judge.suite.notes_on_rollout_targets())
    owners = owners_by_label(case, state, baseline.graph, owner_label)
    everywhere = sweep.find_outages(baseline, include_preexisting=True)
    outages = [outage for outage in everywhere if is_in_scope(namespace, outage.vertex.kind, outage.name, case.model)]
    down = [outage for outage in outages if outage.start_s == sweep.begin_s]
    unstable = {outage.name for outage in outages if outage.kind == OutageKind.SERVICE}
    groups = tuple(quorum_tolerance(state, case.model))
    down_now = find_ongoing_outages(sweep, everywhere, summary)
    hosts = list(filter(is_behind_proxy, down_now.values()))
    unreachable = {host.object.name: brief_text(host.reason) for host in hosts}
    reported = {name: str(impact.reason) for name, impact in down_now.items() if impact.outage is None}
    for impact in find_dead_ends(sweep.classifier, namespace):
        name = impact.object.name if impact.object.kind == HOST else impact.name
        if name not in down_now:
            down_now[name], unreachable[name] = impact, brief_text(impact.reason)
    return Survival(
        assessment=Assessment(judge, (), lucky=find_luck(judge, namespace)),
        down_now=down_now,
        workloads_down_now=find_down_workloads(sweep, everywhere),
        matrix=SURVIVAL.build(()),
        asked={},
        possible={},
        start=sweep.start,
        beginning=summary,
        failing_before=FAILING_BEFORE.build(
            FailingBeforeRow(service=name, why=why, owner=owners.get((SERVICE, name), ""))
            for name, why in _explain_down_services(state, baseline, summary, down)
        ),
        down_before=dict(_explain_down_quorums(baseline, down)) | reported,
        unreachable=unreachable,
        recovery_s={outage.name: outage.downtime_s for outage in down}
        | {host.object.name: host.downtime_s or math.inf for host in hosts},
        anyway=tuple(dict.fromkeys(outage.name for outage in outages if outage.intervals[-1].from_s > sweep.begin_s)),
        services={name: name not in unstable for name in sorted(scored_services(baseline, namespace))},
        groups=tuple(name for name in groups if is_in_scope(namespace, GROUP, name, case.model)),
        namespace=namespace,
        usage=usage_coverage(state, case.model.usage, case.model.host_usage),
        nodes=tuple(node.name for node in state.nodes),
        has_services=any(namespace in ("", service.namespace) for service in state.cluster.services),
        owner_label=owner_label,
        owners=owners,
    )


def _with_restart_checks(survival: Survival, sweep: FailureSweep) -> Survival:
    """Return *survival* with the pods that could not be recreated."""
    case, state, namespace = sweep.start.case, sweep.start.state, survival.namespace
    return replace(
        survival,
        never_replaced=find_irreplaceable_workloads(case, state, sweep.restarts, namespace),
        not_restartable=build_not_restartable_table(case, state, sweep.restarts, namespace),
    )


def _explain_down_quorums(baseline: Health, down: Sequence[Outage]) -> Iterator[tuple[str, str]]:
    """Yield the name and cause of each quorum or control plane among the outages in *down*."""
    for outage in down:
        if outage.kind == OutageKind.QUORUM:
            links = baseline.intrinsic.voter_links.get(outage.vertex)
            if links and (denial := links.describe_denial(0.0)):
                yield outage.name, f"no quorum: {denial}"
                continue
            votes = baseline.intrinsic.votes(outage.vertex)
            up = int(at(votes.times_s, votes.up, outage.start_s))
            yield outage.name, f"no quorum: {up} of {votes.members} up" if up < votes.quorum else "no leader"
        elif outage.kind == OutageKind.CONTROL_PLANE:
            yield "control plane", "not available"


def _explain_down_services(
    state: ClusterState, baseline: Health, summary: InputSummary, down: Sequence[Outage]
) -> Iterator[tuple[str, str]]:
    """Yield the name and cause of each Service in *down*, those without endpoints first."""
    graph, causes = baseline.graph, RootCauseFinder(baseline)
    unready = {pod.key: why for pod in state.cluster.pods if not pod.ready and (why := explain_unready(state, pod))}
    pending = {row.workload: find_fit_error(row.why) for row in summary.pending.records()}
    rejected = {row.workload for row in summary.refused.records()}
    denials = {dependency.source.key: dependency.why for dependency in find_initial_denials(graph) if dependency.fails}
    denied, services = set(find_down_by_policy(graph)), {service.key: service for service in state.cluster.services}
    outages = (outage for outage in down if outage.kind == OutageKind.SERVICE)
    for outage in sorted(outages, key=lambda outage: (not outage.is_direct, outage.name)):
        name, workloads = outage.name, {vertex.key for vertex in graph.backends.get(outage.vertex, ())}
        if outage.vertex in denied and (callers := workloads & denials.keys()):
            yield name, denials[min(callers)]
        elif outage.vertex in denied and not outage.is_direct:
            yield name, "it depends on a Service that a NetworkPolicy breaks"
        elif not outage.is_direct:
            dependencies = (vertex for vertex in graph.serving_closure(outage.vertex) if vertex.kind == SERVICE)
            lacking = [vertex.key for vertex in dependencies if baseline.intrinsic(vertex).at(outage.start_s) == FAILS]
            yield name, f"it depends on {min(lacking)}, which is down" if lacking else "a dependency is down"
        elif waiting := workloads & pending.keys():
            error = pending[min(waiting)]
            yield name, ", ".join(filter(None, ["its pods are Pending", describe_blockers(error) if error else ""]))
        elif workloads & rejected:
            yield name, "admission rejects its pods"
        elif name in services and (ports := find_unresolved_target_ports(state, services[name])):
            yield name, f"its pods have no port named {' or '.join(ports)}"
        elif pods := unready.keys() & map(baseline.timeline.state.pod_key, baseline.intrinsic.pods(outage.vertex)):
            yield name, str(unready[min(pods)])
        elif (reason := causes.chain(outage.vertex, outage.start_s)[0].reason).code in SELF_EXPLAINING:
            yield name, str(reason)
        else:
            yield name, "none of its pods is Ready" if workloads else SELECTS_NO_POD


def _with_damages(survival: Survival, sweep: FailureSweep, damages: Sequence[Damage]) -> Survival:
    """Return *survival* with *damages* and the tables built from them."""
    simulated = Counter(damage.kind for damage in damages if damage.method == EvaluationMethod.SIMULATED)
    ranks, ranked = dict[Failure, int](), Counter[str]()
    for damage in rank_failures(survival.judge.importance, damages):
        ranked[damage.kind] += 1
        ranks[damage.failure] = ranked[damage.kind]
    kinds = list(survival.possible)
    by_rank = sorted(damages, key=lambda damage: (kinds.index(damage.kind), ranks[damage.failure]))
    has_outage = any(damage.causes for damage in damages)
    summary = survival.beginning.with_dependencies(sweep.baseline.graph, has_outage=has_outage)
    failed_nodes = {node for damage in damages for node in damage.failure.nodes}
    summary = summary.with_external_controllers(sweep.start.state, workloads_on_nodes(sweep.start.state, failed_nodes))
    if sweep.start.state.cluster.node_pools:
        new_nodes, refusals = _list_pool_rows(damages)
        summary = summary.with_pools(
            sweep.start.state.cluster, NEW_NODES.build(new_nodes), POOL_REFUSALS.build(refusals)
        )
        survival = replace(
            survival, new_nodes=NEW_NODES_BY_LOSS.build(new_nodes), pool_refusals=POOL_REFUSALS_BY_LOSS.build(refusals)
        )
    survival = replace(
        survival,
        asked={kind: simulated[kind] for kind in kinds},
        matrix=SURVIVAL.build(_build_row(survival, damage, ranks[damage.failure]) for damage in by_rank),
        damages=tuple(damages),
        beginning=add_missing_kind_notes(
            replace(summary, one_run=SingleRun(sweep.start.seed, "lose NODE") if has_outage and simulated else None),
            sweep.start.state,
            preempts=any(damage.has_preemption for damage in damages),
            interrupts=True,
        ),
    )
    return with_assessment(survival)


def _list_pool_rows(damages: Sequence[Damage]) -> tuple[list[FailureNewNodeRow], list[FailurePoolRefusalRow]]:
    """Return the rows of the tables ``new_nodes_by_loss`` and ``pool_refusals_by_loss``."""
    node_rows, refusal_rows = [], []
    for damage in damages:
        if not damage.pool_tables:
            continue
        new_nodes, refusals = damage.pool_tables
        for node in new_nodes.records():
            node_rows.append(FailureNewNodeRow(**structs.asdict(node), loss=damage.kind, lost=damage.label))
        for refusal in refusals.records():
            refusal_rows.append(FailurePoolRefusalRow(**structs.asdict(refusal), loss=damage.kind, lost=damage.label))
    return node_rows, refusal_rows


def _build_row(survival: Survival, damage: Damage, rank: int) -> SurvivalRow:
    """Build the row of the table ``survival``. A screened failure leaves most cells empty."""
    row = SurvivalRow(
        loss=damage.kind,
        lost=damage.label,
        services_may_fail=len(damage.may_fail),
        rank=rank,
        unsafe=bool(damage.down),
        failing_services=tuple(outage.name for outage in damage.services),
        failing_workloads=tuple(outage.name for outage in damage.workloads),
        owners=survival.owners_of(damage.outages),
        method=damage.method.value,
    )
    if damage.method == EvaluationMethod.SIMULATED:
        metrics = {name: damage.metrics[name] for name in row.__struct_fields__ if name in damage.metrics}
        return structs.replace(row, **metrics, pods_short=damage.pods_short)
    if damage.is_timed and (longest := max(damage.services, key=lambda outage: outage.observed_s, default=None)):
        row = structs.replace(row, longest_outage_s=longest.observed_s, longest_outage_service=longest.name)
    return structs.replace(
        row,
        quorum_lost=", ".join(outage.name for outage in damage.outages if outage.vertex.kind == GROUP),
        services_interrupted=len(damage.services) + len(survival.failing_before),
    )


def list_domains(
    start: SimulationStart, label: str, *, with_zones: bool
) -> tuple[dict[str, list[Failure]], tuple[str, ...]]:
    """Return the failures of zones, regions and declared domains by kind, and warnings about missing labels.

    *label* overrides the node label that defines regions. Raise ScenarioError if no node has it. A kind without
    failures gets a warning only if *label* asks for it, or if it is the first and no kind has any.
    """
    state, model, nodes = start.state, start.case.model, start.case.cluster.nodes
    known = {key for node in nodes for key in node.labels}
    if label and label not in known:
        raise unknown_label_error(Argument("label"), label, nodes)
    region_label = label or find_region_label(state, model)
    zone_label = next((key for key in ZONE_LABELS if key in known), label or ZONE_LABELS[0])
    labels = {FailureKind.ZONE: zone_label} if with_zones and zone_label != region_label else {}
    labels[FailureKind.REGION] = region_label
    domains = dict[str, list[Failure]]()
    for failure in list_failure_domains(state, model, region_label):
        if failure.kind in (*labels, FailureKind.DOMAIN):
            domains.setdefault(failure.kind.value, []).append(failure)
    relevant = [kind for kind in labels if kind in domains] or list(labels)[:1]
    if label:
        relevant.append(FailureKind.REGION)
    warnings = (_describe_label_gap(state, kind, key) for kind, key in labels.items() if kind in relevant)
    return domains, tuple(filter(None, warnings))


def _describe_label_gap(state: ClusterState, kind: FailureKind, key: str) -> str:
    """Return a warning if the label *key* has fewer than two values or some nodes lack it, and otherwise ""."""
    values = {node.labels[key] for node in state.nodes if key in node.labels}
    noun = FailureKind.ZONE if key in ZONE_LABELS else kind
    if not values:
        return f"no {noun} failure is simulated: no node has the label {key}"
    if len(values) == 1:
        return f"no {noun} failure is simulated: every node with the label {key} is in {values.pop()}"
    if unlabelled := sum(key not in node.labels for node in state.nodes):
        verb = "stays" if unlabelled == 1 else "stay"
        return f"{counted(unlabelled, 'node')} without the label {key} {verb} up in every {noun} failure"
    return ""


def with_assessment(survival: Survival) -> Survival:
    """Return *survival* with the judgement of its damages, and without the gaps that the suite accepts."""
    failures = tuple(_judge_failures(survival))
    assessment = Assessment(survival.judge, failures, survival.namespace, lucky=survival.assessment.lucky)
    assessment, summary = assessment.with_gaps(with_process_gap(survival.beginning, assessment.unsettled))
    return replace(survival, assessment=assessment, beginning=summary)


def _judge_failures(survival: Survival) -> Iterator[JudgedFailure]:
    judge, graph, node = survival.judge, survival.judge.classifier.graph, Disruption.NODE
    if survival.down_now:
        yield JudgedFailure("", node, judge.judge(survival.down_now.values(), node))
    if targeted := tuple(item for item in judge.judge(survival.workloads_down_now, node) if item.target):
        yield JudgedFailure("", node, targeted)
    unseen_backends = judge.judge(find_unseen_backends(judge.classifier, survival.namespace), node)
    if targeted := tuple(item for item in unseen_backends if item.target):
        yield JudgedFailure("", node, targeted)
    for name in survival.without_pods if judge.suite.relaxes else ():
        # Its pods may be outside the input, but a workload of the same name suggests a wrong selector.
        if graph.workloads_named(name) and not graph.backends.get(service_vertex(name)):
            unknown = Impact(object_ref(name, SERVICE), Effect.UNKNOWN_PLACEMENT, Reason(ReasonCode.SELECTS_NO_POD))
            yield JudgedFailure("", node, judge.judge([unknown], node))
    if survival.has_one_node or survival.lacks_nodes or ONE_NODE not in survival.possible:
        yield JudgedFailure("node failures, which are not simulated", node, (), is_incomplete=True)
    yield from judge_damages(judge, survival.damages)
    yield from judge_disks(judge, survival.namespace)
    yield from judge_orders(judge, survival.at_risk, survival.uncompared)
    if judge.suite.asks_about(Disruption.ZONE) and ZONES not in survival.possible:
        yield JudgedFailure("zone failures, which need nodes in several zones", Disruption.ZONE, (), is_incomplete=True)
    if survival.drains:
        yield survival.drains
