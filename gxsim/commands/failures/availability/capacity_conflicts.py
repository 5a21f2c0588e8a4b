"""Find replicas that can be rescheduled after each of several node failures, but not after all of them together."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cache, cached_property
from itertools import combinations, groupby, product
from operator import itemgetter
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.runs.control_plane_failures import ControlPlaneFailures
from gxsim.analysis.base.runs.parallel import Nodes, map_failures
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import NodeDisruption, is_reschedulable
from gxsim.analysis.fit.outcomes import Rescheduling, pending_despite_pools
from gxsim.commands.failures.availability.failover_nodes import FailoverNodes
from gxsim.commands.failures.availability.fault_tree.system import RepairablePart
from gxsim.kube.kubelet.memory import MemoryUse
from gxsim.kube.state import MEMORY, PENDING, ClusterState
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.kube.state.usage import max_pod_memory
from gxsim.model.k8s.pod import PodTemplate

MAX_PLACEMENTS = 10_000  # pod placements, summed over all pairs of failures; a chosen limit
MAX_SCREENED_PAIRS = 25_000  # all pairs of 220 nodes; a chosen limit
MAX_NODE_SETS_FOR_TRIPLES = 12  # triples are tested only with up to this many nodes and zones; a chosen limit
SETUP_COST_PODS = 10  # preparing one failure costs about as much as placing this many pods


class _JointFailure(NamedTuple):
    """What rescheduling after the failure of *nodes* shows: the pods that stay *pending*, and unexpected *hosts*.

    A pod that can preempt, or that has a required pod affinity, may land on a node that rejects it today. *hosts* pairs
    each such pod with its new node.
    """

    nodes: Nodes
    pending: list[int]
    hosts: list[tuple[int, int]]
    runs_out_of_memory: bool


class CapacityConflicts:
    """Runs the scheduler after pairs and triples of failures, to find the pods that stay Pending.

    *staying* are the pods that are known to wait for their node. Parts are indices into *parts*, and pods are rows of
    the state at *start*.

    Attributes:
        pending: For each pod, the ordered pairs of parts after whose failures no node can host it.
        pending_after_three: The same for triples, if no two of the three leave the pod Pending.
        untested_share: The fraction of time spent in pairs of failures that may lack capacity, but were too many
            to test.
        oom_parts: The first set of parts after whose failure the pods of a node use more memory than it has.
        preempted: Pods that end up Pending although their own node did not fail.
    """

    def __init__(
        self,
        start: SimulationStart,
        parts: Sequence[RepairablePart],
        failover_nodes: FailoverNodes,
        *,
        staying: Collection[int],
    ):
        self._state, self._profile, self._failover_nodes = start.state, start.case.profile, failover_nodes
        self.stops_control_plane = cache(ControlPlaneFailures(start.state, start.case.model).explain_outage)
        self.preempted = set[int]()
        self._parts, self._shares = defaultdict[Nodes, list[int]](list), defaultdict[Nodes, float](float)
        for part, nodes in failover_nodes.failed_nodes.items():
            self._parts[nodes].append(part)
            self._shares[nodes] += parts[part].mean_repair_s / (parts[part].mtbf_s + parts[part].mean_repair_s)
        self._displaced = {
            nodes: [
                pod
                for pod in pods_on_nodes(self._state, nodes)
                if pod not in staying and self._is_reschedulable(pod, nodes)
            ]
            for nodes in self._parts
        }
        self._rows = {self._state.pod_key(pod): pod for pod in np.flatnonzero(self._state.pod_active).tolist()}
        self._unrequested = self._state.allocatable - self._state.requested
        self._lowest_priority = min((template.priority for template in self._state.templates), default=0)
        self.pending, self.untested_share = defaultdict[int, list[tuple[int, int]]](list), 0.0
        self.pending_after_three = defaultdict[int, list[tuple[int, ...]]](list)
        self.oom_parts, self._memory = tuple[int, ...](), _MemoryCheck(start, self._rows)
        pairs = groupby(sorted(self._select_pairs()), key=itemgetter(0))
        trials = [(first, [second for _, second in group]) for first, group in pairs]
        results = map_failures(self._test_pairs, trials, "pairs of failures")
        for (first, seconds), outcomes in zip(trials, results, strict=True):
            for second, outcome in zip(seconds, outcomes, strict=True):
                for pod in self._record_outcome(outcome, (self._parts[first][0], self._parts[second][0])):
                    self.pending[pod] += product(self._parts[first], self._parts[second])
        self._test_triples()

    def __getstate__(self) -> dict[str, object]:
        # That cache cannot be pickled, and a worker records nothing.
        return {name: value for name, value in vars(self).items() if name != "stops_control_plane"}

    def _test_triples(self) -> None:
        """Fill ``pending_after_three`` with the triples of parts that leave a pod Pending although no pair does."""
        if len(self._parts) > MAX_NODE_SETS_FOR_TRIPLES:
            return
        trials = dict[tuple[Nodes, Nodes, Nodes], tuple[Nodes, list[int]]]()
        for triple in combinations(self._parts, 3):
            nodes = tuple(sorted(set().union(*triple)))
            is_disjoint = len(nodes) == sum(map(len, triple))
            if not is_disjoint or len(nodes) >= len(self._state.nodes):
                continue
            if not self.stops_control_plane(nodes) and not self._has_ample_capacity(*triple):
                trials[triple] = nodes, [pod for node_set in triple for pod in self._displaced[node_set]]
        if sum(len(moving) + SETUP_COST_PODS for _, moving in trials.values()) > MAX_PLACEMENTS / 2:
            return
        for triple, (nodes, moving) in trials.items():
            part_sets = list(product(*(self._parts[node_set] for node_set in triple)))
            outcome = self._read_outcome(self._reschedule(self._state, nodes, moving))
            for pod in self._record_outcome(outcome, part_sets[0]):
                if not any({*pair} < {*part_sets[0]} for pair in self.pending.get(pod, ())):
                    self.pending_after_three[pod] += part_sets

    def _reschedule(self, state: ClusterState, nodes: Sequence[int], moving: Sequence[int]) -> Rescheduling:
        """Simulate the failure of *nodes* in *state*, and run the scheduler for the displaced pods *moving*."""
        return FitChecker(state, self._profile).reschedule(nodes, moving)

    def _read_outcome(self, rescheduling: Rescheduling) -> _JointFailure:
        state, hosts = rescheduling.state, []
        for row in range(len(self._state.pod_names), len(state.pod_names)):
            template = state.template_of(row)
            if template.priority > self._lowest_priority or template.pod_affinity.required:
                hosts.append((self._rows[state.pod_key(row)], int(state.pod_node[row])))
        pending = pending_despite_pools(rescheduling, self._profile)
        pods = [self._rows[state.pod_key(unschedulable.pod)] for unschedulable in pending]
        return _JointFailure(rescheduling.nodes, pods, hosts, self._memory.has_run_out(state))

    def _record_outcome(self, outcome: _JointFailure, parts: tuple[int, ...]) -> list[int]:
        """Record the *outcome* of the failure of *parts*, and return the pods that stay Pending.

        This updates ``oom_parts``, ``preempted`` and the failover nodes.
        """
        for pod, node in outcome.hosts:
            self._failover_nodes.add(pod, node)
        if outcome.runs_out_of_memory and not self.oom_parts:
            self.oom_parts = parts
        victims = {pod for pod in outcome.pending if self._state.pod_node[pod] not in outcome.nodes}
        if self.stops_control_plane(outcome.nodes):  # no scheduler runs, so nothing is preempted
            return [pod for pod in outcome.pending if pod not in victims]
        self.preempted |= victims
        return outcome.pending

    def _is_reschedulable(self, pod: int, nodes: Nodes) -> bool:
        return is_reschedulable(self._state, pod, nodes, NodeDisruption.FAILURE)

    def _select_pairs(self) -> Iterator[tuple[Nodes, Nodes]]:
        """Yield the pairs of node sets whose joint failure may leave pods Pending, each in both orders.

        Pairs with the highest probability per scheduling cost come first. Those beyond ``MAX_PLACEMENTS`` pod
        placements or ``MAX_SCREENED_PAIRS`` are skipped, and their probability is added to ``untested_share``.
        """
        empty = {nodes for nodes in self._parts if len(nodes) == 1 and not self._displaced[nodes]}
        with_spare = {nodes for nodes in self._parts if self._has_ample_capacity(nodes, with_spare_node=True)}
        pairs = []
        for first, second in combinations(self._parts, 2):
            if (first in empty and second in with_spare) or (second in empty and first in with_spare):
                continue  # or the pairs of a large, idle cluster would fill the limit
            if len({*first, *second}) > max(len(first), len(second)):
                cost = len(self._displaced[first]) + len(self._displaced[second]) + 2 * SETUP_COST_PODS
                pairs.append((self._shares[first] * self._shares[second], cost, first, second))
        pairs.sort(key=lambda pair: -pair[0] / pair[1])
        placed = 0
        for share, cost, first, second in pairs[:MAX_SCREENED_PAIRS]:
            if self._has_ample_capacity(first, second):
                continue
            placed += cost
            if placed <= MAX_PLACEMENTS:
                yield from ((first, second), (second, first))
            else:
                self.untested_share += share
        self.untested_share += sum(share for share, *_ in pairs[MAX_SCREENED_PAIRS:])

    def _has_ample_capacity(self, *failed_sets: Nodes, with_spare_node: bool = False) -> bool:
        """Return True if the pods displaced from all *failed_sets* are guaranteed to fit. False is inconclusive.

        The test treats every displaced pod as if it were as large as the largest one. *with_spare_node* demands that
        they also fit without any one other node.
        """
        state, pods = self._state, [pod for nodes in failed_sets for pod in self._displaced[nodes]]
        if not pods:
            return True
        templates = state.pod_template[pods]
        largest = state.template_requests[templates].max(axis=0)
        free = self._unrequested[:, largest > 0]
        slots = (free // largest[largest > 0]).min(axis=1, initial=len(pods)).clip(min=1)
        fitting = np.array([self._failover_nodes.feasible_mask(pod) for pod in pods])
        fitting[:, [node for nodes in failed_sets for node in nodes]] = False
        if self._memory.can_run_out(pods, fitting):
            return False
        places = np.where(self._template_has_exclusion[templates, None], fitting, fitting * slots)
        spare = places.max(axis=1) if with_spare_node else 0
        return bool((places.sum(axis=1) - spare >= len(pods)).all())

    @cached_property
    def _template_has_exclusion(self) -> NDArray[np.bool_]:
        """A mask of the pod templates that another pod can exclude from a node that has capacity."""
        return np.array([_has_exclusion_rule(template) for template in self._state.templates], bool)

    def _test_pairs(self, trial: tuple[Nodes, Sequence[Nodes]]) -> list[_JointFailure]:
        """Fail the first nodes of *trial*, and return the outcome of each of its other node sets failing too."""
        (first, seconds), outcomes = trial, []
        before = self._reschedule(self._state, first, self._displaced[first]).state
        for second in seconds:
            displaced = {*self._displaced[first], *self._displaced[second]}
            moving = [pod for pod in pods_on_nodes(before, second) if self._rows[before.pod_key(pod)] in displaced]
            outcomes.append(self._read_outcome(self._reschedule(before, sorted({*first, *second}), moving)))
        return outcomes


class _MemoryCheck:
    """Detects nodes whose pods use more memory than the node has, which the scheduler does not check.

    A pod's usage is its configured usage or measured peak, or else its request.
    """

    def __init__(self, start: SimulationStart, rows: Mapping[str, int]):
        state, model = start.state, start.case.model
        hosts, max_bytes = MemoryUse.from_hosts(state, model.host_usage), max_pod_memory(state, model.usage)
        is_known = ~np.isnan(max_bytes)
        self._capacity_bytes = hosts.capacity_bytes - hosts.constant_bytes - model.kubelet.memory_available_bytes
        self._is_known = bool(is_known.any() or hosts.constant_bytes.any())
        requested_bytes = state.template_requests[state.pod_template, MEMORY]
        self._used_bytes = np.where(is_known, max_bytes, requested_bytes)
        self._excess_bytes = (self._used_bytes - requested_bytes).clip(min=0)
        self._rows = rows
        self._free_bytes = self._unused_bytes(state)
        self._unrequested_bytes = (state.allocatable - state.requested)[:, MEMORY]

    def can_run_out(self, pods: list[int], fitting: NDArray[np.bool_]) -> bool:
        """Return True if moving *pods* could exhaust the memory of a node.

        *fitting* has the shape (pods, nodes) and marks the nodes that can host each pod.
        """
        if not self._is_known:
            return False
        admitted_bytes = self._unrequested_bytes + self._excess_bytes[pods] @ fitting
        return bool((np.minimum(self._used_bytes[pods] @ fitting, admitted_bytes) > self._free_bytes).any())

    def has_run_out(self, state: ClusterState) -> bool:
        """Return True if a node is out of memory in *state* that was not at the start."""
        return self._is_known and bool(((self._unused_bytes(state) < 0) & (self._free_bytes >= 0)).any())

    def _unused_bytes(self, state: ClusterState) -> NDArray[np.float64]:
        """Return the unused memory of each node in *state*. A replacement pod uses as much as the pod it replaces."""
        original_count = len(self._used_bytes)
        replaced = [self._rows[state.pod_key(pod)] for pod in range(original_count, len(state.pod_names))]
        used_bytes = np.append(self._used_bytes, self._used_bytes[replaced])
        bound = state.pod_active & (state.pod_node != PENDING)
        return self._capacity_bytes - np.bincount(state.pod_node[bound], used_bytes[bound], len(state.nodes))


def _has_exclusion_rule(template: PodTemplate) -> bool:
    """Return True if anti-affinity, host ports, devices or spread can keep this pod off a node that has capacity."""
    spreads = (spread.when_unsatisfiable == "DoNotSchedule" for spread in template.topology_spread_constraints)
    return bool(template.pod_anti_affinity.required or template.host_ports or template.resource_claims or any(spreads))
