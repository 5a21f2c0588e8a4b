"""Explain a scheduling decision: the filter result and scores of each node for one pod."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Annotated, NamedTuple

import numpy as np

from gxsim.analysis.base.fix_table import FixRow, tabulate_fixes
from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.base.state.unready_pods import explain_unready, find_reported_pod
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.fit.displaced_pods import NodeDisruption, rescheduling_blocker
from gxsim.analysis.fit.outcomes import pending_reason
from gxsim.analysis.fit.placement.local_images import notes_on_images
from gxsim.analysis.fit.placement.place import Placed, place
from gxsim.analysis.fixes.remediation.causes import Unschedulable
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.unblock import Unblocker, WorkloadUnblocker
from gxsim.analysis.fixes.remediation.unready_pods import (
    propose_for_broken_components,
    propose_for_unready,
    propose_reading_events,
)
from gxsim.analysis.inputs.case import Input, resolve_case
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.inputs.gaps.gaps import workload_refs
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.analysis.inputs.missing_kinds import add_missing_kind_notes
from gxsim.commands.capacity.explain.explain_failure import ExplainedFailure, explain_failure, is_podless_object
from gxsim.commands.capacity.explain.fixes import advise_on_pod
from gxsim.kube.node_pools.scale_up import can_trigger_scale_up, plan_scale_up
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import PENDING, READY, ClusterState, pod_workload_key, pod_workload_kind
from gxsim.kube.state.node_pools import Launch, PoolActivity
from gxsim.kube.state.records import CONTROLLERS, SCHEDULER
from gxsim.loader.case import Case
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.scenario.targets import find_node, find_pods, map_replica_sets
from gxsim.model.base.notes import Action
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Repeated, Row, Table, TableSchema
from gxsim.model.k8s.pod import BACK_OFF
from gxsim.simulation.bootstrap.snapshot import has_no_status, is_crash_looping
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.reasons.broken_components import explain_stopped_component
from gxsim.simulation.results.node_pools import NEW_NODES, NewNodeRow, PoolRefusalRow, new_node_rows, refusal_table

NOT_READY = "NotReady"  # the status gives no reason
NODE_NOT_READY, TERMINATING, NOT_SCHEDULED = "NodeNotReady", "Terminating", "NotScheduled"


class NodeDecisionRow(Row, frozen=True):
    """The scheduler's filter result and weighted scores for each node."""

    node: Annotated[str, "Name of the node", "Node"]
    fits: Annotated[bool, "Whether the pod fits"]
    plugin: Annotated[str, "First plugin that rejects the node; empty: none"]
    reasons: Annotated[str, "Its reasons"]
    total: Annotated[int | None, "Sum of the scores; empty: the pod does not fit", "Total"]
    scores: Annotated[
        Mapping[str, int | None],
        Repeated("PLUGIN"),
        "Score by each plugin, times its weight; empty: the pod does not fit",
    ]


EXPLAIN = TableSchema.of(NodeDecisionRow, "explain", given_by=("gxsim explain",))


@dataclass(frozen=True, slots=True, kw_only=True)
class Explained(CommandResult):
    """The scheduler's decision for one pod, with all other pods in place. ``nodes`` has one row per node, best first.

    ``runs_on`` is the pod's current node, or empty if it is Pending. ``chosen`` is the node that the scheduler would
    pick now. ``message`` is the scheduler's message if no node fits. If the cluster then has node pools, ``new_nodes``
    has the node that one would add for the pod. ``pool_refusals`` says why none is added for it, or for other Pending
    pods of the explained workload. ``unready_reason`` is set if a snapshot shows the pod on a node but not Ready, such
    as ``CrashLoopBackOff``. It is ``Terminating`` or ``NodeNotReady`` on a failed node, and ``NotScheduled`` if the
    scheduler is down.
    """

    pod: str
    runs_on: str
    chosen: str
    message: str
    nodes: Table[NodeDecisionRow]
    beginning: InputSummary
    new_nodes: Table[NewNodeRow] | None = None
    pool_refusals: Table[PoolRefusalRow] | None = None
    fix: Proposal | None = None  # if no node fits
    unready_reason: str = ""
    unready_cause: Reason | None = None  # what lies behind that status, if the snapshot shows it
    fixes: Table[FixRow]

    @property
    def fails(self) -> bool:
        """True if the pod fits none of ``nodes``. ``gxsim explain`` then exits with 1."""
        return not any(node.fits for node in self.nodes.records())

    @property
    def harm(self) -> Verdict:
        """DEGRADED if the pod is Pending or not Ready, AT_RISK if it would get no node, WARNING if none fits now."""
        return derive_verdict(
            is_degraded=not self.runs_on or bool(self.unready_reason),
            is_at_risk=not (self.chosen or self.new_nodes),
            has_warnings=self.fails,
        )


