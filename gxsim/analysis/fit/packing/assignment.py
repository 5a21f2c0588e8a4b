"""An exact integer program that assigns pod groups to nodes, for small clusters.

It models requests, node filters, attach limits, host ports, pod affinity, anti-affinity and topology spread. Where the
order of pods matters, it allows more than the scheduler does. Infeasibility is therefore a proof, but a solution still
has to be checked against the scheduler.
"""

from collections.abc import Hashable, Iterator, Sequence
from itertools import product

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.fit.packing.binding import TargetCounts
from gxsim.analysis.fit.packing.groups import Floats, InterchangeablePods, Ints, PackingProblem
from gxsim.analysis.fit.packing.program import LinearProgram, Status
from gxsim.kube.scheduler import Framework
from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.scheduler.plugins.node_ports import ports_conflict
from gxsim.kube.scheduler.plugins.pod_topology_spread import PodTopologySpread, SpreadRule

MAX_VARIABLES, MAX_BRANCHES = 300, 200  # chosen to keep a solve below about a second


def solve_assignment(problem: PackingProblem) -> TargetCounts | bool:
    """Solve for the number of pods of each group on each node.

    Return False if no placement exists, and True if the problem is too large or the solver is inconclusive.
    """
    if (units := merge_equivalent_groups(problem, MAX_VARIABLES)) is None:
        return True
    model = AssignmentProgram(units[0])
    solution = model.program.solve(MAX_BRANCHES)
    if solution.values is None:
        return solution.status is not Status.INFEASIBLE
    return TargetCounts(units[1], model.counts(solution.values))


def merge_equivalent_groups(problem: PackingProblem, max_variables: int) -> tuple[PackingProblem, list[int]] | None:
    """Merge the pod groups that no constraint distinguishes.

    Return the smaller problem and the new index of each original group, or None if it needs more than *max_variables*.
    """
    constrained = [group for group in problem.groups if group.has_inter_pod_constraints]
    if len(constrained) * np.count_nonzero(problem.state.node_exists) > max_variables:
        return None
    rows, units = list[int](), dict[Hashable, tuple[int, InterchangeablePods]]()
    for number, group in enumerate(problem.groups):
        is_distinct = group.has_inter_pod_constraints or any(may_select(problem, other, group) for other in constrained)
        key = number if is_distinct else (group.requests.tobytes(), group.allowed.tobytes())
        row, unit = units.setdefault(key, (len(units), group._replace(pods=[])))
        unit.pods.extend(group.pods)
        rows.append(row)
    if sum(np.count_nonzero(unit.allowed) for _, unit in units.values()) > max_variables:
        return None
    return problem._replace(groups=[unit for _, unit in units.values()]), rows


def may_select(problem: PackingProblem, constrained: InterchangeablePods, other: InterchangeablePods) -> bool:
    """Return True if an affinity, anti-affinity or spread constraint of *constrained* may select pods of *other*."""
    source, template = constrained.template, other.template
    terms = (*source.pod_affinity.required, *source.pod_anti_affinity.required)
    selectors = (rule.selector for rule in source.topology_spread_constraints if source.namespace == template.namespace)
    is_spread = any(selector and selector.matches(template.labels) for selector in selectors)
    return is_spread or any(problem.selects(term, source, template) for term in terms)


