"""Predict the outages of a node failure from the dependency graph, without simulating it.

The graph shows what goes down at once. It does not show for how long, nor what replacement pods do to their new
neighbours, so ``FailureScreen.risk`` says which failures still need a simulation.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator
from enum import IntEnum
from functools import cached_property
from itertools import combinations, product
from typing import NamedTuple

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.analysis.base.runs.failures import Failure, FailureKind
from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.base.runs.runner import has_slow_links
from gxsim.analysis.failures.outage.overload_screen import OverloadScreen
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import NodeDisruption, is_reschedulable
from gxsim.kube.datastores.catalog import has_store_files
from gxsim.kube.kubelet.node_local_data import data_directories, empty_dirs, host_paths
from gxsim.kube.scheduler import Framework, SchedulerProfile
from gxsim.kube.state import MEMORY, NO_OWNER, PENDING, ClusterState
from gxsim.kube.state.operators import managed_groups
from gxsim.kube.state.roles import current_leader
from gxsim.kube.state.selection import one_off_pods, pods_on_nodes, pods_on_unknown_nodes
from gxsim.kube.state.usage import host_usage, max_pod_memory
from gxsim.loader.case import Case
from gxsim.simulation.dependencies.dead_endpoints import ErrorExposure
from gxsim.simulation.dependencies.graph import (
    CONTROL_PLANE,
    GROUP,
    NODE,
    WEBHOOK,
    Dependency,
    Vertex,
    service_vertex,
    split_into_groups,
)
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.load_balancers import find_restricted_load_balancers
from gxsim.simulation.dependencies.outages import outage_candidates
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, propagate_failure
from gxsim.simulation.dependencies.single_points import Redundancy, SinglePoints
from gxsim.simulation.engine.routine_jobs import can_survive_eviction
from gxsim.simulation.raft.control_plane_roles import control_plane_roles


class FailureRisk(IntEnum):
    """Why a failure is worth simulating. Higher values go first."""

    NONE = 0
    PENDING_PODS = 1  # no outage, but replacement pods may not fit, or Jobs and files may be lost
    OVERLOAD = 2  # no outage, but the remaining pods may be overloaded
    LONGER_OUTAGE = 3  # an outage of one of its nodes may become permanent
    HIDDEN_OUTAGE = 4  # preemption, memory or timing may cause an outage that the graph does not show
    OUTAGE = 5  # the graph shows an outage; for a set of nodes, one that none of them causes alone


class GraphImpact(Struct, frozen=True, kw_only=True):
    """The effect of a failure on the graph. ``down`` and ``at_risk`` hold the objects that ``find_outages`` reports."""

    down: frozenset[Vertex]
    at_risk: frozenset[Vertex]
    broken: frozenset[Vertex | Dependency]  # everything that is down or at risk, reported or not
    failed: frozenset[Vertex]  # those of them that are certainly down
    has_dependents: bool  # other objects depend on one that lost its pods, so probe timing matters
    is_contained: bool  # its only dependents, if any, are quorums and a control plane that stay up


class _Replicas(Struct, frozen=True, eq=False):
    """The ready pods of *subject* per node. It stays up if at most *spare* of them fail.

    *unsteady* counts its pods that are unready or change in the baseline. *is_data* marks a failure that does not
    propagate: of a pod with unreplicated data, or of a load balancer's nodes.
    """

    subject: Vertex | Dependency
    per_node: Counter[int]
    spare: int
    unsteady: int = 0
    is_data: bool = False

    def count_on(self, nodes: Nodes) -> int:
        return sum([self.per_node.get(node, 0) for node in nodes])


class FailureScreen:
    """Screen node failures in *state*, which must not change meanwhile.

    *baseline* is a run without failures that reaches *state* at *begin_s*. Get one from ``FailureSweep.screen``.
    """

    def __init__(self, state: ClusterState, case: Case, baseline: Health, begin_s: float):
        self._state, self._case, self._begin_s = state, case, begin_s
        self._baseline, self._is_one_off = baseline, one_off_pods(state)
        self._graph = self._baseline.graph
        self._control_plane_nodes = control_plane_roles(state, case.model).nodes
        self._reported = set(outage_candidates(self._baseline))
        self._before = {vertex: self._baseline.states.overall(vertex).at(begin_s) for vertex in self._graph.vertices}
        self._down_before = {vertex for vertex, status in self._before.items() if status == FAILS}
        self._pod_nodes: list[int] = np.where(pods_on_unknown_nodes(state), PENDING, state.pod_node).tolist()
        self._balancers = list(find_restricted_load_balancers(state))
        self._replicas = list(self._list_replicas())
        self._on_node = defaultdict[int, list[_Replicas]](list)
        for replicas in self._replicas:
            for node in replicas.per_node:
                self._on_node[node].append(replicas)
        self._impacts: dict[frozenset[_Replicas], GraphImpact] = {}
        self._impacts_by_nodes: dict[Nodes, GraphImpact] = {}

    def impact(self, nodes: Nodes) -> GraphImpact:
        """Return what goes down when *nodes* fail, leaving out what is down already."""
        if nodes not in self._impacts_by_nodes:
            failed = self._failed_replicas(nodes)
            if failed not in self._impacts:
                self._impacts[failed] = self._propagate(failed)
            self._impacts_by_nodes[nodes] = self._impacts[failed]
        return self._impacts_by_nodes[nodes]

    def added_outages(self, failure: Failure) -> tuple[frozenset[Vertex], frozenset[Vertex]]:
        """Return the objects that *failure* takes down, and those that it puts at risk.

        For a set of nodes, leave out what one of them causes alone.
        """
        impact = self.impact(failure.nodes)
        down, at_risk = impact.down, impact.at_risk
        for single in self._single_node_impacts(failure):
            down, at_risk = down - single.down, at_risk - single.at_risk
        return down, at_risk

    def is_exact(self, nodes: Nodes) -> bool:
        """Return True if a simulation would find exactly the outages of ``impact``."""
        return self.impact(nodes).is_contained and not self.may_hide_outages(nodes)

    def may_hide_outages(self, nodes: Nodes) -> bool:
        """Return True if the failure may cause outages in ways that the graph does not model."""
        if self.has_unequal_replicas(nodes):
            return True
        return self.may_starve_jobs(nodes) or self.may_preempt(nodes) or self._capacity.may_exhaust_memory(nodes)

    def has_unequal_replicas(self, nodes: Nodes) -> bool:
        """Return True if it matters which replicas fail, and not just how many: they lead, lag or are cut off."""
        unsteady = (replicas for replicas in self._replicas_on(nodes) if replicas.unsteady)
        return (
            self._control_plane_nodes.issuperset(nodes)
            or not self._sensitive_nodes.isdisjoint(nodes)
            or any(replicas.count_on(nodes) + replicas.unsteady > replicas.spare for replicas in unsteady)
        )

    def may_exhaust_memory(self, nodes: Nodes) -> bool:
        """Return True if some placement of the displaced pods uses more memory than a node has."""
        return self._capacity.has_usage and self._capacity.may_exhaust_memory(nodes)

    def may_starve_jobs(self, nodes: Nodes) -> bool:
        """Return True if a later Job may find no capacity, and preempt other pods."""
        return self._capacity.jobs.may_preempt(nodes)

    def may_lose_state(self, nodes: Nodes, workload: Vertex) -> bool:
        """Return True if a pod of *workload* on *nodes* has data or work that its replacement would lack."""
        pods = (pod for pod in self._baseline.intrinsic.pods(workload) if pod < len(self._pod_nodes))
        return any(self._has_data(pod) or self._has_work(pod) for pod in pods if self._pod_nodes[pod] in nodes)

    def has_ample_room(self, nodes: Nodes) -> bool:
        """Return True if every displaced pod provably fits, in any scheduling order. False is inconclusive."""
        return self._capacity.checker.is_certain_to_fit(nodes)

    def may_preempt(self, nodes: Nodes) -> bool:
        """Return True if replacement pods may preempt others, in some scheduling order."""
        return any(self._capacity.displaced(node).can_preempt for node in nodes) and not self.all_pods_fit(nodes)

    def may_lose_data(self, nodes: Nodes) -> bool:
        """Return True if a pod on *nodes* keeps data outside a PersistentVolume."""
        return not self._nodes_with_data.isdisjoint(nodes)

    def may_lose_work(self, nodes: Nodes) -> bool:
        """Return True if a failure that looks harmless may end a Job or a one-off task, or leave files behind."""
        return not self.impact(nodes).down and self.has_work(nodes)

    def has_work(self, nodes: Nodes) -> bool:
        """Return True if a pod on *nodes* would fail its Job or one-off task, or leave files behind."""
        return not self._nodes_with_work.isdisjoint(nodes)

    def may_deny_connections(self, nodes: Nodes) -> bool:
        """Return True if NetworkPolicies may treat a replacement pod differently, because it has its node's address."""
        state = self._state
        if not state.cluster.network_policies:
            return False
        in_host_network = (pod for pod in pods_on_nodes(state, nodes) if state.template_of(pod).host_network)
        return any(is_reschedulable(state, pod, nodes) for pod in in_host_network)

    def all_pods_fit(self, nodes: Nodes) -> bool:
        """Return True if every displaced pod fits elsewhere without preemption. False is inconclusive."""
        return self._capacity.checker.passes_screen(nodes)

    def may_leave_pods_pending(self, nodes: Nodes) -> bool:
        """Return True if a failure that looks harmless may leave a pod without a node."""
        return not (self.impact(nodes).down or self.all_pods_fit(nodes))

    def find_stuck(self, nodes: Nodes) -> set[Vertex]:
        """Return the objects that go down and have no pod that is rescheduled. They probably stay down."""
        state, pods_of = self._state, self._baseline.intrinsic.pods
        pods = pods_on_nodes(state, nodes)
        stuck = {pod for pod in pods if not is_reschedulable(state, pod, nodes, NodeDisruption.FAILURE)}
        return {vertex for vertex in self.impact(nodes).down if pods_of(vertex) and stuck.issuperset(pods_of(vertex))}

    def find_failed_groups(self, nodes: Nodes) -> set[Vertex]:
        """Return the objects that lose more pods than they can spare, or nothing if *nodes* also break something else.

        That is a call to certain pods, unreplicated data, or a load balancer's nodes.
        """
        failed = self._failed_replicas(nodes)
        vertices = [group.subject for group in failed if isinstance(group.subject, Vertex) and not group.is_data]
        return set(vertices) if len(vertices) == len(failed) else set()

    def find_awaited_pods(self, nodes: Nodes) -> set[int]:
        """Return the pods on *nodes* whose replacement ends an outage."""
        pods = set[int]()
        for replicas in self._failed_replicas(nodes):
            subject = replicas.subject
            pods.update(self._baseline.intrinsic.pods(subject if isinstance(subject, Vertex) else subject.target))
        return pods.intersection(pods_on_nodes(self._state, nodes))

    def may_overload(self, nodes: Nodes) -> bool:
        """Return True if the failure may overload a workload."""
        return self._overloads.may_overload(nodes)

    def risk(self, failure: Failure) -> FailureRisk:
        """Return the strongest reason to simulate *failure*."""
        if any(self.added_outages(failure)):
            return FailureRisk.OUTAGE
        impact, single_impacts = self.impact(failure.nodes), self._single_node_impacts(failure)
        if self.may_hide_outages(failure.nodes) or (impact.has_dependents and not single_impacts):
            return FailureRisk.HIDDEN_OUTAGE
        blockers = impact.broken & self._start_dependencies
        if any(single.down and blockers - single.broken for single in single_impacts):
            return FailureRisk.LONGER_OUTAGE
        all_pods_fit = self.all_pods_fit(failure.nodes)
        if impact.down and not all_pods_fit:
            return FailureRisk.LONGER_OUTAGE
        if self.may_overload(failure.nodes):
            return FailureRisk.OVERLOAD
        has_side_effects = self.may_lose_data(failure.nodes) or self.has_work(failure.nodes)
        return FailureRisk.NONE if all_pods_fit and not has_side_effects else FailureRisk.PENDING_PODS

    def candidate_pairs(self) -> set[Nodes]:
        """Return every pair of nodes whose impact can exceed that of its two nodes alone.

        Such a pair either holds too many replicas of one object, or breaks two alternatives of one dependency.
        """
        pairs = set[Nodes]()
        for replicas in self._replicas:
            tolerated = [node for node, count in replicas.per_node.most_common() if count <= replicas.spare]
            if replicas.count_on(tuple(tolerated[:2])) > replicas.spare:
                pairs.update(pair for pair in combinations(tolerated, 2) if replicas.count_on(pair) > replicas.spare)
        broken_by = defaultdict[Vertex | Dependency, list[int]](list)
        for node in range(len(self._state.nodes)):
            for subject in self.impact((node,)).broken:
                broken_by[subject].append(node)
        for alternatives in self._list_alternatives():
            for first, second in combinations(alternatives, 2):
                pairs.update(product(broken_by[first], broken_by[second]))
        return {tuple(sorted(pair)) for pair in pairs if pair[0] != pair[1]}

    def _replicas_on(self, nodes: Nodes) -> set[_Replicas]:
        """Return the replica groups that have a pod on any of *nodes*."""
        return {replicas for node in nodes for replicas in self._on_node[node]}

    def _failed_replicas(self, nodes: Nodes) -> frozenset[_Replicas]:
        """Return the replica groups that lose more pods with *nodes* than they can spare."""
        groups = self._replicas_on(nodes)
        return frozenset(replicas for replicas in groups if replicas.count_on(nodes) > replicas.spare >= 0)

    def _single_node_impacts(self, failure: Failure) -> list[GraphImpact]:
        """Return the impact of each node on its own if *failure* is a set of nodes, otherwise nothing."""
        return [self.impact((node,)) for node in failure.nodes] if failure.kind == FailureKind.NODES else []

    def _propagate(self, failed: Collection[_Replicas]) -> GraphImpact:
        """Compute the impact on the graph when the *failed* replica groups go down."""
        subjects = [replicas.subject for replicas in failed if not replicas.is_data]
        vertices = {subject for subject in subjects if isinstance(subject, Vertex)}
        cut = [subject for subject in subjects if isinstance(subject, Dependency)]
        dependents_of = self._graph.direct_dependents
        has_dependents = bool(cut) or any(not vertices.issuperset(dependents_of(vertex)) for vertex in vertices)
        states = propagate_failure(self._graph, vertices, cut=cut, down=self._down_before) if has_dependents else {}
        dependents = {vertex for vertex in states.keys() - vertices if vertex in self._graph.workloads}
        states |= {replicas.subject: FAILS for replicas in failed if isinstance(replicas.subject, Vertex)}
        affected = (vertex for vertex, status in states.items() if status >= MAY_FAIL)
        worse = {vertex for vertex in affected if states[vertex] > self._before.get(vertex, 0)}
        clients = (worse & dependents) - self._graph.internal
        reported = worse & self._reported
        reported |= {client for client in clients if not self._graph.services_selecting(client)}
        reached = set(self._graph.with_dependents(vertices)) - vertices if has_dependents else set()
        only_quorums = all(vertex.kind in (GROUP, CONTROL_PLANE.kind) for vertex in reached)
        return GraphImpact(
            down=frozenset(vertex for vertex in reported if states[vertex] == FAILS),
            at_risk=frozenset(vertex for vertex in reported if states[vertex] == MAY_FAIL),
            broken=frozenset((*worse, *cut)),
            failed=frozenset(vertex for vertex in worse if states[vertex] == FAILS),
            has_dependents=has_dependents,
            is_contained=not cut and only_quorums and reached.isdisjoint(worse),
        )

    def _list_replicas(self) -> Iterator[_Replicas]:
        """Yield the pods per node, and how many may fail, of each object or dependency that node failures can break."""
        state, intrinsic = self._state, self._baseline.intrinsic
        times_s, changed, _ = intrinsic.serving_changes
        unready = np.flatnonzero(state.pod_active & ~state.pod_ready & (state.pod_node != PENDING))
        unsteady_pods = {*changed[times_s > self._begin_s].tolist(), *unready.tolist()}
        points = SinglePoints(state, self._case.model)
        members = points.members | {  # A failover is a short outage.
            service_vertex(key): Redundancy([leader], 0)
            for key, group in points.leader_services.items()
            if (leader := current_leader(state, group)) is not None and service_vertex(key) in points.members
        }
        for subject, (pods, spare) in members.items():
            vertex = subject if isinstance(subject, Vertex) else subject.target
            unsteady = unsteady_pods.intersection(intrinsic.pods(vertex) if unsteady_pods else ())
            per_node = self._count_per_node(pods)
            per_node.update(dict.fromkeys(self._nodes_in_baseline(unsteady), 0))
            yield _Replicas(subject, per_node, spare, len(unsteady))
            for pod in pods if subject in self._graph.unreplicated else ():
                if state.pod_names[pod] in self._graph.unreplicated[vertex]:
                    yield _Replicas(subject, self._count_per_node([pod]), spare=0, is_data=True)
        for balancer in self._balancers:
            per_node = Counter(np.flatnonzero(balancer.eligible & state.node_exists & (state.node_down == 0)).tolist())
            if balancer.is_local and balancer.vertex in members:
                endpoints = self._count_per_node(members[balancer.vertex].pods)
                per_node = Counter({node: count for node, count in endpoints.items() if node in per_node})
            if balancer.vertex in members:
                yield _Replicas(balancer.vertex, per_node, spare=per_node.total() - 1, is_data=True)
        for node in self._graph.vertices_by_kind(NODE):  # etcd, API servers and entry points depend on nodes directly
            if self._graph.direct_dependents(node) and node.name in state.node_index:
                yield _Replicas(node, Counter([state.node_index[node.name]]), spare=0)

    def _count_per_node(self, pods: Collection[int]) -> Counter[int]:
        return Counter(self._pod_nodes[pod] for pod in pods if self._pod_nodes[pod] != PENDING)

    def _nodes_in_baseline(self, pods: Collection[int]) -> set[int]:
        """Return the nodes on which *pods* end up in the baseline run."""
        return set(self._baseline.timeline.state.pod_node[list(pods)].tolist()) - {PENDING}

    def _list_alternatives(self) -> Iterator[Collection[Vertex | Dependency]]:
        """Yield each set of dependencies or backends of which one is enough."""
        for vertex in self._graph.vertices:
            for group in split_into_groups(self._graph.direct_dependencies(vertex)):
                if len(group) > 1:
                    yield [*group, *(dependency.target for dependency in group)]
        yield from (denied.reachable_backends for denied in self._graph.restrictions.denied.values())

    def _has_data(self, pod: int) -> bool:
        """Return True if the pod keeps data outside a PersistentVolume. A hostPath counts only for a datastore."""
        state = self._state
        if host_paths(state, pod) and has_store_files(state.template_of(pod)):
            return not state.pod_static[pod]
        return bool(data_directories(state, pod, empty_dirs(state, pod)))

    def _has_work(self, pod: int) -> bool:
        """Return True if the pod would fail its Job or one-off task, or leave files behind."""
        state = self._state
        workload = None if state.pod_owner[pod] == NO_OWNER else state.owners[state.pod_owner[pod]].workload
        fails_job = workload and workload.kind == "Job" and not can_survive_eviction(workload)
        leaves_files = workload and workload.kind != "DaemonSet" and host_paths(state, pod)
        return bool(self._is_one_off[pod] or fails_job or leaves_files)

    @cached_property
    def _nodes_with_data(self) -> set[int]:
        return {self._pod_nodes[pod] for pod in np.flatnonzero(self._state.pod_active).tolist() if self._has_data(pod)}

    @cached_property
    def _nodes_with_work(self) -> set[int]:
        pods = np.flatnonzero(self._state.pod_active & ~self._state.pod_static).tolist()
        return {self._pod_nodes[pod] for pod in pods if self._has_work(pod)}

    @cached_property
    def error_exposure(self) -> ErrorExposure:
        """The nodes whose failure can make new connections fail."""
        return ErrorExposure(self._baseline)

    @cached_property
    def _overloads(self) -> OverloadScreen:
        return OverloadScreen(self._state, self._case)

    @cached_property
    def _capacity(self) -> _CapacityBounds:
        return _CapacityBounds(self._state, self._case)

    @cached_property
    def _start_dependencies(self) -> set[Vertex]:
        """The objects without which some replacement pod cannot start."""
        targets = (edge.target for edge in self._graph.dependencies if edge.blocks_startup or edge.need)
        return {CONTROL_PLANE, *self._graph.vertices_by_kind(WEBHOOK), *targets}

    @cached_property
    def _sensitive_nodes(self) -> set[int]:
        """The nodes of replicas that are not interchangeable, because of NetworkPolicies, latency or leadership."""
        graph = self._graph
        denied = graph.restrictions.denied.keys() - graph.restrictions.removed
        vertices = {vertex for dependency in denied for vertex in (dependency.source, dependency.target)}
        vertices.update(balancer.vertex for balancer in self._balancers if balancer.may_use_empty_node)
        if self._state.cluster.network_policies or has_slow_links(self._case.model):
            vertices.update(graph.vertices_by_kind(GROUP))
        nodes = {node for replicas in self._replicas if replicas.subject in vertices for node in replicas.per_node}
        leaders = (current_leader(self._state, group) for group in managed_groups(self._state))
        nodes.update(self._pod_nodes[leader] for leader in leaders if leader is not None)
        return nodes | self._control_plane_nodes if graph.direct_dependents(CONTROL_PLANE) else nodes


