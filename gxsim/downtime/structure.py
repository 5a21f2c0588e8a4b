"""The structure function of a cluster: which failures of parts take which Service, path or group down, and how long.

Each part's failure is played once; the dependency graph says what follows from several at a time.
"""

import math
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache
from typing import NamedTuple

from gxsim.dependencies.graph import CHANNEL, CONTROL_PLANE, GROUP, PATH, SERVICE, Dependency, Vertex, service_vertex
from gxsim.dependencies.separate_databases import separate_databases
from gxsim.dependencies.single_points import SinglePoints
from gxsim.dependencies.states import FAILS
from gxsim.downtime import rates as kinds
from gxsim.downtime.effects import Events
from gxsim.downtime.gates import Gates, waiting_in_cycles
from gxsim.downtime.parts import Failure, failures_of, local_claims
from gxsim.downtime.probes import Probes
from gxsim.downtime.rates import Rate
from gxsim.downtime.recoveries import Place, Recoveries, Recovery, independent_sets, needed, of_one_pod
from gxsim.downtime.replicas import Obstacles, Replicas
from gxsim.downtime.timers import Timers
from gxsim.downtime.words import minutes_text
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.node_shape import EXAMPLE
from gxsim.model.needs import ALIVE, READY
from gxsim.model.storage import store_in_force
from gxsim.observe.scope import Scope, scope_of
from gxsim.reliability.histories import YEAR_S
from gxsim.reliability.part_states import making_up_for_aftermath
from gxsim.reliability.system import FALSE, TRUE, Effect, System
from gxsim.state import PENDING, workload_of
from gxsim.state.selection import pods_on_unknown_nodes
from gxsim.storage.places import places as claim_places
from gxsim.study.each_loss import for_each_loss
from gxsim.study.play import Start
from gxsim.units import counted, listed

MOST_NODES, MOST_PODS = 200, 6000  # each node is a run of the whole cluster
PRODUCT = "product"
SUBJECT_KINDS = {PATH: "path", SERVICE: "Service", GROUP: "consensus group", CHANNEL: "channel"}
ASSUMED = (
    "Parts fail independently, apart from the nodes of a zone or failure domain. A region with zones fails only zone "
    "by zone. Of the two sides of a link that fails, the one that loses the control plane is down.",
    "Pods return to today's nodes after each failure. Room is tried after each two losses of nodes, and after three "
    "in small clusters only.",
    "A replica that a second failure keeps from moving or from coming back is down for the mean over all ways in "
    "which the two can overlap.",
    "Down means that nothing answers, or that a pod is down whose data no other has: overload, errors of single "
    "requests, elections, rollouts and mistakes are not counted.",
)


class Subject(NamedTuple):
    """What has an availability: its *kind* is ``PRODUCT`` or one of ``SUBJECT_KINDS``, its *name* ``shop/cart``."""

    kind: str
    name: str

    @property
    def key(self) -> str:
        """Its name in a System: ``Service shop/cart``, ``product``."""
        return PRODUCT if self.kind == PRODUCT else f"{self.kind} {self.name}"


@dataclass(frozen=True, slots=True, kw_only=True)
class Structure:
    """A cluster as a ``system`` of parts, whose gates are true while a subject is down for certain.

    ``subjects`` has the keys of ``system.subjects``, the product first. ``may_fail`` has a second gate in the same
    formula for those that inferred needs may also take down. What is ``failing`` without any fault has no gate.
    ``failures`` has the title and the fault of each part; ``notes`` say what is assumed, ``doubts`` why this
    cluster may be down for longer. ``recoveries`` has what each failure did alone, ``effects_on`` the same for any
    time of repair. The product is down with any subject in ``product``.
    """

    system: System
    subjects: dict[str, Subject]
    may_fail: dict[str, int]
    failing: tuple[Subject, ...]
    failures: tuple[Failure, ...]
    recoveries: tuple[Recovery, ...]
    effects_on: Mapping[Place | Vertex, Sequence[Effect]]
    product: tuple[Subject, ...]
    notes: tuple[str, ...]
    doubts: tuple[str, ...]
    start: Start


