"""Simulate the failure of each part alone, and collect its effects on the replicas that the subjects depend on."""

import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace

from gxsim.analysis.base.runs.parallel import map_failures
from gxsim.analysis.base.runs.work_budget import estimate_work
from gxsim.analysis.base.state.service_status import find_service_statuses
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.outage.ingress_paths import IngressPaths
from gxsim.commands.failures.availability import rates as kinds
from gxsim.commands.failures.availability.components import PartFailure, find_node_local_data, list_part_failures
from gxsim.commands.failures.availability.effects import BasicEvents
from gxsim.commands.failures.availability.probes import ProbeEffects
from gxsim.commands.failures.availability.rates import PartRate
from gxsim.commands.failures.availability.recoveries import (
    ObservedRecovery,
    RecoverySimulator,
    ReplicaSlot,
    copy_pod_recovery,
    group_independent_workloads,
)
from gxsim.commands.failures.availability.replicas import ReplicaGates
from gxsim.commands.failures.availability.steady_state import FailureFreeState
from gxsim.commands.failures.availability.subjects import SubjectSelection
from gxsim.commands.failures.availability.timers import ClusterTimers
from gxsim.kube.state import pod_workload_key
from gxsim.kube.state.operators import group_pods
from gxsim.model.spec.dependencies import ALIVE, READY
from gxsim.simulation.dependencies.entry_nodes import mean_cached_s
from gxsim.simulation.dependencies.graph import (
    CONTROL_PLANE,
    ENTRY,
    GROUP,
    Dependency,
    Vertex,
    service_vertex,
)
from gxsim.simulation.dependencies.single_points import SinglePoints
from gxsim.simulation.results.scope import NamespaceScope


