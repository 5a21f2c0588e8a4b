"""Count the additional pods, replicas or tenants that fit: now, at peak, and at N-1 and N-2.

If a failure takes down the control plane or a required webhook, nothing can be scheduled and the headroom is 0. The
worst of the other failures is reported beside it, because that is what a larger node would change.
"""

from __future__ import annotations  # so that users can read signatures without the imports for type checking

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import cast

import numpy as np

from gxsim.analysis.base.fix_table import Fix, defer_fixes
from gxsim.analysis.base.runs.work_budget import skipped_failure_notes
from gxsim.analysis.capacity.copies.free_capacity import (
    DEFAULT_SEARCH,
    SearchOptions,
    count_capacity,
    count_quota_capacity,
    plain_pod_template,
)
from gxsim.analysis.capacity.copies.requested_increment import (
    add_missing_storage_classes,
    build_pod_increment,
    build_replica_increment,
    build_tenant_increment,
    extract_tenant,
    load_increment_objects,
    median_pod,
    with_device_objects,
)
from gxsim.analysis.capacity.failure_cases import FailureCases, select_failure_cases
from gxsim.analysis.capacity.load.load_basis import MIN_COVERAGE, measure_coverage
from gxsim.analysis.capacity.load.load_result import LoadLimits
from gxsim.analysis.capacity.node_selection import selects_missing_label, without_unmatched_pods
from gxsim.analysis.capacity.peak import find_preempted_at_maxima, scale_to_peak
from gxsim.analysis.capacity.pending_pods import (
    PendingCounts,
    find_other_helped_pods,
    find_pending_after,
    list_pending_pods,
    name_workload,
    propose_for_pending,
    tabulate_pending,
)
from gxsim.analysis.capacity.raised_quotas import merge_limits, raise_rejecting_quotas
from gxsim.analysis.capacity.requests.request_advice import request_advice
from gxsim.analysis.capacity.sizing.sizer import size_for_node_failure
from gxsim.analysis.capacity.sizing.spare_nodes import is_ended_by_pools
from gxsim.analysis.capacity.spare_replicas import RedundancySaving, find_spare_workloads
from gxsim.analysis.fit.buying.trial_nodes import find_pods_waiting_for_nodes
from gxsim.analysis.fit.checker import reschedule_stranded_pods
from gxsim.analysis.fit.displaced_pods import find_stranded_pods
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.placement.devices import build_device_table
from gxsim.analysis.fit.placement.grouping import GroupKind, parse_grouping
from gxsim.analysis.fit.placement.increments import Increment, PodIncrement, ReplicaIncrement, Tenant
from gxsim.analysis.fit.placement.local_images import notes_on_images
from gxsim.analysis.fit.placement.memory_pressure import find_full_nodes
from gxsim.analysis.fit.placement.place import Placed, place
from gxsim.analysis.fit.placement.pool_requests import PoolMeter
from gxsim.analysis.fit.placement.pool_table import build_pool_table, find_requested_share
from gxsim.analysis.fit.placement.reserves import ReserveCheck
from gxsim.analysis.fit.placement.resource_measures import (
    REQUESTS,
    USAGE,
    VOLUMES,
    RequestRewriter,
    ResourceMeasure,
    resource_measures,
)
from gxsim.analysis.fit.placement.totals import sum_capacity
from gxsim.analysis.fit.placement.unschedulable import INELIGIBLE_NODES
from gxsim.analysis.fit.placement.webhook_failures import WebhookFailures
from gxsim.analysis.fit.utilisation.meter import has_load, has_requests
from gxsim.analysis.fixes.edits.load import LoadScope
from gxsim.analysis.fixes.edits.percentile_requests import P95, percentile_coverage
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.unblock import Unblocker
from gxsim.analysis.inputs.case import Input, Scheduler, resolve_case, with_settled_hpas
from gxsim.analysis.inputs.gaps.gap_notes import find_scheduling_notes
from gxsim.analysis.inputs.gaps.gaps import node_refs, workload_refs
from gxsim.analysis.inputs.input_summary import missing_storage_class_notes
from gxsim.analysis.inputs.missing_kinds import add_missing_kind_notes
from gxsim.commands.capacity.headroom.fits import HeadroomRow
from gxsim.commands.capacity.headroom.pool_limits import count_at_pool_limits
from gxsim.commands.capacity.headroom.quotas import find_tight_quotas
from gxsim.commands.capacity.headroom.result import (
    FITS,
    PREEMPTION,
    QUOTA,
    Headroom,
    build_domain_table,
    build_fits_table,
    build_node_table,
)
from gxsim.commands.capacity.headroom.shapes import (
    SHAPES,
    CandidateNode,
    clone_removed_nodes,
    parse_candidate_node,
    shape_table,
)
from gxsim.commands.capacity.headroom.situations import (
    Situation,
    WorstCase,
    cover_node_failures,
    evaluate_failures,
    evaluate_situations,
    evaluate_with_p95_requests,
    evaluate_with_preemption,
    record_worst_case,
)
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.controllers.admission.admission import Admission, AdmissionError
from gxsim.kube.demand.supply import build_cpu_model
from gxsim.kube.demand.workloads import get_demand
from gxsim.kube.state import CPU, MEMORY, PENDING, STORAGE, ClusterState
from gxsim.kube.state.usage import usage_coverage
from gxsim.loader.apply.storage_classes import NO_CLASS
from gxsim.loader.case import Case
from gxsim.loader.cost_warnings import ADMITTED_POD_S, LONG_S, warn_of_cost
from gxsim.loader.files.fields import as_list
from gxsim.loader.files.in_memory import Document, File, OneOrMoreDocuments, accepts_in_memory
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.nodes.typed_nodes import notes_on_types
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, Action, Note, NoteCode
from gxsim.model.base.table import Table
from gxsim.model.k8s.names import is_in_namespace
from gxsim.model.k8s.pod import Container
from gxsim.model.spec.model import Model
from gxsim.simulation.results.nodes import has_disk_size
from gxsim.simulation.results.overloads import Resource
from gxsim.util.sentences import Option
from gxsim.util.units import counted, listed
lazy from gxsim.analysis.capacity.load.load_headroom import find_load_limits
lazy from gxsim.analysis.capacity.load_relief import find_throttled_container
lazy from gxsim.analysis.capacity.reserves import Reserves
lazy from gxsim.analysis.failures.targets.suite import Suite, SuiteInput, resolve_suite, with_suite
lazy from gxsim.analysis.fixes.edits.grown_case import grow_case
lazy from gxsim.commands.capacity.headroom import fixes