def explain(
    case: Input | Placed, name: str, node: str = "", *, at: str | float = "", autoscaling: bool = True
) -> Explained | ExplainedFailure:
    """Explain where a pod is scheduled, or why an object is down.

    For a pod or workload, the pod is scheduled again with all other pods in place. With *at*, or for a Service, request
    path or channel, the Scenario is simulated and the object's state is traced to its root cause.

    Parameters
    ----------
    case : path, list of paths, Case or Placed
        Manifests, a snapshot, a Scenario or a loaded Case. Pass a result of ``place`` to reuse it for several pods.
    name : str
        An object such as ``web-0``, ``deploy/web``, ``shop/web`` or ``svc/cart``. For a workload, its first Pending pod
        is explained, or else the first that is not Ready, or else its first pod.
    node : str, optional
        Report only this node.
    at : str or float, optional
        A time in the Scenario: a time of day such as ``"14:05"``, or an offset such as ``"10m"``.
    autoscaling : bool, default True
        Let node pools add and replace nodes. With False, the cluster has a fixed size.

    Returns
    -------
    Explained or ExplainedFailure
        The filter results and scores of each node, or the chain of causes.

    Raises
    ------
    ScenarioError
        If there is no such object or node, or *at* is outside the Scenario.

    Examples
    --------
    >>> result = gxsim.explain("shop.yaml", "postgres-0")
    >>> [row["node"] for row in result.nodes.rows() if row["fits"]] == [result.runs_on]
    True
    """
    if not autoscaling:
        case = resolve_case(case.case if isinstance(case, Placed) else case, LoadOptions(autoscaling=False))
    if at != "" or is_podless_object(name):
        return explain_failure(case.case if isinstance(case, Placed) else resolve_case(case), name, at)
    placed = case if isinstance(case, Placed) else place(case)
    state = placed.state.copy()
    only_node = find_node(state, node) if node else None
    named_pods = list(find_pods(state, name, with_terminating=True))
    unready = _find_unready_reasons(state, named_pods)
    pod = min(named_pods, key=lambda pod: _rank_pod(state, pod, is_unready=pod in unready))
    stranded = _explain_stranded(placed.state, placed.case, pod)
    key, node_before = state.pod_key(pod), int(state.pod_node[pod])
    template = state.template_of(pod)
    owner, ordinal = int(state.pod_owner[pod]), int(state.pod_ordinal[pod])
    state.delete(pod, keep_claims=True)
    row = state.create(state.pod_names[pod], template, owner=owner, ordinal=ordinal)
    framework = Framework(state, placed.framework.profile)
    decision = framework.decide(row)
    image_notes = notes_on_images(state, [template])
    new_nodes, refusals = _ask_pools(placed, pod, named_pods) if decision.node == PENDING else (None, None)
    beginning = add_missing_kind_notes(placed.beginning, state, placed=[row]).with_notes(image_notes)
    beginning = beginning.touching(Action.COUNT).touching(Action.SCHEDULE, workload_refs(state, [row]))
    fix, reported = None, find_reported_pod(placed.state, pod) if pod in unready and not stranded else None
    if decision.fit_error:
        unblocker = WorkloadUnblocker(Unblocker(state, placed.case.model, framework.profile))
        fix = unblocker.propose(Unschedulable.of_pod(state, row, decision.fit_error), state.pending_pods())
    status, cause, repair = stranded or (unready.get(pod, ""), None, None)
    if reported:
        cause, repair = explain_unready(placed.state, reported), propose_for_unready(placed.state, placed.case, pod)
    fix, repair = (proposal and proposal.rename(map_replica_sets(state)) for proposal in (fix, repair))
    beginning = beginning.with_pools(state.cluster, new_nodes, refusals)
    return Explained(
        pod=key,
        runs_on=state.node_name(node_before),
        chosen=state.nodes[decision.node].name if decision.node != PENDING else "",
        message=str(pending_reason(decision) or ""),
        nodes=_build_explain_table(state, framework, row, only_node),
        beginning=beginning,
        new_nodes=new_nodes,
        pool_refusals=refusals,
        fix=fix,
        unready_reason=status,
        unready_cause=cause,
        fixes=tabulate_fixes(
            [*advise_on_pod(refusals, None if new_nodes else fix, repair), *list_gap_needs(beginning)]
        ),
    )


def _rank_pod(state: ClusterState, pod: int, *, is_unready: bool) -> tuple[bool, bool, bool, int]:
    """Order the pods of a workload so that the one in most trouble comes first."""
    node = state.pod_node[pod]
    is_terminating = bool(state.pod_terminating[pod])
    is_replaced = is_terminating and pod_workload_kind(state, pod) != "StatefulSet"  # only that waits for the name
    serves = not (is_unready or is_terminating) and node != PENDING and state.node_ready[node] == READY
    return is_replaced, bool(node != PENDING), bool(serves), pod


