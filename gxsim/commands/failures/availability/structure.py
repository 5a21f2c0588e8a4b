"""Build the fault tree of a cluster: which part failures take down each Service, path or group, and for how long.

Each part's failure is simulated once. The dependency graph then determines the effect of overlapping failures.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache, partial

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.commands.failures.availability import rates as kinds
from gxsim.commands.failures.availability.caveats import Caveat, find_caveats, list_assumptions
from gxsim.commands.failures.availability.components import PartFailure
from gxsim.commands.failures.availability.fault_tree.part_states import compensate_for_aftermath
from gxsim.commands.failures.availability.fault_tree.system import FALSE, TRUE, FailureEffect, FaultTree
from gxsim.commands.failures.availability.gates import DependencyGates
from gxsim.commands.failures.availability.rates import PartRate
from gxsim.commands.failures.availability.recoveries import ObservedRecovery, ReplicaSlot
from gxsim.commands.failures.availability.replicas import RecoveryObstacles
from gxsim.commands.failures.availability.single_failures import SingleFailures
from gxsim.commands.failures.availability.steady_state import FailureFreeState, find_steady_state
from gxsim.commands.failures.availability.subjects import PRODUCT, AvailabilitySubject
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.nodes.node_shape import EXAMPLE
from gxsim.model.spec.dependencies import READY
from gxsim.simulation.dependencies.entry_nodes import entry_nodes
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, ENTRY, Dependency, Vertex
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.simulation.results.scope import resolve_scope
from gxsim.util.grouping import group_by

MAX_NODES, MAX_PODS = 1_000, 40_000  # each node costs one simulation of the whole cluster
MAX_ENTRY_NODES = 6  # more entry nodes are assumed to be down together only through one failure; chosen


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterFaultTree:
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
        background: The keys of the subjects that are background software.
        shut_out: Reasons why users cannot reach healthy members of the product.
        unneeded: Workloads that the product has no known dependency on.
        notes: Assumptions, as (subject, assumption) pairs.
        caveats: Reasons why the real downtime may be longer.
    """

    system: FaultTree
    subjects: dict[str, AvailabilitySubject]
    may_fail: dict[str, int]
    failing: tuple[AvailabilitySubject, ...]
    failures: tuple[PartFailure, ...]
    recoveries: tuple[ObservedRecovery, ...]
    effects_on: Mapping[ReplicaSlot | Vertex, Sequence[FailureEffect]]
    product: tuple[AvailabilitySubject, ...]
    background: frozenset[str]
    not_in_product: tuple[str, ...]
    shut_out: tuple[str, ...]
    unneeded: tuple[str, ...]
    notes: tuple[tuple[str, str], ...]
    caveats: tuple[Caveat, ...]
    restores: Mapping[str, bool]
    steady: FailureFreeState


def build_fault_tree(
    case: Case, rates: Mapping[str, PartRate], namespace: str = "", *, not_in_product: Collection[str] = ()
) -> ClusterFaultTree:
    """Build the fault tree of *case*, whose parts fail at *rates*. The faults of its own Scenario are ignored.

    Kinds of parts without a rate never fail. With a *namespace*, only its subjects and those without a namespace count.
    Raises ScenarioError for more than ``MAX_NODES`` nodes or ``MAX_PODS`` pods, or if nothing could go down.
    """
    if not case.cluster.nodes:
        raise ScenarioError("availability", "the input has no nodes; add some, for example ", EXAMPLE)
    _check_size(len(case.cluster.nodes), MAX_NODES, "nodes")
    start = SimulationStart(case)
    _check_size(int(start.state.pod_active.sum()), MAX_PODS, "pods")
    single_failures = SingleFailures(
        find_steady_state(start), rates, resolve_scope(case, namespace), not_in_product=not_in_product
    )
    builder = _TreeBuilder(single_failures)
    certain, uncertain = builder.subject_gates(counts_uncertain=False), builder.subject_gates(counts_uncertain=True)
    gates = {subject.key: gate for subject, gate in certain.items() if gate != TRUE}
    subjects = single_failures.subjects
    return ClusterFaultTree(
        system=builder.system(gates),
        subjects={subject.key: subject for subject in certain if subject.key in gates},
        may_fail={subject.key: gate for subject, gate in uncertain.items() if certain[subject] not in (TRUE, gate)},
        failing=tuple(subject for subject in certain if subject.key not in gates),
        failures=tuple(single_failures.failures),
        notes=tuple(list_assumptions(single_failures)),
        caveats=tuple(find_caveats(single_failures)),
        restores=single_failures.restores(),
        recoveries=tuple(single_failures.observed),
        effects_on=single_failures.events.observed,
        product=tuple(subjects.reported[vertex] for vertex in subjects.product),
        background=frozenset(subjects.all[vertex].key for vertex in subjects.background),
        not_in_product=subjects.not_in_product,
        shut_out=tuple(dict.fromkeys(blocked.text for blocked in subjects.shut_out.values())),
        unneeded=tuple(subjects.list_unneeded_workloads()),
        steady=single_failures.steady_state,
    )


