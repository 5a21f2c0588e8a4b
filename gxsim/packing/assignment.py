"""How many pods of each group go to each node, by one variable for each: exact, and for small clusters only.

It has requests, node filters, attach limits, host ports, pod affinity, anti-affinity and spread. Where the order of the
pods decides, it allows more than the scheduler: what it refuses is impossible, and what it finds has to be tried.
"""

from collections.abc import Hashable, Iterator, Sequence
from itertools import product

import numpy as np
from numpy.typing import NDArray

from gxsim.packing.binding import Shares
from gxsim.packing.groups import Group, Waiting
from gxsim.packing.program import Program
from gxsim.scheduler import Framework
from gxsim.scheduler.nodes import NodeTable
from gxsim.scheduler.plugins.node_ports import collide
from gxsim.scheduler.plugins.pod_topology_spread import Constraint, PodTopologySpread

MOST_VARIABLES, MOST_BRANCHES = 300, 200  # chosen: some tenths of a second
Nodes = tuple[int, ...]


def assignment(waiting: Waiting) -> Shares | bool:
    """The pods of each group on each node; False where no placement exists, True where that stays open."""
    state = waiting.state
    ruled = [group for group in waiting.groups if group.has_rules]
    if len(ruled) * np.count_nonzero(state.node_exists) > MOST_VARIABLES:
        return True
    rows, units = list[int](), dict[Hashable, tuple[int, Group]]()
    for number, group in enumerate(waiting.groups):
        is_apart = group.has_rules or any(_is_about(waiting, other, group) for other in ruled)
        key = number if is_apart else (group.requests.tobytes(), group.allowed.tobytes())
        row, unit = units.setdefault(key, (len(units), group._replace(pods=[])))
        unit.pods.extend(group.pods)
        rows.append(row)
    if sum(np.count_nonzero(unit.allowed) for _, unit in units.values()) > MOST_VARIABLES:
        return True
    model = _Model(waiting._replace(groups=[unit for _, unit in units.values()]))
    solution = model.program.solve(MOST_BRANCHES)
    if solution.values is None:
        return bool(np.isfinite(solution.bound) or solution.bound < 0)
    return Shares(rows, np.where(model.pods >= 0, np.rint(solution.values[model.pods]), 0).astype(np.int64))


def _is_about(waiting: Waiting, ruled: Group, other: Group) -> bool:
    """Whether a rule of the group *ruled* may count the pods of *other*."""
    own, template = ruled.template, other.template
    terms = (*own.pod_affinity.required, *own.pod_anti_affinity.required)
    selectors = (rule.selector for rule in own.topology_spread_constraints if own.namespace == template.namespace)
    is_spread = any(selector and selector.matches(template.labels) for selector in selectors)
    return is_spread or any(waiting.means(term, own, template) for term in terms)


