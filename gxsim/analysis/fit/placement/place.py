"""Schedule the pods of manifests or a Scenario onto nodes, before any failure."""

from __future__ import annotations  # so that users can read signatures without the imports for type checking

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import partial
from typing import Annotated

import numpy as np

from gxsim.analysis.base.fix_table import Fix, FixRow, Label, defer_fixes
from gxsim.analysis.base.result import CommandResult, tables_by_name
from gxsim.analysis.base.state.initial_state import build_initial_state, tie_breaker
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.fit.placement.devices import build_device_table
from gxsim.analysis.fit.placement.job_fit import (
    JobFit,
    count_parallel_pods,
    describe_job_fix,
    find_blocked_hooks,
    fit_jobs,
)
from gxsim.analysis.inputs.case import Input, Scheduler, resolve_case
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.inputs.gaps.gaps import workload_refs
from gxsim.analysis.inputs.input_summary import (
    InputSummary,
    RejectedPodsRow,
    find_overcommitted_nodes,
    rejected_pods_table,
    summarise_input,
)
from gxsim.errors import ScenarioError
from gxsim.kube.controllers.volume.attach_detach import VolumeHolders
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import CPU, MEMORY, PENDING, PHASE_RUNNING, ClusterState, pod_workload_key, pod_workload_kind
from gxsim.kube.state.columns import ORIGIN_PLACEMENT, ORIGIN_SNAPSHOT
from gxsim.kube.state.records import SCHEDULER
from gxsim.loader.case import Case
from gxsim.loader.files.fields import as_list
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.nodes.node_shape import EXAMPLE
from gxsim.loader.nodes.unknown_sizes import require_node_sizes
from gxsim.model.base.notes import Action, Gap
from gxsim.model.base.table import AnyTable, Row, Table, TableSchema
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.reasons.broken_components import explain_stopped_component
from gxsim.simulation.reasons.reason import Reason
from gxsim.simulation.results.nodes import list_allocatable
from gxsim.util.rng import Streams
from gxsim.util.sentences import gxsim_command
from gxsim.util.sharing import SharedResults
from gxsim.util.units import listed
lazy from gxsim.analysis.fit.outcomes import pending_reason
lazy from gxsim.analysis.fit.placement.refusal_fixes import advise_on_rejections
lazy from gxsim.analysis.fit.placement.required_quotas import find_required_quotas
lazy from gxsim.analysis.fit.placement.scattered_capacity import ClearingMoves, find_pod_moves

BATCH_KINDS = ("CronJob", "Job")


class PlacedPodRow(Row, frozen=True):
    """Each pod and its node."""

    pod: Annotated[str, "Namespace and name of the pod", "Pod"]
    workload: Annotated[str, "Namespace and name of its workload"]
    kind: Annotated[str, "Kind of the workload"]
    node: Annotated[str, "Its node; empty: it is Pending", "Node"]
    why: Annotated[Reason | str, "Why the scheduler finds no node for it; empty: it has one"]
    terminating: Annotated[bool, "Whether it is being deleted; its node keeps its requests until it is gone"]


PODS_PLACED = TableSchema.of(PlacedPodRow, "placement", given_by=("gxsim place",))


class NodeRequestsRow(Row, frozen=True):
    """Requested and allocatable resources of each node."""

    node: Annotated[str, "Name of the node", "Node"]
    pods: Annotated[int, "Pods on it", "Pods"]
    requests_cpu_milli: Annotated[int, "CPU that they request", "CPU requests"]
    allocatable_cpu_milli: Annotated[int | None, "Allocatable CPU; empty if unknown"]
    requests_memory_bytes: Annotated[int, "Memory that they request", "Memory requests"]
    allocatable_memory_bytes: Annotated[int | None, "Allocatable memory; empty if unknown"]


NODE_REQUESTS = TableSchema.of(NodeRequestsRow, "nodes", given_by=("gxsim place",))
_SUMMARIES = SharedResults[Framework, InputSummary]()  # a verdict and its answer both read the summary