def structure_of(case: Case, rates: Mapping[str, Rate], namespace: str = "") -> Structure:
    """The structure of *case*, whose parts fail at *rates*, by kind; faults of its own scenario do not happen.

    Kinds without a rate never fail. With a *namespace* only its subjects count, and those of none.
    Raises ScenarioError for more than ``MOST_NODES`` nodes or ``MOST_PODS`` pods, and where nothing could be down.
    """
    if not case.cluster.nodes:
        raise ScenarioError("availability", "the input has no node; add some, for example ", EXAMPLE)
    _check_size(len(case.cluster.nodes), MOST_NODES, "nodes")
    start = Start(case)
    _check_size(int(start.state.pod_active.sum()), MOST_PODS, "pods")
    played = _Played(start, rates, scope_of(case, namespace))
    certain, uncertain = played.gates(counts_uncertain=False), played.gates(counts_uncertain=True)
    gates = {subject.key: gate for subject, gate in certain.items() if gate != TRUE}
    return Structure(
        system=played.system(gates),
        subjects={subject.key: subject for subject in certain if subject.key in gates},
        may_fail={s.key: gate for s, gate in uncertain.items() if TRUE != certain[s] != gate},
        failing=tuple(subject for subject in certain if subject.key not in gates),
        failures=tuple(played.failures),
        notes=(*ASSUMED, *played.notes()),
        doubts=tuple(played.doubts()),
        recoveries=tuple(played.seen),
        effects_on=played.events.on,
        product=tuple(played.subjects[vertex] for vertex in played.of_product()),
        start=start,
    )


def _check_size(count: int, most: int, noun: str) -> None:
    if count > most:
        problem = f"the cluster has {count} {noun}, and availability is worked out for up to {most}"
        raise ScenarioError("", f"{problem}; gxsim survive says what single losses do to a cluster of any size")


