"""The structure function of a cluster: which failures of parts take which Service, path or group down, and how long.

Each part's failure is played once; the dependency graph says what follows from several at a time.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, fields, replace
from functools import cache
from typing import Any, NamedTuple

from gxsim.dependencies.graph import CHANNEL, CONTROL_PLANE, GROUP, PATH, SERVICE, Dependency, Vertex, service_vertex
from gxsim.dependencies.single_points import SinglePoints
from gxsim.dependencies.states import FAILS
from gxsim.downtime import rates as kinds
from gxsim.downtime.effects import Events
from gxsim.downtime.gates import Gates, waiting_in_cycles
from gxsim.downtime.parts import BEGIN_S, Failure, failures_of, local_claims
from gxsim.downtime.rates import Rate
from gxsim.downtime.recoveries import Place, Recoveries, Recovery, independent_sets, needed, of_one_pod
from gxsim.downtime.refuges import Refuges
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.node_shape import EXAMPLE
from gxsim.loader.own_kinds import API_VERSION
from gxsim.model.fault import Fault
from gxsim.model.fields import file_name
from gxsim.plan.loss import horizon_s
from gxsim.reliability.system import FALSE, TRUE, Effect, System
from gxsim.state import workload_of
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
    "Pods return to today's nodes after each failure. A moved pod is not moved a second time, and each finds the room "
    "that is free today, though others may take it.",
    "A replica that would be moved stays down while its node is, and also the control plane, a webhook that admits "
    "it, what it needs to start, or every other node that would take it. That counts whichever failed first, so that "
    "such double failures come out up to twice too long.",
    "Down means that nothing answers: overload, errors of single requests, rollouts and mistakes are not counted. A "
    "workload whose probe asks for a need is down with it at once, even while no control plane withdraws its pods.",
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
    ``failures`` has the title and the fault of each part; ``notes`` say what is assumed.
    """

    system: System
    subjects: dict[str, Subject]
    may_fail: dict[str, int]
    failing: tuple[Subject, ...]
    failures: tuple[Failure, ...]
    notes: tuple[str, ...]
    start: Start


def structure_of(case: Case, rates: Mapping[str, Rate]) -> Structure:
    """The structure of *case*, whose parts fail at *rates*, by kind; faults of its own scenario do not happen.

    Raises ScenarioError for more than ``MOST_NODES`` nodes or ``MOST_PODS`` pods, and where nothing could be down.
    """
    if not case.cluster.nodes:
        raise ScenarioError("availability", "the input has no node; add some, for example ", EXAMPLE)
    _check_size(len(case.cluster.nodes), MOST_NODES, "nodes")
    start = Start(case)
    _check_size(int(start.state.pod_active.sum()), MOST_PODS, "pods")
    played = _Played(start, rates)
    certain, uncertain = played.gates(counts_uncertain=False), played.gates(counts_uncertain=True)
    gates = {subject.key: gate for subject, gate in certain.items() if gate != TRUE}
    return Structure(
        system=System([f.part for f in played.failures], list(played.events.effects), played.events.formula, gates),
        subjects={subject.key: subject for subject in certain if subject.key in gates},
        may_fail={s.key: gate for s, gate in uncertain.items() if TRUE != certain[s] != gate},
        failing=tuple(subject for subject in certain if subject.key not in gates),
        failures=tuple(played.failures),
        notes=(*ASSUMED, *played.notes()),
        start=start,
    )


def replay(structure: Structure, parts: Iterable[int]) -> tuple[Fault, ...]:
    """The faults by which *parts*, positions in ``system.parts``, fail at the same moment."""
    return tuple(structure.failures[part].fault for part in sorted(parts))


def scenario_of(structure: Structure, parts: Iterable[int]) -> dict[str, Any]:
    """A Scenario with the faults of ``replay``, which ``gxsim run`` reads beside the files of the cluster."""
    faults, scenario = replay(structure, parts), structure.start.case.scenario
    spec = {
        "question": f"What does the failure of {listed([fault.name for fault in faults])} do?",
        "seed": structure.start.seed,
        "ties": scenario.ties,
        "horizon": f"{horizon_s(BEGIN_S, max((fault.duration_s or 0.0 for fault in faults), default=0.0)):.0f}s",
        "faults": [_written_fault(fault) for fault in faults],
    }
    return {"apiVersion": API_VERSION, "kind": "Scenario", "metadata": {"name": "cut-set"}, "spec": spec}


def _written_fault(fault: Fault) -> dict[str, Any]:
    selector = {
        file_name(field.name): {k: list(v) for k, v in value.items()} if isinstance(value, Mapping) else list(value)
        for field in fields(fault.selector)
        if (value := getattr(fault.selector, field.name))
    }
    written = {"name": fault.name, "kind": fault.kind, "action": fault.action, "selector": selector}
    written |= {
        "parameters": dict(fault.parameters),
        "at": f"{fault.at_s:.0f}s",
        "duration": f"{fault.duration_s:.0f}s",
    }
    return {name: value for name, value in written.items() if value}