@dataclass(frozen=True, slots=True, kw_only=True)
class Placed(CommandResult):
    """A cluster with its pods on the nodes that the scheduler, a snapshot or a Placement gives them."""

    case: Case
    state: ClusterState
    framework: Framework
    namespace: str = ""  # the one that ``verdict`` is about, or empty for all

    @property
    def tables(self) -> Mapping[str, AnyTable]:
        devices = build_device_table(self.state)
        return tables_by_name(self.pods(), self.nodes(), self.refused(), *([devices] if devices else []), self.fixes)

    @property
    def fixes(self) -> Table[FixRow]:
        """The advice on the pods of ``namespace`` that have no node or no volume."""
        return defer_fixes(
            lambda: [*_advise_on_placement(self, self.namespace), *list_gap_needs(self.summary_in(self.namespace))]
        )

    @property
    def waiting(self) -> int:
        """The number of pods that are Pending or rejected by admission."""
        return self.waiting_in("")

    @property
    def overfull(self) -> dict[str, str]:
        """The nodes that a configured Placement overcommits, each with the resources that it lacks."""
        return find_overcommitted_nodes(self.case, self.state)

    def waiting_in(self, namespace: str) -> int:
        """Count the Pending or rejected pods in *namespace*, or in all namespaces if it is empty."""
        pending = sum(is_in_namespace(self.state.pod_key(pod), namespace) for pod in self.state.pending_pods())
        return pending + self.count_rejected(namespace)

    def fails_in(self, namespace: str = "") -> bool:
        """Return True if a pod of *namespace* waits, or a node is overfull. ``gxsim place`` then exits with 1."""
        return bool(self.waiting_in(namespace) or self.overfull)

    def count_rejected(self, namespace: str = "") -> int:
        """Count the pods that admission rejects, in *namespace* if one is given."""
        return sum(row.missing for row in self.refused().records() if is_in_namespace(row.workload, namespace))

    @property
    def unattached(self) -> int:
        """The number of scheduled pods that cannot start because their volume is attached to another node."""
        return self.unattached_in("")

    def unattached_in(self, namespace: str) -> int:
        """Count the pods in *namespace* (all if empty) whose volume is attached to another node."""
        state = self.state
        bound = state.pod_active & (state.pod_node != PENDING)
        waiting = np.flatnonzero(bound & ~state.pod_running).tolist()
        holders = VolumeHolders(state, np.flatnonzero(bound & state.pod_running).tolist() if waiting else ())
        return sum(holders.take(pod) is not None and is_in_namespace(state.pod_key(pod), namespace) for pod in waiting)

    def pods(self) -> Table[PlacedPodRow]:
        """Build a table of each pod with its node, or with the scheduler's message if it is Pending.

        Pending pods are first.
        """
        state = self.state
        rows, stopped = [], explain_stopped_component(state, [SCHEDULER])
        is_terminating = state.pod_exists & state.pod_terminating & (state.pod_phase <= PHASE_RUNNING)
        for pod in np.flatnonzero(state.pod_active | (is_terminating & (state.pod_node != PENDING))).tolist():
            node = int(state.pod_node[pod])
            rows.append(
                PlacedPodRow(
                    pod=state.pod_key(pod),
                    workload=pod_workload_key(state, pod),
                    kind=pod_workload_kind(state, pod),
                    node=state.node_name(node),
                    why=(pending_reason(self.framework.decide(pod)) or stopped or "") if node == PENDING else "",
                    terminating=bool(is_terminating[pod]),
                )
            )
        return PODS_PLACED.build(sorted(rows, key=lambda row: (row.node != "", row.pod)))

    def nodes(self) -> Table[NodeRequestsRow]:
        """Build a table of each node with its pod count, requests and allocatable resources."""
        state = self.state
        allocatable = list_allocatable(state)
        bound = state.pod_exists & (state.pod_phase <= PHASE_RUNNING) & (state.pod_node != PENDING)
        pods = np.bincount(state.pod_node[bound], minlength=len(state.nodes))
        return NODE_REQUESTS.build(
            NodeRequestsRow(
                node=node.name,
                pods=int(pods[row]),
                requests_cpu_milli=int(state.requested[row, CPU]),
                requests_memory_bytes=int(state.requested[row, MEMORY]),
                allocatable_cpu_milli=allocatable[row][0],
                allocatable_memory_bytes=allocatable[row][1],
            )
            for row, node in enumerate(state.nodes)
        )

    def refused(self) -> Table[RejectedPodsRow]:
        """Build a table of the workloads whose pods admission rejected, with the API server's message."""
        return rejected_pods_table(self.state)

    @property
    def beginning(self) -> InputSummary:
        """A summary of the cluster at time 0, with notes on the input."""
        state = self.state
        revisions = len(state.touched), len(state.revised), state.node_revision
        summarise = partial(summarise_input, self.case, state)
        return _SUMMARIES.get(self.framework, (state, revisions, self.case), summarise)

    @property
    def harm(self) -> Verdict:
        """DEGRADED if a pod is Pending, rejected or cannot attach its volume, or a node is overcommitted."""
        namespace = self.namespace
        is_degraded = bool(self.waiting_in(namespace) or self.unattached_in(namespace) or self.overfull)
        return derive_verdict(is_degraded=is_degraded, has_warnings=bool(self.find_oversized_jobs(namespace)))

    @property
    def gaps(self) -> tuple[Gap, ...]:
        """The gaps that concern capacity, or a pod that gxsim schedules."""
        return self.summary_in(self.namespace).gaps

    def verdict_in(self, namespace: str) -> Verdict:
        """Return the verdict on the pods of *namespace*, or on all pods if it is empty."""
        return replace(self, namespace=namespace).verdict

    def find_oversized_jobs(self, namespace: str = "", *, with_suspended: bool = True) -> list[JobFit]:
        """List the Jobs that have not started and whose pods would not all fit at once.

        A Job with one pod can wait for the others, so it is listed only if it cannot start at all, and is not
        suspended. The same goes for hooks.
        """
        rows = [
            row
            for row, owner in enumerate(self.state.owners)
            if owner.kind == "Job" and not owner.deleted and namespace in ("", owner.namespace)
            if owner.workload.started_unix_s is None
            and count_parallel_pods(owner.workload) > int(owner.workload.suspend)
            if with_suspended or not owner.workload.suspend
        ]
        fits = fit_jobs(self.state, rows, self.framework.profile) if rows else ()
        jobs = [fit for fit in fits if fit.cannot_start or (fit.wanted > 1 and not fit.fits)]
        hooks = find_blocked_hooks(self.state, self.framework.profile)
        return [*jobs, *(fit for fit in hooks if namespace in ("", fit.job.namespace))]

    def find_pod_moves(self, namespace: str = "") -> ClearingMoves | None:
        """Return moves of running pods after which the Pending pods of *namespace*, or of all namespaces, fit."""
        state = self.state
        pending = [pod for pod in state.pending_pods() if namespace in ("", state.template_of(pod).namespace)]
        if not pending:
            return None
        return find_pod_moves(state, self.case.model, self.case.profile, pending)

    def summary_in(self, namespace: str) -> InputSummary:
        """Return ``beginning`` for an answer that lists the pods of *namespace*, and schedules those without a node."""
        state = self.state
        scheduled = np.flatnonzero(state.pod_active & ~np.isin(state.pod_origin, (ORIGIN_SNAPSHOT, ORIGIN_PLACEMENT)))
        summary = self.beginning.touching(Action.COUNT, namespace=namespace)
        return summary.touching(Action.SCHEDULE, workload_refs(state, scheduled.tolist()), namespace=namespace)

    def find_changed_workloads(self, original: Case) -> set[str]:
        """Return ``namespace/name`` of each workload that *original* lacks, or has with other replicas or pods."""
        before = {workload.full_key: workload for workload in original.cluster.workloads}
        changed = set()
        for new in self.case.cluster.workloads:
            old = before.get(new.full_key)
            if old is None or old.replicas != new.replicas or not old.template.is_same_revision(new.template):
                changed.add(f"{new.namespace}/{new.name}")
        return changed

    def unplaced(self, namespace: str = "") -> dict[str, int]:
        """Count the unfinished Jobs and the CronJobs by kind, in *namespace* if given.

        ``place`` creates no pods for them.
        """
        workloads = [workload for workload in self.state.cluster.workloads if namespace in ("", workload.namespace)]
        kinds = [workload.kind for workload in workloads if workload.kind in BATCH_KINDS and not workload.finished]
        return {kind: kinds.count(kind) for kind in sorted(set(kinds))}


