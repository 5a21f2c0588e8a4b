"""Build the fault tree of a cluster: which part failures take down each Service, path or group, and for how long.

Each part's failure is simulated once. The dependency graph then determines the effect of overlapping failures.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache, partial

from gxsim.analysis.availability import rates as kinds
from gxsim.analysis.availability.caveats import Doubt, doubts, notes
from gxsim.analysis.availability.components import Failure
from gxsim.analysis.availability.fault_tree.part_states import making_up_for_aftermath
from gxsim.analysis.availability.fault_tree.system import FALSE, TRUE, Effect, System
from gxsim.analysis.availability.gates import Gates
from gxsim.analysis.availability.rates import Rate
from gxsim.analysis.availability.recoveries import Place, Recovery
from gxsim.analysis.availability.replicas import Obstacles
from gxsim.analysis.availability.single_failures import Played
from gxsim.analysis.availability.steady_state import Rest, at_rest
from gxsim.analysis.availability.subjects import PRODUCT, Subject
from gxsim.analysis.core.runner import Start
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.nodes.node_shape import EXAMPLE
from gxsim.model.spec.dependencies import READY
from gxsim.simulation.dependencies.entry_nodes import entry_nodes
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, ENTRY, Dependency, Vertex
from gxsim.simulation.dependencies.states import FAILS
from gxsim.simulation.results.scope import scope_of

MOST_NODES, MOST_PODS = 200, 6000  # each node costs one simulation of the whole cluster
MOST_ENTRY_NODES = 6  # more entry nodes are assumed to be down together only through one failure; chosen


@dataclass(frozen=True, slots=True, kw_only=True)
class Structure:
    """The fault tree of a cluster, with the information needed to report on it.

    Attributes:
        system: The fault tree. Its gates are true while a subject is certainly down.
        subjects: The subject behind each key of ``system.subjects``, the product first.
        may_fail: A second gate, in the same formula, for subjects that inferred dependencies may also take down.
        failing: Subjects that are down without any fault. They have no gate.
        failures: The title and fault of each part.
        recoveries: The downtime that each failure caused alone.
        effects_on: The same downtime, generalized to any repair time, by replica or vertex.
        product: The subjects whose downtime counts overall.
        shut_out: Reasons why users cannot reach healthy members of the product.
        unneeded: Workloads that the product has no known dependency on.
        notes: Assumptions, as (subject, assumption) pairs.
        caveats: Reasons why the real downtime may be longer.
    """

    system: System
    subjects: dict[str, Subject]
    may_fail: dict[str, int]
    failing: tuple[Subject, ...]
    failures: tuple[Failure, ...]
    recoveries: tuple[Recovery, ...]
    effects_on: Mapping[Place | Vertex, Sequence[Effect]]
    product: tuple[Subject, ...]
    not_in_product: tuple[str, ...]
    shut_out: tuple[str, ...]
    unneeded: tuple[str, ...]
    notes: tuple[tuple[str, str], ...]
    doubts: tuple[Doubt, ...]
    restores: Mapping[str, bool]
    rest: Rest


def structure_of(
    case: Case, rates: Mapping[str, Rate], namespace: str = "", *, not_in_product: Collection[str] = ()
) -> Structure:
    """Build the fault tree of *case*, whose parts fail at *rates*. The faults of its own Scenario are ignored.

    Kinds of parts without a rate never fail. With a *namespace*, only its subjects and those without a namespace count.
    Raises ScenarioError for more than ``MAX_NODES`` nodes or ``MAX_PODS`` pods, or if nothing could go down.
    """
    if not case.cluster.nodes:
        raise ScenarioError("availability", "the input has no nodes; add some, for example ", EXAMPLE)
    _check_size(len(case.cluster.nodes), MOST_NODES, "nodes")
    start = Start(case)
    _check_size(int(start.state.pod_active.sum()), MOST_PODS, "pods")
    single_failures = Played(at_rest(start), rates, scope_of(case, namespace), not_in_product=not_in_product)
    builder = _Combined(single_failures)
    certain, uncertain = builder.gates(counts_uncertain=False), builder.gates(counts_uncertain=True)
    gates = {subject.key: gate for subject, gate in certain.items() if gate != TRUE}
    return Structure(
        system=builder.system(gates),
        subjects={subject.key: subject for subject in certain if subject.key in gates},
        may_fail={subject.key: gate for subject, gate in uncertain.items() if certain[subject] not in (TRUE, gate)},
        failing=tuple(subject for subject in certain if subject.key not in gates),
        failures=tuple(single_failures.failures),
        notes=tuple(notes(single_failures)),
        doubts=tuple(doubts(single_failures)),
        restores=single_failures.restores(),
        recoveries=tuple(single_failures.seen),
        effects_on=single_failures.events.on,
        product=tuple(single_failures.subjects.asked[vertex] for vertex in single_failures.subjects.product),
        not_in_product=single_failures.subjects.not_in_product,
        shut_out=tuple(dict.fromkeys(blocked.text for blocked in single_failures.subjects.shut_out.values())),
        unneeded=tuple(single_failures.subjects.unneeded()),
        rest=single_failures.rest,
    )


def _check_size(count: int, limit: int, noun: str) -> None:
    if count > limit:
        problem = f"the cluster has {count} {noun}, but availability supports at most {limit}"
        raise ScenarioError("", f"{problem}; use gxsim survive for larger clusters")


class _Combined:
    """Combines the single-failure results into gates that also cover overlapping failures."""

    def __init__(self, single_failures: Played):
        self.played, self.events, self.replicas = single_failures, single_failures.events, single_failures.replicas
        self._without_servers = self._gates(lambda _: Obstacles()).solve([CONTROL_PLANE])[CONTROL_PLANE]
        has_readiness = any(dependency.kind == READY for dependency in single_failures.probing)
        self._frozen = single_failures.probes.frozen(self._without_servers) if has_readiness else FALSE

    def system(self, gates: dict[str, int]) -> System:
        """Assemble the fault tree from all effects registered so far, with *gates* as its subjects."""
        effects: list[list[Effect]] = [[] for _ in self.played.failures]
        for effect in self.events.effects:
            effects[effect.part].append(effect)
        parts = list(map(making_up_for_aftermath, self.replicas.parts, effects))
        return System(parts, self.events.effects, self.events.formula, gates, self._order())

    def _order(self) -> list[int]:
        """Order the parts for decision diagrams: the control plane, then each zone before its nodes, each node before
        its pods.
        """
        failover_nodes, pod_parts_by_node = self.replicas.refuges, defaultdict[int, list[int]](list)
        for part, failure in enumerate(self.played.failures):
            if failure.pod is not None:
                pod_parts_by_node[int(self.played.state.pod_node[failure.pod])].append(part)
        parts_by_node = (
            [
                *sorted(failover_nodes.parts_of(node), key=lambda part: -len(failover_nodes.lost[part])),
                *pod_parts_by_node[node],
            ]
            for node in range(len(self.played.state.nodes))
        )
        placed = dict.fromkeys(part for parts in sorted(parts_by_node) for part in parts)
        return [*(part for part in range(len(self.played.failures)) if part not in placed), *placed]

    def gates(self, *, counts_uncertain: bool) -> dict[Subject, int]:
        """Build the gate of the product and of every other subject.

        A subject that is down without any fault gets ``TRUE``.
        """
        control_plane = self._of_control_plane()
        build_gates = partial(self._gates, frozen=self._frozen, counts_uncertain=counts_uncertain)
        first_pass = build_gates(lambda _: control_plane)

        @cache
        def obstacles(pod: int) -> Obstacles:
            dependencies = (
                dependency
                for dependency in self.played.graph.needs(self.played.points.workloads[pod])
                if dependency.holds_start
            )
            to_start = self.events.formula.any_of([control_plane.to_start, first_pass.of_start(dependencies)])
            return Obstacles(control_plane.to_move, first_pass.of_start(self.played.webhooks(pod)), to_start)

        gates = build_gates(obstacles).solve(list(self.played.subjects.asked))
        for service, replicas in self._with_own_data():  # as in Health.missing_data, this does not propagate to callers
            gates[service] = self.events.formula.any_of([gates[service], self.replicas.too_few(replicas, 0, obstacles)])
        gates |= dict.fromkeys(self.played.subjects.shut_out, TRUE)
        working = [
            vertex
            for vertex in self.played.subjects.product
            if vertex not in self.played.quiet.vertices and gates[vertex] != TRUE
        ]
        serves = not self.played.subjects.served.isdisjoint(working)
        product = self.events.formula.any_of(gates[vertex] for vertex in working) if serves else TRUE
        return {Subject(PRODUCT, PRODUCT): product} | {
            self.played.subjects.asked[vertex]: gate for vertex, gate in gates.items()
        }

    def _with_own_data(self) -> Iterator[tuple[Vertex, list[Place]]]:
        """Yield each Service with those of its replicas whose data, according to the Model, no other replica has."""
        for service, names in self.played.graph.unreplicated.items():
            if service in self.played.subjects.asked:
                pods = (pod for pod, _ in self.played.places[service] if self.played.state.pod_names[pod] in names)
                yield service, [Place(pod, True) for pod in pods if Place(pod, True) not in self.played.quiet.places]

    def _of_control_plane(self) -> Obstacles:
        """Return the recovery obstacles that the control plane causes for every pod.

        No pod is rescheduled while a control-plane component is down, or while the nodes that it needs are. A pod whose
        node is repaired also waits for those nodes. That is counted only with fewer than three control-plane nodes,
        where one failure is enough.
        """
        parts = (part for part, failure in enumerate(self.played.failures) if failure.part.kind == kinds.CONTROL_PLANE)
        by_nodes = self._without_servers
        to_move = self.events.formula.any_of([by_nodes, *(self.events.event(Effect(part)) for part in parts)])
        return Obstacles(to_move, to_start=by_nodes if len(self.played.start.servers) < 3 else FALSE)

    def _without_nodes(self, entry: Vertex) -> int:
        """Return the gate that is true while all nodes that the users of *entry* can be sent to are down.

        It is FALSE for more than ``MAX_ENTRY_NODES`` nodes.
        """
        state, model, formula = self.played.state, self.played.model, self.events.formula
        names = entry_nodes(
            model, state.cluster, next(population for population in model.populations if population.name == entry.name)
        )
        nodes = [row for row, node in enumerate(state.nodes) if node.name in names and not state.node_down[row]]
        if not 0 < len(nodes) <= MOST_ENTRY_NODES:
            return FALSE
        parts_by_node = (self.replicas.refuges.parts_of(node) for node in nodes)
        return formula.all_of(
            formula.any_of(self.events.event(Effect(part)) for part in parts) for parts in parts_by_node
        )

    def _gates(
        self, obstacles: Callable[[int], Obstacles], *, frozen: int = FALSE, counts_uncertain: bool = False
    ) -> Gates:
        """Create the gate builder for the dependency graph, given the recovery *obstacles* of each pod."""
        formula, denied = self.events.formula, self.played.quiet_health.states.cuts

        def replicas_gate(owner: Vertex | Dependency) -> int:
            return (
                self.replicas.too_few(*self.played.steady(owner), obstacles) if owner in self.played.places else FALSE
            )

        @cache
        def direct_gate(vertex: Vertex) -> int:
            if vertex in self.played.quiet.vertices:
                return TRUE
            down = self._without_nodes(vertex) if vertex.kind == ENTRY else replicas_gate(vertex)
            return formula.any_of([down, *self.events.down(vertex)])

        def cut(dependency: Dependency) -> int:
            return (
                TRUE if dependency in denied and denied[dependency].states[-1] == FAILS else replicas_gate(dependency)
            )

        return Gates(
            formula,
            self.played.graph,
            direct_gate,
            cut=cut,
            probes=self.played.probes,
            unready_too=self.played.unready_too,
            frozen=frozen,
            counts_uncertain=counts_uncertain,
        )