class AssignmentProgram:
    """The integer program for a packing problem.

    ``pods`` has shape (groups, nodes) and holds the variable for each pod count, or -1 where the group is not allowed.

    *present* gives the current counts in the same shape. Those pods may stay where they are, even if that violates a
    constraint, and must keep a node. Without it, every pod must be placed. Pending pods are only placed if
    *takes_pending*. With *cordons*, some nodes may be cordoned.
    """

    def __init__(
        self, problem: PackingProblem, present: Ints | None = None, *, takes_pending: bool = True, cordons: bool = False
    ):
        self.problem, self.groups, self.program = problem, problem.groups, LinearProgram()
        self.pods = np.full((len(self.groups), len(problem.free)), -1)
        self._present = np.zeros_like(self.pods) if present is None else present
        self._nodes, self._indicators = NodeTable(problem.state), dict[tuple[int, Nodes], int]()
        for row, group in enumerate(self.groups):
            requested, current = np.flatnonzero(group.requests), self._present[row]
            for node in np.flatnonzero(group.allowed | (current > 0)).tolist():
                max_pods = (problem.free[node, requested] // group.requests[requested]).min(initial=len(group.pods))
                upper = max_pods if group.allowed[node] else current[node]
                self.pods[row, node] = self.program.add_variable(int(upper))
            min_pods = len(group.pods) if present is None else int(current.sum())
            total = self.count_terms([row], range(len(current)))
            self.program.add_constraint(total, lower=min_pods, upper=len(group.pods) if takes_pending else min_pods)
        self._requests = np.array([group.requests for group in self.groups])
        for node in range(len(problem.free)):
            self.add_capacity_constraints(node)
        framework = Framework(problem.state, problem.profile)
        for row, group in enumerate(self.groups):
            self._add_anti_affinity(row)
            self._add_affinity(row)
            spread = framework.prepared(group.pods[0], PodTopologySpread.name)
            for constraint in spread.hard if spread else ():
                if not (cordons and constraint.rule.node_taints_policy == "Honor"):  # a cordon may remove a domain
                    self._add_spread(row, constraint)

    def add_capacity_constraints(self, node: int, is_kept: int | None = None) -> None:
        """Add the capacity constraints of *node*.

        If the binary variable *is_kept* is given and 0, the node must be empty.
        """
        free, kept = self.problem.free[node], [] if is_kept is None else [(is_kept, -1.0)]
        for resource in np.flatnonzero(free).tolist():
            terms = self.weighted_terms(node, self._requests[:, resource] / free[resource])
            self.program.add_constraint([*terms, *kept], upper=0 if kept else 1)
        if is_kept is not None:
            pods = sum(len(group.pods) for group in self.groups)
            self.program.add_constraint([*self.count_terms(range(len(self.groups)), [node]), (is_kept, -pods)], upper=0)

    def weighted_terms(self, node: int, factors: Floats) -> list[tuple[int, float]]:
        """Return (variable, coefficient) for each group's pod count on *node*, with the coefficients from *factors*."""
        is_allowed = self.pods[:, node] >= 0
        return [*zip(self.pods[is_allowed, node].tolist(), factors[is_allowed].tolist(), strict=True)]

    def count_terms(self, rows: Sequence[int], nodes: Sequence[int], factor: float = 1) -> list[tuple[int, float]]:
        """Return the linear terms for the pod counts of the groups *rows* on *nodes*, each multiplied by *factor*."""
        return [(index, factor) for index in self.pods[np.ix_(rows, nodes)].ravel().tolist() if index >= 0]

    def counts(self, values: Floats) -> Ints:
        """Extract the pod counts, with shape (groups, nodes), from the solver's variable *values*."""
        return np.where(self.pods >= 0, np.rint(values[self.pods]), 0).astype(np.int64)

    def _count_present(self, rows: Sequence[int], nodes: Sequence[int]) -> int:
        """Count the pods of the groups *rows* that currently run on *nodes*."""
        return int(self._present[np.ix_(rows, nodes)].sum())

    def _presence_variable(self, row: int, nodes: Nodes) -> int:
        """Return a binary variable that must be 1 if any of *nodes* has a pod of the group *row*."""
        if (row, nodes) not in self._indicators:
            self._indicators[row, nodes] = indicator = self.program.add_variable(1)
            pods = len(self.groups[row].pods)
            self.program.add_constraint([*self.count_terms([row], nodes), (indicator, -pods)], upper=0)
        return self._indicators[row, nodes]

    def _domains(self, codes: NDArray[np.intp]) -> Iterator[Nodes]:
        """Yield the existing nodes of each topology domain. *codes* gives each node's domain, or -1 for none."""
        codes = np.where(self.problem.state.node_exists, codes, -1)
        return (tuple(np.flatnonzero(codes == code).tolist()) for code in np.unique(codes[codes >= 0]))

    def _add_anti_affinity(self, row: int) -> None:
        """Add the required anti-affinity and host port constraints of the group *row*."""
        source = self.groups[row].template
        for other, template in enumerate(group.template for group in self.groups):
            terms = (term for term in source.pod_anti_affinity.required if self.problem.selects(term, source, template))
            topologies = [self._nodes.topology(term.topology_key).codes for term in terms]
            if any(ports_conflict(*ports) for ports in product(source.host_ports, template.host_ports)):
                topologies.append(self._nodes.rows)
            for nodes in (nodes for codes in topologies for nodes in self._domains(codes)):
                if row == other:
                    present = self._count_present([row], nodes)
                    self.program.add_constraint(self.count_terms([row], nodes), upper=max(1, present))
                else:
                    indicators = [(self._presence_variable(group, nodes), 1.0) for group in (row, other)]
                    present = sum(self._count_present([group], nodes) > 0 for group in (row, other))
                    self.program.add_constraint(indicators, upper=max(1, present))

    def _add_affinity(self, row: int) -> None:
        """Add the required pod affinity constraints of the group *row*."""
        source, state = self.groups[row].template, self.problem.state
        if not (terms := source.pod_affinity.required):
            return
        is_selected = [all(self.problem.selects(term, source, other) for term in terms) for other in state.templates]
        selected = [other for other, group in enumerate(self.groups) if is_selected[state.pod_template[group.pods[0]]]]
        is_partner = state.pod_exists & np.array(is_selected)[state.pod_template]
        satisfying_nodes = set(state.pod_node[is_partner].tolist()) - {-1}
        others = [other for other in selected if other != row]
        for codes in (self._nodes.topology(term.topology_key).codes for term in terms):
            self._forbid_nodes(row, np.flatnonzero(codes < 0).tolist())
            # The first pod that matches its own affinity may start a domain without a partner.
            seeds, current_seeds = list[int](), 0
            for nodes in (nodes for nodes in self._domains(codes) if satisfying_nodes.isdisjoint(nodes)):
                is_current_seed = self._count_present([row], nodes) > 0 and not self._count_present(others, nodes)
                current_seeds += is_current_seed
                seed = self.program.add_variable(int(is_current_seed or (row in selected and not satisfying_nodes)))
                seeds.append(seed)
                partners, is_here = self.count_terms(others, nodes), self._presence_variable(row, nodes)
                self.program.add_constraint([*partners, (seed, 1), (is_here, -1)], lower=0)
            self.program.add_constraint([(seed, 1) for seed in seeds], upper=max(1, current_seeds))

    def _forbid_nodes(self, row: int, nodes: Sequence[int]) -> None:
        """Forbid additional pods of the group *row* on *nodes*."""
        for node in nodes:
            self.program.add_constraint(self.count_terms([row], [node]), upper=self._count_present([row], [node]))

    def _add_spread(self, row: int, constraint: SpreadRule) -> None:
        """Add a relaxation of one hard topology spread *constraint* of the group *row*.

        When the group's last pod enters a domain, that domain already has the group's other pods, and no other domain
        has more pods than at the end. The skew at that moment must not exceed maxSkew.
        """
        source, layout, selector = self.groups[row].template, constraint.layout, constraint.selector
        self._forbid_nodes(row, np.flatnonzero(layout.topology.codes < 0).tolist())
        if not (selector and selector.requirements):
            return
        neighbours = (other for other, group in enumerate(self.groups) if group.template.namespace == source.namespace)
        counted = [other for other in neighbours if selector.matches(self.groups[other].template.labels)]
        domains = [*self._domains(layout.codes)]
        staying = {nodes: int(constraint.counts[layout.codes[nodes[0]]]) for nodes in domains}
        has_enough = len(domains) >= (constraint.rule.min_domains or 1)
        # With fewer than minDomains domains, the global minimum counts as 0.
        min_count = self.program.add_variable(len(self.problem.state.pod_names) if has_enough else 0)
        current_counts = (staying[nodes] + self._count_present(counted, nodes) for nodes in domains)
        current_min = min(current_counts, default=0) if has_enough else 0
        for nodes, fixed_pods in staying.items():
            present = self._count_present([row], nodes)
            current_skew = present * constraint.matches_itself + fixed_pods * (present > 0) - current_min
            skew = max(constraint.rule.max_skew, current_skew)
            self.program.add_constraint([*self.count_terms(counted, nodes, -1), (min_count, 1)], upper=fixed_pods)
            pods = self.count_terms([row] if constraint.matches_itself else [], nodes)
            is_here = self._presence_variable(row, nodes)
            self.program.add_constraint([*pods, (is_here, fixed_pods), (min_count, -1)], upper=skew)