def place(
    paths: Input,
    shapes: str | Sequence[str] = (),
    *,
    node_shapes: str | Sequence[str] = (),
    scheduler: Scheduler | None = None,
    variables: Mapping[str, str] | None = None,
    seed: int | None = None,
    strict: bool = False,
    autoscaling: bool = True,
) -> Placed:
    """Schedule every pod onto the cluster's nodes, as kube-scheduler would.

    Pods that a snapshot or a Placement already puts on a node stay there.

    Parameters
    ----------
    paths : path, list of paths or Case
        Manifests (files, folders or ``-``), a snapshot, a Scenario (a file or a bundled name), or a loaded Case.
    shapes, node_shapes : str or sequence of str, optional
        Node shapes or machine types to add to the input's nodes. The two are aliases.
    scheduler : path, optional
        A KubeSchedulerConfiguration file.
    variables : mapping, optional
        Values for ``${NAME}`` in manifests.
    seed : int, optional
        Break ties between nodes at random, as the real scheduler does. By default the first node by name wins, unless
        the Scenario says otherwise.
    strict : bool, default False
        Raise an error instead of ignoring part of the input.
    autoscaling : bool, default True
        Let node pools add and replace nodes. With False, the cluster has a fixed size.

    Returns
    -------
    Placed
        The node of each pod, the requests on each node, and the pods that are Pending or rejected.

    Raises
    ------
    ScenarioError
        If the input is invalid or has no node.

    Examples
    --------
    >>> placed = gxsim.place("shop.yaml")
    >>> placed.waiting
    0
    >>> list(placed.nodes().columns["pods"])
    [2, 2, 1]
    """
    shapes = [*as_list(shapes), *as_list(node_shapes)]
    case = resolve_case(paths, LoadOptions(shapes, scheduler, variables, strict=strict, autoscaling=autoscaling))
    if not (case.cluster.nodes or case.removed.nodes):
        where = case.document.file if case.document else " ".join(case.scenario.manifests)
        raise no_node_error(case, where)
    require_node_sizes(case.cluster)
    return place_case(case.with_seed(seed))