def _find_unready_reasons(state: ClusterState, pods: Sequence[int]) -> dict[int, str]:
    """Map those of *pods* that a snapshot shows on a node but not Ready to the reason in their status."""
    rows = {state.pod_key(row): row for row in pods if state.pod_active[row] and not state.pod_ready[row]}
    reasons = {}
    for pod in state.cluster.pods:
        if pod.key in rows and pod.node_name and not (pod.ready or pod.placed or has_no_status(pod)):
            reasons[rows[pod.key]] = BACK_OFF if is_crash_looping(state, pod) else pod.waiting or NOT_READY
    return reasons


def _ask_pools(
    placed: Placed, pod: int, named_pods: Sequence[int]
) -> tuple[Table[NewNodeRow] | None, Table[PoolRefusalRow] | None]:
    """Return the table ``new_nodes`` for *pod*, and ``pool_refusals`` for the *named_pods*, which include it.

    They compete with the other Pending pods.
    """
    state = placed.state.copy()
    if not state.cluster.node_pools or not can_trigger_scale_up(state, pod):
        return None, None
    pods = {pod, *(other for other in state.pending_pods() if can_trigger_scale_up(state, other))}
    plan = plan_scale_up(state, sorted(pods), placed.framework.profile)
    state.records.get_or_create(PoolActivity).starting = [
        Launch(node.pool.name, node.node, node.offering, node.delay_s, node.delay_s + node.pool.start_s, node.pods)
        for node in plan.nodes
        if pod in node.pods
    ]
    refusals = {named: plan.refusals[named] for named in named_pods if named in plan.refusals}
    return NEW_NODES.build(new_node_rows(state)), refusal_table(state, refusals)


def _build_explain_table(
    state: ClusterState, framework: Framework, pod: int, only_node: int | None
) -> Table[NodeDecisionRow]:
    """Build the ``explain`` table for *pod*: each node's first failing filter, or its weighted scores.

    If *only_node* is given, the table has just that node.
    """
    explanation = framework.explain(pod)
    plugins = sorted(explanation.scores)
    rows = []
    for index in np.argsort(-explanation.total, kind="stable").tolist():
        name = state.nodes[index].name
        rejection = explanation.diagnosis.rejection_for(index)
        if only_node not in (None, index):
            continue
        fits = bool(explanation.feasible[index])
        rows.append(
            NodeDecisionRow(
                node=name,
                fits=fits,
                plugin=rejection.plugin if rejection else "",
                reasons="; ".join(rejection.reasons) if rejection else "",
                total=int(explanation.total[index]) if fits else None,
                scores={plugin: int(explanation.scores[plugin][index]) if fits else None for plugin in plugins},
            )
        )
    about = f"The scheduler's filter result and weighted scores of each node for {state.pod_key(pod)}"
    return replace(EXPLAIN.for_each("PLUGIN", plugins), about=about).build(rows)


class StrandedPod(NamedTuple):
    """The ``status`` of a pod, its ``cause``, and the ``repair``."""

    status: str
    cause: Reason
    repair: Proposal | None


def _explain_stranded(state: ClusterState, case: Case, pod: int) -> StrandedPod | None:
    """Explain why *pod* cannot serve if its node or the scheduler is down, or its deletion hangs."""
    node = int(state.pod_node[pod])
    if node == PENDING and not state.pod_terminating[pod]:
        stopped = explain_stopped_component(state, [SCHEDULER])
        return StrandedPod(NOT_SCHEDULED, stopped, propose_for_broken_components(state, case)) if stopped else None
    if node != PENDING and state.node_ready[node] != READY:
        return _explain_failed_node(state, case, pod, node)
    if state.pod_terminating[pod]:
        reading = propose_reading_events(state.cluster.pods[pod], pod_workload_key(state, pod))
        return StrandedPod(TERMINATING, Reason(ReasonCode.DELETION_HELD), reading)
    return None


def _explain_failed_node(state: ClusterState, case: Case, pod: int, node: int) -> StrandedPod:
    name, workload = state.nodes[node].name, pod_workload_key(state, pod)
    status = TERMINATING if state.pod_terminating[pod] else NODE_NOT_READY
    cause = Reason(ReasonCode.NODE_IS_NOT_READY, name)
    repair = Proposal.from_text(f"Repair node {name}", ObjectRef("Node", "", name))
    if stopped := explain_stopped_component(state, [CONTROLLERS, SCHEDULER]):
        return StrandedPod(status, cause.also(stopped), propose_for_broken_components(state, case))
    blocker = rescheduling_blocker(state, pod, [node], NodeDisruption.FAILURE)
    if blocker is None:
        return StrandedPod(status, cause.also(Reason(ReasonCode.REPLACED_ON_EVICTION)), repair)
    if blocker.code is ReasonCode.STUCK_TERMINATING:
        releasing = Proposal(Remedy.OUT_OF_SERVICE, workload, {"nodes": name})
        return StrandedPod(status, cause.also(Reason(ReasonCode.REPLACEMENT_WAITS_FOR_NODE)), releasing)
    return StrandedPod(status, cause.also(blocker.wrap(ReasonCode.CANNOT_MOVE_BECAUSE)), repair)