class _Displaced(NamedTuple):
    """The pods that need another node when one node fails."""

    can_preempt: bool
    used_bytes: int
    unrequested_bytes: int  # memory that they use beyond their requests


class _CapacityBounds:
    """Conservative bounds on rescheduling. They add up per node, so that a pair costs no further scheduling."""

    def __init__(self, state: ClusterState, case: Case):
        self._state, self.checker = state, FitChecker(state, case.profile)
        self._by_node: dict[int, _Displaced] = {}
        self.jobs = JobPreemptionScreen(state, case.profile)
        model, bound = case.model, state.pod_active & (state.pod_node != PENDING)
        priorities = np.array([template.priority for template in state.templates], np.int64)[state.pod_template]
        self._can_preempt = priorities > min(priorities[bound].tolist(), default=0)

        requests = [template.requests.get("memory", 0) for template in state.templates]
        requested = np.array(requests, np.int64)[state.pod_template]
        max_bytes, host_bytes = max_pod_memory(state, model.usage), host_usage(state, model.host_usage)[:, 1]
        is_known = ~np.isnan(max_bytes)
        self.has_usage = bool(is_known.any() or host_bytes.any())  # without it, no run has memory pressure
        self._used = np.where(is_known, max_bytes, requested)
        self._unrequested = np.maximum(self._used - requested, 0)
        capacity = [node.capacity.get("memory", node.allocatable.get("memory", 0)) or np.inf for node in state.nodes]
        used = np.bincount(state.pod_node[bound], self._used[bound], len(state.nodes))
        reserved = host_bytes + model.kubelet.memory_available_bytes
        self._unused = np.array(capacity) - used - reserved
        self._schedulable = state.allocatable[:, MEMORY] - state.requested[:, MEMORY]

    def may_exhaust_memory(self, nodes: Nodes) -> bool:
        loads = [self.displaced(node) for node in nodes]
        admitted = self._schedulable + sum(load.unrequested_bytes for load in loads)
        arriving = np.minimum(admitted, sum(load.used_bytes for load in loads))
        return bool((arriving > self._unused).any())

    def displaced(self, node: int) -> _Displaced:
        """Summarise the priority and memory of the pods that a failure of *node* displaces."""
        if node not in self._by_node:
            pods = [pod for pod in pods_on_nodes(self._state, (node,)) if is_reschedulable(self._state, pod, (node,))]
            self._by_node[node] = _Displaced(
                can_preempt=bool(self._can_preempt[pods].any()),
                used_bytes=int(self._used[pods].sum()),
                unrequested_bytes=int(self._unrequested[pods].sum()),
            )
        return self._by_node[node]