def no_node_error(case: Case, where: str) -> ScenarioError:
    """Build the error for a *case* without nodes. If it has no workload either, adding nodes would not help."""
    if case.cluster.workloads or case.cluster.pods or case.cluster.pods_of_absent_nodes:
        return ScenarioError(where, "the input has no node; use a snapshot, or describe your nodes as in ", EXAMPLE)
    return ScenarioError(where, "the input has no node and no workload; pass manifests, a chart or a snapshot")


def place_case(case: Case, earlier: ClusterState | None = None) -> Placed:
    """Build the initial placement of *case*: as in its snapshot or Placement, and otherwise by the scheduler.

    Every command starts from this placement, or builds its own with the same tie-breaking. For *earlier*, see
    ``build_initial_state``.
    """
    ties = tie_breaker(case, Streams(case.scenario.seed))
    state, framework = build_initial_state(case, case.placement, ties, earlier=earlier)
    return Placed(case=case, state=state, framework=framework)


class PlacementProblem(StrEnum):
    """The subjects of the fixes that are not about one workload."""

    PENDING = "pending pods"
    UNATTACHED = "unattached volumes"
    OVERFULL = "overfull nodes"


def _advise_on_placement(placed: Placed, namespace: str) -> Iterator[Fix]:
    """Yield the advice for the pods of *namespace*, or for all pods if it is empty. Nothing here is tried."""
    state = placed.state
    if pending := [pod for pod in state.pending_pods() if is_in_namespace(state.pod_key(pod), namespace)]:
        explain = gxsim_command("explain", min(map(state.pod_key, pending)))
        moves = placed.find_pod_moves(namespace)
        text = f"{moves}." if moves else "See why each node rejects the pod, and what to change."
        yield Fix(Label.TO_DO, text, (PlacementProblem.PENDING,), commands=() if moves else (explain,))
    if rejected := [row for row in placed.refused().records() if is_in_namespace(row.workload, namespace)]:
        yield from advise_on_rejections(rejected, find_required_quotas(state))
    if placed.unattached_in(namespace):
        text = "Run pods that share a ReadWriteOnce volume on one node, or give each its own PVC."
        yield Fix(Label.TO_DO, text, (PlacementProblem.UNATTACHED,))
    if overfull := list(placed.overfull):
        yield Fix(Label.TO_DO, f"Move pods off {listed(overfull)}.", (PlacementProblem.OVERFULL,))
    for fit in placed.find_oversized_jobs(namespace):
        yield Fix(Label.TO_DO, f"{describe_job_fix(fit)}.", (f"Job {fit.job.key}",))
