"""The structure function of a cluster: which failures of parts take which Service, path or group down, and how long.

Each part's failure is played once; the dependency graph says what follows from several at a time.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache, partial

from gxsim.analysis.availability import rates as kinds
from gxsim.analysis.availability.caveats import doubts, notes
from gxsim.analysis.availability.components import Failure
from gxsim.analysis.availability.doubts import Doubt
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

MOST_NODES, MOST_PODS = 200, 6000  # each node is a run of the whole cluster
MOST_ENTRY_NODES = 6  # more are taken never to be down at once, unless by one failure; chosen


@dataclass(frozen=True, slots=True, kw_only=True)
class Structure:
    """A cluster as a ``system`` of parts, whose gates are true while a subject is down for certain.

    ``subjects`` has the keys of ``system.subjects``, the product first. ``may_fail`` has a second gate in the same
    formula for those that inferred needs may also take down. What is ``failing`` without any fault has no gate.
    ``failures`` has the title and the fault of each part; ``notes`` say what is assumed, ``doubts`` why this
    cluster may be down for longer. ``recoveries`` has what each failure did alone, ``effects_on`` the same for any
    time of repair. The product is down with any subject in ``product``, and not known to need the workloads
    ``unneeded``. ``shut_out`` says why users cannot reach members that work.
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
    """The structure of *case*, whose parts fail at *rates*, by kind; faults of its own scenario do not happen.

    Kinds without a rate never fail. With a *namespace* only its subjects count, and those of none.
    Raises ScenarioError for more than ``MOST_NODES`` nodes or ``MOST_PODS`` pods, and where nothing could be down.
    """
    if not case.cluster.nodes:
        raise ScenarioError("availability", "the input has no nodes; add some, for example ", EXAMPLE)
    _check_size(len(case.cluster.nodes), MOST_NODES, "nodes")
    start = Start(case)
    _check_size(int(start.state.pod_active.sum()), MOST_PODS, "pods")
    played = Played(at_rest(start), rates, scope_of(case, namespace), not_in_product=not_in_product)
    combined = _Combined(played)
    certain, uncertain = combined.gates(counts_uncertain=False), combined.gates(counts_uncertain=True)
    gates = {subject.key: gate for subject, gate in certain.items() if gate != TRUE}
    return Structure(
        system=combined.system(gates),
        subjects={subject.key: subject for subject in certain if subject.key in gates},
        may_fail={s.key: gate for s, gate in uncertain.items() if TRUE != certain[s] != gate},
        failing=tuple(subject for subject in certain if subject.key not in gates),
        failures=tuple(played.failures),
        notes=tuple(notes(played)),
        doubts=tuple(doubts(played)),
        restores=played.restores(),
        recoveries=tuple(played.seen),
        effects_on=played.events.on,
        product=tuple(played.subjects.asked[vertex] for vertex in played.subjects.product),
        not_in_product=played.subjects.not_in_product,
        shut_out=tuple(dict.fromkeys(one.text for one in played.subjects.shut_out.values())),
        unneeded=tuple(played.subjects.unneeded()),
        rest=played.rest,
    )


def _check_size(count: int, most: int, noun: str) -> None:
    if count > most:
        problem = f"the cluster has {count} {noun}, but availability supports at most {most}"
        raise ScenarioError("", f"{problem}; use gxsim survive for larger clusters")