class _JobPods(NamedTuple):
    """The *parallelism* pods of one Job, their *requests*, and how many of them fit on each of the *eligible* nodes."""

    parallelism: int
    requests: NDArray[np.int64]
    eligible: NDArray[np.bool_]
    slots: NDArray[np.int64]


class JobPreemptionScreen:
    """Cheap test that each CronJob's next Job, on its own, needs no preemption. Valid until the state changes."""

    def __init__(self, state: ClusterState, profile: SchedulerProfile):
        self._state, self._framework = state, Framework(state, profile)
        self._jobs = self._list_preempting_jobs()
        self._spare_slots = np.array([job.slots.sum() - job.parallelism for job in self._jobs], np.int64)
        self._lost_by_node: dict[int, NDArray[np.int64]] = {}
        self._taken_by_template: dict[int, NDArray[np.int64]] = {}

    def may_preempt(self, nodes: Nodes) -> bool:
        """Return True if a Job may find no free capacity after *nodes* fail and their pods are rescheduled."""
        return bool(self._jobs) and bool((sum(map(self._count_lost_slots, nodes)) > self._spare_slots).any())

    def _list_preempting_jobs(self) -> list[_JobPods]:
        """List the distinct Jobs that outrank a pod on a node that could hold them."""
        state = self._state
        bound = state.bound_pods()
        priorities = np.array([template.priority for template in state.templates], np.int64)
        lowest = np.full(len(state.nodes), np.inf)
        np.minimum.at(lowest, state.pod_node[bound], priorities[state.pod_template[bound]])
        free, jobs = (state.allocatable - state.requested).clip(min=0), {}
        for owner in state.owners:
            template, cron = owner.template, owner.workload.cron
            if owner.kind != "CronJob" or (cron and cron.suspend) or template.preemption_policy == "Never":
                continue
            if not (lowest < template.priority).any():
                continue
            requests = state.request_vector(template)
            eligible = self._framework.eligible(template) & (state.allocatable >= requests).all(axis=1)
            key = owner.workload.parallelism, requests.tobytes(), eligible.tobytes()
            if key not in jobs and (lowest[eligible] < template.priority).any():
                slots = (free[:, requests > 0] // requests[requests > 0]).min(axis=1) * eligible
                jobs[key] = _JobPods(owner.workload.parallelism, requests, eligible, slots)
        return list(jobs.values())

    def _count_lost_slots(self, node: int) -> NDArray[np.int64]:
        """Return for each Job the most slots that go with *node* or to its displaced pods."""
        if node not in self._lost_by_node:
            state, lost = self._state, np.array([job.slots[node] for job in self._jobs], np.int64)
            for pod in pods_on_nodes(state, (node,)):
                if is_reschedulable(state, pod, (node,)):
                    lost += self._count_taken_slots(int(state.pod_template[pod]))
            self._lost_by_node[node] = lost
        return self._lost_by_node[node]

    def _count_taken_slots(self, template: int) -> NDArray[np.int64]:
        """Return for each Job the most slots that one pod of *template* can take."""
        if template not in self._taken_by_template:
            requests = self._state.template_requests[template]
            eligible = self._framework.eligible(self._state.templates[template])
            taken = np.zeros(len(self._jobs), np.int64)
            for index, job in enumerate(self._jobs):
                if job.slots[eligible].any():
                    is_requested = job.requests > 0
                    taken[index] = np.ceil(requests[is_requested] / job.requests[is_requested]).max()
            self._taken_by_template[template] = taken
        return self._taken_by_template[template]