def _check_size(count: int, most: int, noun: str) -> None:
    if count > most:
        problem = f"the cluster has {count} {noun}, and availability is worked out for up to {most}"
        raise ScenarioError("", f"{problem}; gxsim survive says what single losses do to a cluster of any size")


class _Played:
    """The failures of all parts of the cluster at *start*, each played alone, as ``events``."""

    def __init__(self, start: Start, rates: Mapping[str, Rate]):
        self.start, self.state, self.model = start, start.state, start.case.model
        self.points = SinglePoints(self.state, self.model)
        self.graph = self.points.graph
        self.subjects = {
            vertex: Subject(kind, vertex.key)
            for vertex_kind, kind in SUBJECT_KINDS.items()
            for vertex in sorted(self.graph.of_kind(vertex_kind))
            if self._has_availability(vertex)
        }
        if not self.subjects:
            raise ScenarioError("", "the input has no Service with pods, no request path and no consensus group")
        vertices = needed(self.graph, [*self.subjects, CONTROL_PLANE])
        self.places = self._places_of(vertices)
        pods = sorted({place.pod for places in self.places.values() for place in places})
        self.failures = failures_of(start, rates, pods)
        self.recoveries = Recoveries(start, (Place(pod, flag) for pod in pods for flag in (True, False)), vertices)
        self.quiet_health = self.recoveries.health((), 0.0)
        self.quiet = self.recoveries.read(self.quiet_health, 0.0)
        self.events, self.never_back = Events(), dict[str, None]()
        self.restores_s = self._restores_s(pods)
        recoveries = list(self._play())
        for part, (failure, recovery) in enumerate(zip(self.failures, recoveries, strict=True)):
            self._add(part, failure, recovery)
        self.refuges = Refuges(start, self.events, self.failures, recoveries)

    def _has_availability(self, vertex: Vertex) -> bool:
        """Not a Service that is only a name for something outside, or whose pods run to an end."""
        return vertex.kind != SERVICE or vertex in self.points.members

    def _places_of(self, vertices: Sequence[Vertex]) -> dict[Vertex | Dependency, list[Place]]:
        """The replicas of each of *vertices* that has pods, and of each of their needs for named pods."""
        unready_too = {s.key for s in self.state.cluster.services if s.publish_not_ready_addresses}
        voting = {group.name for group in self.model.consensus_groups}
        needing, places = set(vertices), dict[Vertex | Dependency, list[Place]]()
        for owner, members in self.points.members.items():
            if isinstance(owner, Dependency):
                places |= {owner: [Place(pod, True) for pod in members.pods]} if owner.source in needing else {}
            elif owner in needing:
                counts_unready = owner.key in {SERVICE: unready_too, GROUP: voting}.get(owner.kind, ())
                places[owner] = [Place(pod, not counts_unready) for pod in members.pods]
        return places

    # ---- single failures ----------------------------------------------------------------------------------------

    def _play(self) -> Iterator[Recovery]:
        """The recovery from each failure. One pod stands for its workload, and equal faults are played once."""
        workloads, first = self.points.workloads, dict[Vertex, Failure]()
        alone = dict[str, Failure]()
        for failure in self.failures:
            if failure.pod is None:
                alone.setdefault(_likeness(failure), failure)
            elif Place(failure.pod, True) not in self.quiet.places:
                first.setdefault(workloads[failure.pod], failure)
        sets = independent_sets(self.graph, first)
        runs = [*([failure] for failure in alone.values()), *([first[workload] for workload in own] for own in sets)]
        recoveries = for_each_loss(self.recoveries.of, runs, "failures of parts")
        of_fault = dict(zip(alone, recoveries, strict=False))
        of_workload = {w: recovery for own, recovery in zip(sets, recoveries[len(alone) :], strict=True) for w in own}
        for failure in self.failures:
            if failure.pod is None:
                yield of_fault[_likeness(failure)]
            elif (played := first.get(workloads[failure.pod])) and played.pod is not None:
                yield of_one_pod(of_workload[workloads[failure.pod]], played.pod, failure.pod)
            else:
                yield Recovery()

    def _add(self, part: int, failure: Failure, recovery: Recovery) -> None:
        places = {place: gaps for place, gaps in recovery.places.items() if place not in self.quiet.places}
        vertices = {vertex: gaps for vertex, gaps in recovery.vertices.items() if vertex not in self.quiet.vertices}
        restores_s = self.restores_s.get(failure.part.name, {}) if failure.part.kind == kinds.DISK else {}
        self.events.add(part, failure, replace(recovery, places=places, vertices=vertices), restores_s)
        if any(gaps[-1].to_s == math.inf for gaps in (*places.values(), *vertices.values())):
            self.never_back[failure.title] = None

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

    def gates(self, *, counts_uncertain: bool) -> dict[Subject, int]:
        """The gate of the product and of each other subject; ``TRUE`` for what fails without any fault."""
        nothing_moves = self._nothing_moves()
        first = self._gates(lambda _: nothing_moves, counts_uncertain=counts_uncertain)

        def held(pod: int) -> int:
            return self.events.formula.any_of([nothing_moves, first.of_start(self._start_needs(pod))])

        gates = self._gates(held, counts_uncertain=counts_uncertain).solve(list(self.subjects))
        of_product = [gates[vertex] for vertex in self._of_product() if vertex not in self.quiet.vertices]
        working = [gate for gate in of_product if gate != TRUE]
        product = self.events.formula.any_of(working) if working else TRUE
        return {Subject(PRODUCT, PRODUCT): product} | {self.subjects[vertex]: gate for vertex, gate in gates.items()}

    def _of_product(self) -> list[Vertex]:
        """The request paths that users take, else the Services outside kube-system, else all subjects."""
        taken = {path.name for path in self.model.paths if path.share > 0}
        paths = [vertex for vertex in self.subjects if vertex.kind == PATH and vertex.name in taken]
        services = [vertex for vertex in self.subjects if vertex.kind == SERVICE and vertex.namespace != "kube-system"]
        return paths or services or list(self.subjects)

    def _nothing_moves(self) -> int:
        """The gate that is true while a part of the control plane is down, or the nodes that it needs are."""
        parts = (part for part, failure in enumerate(self.failures) if failure.part.kind == kinds.CONTROL_PLANE)
        by_nodes = self._gates(lambda _: FALSE).solve([CONTROL_PLANE])[CONTROL_PLANE]
        return self.events.formula.any_of([by_nodes, *(self.events.event(Effect(part)) for part in parts)])

    def _start_needs(self, pod: int) -> Iterator[Dependency]:
        """What a successor of *pod* waits for before it starts, and the Services of the webhooks that admit it."""
        workload, cluster = self.points.workloads[pod], self.state.cluster
        template = self.state.templates[self.state.pod_template[pod]]
        yield from (need for need in self.graph.needs(workload) if need.holds_start)
        for webhook in cluster.webhooks:
            if webhook.matches(template.namespace, template.labels, cluster.namespaces):
                yield Dependency(source=workload, target=service_vertex(webhook.service))

    def _gates(self, held: Callable[[int], int], *, counts_uncertain: bool = False) -> Gates:
        """*held* gives the gate that is true while no successor of a pod starts, though a node would take it."""
        formula, refused = self.events.formula, self.quiet_health.states.cuts

        @cache
        def cannot_move(pod: int) -> int:
            return formula.any_of([held(pod), self.refuges.all_away(pod)])

        def of_replicas(owner: Vertex | Dependency) -> int:
            if owner not in self.places:
                return FALSE
            steady = [place for place in self.places[owner] if place not in self.quiet.places]
            spare = self.points.members[owner].spare - (len(self.places[owner]) - len(steady))
            return formula.at_least(spare + 1, self.events.of_places(steady, cannot_move))

        @cache
        def own(vertex: Vertex) -> int:
            if vertex in self.quiet.vertices:
                return TRUE
            return formula.any_of([of_replicas(vertex), self.events.of_vertex(vertex)])

        def cut(need: Dependency) -> int:
            return TRUE if need in refused and refused[need].states[-1] == FAILS else of_replicas(need)

        return Gates(formula, self.graph, own, cut=cut, counts_uncertain=counts_uncertain)

    # ---- what is assumed ----------------------------------------------------------------------------------------

    def notes(self) -> Iterator[str]:
        """What is assumed of this cluster."""
        product = self._of_product()
        names = listed([vertex.key for vertex in product], 3)
        yield f"The product is down while any of these is, apart from what fails without a fault: {names}."
        if self.never_back:
            yield (
                f"Not everything comes back by itself after the failure of {listed(list(self.never_back))}; it counts "
                "as down until the repair, and a restore where a backup says how long that takes."
            )
        if waiting := [workload.key for workload in waiting_in_cycles(self.graph)]:
            yield (
                f"The starts or probes of {listed(waiting)} wait for what needs them in turn; after several failures "
                "at once they may stay down for longer than is counted."
            )
        pods = (pod for of_pod in self.restores_s.values() for pod, restore_s in of_pod.items() if not restore_s)
        if unrestored := sorted({workload_of(self.state, pod) for pod in pods}):
            yield f"A failed disk erases the data of {listed(unrestored)}; their restore is unknown, and left out."
        if hidden := int(pods_on_unknown_nodes(self.state).sum()):
            yield f"The nodes of {counted(hidden, 'pod')} are unknown; the scheduler has chosen them."


def _likeness(failure: Failure) -> str:
    """What is equal for failures with the same run, such as those of a node and of the zone that has no other."""
    return repr(replace(failure.fault, name=""))
