"""The replicas of what has an availability, and what the failure of each part alone does to them."""

import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace

from gxsim.analysis.availability import rates as kinds
from gxsim.analysis.availability.components import Failure, failures_of
from gxsim.analysis.availability.data import on_disks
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
    """The failures of all parts of the cluster at *rest*, each played alone, as ``events``."""

    def __init__(self, rest: Rest, rates: Mapping[str, Rate], scope: Scope, *, not_in_product: Collection[str] = ()):
        self.rest, start = rest, rest.then
        self.start, self.state, self.model = start, start.state, start.case.model
        self.points = SinglePoints(self.state, self.model)
        self.graph = self.points.graph
        self.subjects = Subjects(self.points, WaysIn(start.case, self.state), scope, left_out=not_in_product)
        admitting = (service_vertex(webhook.service) for webhook in self.state.cluster.webhooks)
        vertices = self.graph.with_dependencies([*self.subjects.all, CONTROL_PLANE, *admitting])
        services = self.state.cluster.services
        self.unready_too = {service_vertex(one.key) for one in services if one.publish_not_ready_addresses}
        self.probing = [need for vertex in vertices for need in self.graph.needs(vertex) if need.kind in (READY, ALIVE)]
        self.places = self._places_of(vertices)
        pods = sorted({place.pod for places in self.places.values() for place in places})
        timers, both = Timers(start), (Place(pod, flag) for pod in pods for flag in (True, False))
        self.failures = failures_of(rest, rates, pods, timers=timers)
        self.recoveries = Recoveries(rest, both, vertices)
        self.quiet_health = self.recoveries.health((), 0.0)
        self.quiet = self.recoveries.read(self.quiet_health, 0.0)
        self.events, self.never_back = Events(timers.least_start_s), dict[int, set[str]]()
        self.pods, self._on_disks = pods, list(on_disks(self.state, pods, self.model.backups))
        self.seen = [self.beyond_quiet(recovery) for recovery in self._play()]
        for part, (failure, recovery) in enumerate(zip(self.failures, self.seen, strict=True)):
            self._add(part, failure, recovery)
        for users in self.model.populations:  # the graph takes an entry to be back with the first of its users
            self.events.prolong(Vertex(ENTRY, "", users.name), mean_cached_s(self.model, self.state.cluster, users))
        self.replicas = Replicas(start, self.events, self.failures, self.seen)
        self.probes = Probes(self.events, timers, self.failures, self.seen)

    def steady(self, owner: Vertex | Dependency) -> tuple[list[Place], int]:
        """The replicas of *owner* that answer while nothing fails, and how many of them it can lose."""
        places = [place for place in self.places[owner] if place not in self.quiet.places]
        return places, self.points.members[owner].spare - (len(self.places[owner]) - len(places))

    def webhooks(self, pod: int) -> Iterator[Dependency]:
        """The Services of the webhooks that admit a successor of *pod*."""
        workload, cluster = self.points.workloads[pod], self.state.cluster
        template = self.state.templates[self.state.pod_template[pod]]
        for webhook in cluster.webhooks:
            if webhook.matches(template.namespace, template.labels, cluster.namespaces):
                yield Dependency(source=workload, target=service_vertex(webhook.service), start=True)

    def _places_of(self, vertices: Sequence[Vertex]) -> dict[Vertex | Dependency, list[Place]]:
        """The replicas of each of *vertices* that has pods, and of each of their needs for named pods."""
        voting = {group.name for group in self.model.consensus_groups}
        needing, places = set(vertices), dict[Vertex | Dependency, list[Place]]()
        for owner, members in self.points.members.items():
            if isinstance(owner, Dependency):
                places |= {owner: [Place(pod, True) for pod in members.pods]} if owner.source in needing else {}
            elif owner in needing:
                counts_unready = owner in self.unready_too or (owner.kind == GROUP and owner.key in voting)
                places[owner] = [Place(pod, not counts_unready) for pod in members.pods]
        return places

    # ---- single failures ----------------------------------------------------------------------------------------

    def _probed_pods(self) -> set[int]:
        """Those whose failure alone can fail the probes of others."""
        asked = set(self.graph.with_dependencies(need.target for need in self.probing))
        return {
            pod
            for owner, (pods, spare) in self.points.members.items()
            if spare == 0 and (owner.target if isinstance(owner, Dependency) else owner) in asked
            for pod in pods
        }

    def _play(self) -> Iterator[Recovery]:
        """Equal faults are played once, and one pod stands for its workload unless probes of others depend on it."""
        workloads, first = self.points.workloads, dict[Vertex, Failure]()
        alone, probed = dict[str, Failure](), self._probed_pods()
        for failure in self.failures:
            if failure.pod is None or failure.pod in probed:
                alone.setdefault(_likeness(failure), failure)
            elif Place(failure.pod, True) not in self.quiet.places:
                first.setdefault(workloads[failure.pod], failure)
        sets = independent_sets(self.graph, first)
        runs = [*([failure] for failure in alone.values()), *([first[workload] for workload in own] for own in sets)]
        recoveries = for_each_loss(self.recoveries.of, runs, "component failures")
        of_fault = dict(zip(alone, recoveries, strict=False))
        of_workload = {w: recovery for own, recovery in zip(sets, recoveries[len(alone) :], strict=True) for w in own}
        for failure in self.failures:
            if failure.pod is None or failure.pod in probed:
                yield of_fault[_likeness(failure)]
            elif (played := first.get(workloads[failure.pod])) and played.pod is not None:
                yield of_one_pod(of_workload[workloads[failure.pod]], played.pod, failure.pod)
            else:
                yield Recovery()

    def beyond_quiet(self, recovery: Recovery) -> Recovery:
        """*recovery* without what is down without any failure, too."""
        places = {place: gaps for place, gaps in recovery.places.items() if place not in self.quiet.places}
        vertices = {vertex: gaps for vertex, gaps in recovery.vertices.items() if vertex not in self.quiet.vertices}
        return replace(recovery, places=places, vertices=vertices)

    def _add(self, part: int, failure: Failure, recovery: Recovery) -> None:
        erased = self.state.node_index[failure.part.name] if failure.part.kind == kinds.DISK else None
        restores_s = {data.pod: data.restore_s for data in self._on_disks if data.node == erased and data.restore_s}
        self.events.add(part, failure, recovery, restores_s)
        pods = (place.pod for place, gaps in recovery.places.items() if gaps[-1].to_s == math.inf)
        vertices = {vertex.key for vertex, gaps in recovery.vertices.items() if gaps[-1].to_s == math.inf}
        if names := {workload_of(self.state, pod) for pod in pods} or vertices:
            self.never_back[part] = names

    def restores(self) -> dict[str, bool]:
        """The workloads whose data a failed disk erases, and whether the time of their restore is known."""
        if all(failure.part.kind != kinds.DISK for failure in self.failures):
            return {}
        workloads = sorted({workload_of(self.state, data.pod) for data in self._on_disks})
        unknown = {workload_of(self.state, data.pod) for data in self._on_disks if data.restore_s is None}
        return {workload: workload not in unknown for workload in workloads}


def _likeness(failure: Failure) -> str:
    """What is equal for failures with the same run, such as those of a node and of the zone that has no other."""
    return repr(replace(failure.fault, name=""))