class SingleFailures:
    """The results of simulating each part's failure alone on the *steady* cluster.

    Attributes:
        failures: The failure of each part. A part is identified by its index in this list.
        observed: The downtime that each failure caused, beyond that of the ``baseline`` run.
        events: The same downtime as basic events of the fault tree.
        replica_slots: The replicas of each vertex, and of each dependency on named pods.
        unrecovered: For each part, the names of the workloads or vertices that stay down after its repair.
        probed_dependencies: The dependencies that readiness or liveness probes check.
        publish_not_ready: The Services with ``publishNotReadyAddresses``.
    """

    def __init__(
        self,
        steady: FailureFreeState,
        rates: Mapping[str, PartRate],
        scope: NamespaceScope,
        *,
        not_in_product: Collection[str] = (),
    ):
        self.steady_state, start = steady, steady.settled
        self.start, self.state, self.model = start, start.state, start.case.model
        self.points = SinglePoints(self.state, self.model)
        self.graph = self.points.graph
        statuses = find_service_statuses(start.case, self.state)
        self.subjects = SubjectSelection(
            self.points,
            IngressPaths(start.case, self.state),
            scope,
            statuses,
            ImpactClassifier(start.case, self.state),
            excluded=not_in_product,
        )
        webhook_services = (service_vertex(webhook.service) for webhook in self.state.cluster.webhooks)
        vertices = self.graph.with_dependencies([*self.subjects.all, CONTROL_PLANE, *webhook_services])
        services = self.state.cluster.services
        self.publish_not_ready = {
            service_vertex(service.key) for service in services if service.publish_not_ready_addresses
        }
        self.probed_dependencies = [
            dependency
            for vertex in vertices
            for dependency in self.graph.direct_dependencies(vertex)
            if dependency.kind in (READY, ALIVE)
        ]
        self.replica_slots = self._collect_replicas(vertices)
        pods = sorted({replica.pod for replicas in self.replica_slots.values() for replica in replicas})
        timers = ClusterTimers(start)
        slots = (ReplicaSlot(pod, needs_readiness) for pod in pods for needs_readiness in (True, False))
        self.failures = list_part_failures(steady, rates, pods, timers=timers)
        self.simulator = RecoverySimulator(steady, slots, vertices)
        self.baseline_health = self.simulator.run_faults((), 0.0)
        self.baseline = self.simulator.read(self.baseline_health, 0.0)
        self.events, self.unrecovered = BasicEvents(timers.min_start_s), dict[int, set[str]]()
        self.pods, self._node_local_data = pods, list(find_node_local_data(self.state, pods, self.model.backups))
        self.observed = [self.exclude_baseline(recovery) for recovery in self._simulate_all()]
        for part, (failure, recovery) in enumerate(zip(self.failures, self.observed, strict=True)):
            self._record(part, failure, recovery)
        for users in self.model.populations:  # the graph counts an entry as recovered once its first user is back
            self.events.prolong(Vertex(ENTRY, "", users.name), mean_cached_s(self.model, self.state.cluster, users))
        self.replicas = ReplicaGates(start, self.events, self.failures, self.observed)
        self.probes = ProbeEffects(self.events, timers, self.failures, self.observed)

    def healthy_replicas(self, owner: Vertex | Dependency) -> tuple[list[ReplicaSlot], int]:
        """Return the replicas of *owner* that serve in the baseline, and how many may fail before *owner* goes down.

        *owner* is a graph vertex with pods, such as a Service or consensus group, or a dependency on named pods.
        """
        replicas = [replica for replica in self.replica_slots[owner] if replica not in self.baseline.replicas]
        return replicas, self.points.members[owner].spare - (len(self.replica_slots[owner]) - len(replicas))

    def webhook_dependencies(self, pod: int) -> Iterator[Dependency]:
        """Yield a startup dependency on the Service of each admission webhook that a replacement of *pod* must pass."""
        workload, cluster = self.points.workloads[pod], self.state.cluster
        template = self.state.template_of(pod)
        for webhook in cluster.webhooks:
            if webhook.matches(template.namespace, template.labels, cluster.namespaces):
                yield Dependency(source=workload, target=service_vertex(webhook.service), start=True)

    def _collect_replicas(self, vertices: Sequence[Vertex]) -> dict[Vertex | Dependency, list[ReplicaSlot]]:
        """Return the replicas of each of *vertices* that has pods, and of each of their dependencies on named pods."""
        voting = {group.name for group in self.model.consensus_groups}
        relevant, replicas = set(vertices), dict[Vertex | Dependency, list[ReplicaSlot]]()
        for owner, members in self.points.members.items():
            if isinstance(owner, Dependency):
                if owner.source in relevant:
                    replicas[owner] = [ReplicaSlot(pod, True) for pod in members.pods]
            elif owner in relevant:
                counts_unready = owner in self.publish_not_ready or (owner.kind == GROUP and owner.key in voting)
                replicas[owner] = [ReplicaSlot(pod, not counts_unready) for pod in members.pods]
        return replicas

    # ---- single failures ----------------------------------------------------------------------------------------

    def _probed_pods(self) -> set[int]:
        """Return the pods whose failure alone can fail the probes of other workloads, or move a role."""
        probed = set(self.graph.with_dependencies(dependency.target for dependency in self.probed_dependencies))
        groups = self.points.leader_services.values()
        return {pod for group in groups for pod in group_pods(self.state, group)} | {
            pod
            for owner, (pods, spare) in self.points.members.items()
            if spare == 0 and (owner.target if isinstance(owner, Dependency) else owner) in probed
            for pod in pods
        }

    def _simulate_all(self) -> Iterator[ObservedRecovery]:
        """Simulate all failures and yield the recovery from each, in the order of ``failures``.

        Equal faults are simulated once. One pod represents its workload, unless the probes of others depend on it.
        """
        workloads, representative = self.points.workloads, dict[Vertex, PartFailure]()
        alone, probed = dict[str, PartFailure](), self._probed_pods()
        for failure in self.failures:
            if failure.pod is None or failure.pod in probed:
                alone.setdefault(_fault_key(failure), failure)
            elif ReplicaSlot(failure.pod, True) not in self.baseline.replicas:
                representative.setdefault(workloads[failure.pod], failure)
        groups = group_independent_workloads(self.graph, representative)
        runs = [
            *([failure] for failure in alone.values()),
            *([representative[workload] for workload in group] for group in groups),
        ]
        recoveries = map_failures(
            self.simulator.simulate, runs, "component failures", len(runs) * estimate_work(self.state)
        )
        recovery_by_fault = dict(zip(alone, recoveries, strict=False))
        recovery_by_workload = {
            workload: recovery
            for group, recovery in zip(groups, recoveries[len(alone) :], strict=True)
            for workload in group
        }
        for failure in self.failures:
            if failure.pod is None or failure.pod in probed:
                yield recovery_by_fault[_fault_key(failure)]
            elif (simulated := representative.get(workloads[failure.pod])) and simulated.pod is not None:
                yield copy_pod_recovery(recovery_by_workload[workloads[failure.pod]], simulated.pod, failure.pod)
            else:
                yield ObservedRecovery()

    def exclude_baseline(self, recovery: ObservedRecovery) -> ObservedRecovery:
        """Return *recovery* without the replicas and vertices that are also down in the baseline."""
        replicas = {
            replica: gaps for replica, gaps in recovery.replicas.items() if replica not in self.baseline.replicas
        }
        vertices = {vertex: gaps for vertex, gaps in recovery.vertices.items() if vertex not in self.baseline.vertices}
        return replace(recovery, replicas=replicas, vertices=vertices)

    def _record(self, part: int, failure: PartFailure, recovery: ObservedRecovery) -> None:
        """Add the effects of one failure to ``events``, and record what never recovers from it."""
        erased = self.state.node_index[failure.part.name] if failure.part.kind == kinds.DISK else None
        restores_s = {
            data.pod: data.restore_s for data in self._node_local_data if data.node == erased and data.restore_s
        }
        self.events.add(part, failure, recovery, restores_s)
        pods = {replica.pod for replica, gaps in recovery.replicas.items() if gaps[-1].to_s == math.inf}
        pods -= recovery.obsolete
        vertices = {vertex.key for vertex, gaps in recovery.vertices.items() if gaps[-1].to_s == math.inf}
        if names := {pod_workload_key(self.state, pod) for pod in pods} or vertices:
            self.unrecovered[part] = names

    def restores(self) -> dict[str, bool]:
        """Map each workload whose data a disk failure erases to whether its restore time is known."""
        if all(failure.part.kind != kinds.DISK for failure in self.failures):
            return {}
        workloads = sorted({pod_workload_key(self.state, data.pod) for data in self._node_local_data})
        unknown = {pod_workload_key(self.state, data.pod) for data in self._node_local_data if data.restore_s is None}
        return {workload: workload not in unknown for workload in workloads}


def _fault_key(failure: PartFailure) -> str:
    """Return a key that is equal for failures with identical runs, such as a zone and its only node."""
    return repr(replace(failure.fault, name=""))
