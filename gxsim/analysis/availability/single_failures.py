"""Simulate the failure of each part alone, and collect its effects on the replicas that the subjects depend on."""

import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace

from gxsim.analysis.availability import rates as kinds
from gxsim.analysis.availability.components import Failure, failures_of, on_disks
from gxsim.analysis.availability.effects import Events
from gxsim.analysis.availability.probes import Probes
from gxsim.analysis.availability.rates import Rate
from gxsim.analysis.availability.recoveries import Place, Recoveries, Recovery, independent_sets, of_one_pod
from gxsim.analysis.availability.replicas import Replicas
from gxsim.analysis.availability.steady_state import Rest
from gxsim.analysis.availability.subjects import Subjects
from gxsim.analysis.availability.timers import Timers
from gxsim.analysis.core.parallel import for_each_loss
from gxsim.analysis.outage.ingress_paths import WaysIn
from gxsim.kube.state import workload_of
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
from gxsim.simulation.results.scope import Scope


class Played:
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

    def __init__(self, steady: Rest, rates: Mapping[str, Rate], scope: Scope, *, not_in_product: Collection[str] = ()):
        self.rest, start = steady, steady.then
        self.start, self.state, self.model = start, start.state, start.case.model
        self.points = SinglePoints(self.state, self.model)
        self.graph = self.points.graph
        self.subjects = Subjects(self.points, WaysIn(start.case, self.state), scope, left_out=not_in_product)
        webhook_services = (service_vertex(webhook.service) for webhook in self.state.cluster.webhooks)
        vertices = self.graph.with_dependencies([*self.subjects.all, CONTROL_PLANE, *webhook_services])
        services = self.state.cluster.services
        self.unready_too = {service_vertex(service.key) for service in services if service.publish_not_ready_addresses}
        self.probing = [
            dependency
            for vertex in vertices
            for dependency in self.graph.needs(vertex)
            if dependency.kind in (READY, ALIVE)
        ]
        self.places = self._places_of(vertices)
        pods = sorted({replica.pod for replicas in self.places.values() for replica in replicas})
        timers, slots = (
            Timers(start),
            (Place(pod, needs_readiness) for pod in pods for needs_readiness in (True, False)),
        )
        self.failures = failures_of(steady, rates, pods, timers=timers)
        self.recoveries = Recoveries(steady, slots, vertices)
        self.quiet_health = self.recoveries.health((), 0.0)
        self.quiet = self.recoveries.read(self.quiet_health, 0.0)
        self.events, self.never_back = Events(timers.least_start_s), dict[int, set[str]]()
        self.pods, self._on_disks = pods, list(on_disks(self.state, pods, self.model.backups))
        self.seen = [self.beyond_quiet(recovery) for recovery in self._play()]
        for part, (failure, recovery) in enumerate(zip(self.failures, self.seen, strict=True)):
            self._add(part, failure, recovery)
        for users in self.model.populations:  # the graph counts an entry as recovered once its first user is back
            self.events.prolong(Vertex(ENTRY, "", users.name), mean_cached_s(self.model, self.state.cluster, users))
        self.replicas = Replicas(start, self.events, self.failures, self.seen)
        self.probes = Probes(self.events, timers, self.failures, self.seen)

    def steady(self, owner: Vertex | Dependency) -> tuple[list[Place], int]:
        """Return the replicas of *owner* that serve in the baseline, and how many of them it can lose."""
        replicas = [replica for replica in self.places[owner] if replica not in self.quiet.places]
        return replicas, self.points.members[owner].spare - (len(self.places[owner]) - len(replicas))

    def webhooks(self, pod: int) -> Iterator[Dependency]:
        """Yield a startup dependency on the Service of each admission webhook that a replacement of *pod* must pass."""
        workload, cluster = self.points.workloads[pod], self.state.cluster
        template = self.state.templates[self.state.pod_template[pod]]
        for webhook in cluster.webhooks:
            if webhook.matches(template.namespace, template.labels, cluster.namespaces):
                yield Dependency(source=workload, target=service_vertex(webhook.service), start=True)

    def _places_of(self, vertices: Sequence[Vertex]) -> dict[Vertex | Dependency, list[Place]]:
        """Return the replicas of each of *vertices* that has pods, and of each of their dependencies on named pods."""
        voting = {group.name for group in self.model.consensus_groups}
        relevant, replicas = set(vertices), dict[Vertex | Dependency, list[Place]]()
        for owner, members in self.points.members.items():
            if isinstance(owner, Dependency):
                if owner.source in relevant:
                    replicas[owner] = [Place(pod, True) for pod in members.pods]
            elif owner in relevant:
                counts_unready = owner in self.unready_too or (owner.kind == GROUP and owner.key in voting)
                replicas[owner] = [Place(pod, not counts_unready) for pod in members.pods]
        return replicas

    # ---- single failures ----------------------------------------------------------------------------------------

    def _probed_pods(self) -> set[int]:
        """Return the pods whose failure alone can fail the probes of other workloads."""
        probed = set(self.graph.with_dependencies(dependency.target for dependency in self.probing))
        return {
            pod
            for owner, (pods, spare) in self.points.members.items()
            if spare == 0 and (owner.target if isinstance(owner, Dependency) else owner) in probed
            for pod in pods
        }

    def _play(self) -> Iterator[Recovery]:
        """Simulate all failures and yield the recovery from each, in the order of ``failures``.

        Equal faults are simulated once. One pod represents its workload, unless the probes of others depend on it.
        """
        workloads, representative = self.points.workloads, dict[Vertex, Failure]()
        alone, probed = dict[str, Failure](), self._probed_pods()
        for failure in self.failures:
            if failure.pod is None or failure.pod in probed:
                alone.setdefault(_likeness(failure), failure)
            elif Place(failure.pod, True) not in self.quiet.places:
                representative.setdefault(workloads[failure.pod], failure)
        groups = independent_sets(self.graph, representative)
        runs = [
            *([failure] for failure in alone.values()),
            *([representative[workload] for workload in group] for group in groups),
        ]
        recoveries = for_each_loss(self.recoveries.of, runs, "component failures")
        recovery_by_fault = dict(zip(alone, recoveries, strict=False))
        recovery_by_workload = {
            workload: recovery
            for group, recovery in zip(groups, recoveries[len(alone) :], strict=True)
            for workload in group
        }
        for failure in self.failures:
            if failure.pod is None or failure.pod in probed:
                yield recovery_by_fault[_likeness(failure)]
            elif (simulated := representative.get(workloads[failure.pod])) and simulated.pod is not None:
                yield of_one_pod(recovery_by_workload[workloads[failure.pod]], simulated.pod, failure.pod)
            else:
                yield Recovery()

    def beyond_quiet(self, recovery: Recovery) -> Recovery:
        """Return *recovery* without the replicas and vertices that are also down in the baseline."""
        replicas = {replica: gaps for replica, gaps in recovery.places.items() if replica not in self.quiet.places}
        vertices = {vertex: gaps for vertex, gaps in recovery.vertices.items() if vertex not in self.quiet.vertices}
        return replace(recovery, places=replicas, vertices=vertices)

    def _add(self, part: int, failure: Failure, recovery: Recovery) -> None:
        """Add the effects of one failure to ``events``, and record what never recovers from it."""
        erased = self.state.node_index[failure.part.name] if failure.part.kind == kinds.DISK else None
        restores_s = {data.pod: data.restore_s for data in self._on_disks if data.node == erased and data.restore_s}
        self.events.add(part, failure, recovery, restores_s)
        pods = (replica.pod for replica, gaps in recovery.places.items() if gaps[-1].to_s == math.inf)
        vertices = {vertex.key for vertex, gaps in recovery.vertices.items() if gaps[-1].to_s == math.inf}
        if names := {workload_of(self.state, pod) for pod in pods} or vertices:
            self.never_back[part] = names

    def restores(self) -> dict[str, bool]:
        """Map each workload whose data a disk failure erases to whether its restore time is known."""
        if all(failure.part.kind != kinds.DISK for failure in self.failures):
            return {}
        workloads = sorted({workload_of(self.state, data.pod) for data in self._on_disks})
        unknown = {workload_of(self.state, data.pod) for data in self._on_disks if data.restore_s is None}
        return {workload: workload not in unknown for workload in workloads}


def _likeness(failure: Failure) -> str:
    """Return a key that is equal for failures with identical runs, such as a zone and its only node."""
    return repr(replace(failure.fault, name=""))