CLOUD_HAS_CAPACITY = Note(
    category=ASSUMED,
    subject="new nodes",
    reason="the cloud has capacity and quota",
    first=True,
    code=NoteCode.NEW_NODES,
)


@accepts_in_memory("podspec", "mix")
def headroom(
    paths: Input,
    *,
    podspec: Document | None = None,
    workload: str = "",
    mix: OneOrMoreDocuments = (),
    tenant: str | Sequence[str] = (),
    buy: str | Sequence[str] = (),
    growth: str | Sequence[str] = (),
    namespace: str = "",
    by: str = "",
    sort_by: str = "",
    max_limit: int = 1000,
    ignore_quota: bool = False,
    usage: bool = False,
    node_shapes: str | Sequence[str] = (),
    scheduler: Scheduler | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
    autoscaling: bool = True,
    suite: SuiteInput = None,
    brief: bool = False,
) -> Headroom:
    """Count how many more pods, replicas or tenants fit: now, at peak, and with one or two nodes down.

    Give at most one of *podspec*, *workload*, *mix* and *tenant*. The default is a pod with the median requests.
    Manifests are admitted as the cluster would admit new objects. With none of them, and usage for most pods, the table
    ``load`` also gives the largest load factor: now, with a node down and with a zone down. It is set by whichever
    limit comes first: CPU, memory, an HPA's maximum, or a station, pool or ledger of the Model. The table
    ``load_limits`` also has the next limits, and ``path_outages`` the failures that stop requests at any load.

    Parameters
    ----------
    paths : path, list of paths or Case
        Manifests, a snapshot, a Scenario or a loaded Case.
    podspec : path, optional
        Manifest of one Pod or workload whose pods are counted.
    workload : str, optional
        Existing workload whose replicas are counted, as ``[namespace/][kind/]name``.
    mix : path or list of paths, optional
        Manifests of a tenant whose complete copies are counted.
    tenant : str or sequence of str, optional
        Existing namespaces whose complete copies are counted.
    buy : str or sequence of str, optional
        Machine types, node shapes or node names to compare as one additional node.
    growth : str or sequence of str, optional
        Add more workloads like the present ones first, as in ``size``. The answer is then a count of pods, unless
        *usage* is set or the load was changed.
    namespace : str, optional
        Size the default pod from this namespace, apply its quotas, and raise only its load.
    by : str, optional
        The groups of the table ``totals``: ``"pool"`` (the default), ``"node"``, ``"zone"``, ``"namespace"``,
        ``"workload"``, ``"application"``, or a label of pods, their workloads or namespaces. The key of a node label
        wins over these, and also groups the table ``domains``, in place of the zone. ``"label=KEY"`` is always of pods.
        A second key, as in ``"pool,team"``, subdivides each group.
    sort_by : str, optional
        A column of ``totals`` to sort it by, largest first.
    max_limit : int, default 1000
        Maximum number of copies that are placed one by one.
    ignore_quota : bool, default False
        Ignore ResourceQuotas.
    usage : bool, default False
        Answer by actual usage, and add the measure ``p95``: what fits if pods requested their 95th percentile.
    node_shapes, scheduler, variables, strict : optional
        See ``place``.
    autoscaling : bool, default True
        Also count at the limits of the autoscaled node pools. With False, the cluster has a fixed size.
    suite : path, dict or list of these, optional
        Suites besides those in the input. ``load_limits`` gets the highest load that meets each objective, such as
        ``p99(all) < 600ms``. A missed reserve, such as ``cpu_percent(*, node) < 70``, puts the cluster at risk.
    brief : bool, default False
        Confirm ``sustained_factor`` by a run only if the load is close to a limit, or if another failure sets it than
        ``factor``. The default screen of the command does so.

    Returns
    -------
    Headroom
        The copies that fit, what limits them, and which node would add capacity.

    Raises
    ------
    ScenarioError
        If the input is invalid, or more than one kind of copy is given.

    Notes
    -----
    A pod costs its share of its node's price, by the larger of its request and its usage. CPU, memory and GPUs weigh
    the same. With GPUs, the table ``devices`` counts those that are used, free, or stranded on a node without spare CPU
    or memory. If moving up to four pods makes space for a Pending one, the fix offers that before a new node.

    Nodes form pools. Tainted nodes with an API server or a control-plane role are the pool ``control-plane``, for which
    no plan buys nodes. Node groups that differ only by zone, such as ``nodes-1a`` and ``nodes-1b``, are one pool
    ``nodes``, or ``ng-7+ng-8`` if their names are unrelated. Each group keeps its minimum and maximum size, and one
    that a pod selects stays a pool of its own. Any other NodePool or node group is a pool under its own name. Other
    nodes with a taint, or a label that pods select, form a pool such as ``dedicated=db+ssd``. All remaining nodes are
    ``workers``.

    The verdict is never OK while a pod is Pending, a pool misses a reserve, or a node uses 90% of its memory. If all
    request paths are down already, it is OUTAGE, and there is no load factor.

    Examples
    --------
    >>> result = gxsim.headroom("shop.yaml", workload="shop/web")
    >>> {row["situation"]: row["fits"] for row in result.fits.rows() if row["counting"] == "requests"}
    {'now': 5, 'peak': 4, 'n-1': 2, 'n-2': 0}
    """
    is_loaded = isinstance(paths, Case)  # variables and strict then apply only to podspec and mix
    case = resolve_case(
        paths,
        LoadOptions(
            node_shapes,
            scheduler,
            None if is_loaded else variables,
            strict=strict and not is_loaded,
            autoscaling=autoscaling,
        ),
    )
    mix, quotas = as_list(mix), not ignore_quota
    objects, notes = load_increment_objects(
        case, podspec=cast(File | None, podspec), workload=workload, mix=mix, variables=variables, strict=strict
    )
    given = case
    case, policy = _add_suite(case, suite)
    settle = partial(_settle, is_default_pod=not (podspec or workload or mix or tenant))
    case = settle(case)
    added, raised_quotas, is_load_changed = None, None, bool(case.cluster.load)
    today = case if growth else None
    if growth:
        # The pods that a quota rejects today would be the first to use the higher quota that growth needs.
        raised_quotas = raise_rejecting_quotas(case)
        case, added = grow_case(raised_quotas.case, [str(text) for text in as_list(growth)])
        added = replace(added, quotas=merge_limits(raised_quotas.limits, added.quotas))
    case = with_device_objects(case, objects)
    classes = (*case.cluster.storage_classes, *objects.storage_classes)
    placed = place(replace(case, cluster=replace(case.cluster, storage_classes=classes)))
    grouping = parse_grouping(by, placed.state, prefers_labels=True)
    capacity = sum_capacity(placed, grouping, namespace, sort_by)
    if tenant and (podspec or workload or mix):
        raise ScenarioError(Argument("tenant"), "cannot be combined with a podspec, workload or mix")
    if tenant:
        objects, size_note = extract_tenant(placed, as_list(tenant))
        objects, class_notes = add_missing_storage_classes(objects, placed.state.cluster)
        notes = (*notes, size_note, *class_notes)
        if class_notes:
            cluster = replace(case.cluster, storage_classes=(*classes, *objects.storage_classes))
            placed = place(replace(case, cluster=cluster, notes=tuple(note for note in case.notes if note != NO_CLASS)))
    if podspec:
        increment: Increment = build_pod_increment(objects)
    elif mix or tenant:
        increment = build_tenant_increment(objects, placed.state, quotas=quotas)
        notes = (*notes, *increment.notes())
    elif workload:
        increment = build_replica_increment(placed.state, workload)
    else:
        increment = median_pod(placed.state, namespace=namespace)
    search = SearchOptions(profile=placed.framework.profile, max_copies=max_limit, quotas=quotas)
    offers = [
        *clone_removed_nodes(case.removed.nodes),
        *(parse_candidate_node(placed.state, shape) for shape in as_list(buy)),
    ]
    notes = (*notes, *notes_on_types(node for _, node in offers))
    is_count = podspec or mix or tenant or workload or (growth and not (usage or is_load_changed))
    scope = None if is_count else LoadScope(namespace=namespace)
    answer = compute_headroom(
        placed.state,
        increment,
        placed.case.model,
        search,
        label=grouping.label if grouping.kind is GroupKind.NODE_LABEL else "",
        offers=offers,
        usage=usage,
        find_load=partial(_find_load, placed, scope, is_asked=usage, suite=policy, is_brief=brief) if scope else None,
        sizer=partial(size_for_node_failure, case, len(placed.state.pod_names), today=today, with_reserves=True),
        namespace=namespace,
    )
    if answer.load and answer.is_about_load:
        notes = (*notes, *answer.load.notes)
        answer = replace(answer, tight_quotas=find_tight_quotas(placed.state, namespace) if quotas else None)
    if policy and policy.objectives and not answer.load:
        reason = "it needs traces, or a Model with paths and a rate" if scope else "only the load is judged by it"
        ignored = (Note(category=NO_EFFECT, subject=item.text, reason=reason, first=True) for item in policy.objectives)
        notes = (*notes, *ignored)
    if policy:
        notes = (*notes, *policy.notes_on_ignored(judges_targets=False, plans_reserves=True, plans_objectives=True))
    if policy and policy.reserves:
        answer = replace(answer, reserves=_check_reserves(placed, policy), redundancy_saving=None)
    notes = (*notes, *skipped_failure_notes(answer.skipped_nodes))
    with_copy = _with_copy(placed.state, increment)
    new_volumes = missing_storage_class_notes(placed.case.cluster, with_copy)
    initial = add_missing_kind_notes(placed.beginning, placed.state, at_peak=True)
    initial = initial.with_external_controllers(placed.state, ())
    if raised_quotas:
        initial = raised_quotas.restore_rejections(initial)
    if answer.at_pool_limits and answer.at_pool_limits.new_nodes:
        notes = (*notes, CLOUD_HAS_CAPACITY)
    if stranded := find_stranded_pods(placed.state):
        nodes = listed([placed.state.nodes[node].name for node in np.unique(placed.state.pod_node[stranded]).tolist()])
        subject = f"{counted(len(stranded), 'pod')} of {nodes}"
        reason = "not Ready; rescheduled first"
        notes = (*notes, Note(category=ASSUMED, subject=subject, reason=reason, first=True))
    initial = initial.with_notes((*notes, *new_volumes, *notes_on_images(with_copy), *find_scheduling_notes(with_copy)))
    new_pods = range(len(placed.state.pod_names), len(with_copy.pod_names))
    copied = workload_refs(with_copy, new_pods)
    initial = initial.touching(Action.SCHEDULE, copied)
    if workload and selects_missing_label(case, copied):
        answer = replace(answer, has_unknown_nodes=True)
    if usage or (scope and (answer.load is None or answer.is_about_load)):
        initial = initial.touching(Action.MEASURE, namespace=namespace)
    answer = replace(
        answer,
        beginning=initial.measuring_capacity(),
        case=given,
        is_as_given=placed.case == given and not stranded,
        namespace=namespace,
        added=added,
        capacity=capacity,
        waits_for_new_node=answer.stranded is not None and is_ended_by_pools(answer.stranded, placed.case),
        throttled=_find_throttled(answer, placed),
        size_options=tuple(Option("--growth", str(text)) for text in as_list(growth)),
    )
    ask = partial(
        headroom,
        podspec=podspec,
        workload=workload,
        mix=mix,
        tenant=tenant,
        growth=growth,
        namespace=namespace,
        max_limit=max_limit,
        ignore_quota=ignore_quota,
        usage=usage,
        variables=variables,
        autoscaling=autoscaling,
        suite=suite,
        brief=True,
    )

    def find_fixes() -> list[Fix]:
        question = fixes.HeadroomQuestion(given, placed, ask, lambda changed: place(settle(changed)), bool(buy))
        return fixes.find_fixes(answer, question)

    return replace(answer, fixes=defer_fixes(find_fixes))