def _check_size(count: int, limit: int, noun: str) -> None:
    if count > limit:
        problem = f"the cluster has {count} {noun}, but availability supports at most {limit}"
        raise ScenarioError("", f"{problem}; use gxsim survive for larger clusters")


class _TreeBuilder:
    """Combines the single-failure results into gates that also cover overlapping failures."""

    def __init__(self, single_failures: SingleFailures):
        self.single_failures, self.subjects = single_failures, single_failures.subjects
        self.events, self.replicas = single_failures.events, single_failures.replicas
        self.state, self.graph, self.failures = single_failures.state, single_failures.graph, single_failures.failures
        self.baseline, self.replica_slots = single_failures.baseline, single_failures.replica_slots
        unhindered = self._dependency_gates(lambda _: RecoveryObstacles())
        self._control_plane_nodes_down = unhindered.solve([CONTROL_PLANE])[CONTROL_PLANE]
        has_readiness = any(dependency.kind == READY for dependency in single_failures.probed_dependencies)
        probes = single_failures.probes
        self._frozen = probes.endpoints_frozen_gate(self._control_plane_nodes_down) if has_readiness else FALSE

    def system(self, gates: dict[str, int]) -> FaultTree:
        """Assemble the fault tree from all effects registered so far, with *gates* as its subjects."""
        effects = group_by(self.events.effects, lambda effect: effect.part)
        parts = [compensate_for_aftermath(part, effects[index]) for index, part in enumerate(self.replicas.parts)]
        return FaultTree(parts, self.events.effects, self.events.formula, gates, self._order_parts())

    def _order_parts(self) -> list[int]:
        """Return the part indices in an order that keeps decision diagrams small.

        The control plane comes first. Each zone comes before its nodes, and each node before its pods.
        """
        failover_nodes, pod_parts_by_node = self.replicas.failover_nodes, defaultdict[int, list[int]](list)
        for part, failure in enumerate(self.failures):
            if failure.pod is not None:
                pod_parts_by_node[int(self.state.pod_node[failure.pod])].append(part)
        parts_by_node = (
            [
                *sorted(failover_nodes.parts_affecting(node), key=lambda part: -len(failover_nodes.failed_nodes[part])),
                *pod_parts_by_node[node],
            ]
            for node in range(len(self.state.nodes))
        )
        placed = dict.fromkeys(part for parts in sorted(parts_by_node) for part in parts)
        return [*(part for part in range(len(self.failures)) if part not in placed), *placed]

    def subject_gates(self, *, counts_uncertain: bool) -> dict[AvailabilitySubject, int]:
        """Build, for the product and every other subject, the gate that is true while it is down.

        A subject that is down without any fault gets ``TRUE``. Uncertain dependencies count only with
        *counts_uncertain*.
        """
        formula, control_plane = self.events.formula, self._control_plane_obstacles()
        build_gates = partial(self._dependency_gates, frozen=self._frozen, counts_uncertain=counts_uncertain)
        first_pass = build_gates(lambda _: control_plane)

        @cache
        def obstacles(pod: int) -> RecoveryObstacles:
            """Return the gates that block rescheduling *pod*, admitting its replacement, and starting it."""
            dependencies = self.graph.direct_dependencies(self.single_failures.points.workloads[pod])
            blocking = (dependency for dependency in dependencies if dependency.blocks_startup)
            to_start = formula.any_of([control_plane.to_start, first_pass.startup_blocked_gate(blocking)])
            to_create = first_pass.startup_blocked_gate(self.single_failures.webhook_dependencies(pod))
            return RecoveryObstacles(control_plane.to_move, to_create, to_start)

        gates = build_gates(obstacles).solve(list(self.subjects.reported))
        # As in Health.missing_data, this does not propagate to callers.
        for service, replicas in self._unreplicated_data():
            gates[service] = formula.any_of([gates[service], self.replicas.too_few_gate(replicas, 0, obstacles)])
        gates |= dict.fromkeys(self.subjects.shut_out, TRUE)
        working = [
            vertex for vertex in self.subjects.product if vertex not in self.baseline.vertices and gates[vertex] != TRUE
        ]
        serves = not self.subjects.served.isdisjoint(working)
        product = formula.any_of(gates[vertex] for vertex in working) if serves else TRUE
        return {AvailabilitySubject(PRODUCT, PRODUCT): product} | {
            self.subjects.reported[vertex]: gate for vertex, gate in gates.items()
        }

    def _unreplicated_data(self) -> Iterator[tuple[Vertex, list[ReplicaSlot]]]:
        """Yield each Service with those of its replicas whose data, according to the Model, no other replica has."""
        for service, names in self.graph.unreplicated.items():
            if service in self.subjects.reported:
                pods = (pod for pod, _ in self.replica_slots[service] if self.state.pod_names[pod] in names)
                replicas = (ReplicaSlot(pod, True) for pod in pods)
                yield service, [replica for replica in replicas if replica not in self.baseline.replicas]

    def _control_plane_obstacles(self) -> RecoveryObstacles:
        """Return the recovery obstacles that the control plane causes for every pod.

        No pod is rescheduled while a control-plane component is down, or while the nodes that it needs are. A pod whose
        node is repaired also waits for those nodes. That is counted only with fewer than three control-plane nodes,
        where one failure is enough.
        """
        parts = (part for part, failure in enumerate(self.failures) if failure.part.kind == kinds.CONTROL_PLANE)
        by_nodes = self._control_plane_nodes_down
        to_move = self.events.formula.any_of([by_nodes, *(self.events.event(FailureEffect(part)) for part in parts)])
        return RecoveryObstacles(
            to_move, to_start=by_nodes if len(self.single_failures.start.control_plane_nodes) < 3 else FALSE
        )

    def _entry_nodes_down_gate(self, entry: Vertex) -> int:
        """Return the gate that is true while all nodes that the users of *entry* can be sent to are down.

        It is FALSE for more than ``MAX_ENTRY_NODES`` nodes.
        """
        state, model, formula = self.state, self.single_failures.model, self.events.formula
        names = entry_nodes(
            model, state.cluster, next(population for population in model.populations if population.name == entry.name)
        )
        nodes = [row for row, node in enumerate(state.nodes) if node.name in names and not state.node_down[row]]
        if not 0 < len(nodes) <= MAX_ENTRY_NODES:
            return FALSE
        parts_by_node = (self.replicas.failover_nodes.parts_affecting(node) for node in nodes)
        return formula.all_of(
            formula.any_of(self.events.event(FailureEffect(part)) for part in parts) for parts in parts_by_node
        )

    def _dependency_gates(
        self, obstacles: Callable[[int], RecoveryObstacles], *, frozen: int = FALSE, counts_uncertain: bool = False
    ) -> DependencyGates:
        """Create the builder of the gates that propagate outages along the dependency graph.

        *obstacles* maps a pod to the gates that block its recovery. The gate *frozen* is true while endpoints are not
        updated. Uncertain dependencies count only with *counts_uncertain*.
        """
        formula, denied = self.events.formula, self.single_failures.baseline_health.states.cuts

        def replicas_gate(owner: Vertex | Dependency) -> int:
            """Return the gate that is true while too few replicas of *owner* serve, or FALSE if it has no pods."""
            if owner not in self.replica_slots:
                return FALSE
            return self.replicas.too_few_gate(*self.single_failures.healthy_replicas(owner), obstacles)

        @cache
        def direct_gate(vertex: Vertex) -> int:
            """Return the gate that is true while *vertex* lacks replicas or entry nodes, or has an observed outage."""
            if vertex in self.baseline.vertices:
                return TRUE
            down = self._entry_nodes_down_gate(vertex) if vertex.kind == ENTRY else replicas_gate(vertex)
            return formula.any_of([down, *self.events.observed_gates(vertex)])

        def cut(dependency: Dependency) -> int:
            """Return the gate that is true while *dependency* is blocked in the baseline or its named pods are down."""
            return (
                TRUE if dependency in denied and denied[dependency].states[-1] == FAILS else replicas_gate(dependency)
            )

        return DependencyGates(
            formula,
            self.graph,
            direct_gate,
            cut=cut,
            probes=self.single_failures.probes,
            publish_not_ready=self.single_failures.publish_not_ready,
            frozen=frozen,
            counts_uncertain=counts_uncertain,
        )