class _Combined:
    """What follows when several of the *played* failures come at a time."""

    def __init__(self, played: Played):
        self.played, self.events, self.replicas = played, played.events, played.replicas
        self._without_servers = self._gates(lambda _: Obstacles()).solve([CONTROL_PLANE])[CONTROL_PLANE]
        has_readiness = any(need.kind == READY for need in played.probing)
        self._frozen = played.probes.frozen(self._without_servers) if has_readiness else FALSE

    def system(self, gates: dict[str, int]) -> System:
        """The parts with all effects so far, and *gates* as subjects."""
        effects: list[list[Effect]] = [[] for _ in self.played.failures]
        for effect in self.events.effects:
            effects[effect.part].append(effect)
        parts = list(map(making_up_for_aftermath, self.replicas.parts, effects))
        return System(parts, self.events.effects, self.events.formula, gates, self._order())

    def _order(self) -> list[int]:
        """The parts: the control plane, then each area before its nodes, and each node before its pods."""
        refuges, pods_on = self.replicas.refuges, defaultdict[int, list[int]](list)
        for part, failure in enumerate(self.played.failures):
            if failure.pod is not None:
                pods_on[int(self.played.state.pod_node[failure.pod])].append(part)
        of_nodes = (
            [*sorted(refuges.parts_of(node), key=lambda part: -len(refuges.lost[part])), *pods_on[node]]
            for node in range(len(self.played.state.nodes))
        )
        placed = dict.fromkeys(part for parts in sorted(of_nodes) for part in parts)
        return [*(part for part in range(len(self.played.failures)) if part not in placed), *placed]

    def gates(self, *, counts_uncertain: bool) -> dict[Subject, int]:
        """The gate of the product and of each other subject; ``TRUE`` for what fails without any fault."""
        of_all = self._of_control_plane()
        given = partial(self._gates, frozen=self._frozen, counts_uncertain=counts_uncertain)
        first = given(lambda _: of_all)

        @cache
        def obstacles(pod: int) -> Obstacles:
            needs = (need for need in self.played.graph.needs(self.played.points.workloads[pod]) if need.holds_start)
            to_start = self.events.formula.any_of([of_all.to_start, first.of_start(needs)])
            return Obstacles(of_all.to_move, first.of_start(self.played.webhooks(pod)), to_start)

        gates = given(obstacles).solve(list(self.played.subjects.asked))
        for service, places in self._with_own_data():  # as in Health.missing_data, this does not propagate to callers
            gates[service] = self.events.formula.any_of([gates[service], self.replicas.too_few(places, 0, obstacles)])
        gates |= dict.fromkeys(self.played.subjects.shut_out, TRUE)
        working = [
            one for one in self.played.subjects.product if one not in self.played.quiet.vertices and gates[one] != TRUE
        ]
        serves = not self.played.subjects.served.isdisjoint(working)
        product = self.events.formula.any_of(gates[vertex] for vertex in working) if serves else TRUE
        return {Subject(PRODUCT, PRODUCT): product} | {
            self.played.subjects.asked[vertex]: gate for vertex, gate in gates.items()
        }

    def _with_own_data(self) -> Iterator[tuple[Vertex, list[Place]]]:
        """Each Service with those of its replicas whose data the Model states to be on no other."""
        for service, names in self.played.graph.unreplicated.items():
            if service in self.played.subjects.asked:
                pods = (pod for pod, _ in self.played.places[service] if self.played.state.pod_names[pod] in names)
                yield service, [Place(pod, True) for pod in pods if Place(pod, True) not in self.played.quiet.places]

    def _of_control_plane(self) -> Obstacles:
        """Nothing moves while a part of it is down, or the nodes that it needs are.

        A pod whose node is back waits for those, too. That counts where one server is enough to stop it.
        """
        parts = (part for part, failure in enumerate(self.played.failures) if failure.part.kind == kinds.CONTROL_PLANE)
        by_nodes = self._without_servers
        to_move = self.events.formula.any_of([by_nodes, *(self.events.event(Effect(part)) for part in parts)])
        return Obstacles(to_move, to_start=by_nodes if len(self.played.start.servers) < 3 else FALSE)

    def _without_nodes(self, entry: Vertex) -> int:
        """The gate that is true while all of a few nodes are away to which the users of *entry* can be sent."""
        state, model, formula = self.played.state, self.played.model, self.events.formula
        names = entry_nodes(model, state.cluster, next(one for one in model.populations if one.name == entry.name))
        nodes = [row for row, node in enumerate(state.nodes) if node.name in names and not state.node_down[row]]
        if not 0 < len(nodes) <= MOST_ENTRY_NODES:
            return FALSE
        of_nodes = (self.replicas.refuges.parts_of(node) for node in nodes)
        return formula.all_of(formula.any_of(self.events.event(Effect(part)) for part in parts) for parts in of_nodes)

    def _gates(
        self, obstacles: Callable[[int], Obstacles], *, frozen: int = FALSE, counts_uncertain: bool = False
    ) -> Gates:
        """Those of the vertices, given the *obstacles* of each pod."""
        formula, refused = self.events.formula, self.played.quiet_health.states.cuts

        def of_replicas(owner: Vertex | Dependency) -> int:
            return (
                self.replicas.too_few(*self.played.steady(owner), obstacles) if owner in self.played.places else FALSE
            )

        @cache
        def own(vertex: Vertex) -> int:
            if vertex in self.played.quiet.vertices:
                return TRUE
            lost = self._without_nodes(vertex) if vertex.kind == ENTRY else of_replicas(vertex)
            return formula.any_of([lost, *self.events.down(vertex)])

        def cut(need: Dependency) -> int:
            return TRUE if need in refused and refused[need].states[-1] == FAILS else of_replicas(need)

        return Gates(
            formula,
            self.played.graph,
            own,
            cut=cut,
            probes=self.played.probes,
            unready_too=self.played.unready_too,
            frozen=frozen,
            counts_uncertain=counts_uncertain,
        )