class _Model:
    """The ``program`` for *waiting*; ``pods`` (groups, nodes) are its variables, −1 where a group is not allowed."""

    def __init__(self, waiting: Waiting):
        self.waiting, self.groups, self.program = waiting, waiting.groups, Program()
        self.pods = np.full((len(self.groups), len(waiting.free)), -1)
        self._nodes, self._has = NodeTable(waiting.state), dict[tuple[int, Nodes], int]()
        for row, group in enumerate(self.groups):
            asked = np.flatnonzero(group.requests)
            for node in np.flatnonzero(group.allowed).tolist():
                most = (waiting.free[node, asked] // group.requests[asked]).min(initial=len(group.pods))
                self.pods[row, node] = self.program.variable(int(most))
            self.program.row(self._sum([row], range(len(waiting.free))), least=len(group.pods), most=len(group.pods))
        requests = np.array([group.requests for group in self.groups])
        for node, resource in np.argwhere(waiting.free).tolist():
            there, shares = self.pods[:, node] >= 0, requests[:, resource] / waiting.free[node, resource]
            self.program.row(zip(self.pods[there, node].tolist(), shares[there].tolist(), strict=True), most=1)
        framework = Framework(waiting.state, waiting.profile)
        for row, group in enumerate(self.groups):
            self._keep_apart(row)
            self._keep_near(row)
            spread = framework.prepared(group.pods[0], PodTopologySpread.name)
            for constraint in spread.hard if spread else ():
                self._spread(row, constraint)

    def _sum(self, rows: Sequence[int], nodes: Sequence[int], factor: float = 1) -> list[tuple[int, float]]:
        return [(index, factor) for index in self.pods[np.ix_(rows, nodes)].ravel().tolist() if index >= 0]

    def _is_on(self, row: int, nodes: Nodes) -> int:
        """A variable that is 1 where *nodes* have a pod of the group in *row*."""
        if (row, nodes) not in self._has:
            self._has[row, nodes] = has = self.program.variable(1)
            self.program.row([*self._sum([row], nodes), (has, -len(self.groups[row].pods))], most=0)
        return self._has[row, nodes]

    def _domains(self, codes: NDArray[np.intp]) -> Iterator[Nodes]:
        codes = np.where(self.waiting.state.node_exists, codes, -1)
        return (tuple(np.flatnonzero(codes == code).tolist()) for code in np.unique(codes[codes >= 0]))

    def _keep_apart(self, row: int) -> None:
        own = self.groups[row].template
        for other, template in enumerate(group.template for group in self.groups):
            terms = (term for term in own.pod_anti_affinity.required if self.waiting.means(term, own, template))
            topologies = [self._nodes.topology(term.topology_key).codes for term in terms]
            if any(collide(*ports) for ports in product(own.host_ports, template.host_ports)):
                topologies.append(self._nodes.rows)
            for nodes in (nodes for codes in topologies for nodes in self._domains(codes)):
                both = [(self._is_on(one, nodes), 1.0) for one in (row, other) if row != other]
                self.program.row(both or self._sum([row], nodes), most=1)

    def _keep_near(self, row: int) -> None:
        own, state = self.groups[row].template, self.waiting.state
        if not (terms := own.pod_affinity.required):
            return
        is_meant = [all(self.waiting.means(term, own, other) for term in terms) for other in state.templates]
        meant = [other for other, group in enumerate(self.groups) if is_meant[state.pod_template[group.pods[0]]]]
        beside = set(state.pod_node[state.pod_exists & np.array(is_meant)[state.pod_template]].tolist()) - {-1}
        others = [other for other in meant if other != row]
        for codes in (self._nodes.topology(term.topology_key).codes for term in terms):
            self.program.row(self._sum([row], np.flatnonzero(codes < 0).tolist()), most=0)
            alone = list[int]()  # domains in which its first pod is the first of all that it means
            for nodes in (nodes for nodes in self._domains(codes) if beside.isdisjoint(nodes)):
                alone.append(first := self.program.variable(int(row in meant and not beside)))
                self.program.row([*self._sum(others, nodes), (first, 1), (self._is_on(row, nodes), -1)], least=0)
            self.program.row([(first, 1) for first in alone], most=1)

    def _spread(self, row: int, constraint: Constraint) -> None:
        """When its last pod comes to a domain, that has all of the group, and no other has more than in the end."""
        own, layout, selector = self.groups[row].template, constraint.layout, constraint.selector
        self.program.row(self._sum([row], np.flatnonzero(layout.topology.codes < 0).tolist()), most=0)
        if not (selector and selector.requirements):
            return
        alike = ((other, group.template) for other, group in enumerate(self.groups))
        counted = [other for other, one in alike if one.namespace == own.namespace and selector.matches(one.labels)]
        domains = [*self._domains(layout.codes)]
        fewest = self.program.variable(
            len(self.waiting.state.pod_names) * (len(domains) >= (constraint.rule.min_domains or 1))
        )
        for nodes in domains:
            there = int(constraint.counts[layout.codes[nodes[0]]])
            self.program.row([*self._sum(counted, nodes, -1), (fewest, 1)], most=there)
            pods = self._sum([row] * constraint.matches_itself, nodes)
            self.program.row([*pods, (self._is_on(row, nodes), there), (fewest, -1)], most=constraint.rule.max_skew)