def _settle(case: Case, *, is_default_pod: bool) -> Case:
    if case.model.populations and is_default_pod and not case.cluster.pods:
        case = with_settled_hpas(case)  # Place manifests as `lose` does, so that the same nodes stop a path.
    return without_unmatched_pods(case)


def _find_throttled(answer: Headroom, placed: Placed) -> Container | None:
    """Return the container whose CPU limit is the first limit on load, if that is one."""
    cause = answer.first_limit.limit.overloaded[0].cause if answer.first_limit else None
    if cause is None or cause.workload is None or cause.resource is not Resource.CPU_LIMIT:
        return None
    demand = get_demand(placed.state, placed.case.model.usage)
    row = demand.rows.get(cause.workload.key)
    shares = {} if row is None else demand.entries[row].container_shares
    return find_throttled_container(cause.workload.template, shares)


def _add_suite(case: Case, suite: SuiteInput) -> tuple[Case, Suite | None]:
    """Return *case* with *suite*, whose exceptions then apply to its gaps, and all its Suites as one."""
    if not (suite or case.suites):
        return case, None
    policy = resolve_suite(case, suite)
    return with_suite(case, policy), policy


def _check_reserves(placed: Placed, suite: Suite) -> ReserveCheck:
    return Reserves.from_suite(suite).check(reschedule_stranded_pods(placed.state, placed.case.profile))