class _Played:
    """The failures of all parts of the cluster at *start*, each played alone, as ``events``."""

    def __init__(self, start: Start, rates: Mapping[str, Rate], scope: Scope):
        self.start, self.state, self.model = start, start.state, start.case.model
        self.points = SinglePoints(self.state, self.model)
        self.graph = self.points.graph
        subjects = {
            vertex: Subject(kind, vertex.key)
            for vertex_kind, kind in SUBJECT_KINDS.items()
            for vertex in sorted(self.graph.of_kind(vertex_kind))
            if self._has_availability(vertex)
        }
        self.subjects = {vertex: one for vertex, one in subjects.items() if scope.has(vertex.key, vertex.kind)}
        if not self.subjects:
            where = scope.namespace or "the input"
            raise ScenarioError("", f"{where} has no Service with pods, no request path and no consensus group")
        admitting = (service_vertex(webhook.service) for webhook in self.state.cluster.webhooks)
        vertices = needed(self.graph, [*subjects, CONTROL_PLANE, *admitting])
        services = self.state.cluster.services
        self.unready_too = {service_vertex(one.key) for one in services if one.publish_not_ready_addresses}
        self.probing = [need for vertex in vertices for need in self.graph.needs(vertex) if need.kind in (READY, ALIVE)]
        self.places = self._places_of(vertices)
        pods = sorted({place.pod for places in self.places.values() for place in places})
        timers, both = Timers(start), (Place(pod, flag) for pod in pods for flag in (True, False))
        self.failures = failures_of(start, rates, pods, timers=timers)
        self.recoveries = Recoveries(start, both, vertices)
        self.quiet_health = self.recoveries.health((), 0.0)
        self.quiet = self.recoveries.read(self.quiet_health, 0.0)
        self.events, self.never_back = Events(timers.least_start_s), list[Failure]()
        self.restores_s = self._restores_s(pods)
        self.seen = [self._beyond_quiet(recovery) for recovery in self._play()]
        for part, (failure, recovery) in enumerate(zip(self.failures, self.seen, strict=True)):
            self._add(part, failure, recovery)
        self.replicas = Replicas(start, self.events, self.failures, self.seen)
        self.probes = Probes(self.events, timers, self.failures, self.seen)

    def _has_availability(self, vertex: Vertex) -> bool:
        """Not a Service that is only a name for something outside, or whose pods run to an end."""
        return vertex.kind != SERVICE or vertex in self.points.members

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
        asked = set(needed(self.graph, (need.target for need in self.probing)))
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
        recoveries = for_each_loss(self.recoveries.of, runs, "failures of parts")
        of_fault = dict(zip(alone, recoveries, strict=False))
        of_workload = {w: recovery for own, recovery in zip(sets, recoveries[len(alone) :], strict=True) for w in own}
        for failure in self.failures:
            if failure.pod is None or failure.pod in probed:
                yield of_fault[_likeness(failure)]
            elif (played := first.get(workloads[failure.pod])) and played.pod is not None:
                yield of_one_pod(of_workload[workloads[failure.pod]], played.pod, failure.pod)
            else:
                yield Recovery()

    def _beyond_quiet(self, recovery: Recovery) -> Recovery:
        """*recovery* without what is down without any failure, too."""
        places = {place: gaps for place, gaps in recovery.places.items() if place not in self.quiet.places}
        vertices = {vertex: gaps for vertex, gaps in recovery.vertices.items() if vertex not in self.quiet.vertices}
        return replace(recovery, places=places, vertices=vertices)

    def _add(self, part: int, failure: Failure, recovery: Recovery) -> None:
        restores_s = self.restores_s.get(failure.part.name, {}) if failure.part.kind == kinds.DISK else {}
        self.events.add(part, failure, recovery, restores_s)
        if any(gaps[-1].to_s == math.inf for gaps in (*recovery.places.values(), *recovery.vertices.values())):
            self.never_back.append(failure)

    def _restores_s(self, pods: Sequence[int]) -> dict[str, dict[int, float]]:
        """By node, the mean time to restore each of *pods* with data on its disk; 0 where no copy survives."""
        state, of_claim = self.state, dict[str, float]()
        for place in claim_places(state) if self.model.backups else ():
            surviving = (backup for backup in place.backups(self.model.backups) if backup.off_node or backup.replicated)
            if backup := next(surviving, None):
                of_claim[place.claim] = sum(backup.restore_s) / 2
        node_of = {claim: state.nodes[node].name for node, claims in local_claims(state).items() for claim in claims}
        restores_s = dict[str, dict[int, float]]()
        for pod in pods:
            template = state.templates[state.pod_template[pod]]
            for claim in (f"{template.namespace}/{name}" for name in template.lasting_claims):
                if claim in node_of:
                    of_pod = restores_s.setdefault(node_of[claim], {})
                    of_pod[pod] = max(of_pod.get(pod, 0.0), of_claim.get(claim, 0.0))
        return restores_s

    # ---- several failures ---------------------------------------------------------------------------------------

    def system(self, gates: dict[str, int]) -> System:
        """The parts with all effects so far, and *gates* as subjects."""
        effects: list[list[Effect]] = [[] for _ in self.failures]
        for effect in self.events.effects:
            effects[effect.part].append(effect)
        parts = list(map(making_up_for_aftermath, self.replicas.parts, effects))
        return System(parts, self.events.effects, self.events.formula, gates, self._order())

    def _order(self) -> list[int]:
        """The parts: the control plane, then each area before its nodes, and each node before its pods."""
        refuges, pods_on = self.replicas.refuges, defaultdict[int, list[int]](list)
        for part, failure in enumerate(self.failures):
            if failure.pod is not None:
                pods_on[int(self.state.pod_node[failure.pod])].append(part)
        of_nodes = (
            [*sorted(refuges.parts_of(node), key=lambda part: -len(refuges.lost[part])), *pods_on[node]]
            for node in range(len(self.state.nodes))
        )
        placed = dict.fromkeys(part for parts in sorted(of_nodes) for part in parts)
        return [*(part for part in range(len(self.failures)) if part not in placed), *placed]

    def gates(self, *, counts_uncertain: bool) -> dict[Subject, int]:
        """The gate of the product and of each other subject; ``TRUE`` for what fails without any fault."""
        of_all = self._of_control_plane()
        first = self._gates(lambda _: of_all, counts_uncertain=counts_uncertain)

        @cache
        def obstacles(pod: int) -> Obstacles:
            needs = (need for need in self.graph.needs(self.points.workloads[pod]) if need.holds_start)
            to_start = self.events.formula.any_of([of_all.to_start, first.of_start(needs)])
            return Obstacles(of_all.to_move, first.of_start(self._webhooks(pod)), to_start)

        gates = self._gates(obstacles, counts_uncertain=counts_uncertain).solve(list(self.subjects))
        for service, places in self._with_own_data():  # as in the score; callers have needs for these pods themselves
            gates[service] = self.events.formula.any_of([gates[service], self.replicas.too_few(places, 0, obstacles)])
        of_product = [gates[vertex] for vertex in self.of_product() if vertex not in self.quiet.vertices]
        working = [gate for gate in of_product if gate != TRUE]
        product = self.events.formula.any_of(working) if working else TRUE
        return {Subject(PRODUCT, PRODUCT): product} | {self.subjects[vertex]: gate for vertex, gate in gates.items()}

    def _with_own_data(self) -> Iterator[tuple[Vertex, list[Place]]]:
        """Each Service with those of its replicas whose data the Model states to be on no other."""
        for databases in separate_databases(self.state, self.model, lambda: self.graph):
            if databases.is_stated and (service := service_vertex(databases.service)) in self.subjects:
                pods = (pod for pod, _ in self.places[service] if self.state.pod_names[pod] in databases.needed)
                yield service, [Place(pod, True) for pod in pods if Place(pod, True) not in self.quiet.places]

    def of_product(self) -> list[Vertex]:
        """The request paths that users take, else the Services outside kube-system, else all subjects."""
        taken = {path.name for path in self.model.paths if path.share > 0}
        paths = [vertex for vertex in self.subjects if vertex.kind == PATH and vertex.name in taken]
        services = [vertex for vertex in self.subjects if vertex.kind == SERVICE and vertex.namespace != "kube-system"]
        return paths or services or list(self.subjects)

    def _of_control_plane(self) -> Obstacles:
        """Nothing moves while a part of it is down, or the nodes that it needs are.

        A pod whose node is back waits for those, too. That counts where one server is enough to stop it.
        """
        parts = (part for part, failure in enumerate(self.failures) if failure.part.kind == kinds.CONTROL_PLANE)
        by_nodes = self._gates(lambda _: Obstacles()).solve([CONTROL_PLANE])[CONTROL_PLANE]
        to_move = self.events.formula.any_of([by_nodes, *(self.events.event(Effect(part)) for part in parts)])
        return Obstacles(to_move, to_start=by_nodes if len(self.start.servers) < 3 else FALSE)

    def _webhooks(self, pod: int) -> Iterator[Dependency]:
        """The Services of the webhooks that admit a successor of *pod*."""
        workload, cluster = self.points.workloads[pod], self.state.cluster
        template = self.state.templates[self.state.pod_template[pod]]
        for webhook in cluster.webhooks:
            if webhook.matches(template.namespace, template.labels, cluster.namespaces):
                yield Dependency(source=workload, target=service_vertex(webhook.service), start=True)

    def _gates(self, obstacles: Callable[[int], Obstacles], *, counts_uncertain: bool = False) -> Gates:
        """Those of the vertices, given the *obstacles* of each pod."""
        formula, refused = self.events.formula, self.quiet_health.states.cuts

        def of_replicas(owner: Vertex | Dependency) -> int:
            if owner not in self.places:
                return FALSE
            steady = [place for place in self.places[owner] if place not in self.quiet.places]
            spare = self.points.members[owner].spare - (len(self.places[owner]) - len(steady))
            return self.replicas.too_few(steady, spare, obstacles)

        @cache
        def own(vertex: Vertex) -> int:
            if vertex in self.quiet.vertices:
                return TRUE
            return formula.any_of([of_replicas(vertex), *self.events.down(vertex)])

        def cut(need: Dependency) -> int:
            return TRUE if need in refused and refused[need].states[-1] == FAILS else of_replicas(need)

        return Gates(
            formula,
            self.graph,
            own,
            cut=cut,
            probes=self.probes,
            unready_too=self.unready_too,
            counts_uncertain=counts_uncertain,
        )

    # ---- what is assumed ----------------------------------------------------------------------------------------

    def notes(self) -> Iterator[str]:
        """What is assumed of this cluster."""
        product = self.of_product()
        names = listed([vertex.key for vertex in product], 3)
        yield f"The product is down while any of these is, apart from what fails without a fault: {names}."
        if disks := [failure.title for failure in self.never_back if failure.part.kind == kinds.DISK]:
            yield (
                f"Not everything comes back by itself after the failure of {listed(disks)}; it counts "
                "as down until the repair, and a restore where a backup says how long that takes."
            )
        if groups := sorted({group for recovery in self.seen for group in recovery.shrunk}):
            yield f"A member of {listed(groups)} that has lost its log is added again with the repair."
        pods = (pod for of_pod in self.restores_s.values() for pod, restore_s in of_pod.items() if not restore_s)
        if unrestored := sorted({workload_of(self.state, pod) for pod in pods}):
            yield f"A failed disk erases the data of {listed(unrestored)}; their restore is unknown, and left out."
        if hidden := int(pods_on_unknown_nodes(self.state).sum()):
            yield f"The nodes of {counted(hidden, 'pod')} are unknown; the scheduler has chosen them."

    def doubts(self) -> Iterator[str]:
        """Why this cluster may be down for longer than is counted."""
        for doubts in (self._doubts_of_return, self._doubts_of_runs, self._doubts_of_needs, self._doubts_of_room):
            yield from doubts()

    def _doubts_of_return(self) -> Iterator[str]:
        if titles := [failure.title for failure in self.never_back if failure.part.kind != kinds.DISK]:
            yield (
                f"not everything comes back by itself after the failure of {listed(titles, 2)}, and only the time "
                "until the repair is counted"
            )
        with_disks = (seen for one, seen in zip(self.failures, self.seen, strict=True) if one.part.kind != kinds.DISK)
        if groups := sorted({group for recovery in with_disks for group in recovery.shrunk}):
            yield (
                f"members of the consensus group {listed(groups)} come back without their log and cannot vote, so that "
                "failures at different times add up to a lost majority unless an operator adds each member again"
            )
        pods = (places[0].pod for owner, places in self.places.items() if owner in self.graph.workloads and places)
        admitted = (need for pod in pods for need in self._webhooks(pod))
        if waiting := [workload.key for workload in waiting_in_cycles(self.graph, admitted)]:
            yield (
                f"the starts or probes of {listed(waiting)} wait for what needs them in turn, so that an outage may "
                "last until an operator ends it"
            )

    def _doubts_of_runs(self) -> Iterator[str]:
        longest_s = max((failure.duration_s + failure.starts_s for failure in self.failures), default=0.0)
        later = self._beyond_quiet(self.recoveries.read(self.recoveries.health((), longest_s), 0.0))
        if names := [vertex.key for vertex in self.subjects if vertex in later.vertices]:
            yield f"outages of {listed(names)} also come without any failure, and are counted only after one"

    def _doubts_of_needs(self) -> Iterator[str]:
        servers = (self.state.node_index.get(name, PENDING) for name in (*self.start.servers, *self.start.etcd))
        of_servers = {part for node in servers for part in self.replicas.refuges.parts_of(node)}
        causes = ((need, self.probes.parts[need.source]) for need in self.probing)
        if names := sorted({n.source.key for n, parts in causes if (parts if n.kind == ALIVE else parts & of_servers)}):
            yield (
                f"what failing probes do to {listed(names)} is played for single failures only; after several it "
                "depends on restarts and the control plane, and may also be better"
            )
        voters = {place.pod for group in self.graph.of_kind(GROUP) for place in self.places.get(group, ())}
        if names := sorted(
            workload.key
            for workload in self.graph.workloads
            if len(places := self.places.get(workload, [])) > 1
            and (store := store_in_force(self.model.stores, workload.namespace, workload.name))
            and store.replicas
            and (store.failover_s[1] if store.failover_s else places[0].pod not in voters)
        ):
            yield f"any replica of {listed(names)} counts as enough; the time until one is promoted is not counted"

    def _doubts_of_room(self) -> Iterator[str]:
        if names := sorted({workload_of(self.state, pod) for pod in self.replicas.crowding.preempted}):
            yield (
                f"pods of {listed(names)} are preempted after several failures; which of them depends on chance and on "
                "the order of the failures, so that a replay may spare them or stop others"
            )
        if overfilling := self.replicas.crowding.overfilling:
            titles = [self.failures[part].title for part in overfilling]
            yield (
                f"pods use more memory than their node has after failures such as that of {listed(titles)}, and what "
                "is killed then is not counted"
            )
        if untried := self.replicas.crowding.untried:
            yield (
                "room may be short after pairs of failures that were too many to try, which last "
                f"{minutes_text(min(untried, 1.0) * YEAR_S / 60)} a year"
            )


def _likeness(failure: Failure) -> str:
    """What is equal for failures with the same run, such as those of a node and of the zone that has no other."""
    return repr(replace(failure.fault, name=""))