def _find_load(
    placed: Placed,
    scope: LoadScope,
    state: ClusterState,
    failures: FailureCases | None,
    *,
    is_asked: bool,
    suite: Suite | None,
    is_brief: bool,
) -> tuple[LoadLimits | None, float]:
    """Return the limits on the load in *scope*, and the share of its requested CPU that usage covers.

    There are limits only if that is most of it, if the Model has rates, or if the question is about usage or load.
    """
    model = placed.case.model
    if not has_load(model, state):
        return None, 0.0
    coverage = measure_coverage(build_cpu_model(state, model), scope)
    has_rates = has_requests(model) or any(ledger.rate for ledger in model.ledgers)
    if not (coverage > MIN_COVERAGE or is_asked or state.cluster.load or has_rates):
        return None, coverage
    placed = replace(placed, state=state)
    return find_load_limits(placed, failures, scope, with_table=True, suite=suite, is_brief=is_brief), coverage


def _with_copy(state: ClusterState, increment: Increment) -> ClusterState:
    """Return a copy of *state* with the pods and PVCs of one more *increment*, as far as admission accepts them."""
    trial = state.copy()
    with suppress(AdmissionError):
        increment.create(trial, Admission(trial), 1, RequestRewriter(REQUESTS))
    return trial


def compute_headroom(
    state: ClusterState,
    increment: Increment,
    model: Model | None = None,
    search: SearchOptions = DEFAULT_SEARCH,
    *,
    label: str = "",
    offers: Sequence[CandidateNode] = (),
    usage: bool = False,
    find_load: Callable[[ClusterState, FailureCases | None], tuple[LoadLimits | None, float]] | None = None,
    sizer: Callable[[], Iterable[str]] | None = None,
    namespace: str = "",
) -> Headroom:
    """Compute the headroom of *state* for *increment*, in every situation and by every measure.

    Each of *offers* is also tried as an additional node. *label* is the node label to group by, and *usage* adds the
    measure ``p95``. *find_load* gives ``load`` and ``load_coverage`` for the single-node failures. For *sizer*, see
    ``Unblocker``. Pending pods that no new node would take count only in *namespace*. Raises ScenarioError if no node
    has *label*.

    Do not change *state* afterwards: ``fits`` and ``shapes`` are built from it when first read.
    """
    model = model or Model()
    state = reschedule_stranded_pods(state, search.profile)
    measures, profile, at_peak = resource_measures(model), search.profile, scale_to_peak(state, search.profile)
    worst: dict[tuple[str, str], WorstCase] = {}
    template = plain_pod_template(increment, profile)
    if template is not None and search.quotas and Admission(state).quotas.get(template.namespace):
        _warn_if_quota_check_slow(state, increment, search)
    coverage = usage_coverage(state, model.usage)
    if coverage.is_unknown:  # the result would only repeat that by requests
        measures = tuple(measure for measure in measures if measure.name != USAGE)
    failures = select_failure_cases(state, model, WebhookFailures(state, model, increment, profile))
    if failures:
        failures[0] = cover_node_failures(state, failures[0], increment, search, by_requests=not usage)
    singles, pairs = failures[:1], failures[1:]
    situations = evaluate_situations(state, increment, measures, search, at_peak=at_peak, failures=singles)
    _record_situations(worst, state, measures, situations)
    p95 = percentile_coverage(state, model) if usage else None
    if p95 and p95.known:
        for situation in evaluate_with_p95_requests(state, increment, model, search=search, failures=failures):
            record_worst_case(worst, P95, situation, situation.capacities[0])
    for situation in evaluate_with_preemption(state, increment, search=search, failures=singles):
        record_worst_case(worst, PREEMPTION, situation, situation.capacities[0])
    now = worst[REQUESTS.name, "now"].capacity
    violations = {node: now.violations_on(node) for node in np.flatnonzero(state.node_exists).tolist()}
    candidates = [
        node
        for node, reasons in violations.items()
        if now.by_node[node] or INELIGIBLE_NODES.isdisjoint(reason.constraint for reason in reasons)
    ]
    is_bound = state.pod_active & (state.pod_node != PENDING)
    requests = state.requests_of(is_bound)[:, [CPU, MEMORY]]
    meter = PoolMeter(state)
    at_pool_limits = count_at_pool_limits(state, increment, now, search)
    load, load_coverage = find_load(state, next(iter(failures), None)) if find_load else (None, 0.0)
    waiting = find_pods_waiting_for_nodes(state, profile)
    unblocker = Unblocker(state, model, profile, sizer=sizer, awaits_repair=False, name_workload=name_workload)
    n_minus_1 = worst.get((REQUESTS.name, "n-1"), WorstCase())
    pending_fix = propose_for_pending(unblocker, waiting, n_minus_1.stranding_nodes)
    stranded = find_pending_after(state, profile, n_minus_1.stranding_nodes) if n_minus_1.unplaced else None
    helped = None
    if stranded and pending_fix and not waiting:
        helped = find_other_helped_pods(state, pending_fix, stranded, n_minus_1.unplaced)
    pending = PendingPods(state, profile, list_pending_pods(state))
    stuck = [pod for pod in pending.pods if pod not in waiting and is_in_namespace(state.pod_key(pod), namespace)]
    unplaced = (PendingCounts(state.nodes[node].name, counts) for (node,), counts in n_minus_1.unplaced.items())

    def build_fits_with_pairs() -> Table[HeadroomRow]:
        with_pairs, count_only = dict(worst), replace(search, by_node=False)
        after_pairs = evaluate_failures(state, increment, measures, search=count_only, failures=pairs)
        _record_situations(with_pairs, state, measures, after_pairs)
        return build_fits_table(state, with_pairs, failures, at_pool_limits, has_p95=usage)

    return Headroom(
        load=load,
        load_coverage=load_coverage,
        name=increment.name,
        state=state,
        fits=FITS.deferred(build_fits_with_pairs),
        main_rows=tuple(build_fits_table(state, worst, singles, at_pool_limits, has_p95=usage).records()),
        at_pool_limits=at_pool_limits,
        nodes=build_node_table(state, measures, now, model),
        domains=build_domain_table(state, now, label, candidates),
        totals_by_pool=build_pool_table(meter),
        shapes=SHAPES.deferred(lambda: shape_table(state, increment, now, search, offers)),
        autoscalers=at_peak.autoscalers,
        preempted_at_maxima=find_preempted_at_maxima(state, profile) if at_peak.pending else (),
        requests=request_advice(state, model.usage),
        devices=build_device_table(state),
        usage=coverage,
        nouns=_nouns(increment),
        is_of_tenant=isinstance(increment, Tenant),
        p95=p95,
        is_default_pod=isinstance(increment, PodIncrement) and bool(increment.size),
        pod_size=increment.size.removeprefix("of ") if isinstance(increment, PodIncrement) else "",
        is_limited_by_disk=worst[VOLUMES, "now"].capacity.is_short_of(state.resources[STORAGE], state.node_exists),
        pending_pods=tabulate_pending([PendingCounts.of(pending), *unplaced]),
        waiting=pending._replace(pods=waiting) if waiting else None,
        stuck=pending._replace(pods=stuck) if stuck else None,
        stranded=stranded,
        helped_instead=helped,
        full_nodes=tuple(find_full_nodes(state, model)),
        pods_without_requests=int(np.count_nonzero(~requests.any(axis=1))),
        requested=find_requested_share(meter, candidates),
        violations={state.nodes[node].name: reasons for node, reasons in violations.items()},
        candidate_nodes=frozenset(state.nodes[node].name for node in candidates),
        skipped_nodes=node_refs(state, (node for cases in failures for nodes in cases.skipped for node in nodes)),
        pending_fix=pending_fix,
        redundancy_saving=None if waiting else _find_redundancy_saving(unblocker, pending_fix),
        movable_pending={measure: entry.movable_pending for (measure, name), entry in worst.items() if name == "n-1"},
    )


def _record_situations(
    worst: dict[tuple[str, str], WorstCase],
    state: ClusterState,
    measures: Sequence[ResourceMeasure],
    situations: Iterable[Situation],
) -> None:
    """Record in *worst* the capacity of each of *situations* by each of *measures*, and by quota."""
    has_no_disk_size = ~has_disk_size(state)
    for situation in situations:
        for measure, capacity in zip(measures, situation.capacities, strict=True):
            recorded = record_worst_case(worst, measure.name, situation, capacity)
            if measure.name == VOLUMES and recorded.is_short_of(state.resources[STORAGE], has_no_disk_size):
                worst[VOLUMES, situation.name].is_unknown = True
        if situation.by_quota is not None:
            worst.setdefault((QUOTA, situation.name), WorstCase()).update(situation, situation.by_quota)


def _find_redundancy_saving(unblocker: Unblocker, fix: Proposal | None) -> RedundancySaving | None:
    """Return the saving if all new nodes of *fix* only restart replicas whose peers keep serving."""
    if fix is None or not fix.new_nodes or fix.has_step(Remedy.PLANNED_NODE):
        return None
    workloads = find_spare_workloads(unblocker.state, unblocker.model, unblocker.profile, fix.workloads)
    return RedundancySaving(workloads, planned=len(fix.new_nodes), nodes=0) if workloads else None


def _nouns(increment: Increment) -> tuple[str, str]:
    """Return the singular and plural name of one copy, such as ``replica of Deployment shop/web``."""
    if isinstance(increment, PodIncrement) and increment.size:
        return f"pod {increment.size}", f"pods {increment.size}"
    if isinstance(increment, Tenant):
        return f"copy of {increment.name}", f"copies of {increment.name}"
    noun, link = ("replica", "of") if isinstance(increment, ReplicaIncrement) else ("pod", "like")
    return f"{noun} {link} {increment.name}", f"{noun}s {link} {increment.name}"


def _warn_if_quota_check_slow(state: ClusterState, increment: Increment, search: SearchOptions) -> None:
    """Warn if so many plain pods fit that checking a large quota for each will be slow."""
    fits = count_capacity(state, increment, REQUESTS, replace(search, quotas=False)).fits
    by_quota = count_quota_capacity(state, increment) if fits * ADMITTED_POD_S >= LONG_S else None
    if by_quota and by_quota.limited:
        warn_of_cost(f"checking quotas for up to {fits:,} copies", fits * ADMITTED_POD_S)
