"""Which dependencies the network policies of a state refuse now, and which they may wherever the pods run."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from itertools import chain
from typing import NamedTuple

import numpy as np

from gxsim.kube.netpol.connections import policies_of
from gxsim.kube.netpol.peers import End, end_of_template
from gxsim.kube.state.degradation import OUTSIDE
from gxsim.kube.state.selection import selected
from gxsim.model.base.notes import ABOUT_SERVICES, ASSUMED, NOT_MODELLED, UNKNOWN, Note
from gxsim.model.spec.dependencies import ALIVE, ANSWER, READY, START, TELEMETRY
from gxsim.simulation.dependencies.calls import USERS, Calls
from gxsim.simulation.dependencies.graph import (
    DNS,
    FROM_OBJECTS,
    GROUP,
    INFERRED,
    SERVICE,
    WEBHOOK,
    Dependency,
    Graph,
    RefusedNeed,
    Vertex,
)
from gxsim.simulation.dependencies.states import FAILS, MAY_FAIL
from gxsim.simulation.dependencies.workloads import Workloads, workloads_of_pods

NEEDS_AT_ONCE = 1_000  # chosen: the matrix of their ends grows with the square


class RefusedNeeds:
    """Holds the dependencies of *calls* against the policies of its state, whose *workloads* these are."""

    def __init__(self, calls: Calls, workloads: Workloads):
        self._calls, self._graph, self._workloads = calls, calls.graph, workloads
        self._policies = policies_of(calls.state.cluster)
        self._ever, self._now = cache(self._ends_ever), cache(self._ends_now)
        self._pods: dict[Vertex, list[int]] = {}
        of_pods = workloads_of_pods(calls.state, calls.graph)
        for pod in np.flatnonzero(calls.state.pod_active).tolist():
            self._pods.setdefault(of_pods[pod], []).append(pod)

    def refusable(self) -> Iterator[Dependency]:
        """The dependencies of which a connection may be refused, with any pods of their workloads on any nodes."""
        needs = [need for need in self._graph.dependencies if self._calls.callers(need)]
        for first in range(0, len(needs), NEEDS_AT_ONCE):
            yield from self._not_always_open(needs[first : first + NEEDS_AT_ONCE])

    def _not_always_open(self, needs: Sequence[Dependency]) -> Iterator[Dependency]:
        """The same of some *needs*, from one matrix of all their ends."""
        calls = self._calls
        sources = [[end for caller in calls.callers(need) for end in self._ever(caller)] for need in needs]
        targets = [[*self._ever(self._graph.called(need)[0]), *calls.hosts(need)] for need in needs]
        rows, columns = (_numbered(chain.from_iterable(ends)) for ends in (sources, targets))
        if not (self._policies and rows and columns):
            return
        codes, ports = self._policies.port_matrix(list(rows), list(columns))
        for need, callers, called in zip(needs, sources, targets, strict=True):
            asked = ((columns[end], port) for end in called for port in calls.ports(need, end))
            if not all(ports[codes[rows[end], column]].allow(*port) for column, port in asked for end in callers):
                yield need

    def refused(self, dependency: Dependency) -> RefusedNeed | None:
        """What the policies make of *dependency* with the pods that are there; a workload without has its template."""
        calls, (target, names) = self._calls, self._graph.called(dependency)
        behind = self._now(target)
        ends = [*([end for end in behind if end.pod in names] or behind), *calls.hosts(dependency)]
        callers = calls.callers(dependency)
        found = [(c, calls.refused(self._policies, dependency, c, self._now(c), ends)) for c in callers]
        caller, refused = max(found, key=lambda pair: pair[1].state if pair[1] else 0)
        if refused is None:
            return None
        backends = self._graph.backends.get(target, ())
        if len(backends) == 1 and self._now(backends[0]) == ends:
            return refused._replace(reached=() if refused.state == FAILS else tuple(backends))
        reached = (
            backend
            for backend in backends
            if (calls.states(self._policies, dependency, self._now(caller), self._now(backend)) != FAILS).any()
        )
        return refused._replace(reached=tuple(reached))

    def notes_on_webhooks(self) -> Iterator[Note]:
        """The webhooks behind policies, where it is not known from where the API server calls them."""
        for need in self._graph.dependencies:
            if need.source.kind == WEBHOOK and not self._calls.callers(need):
                verdicts = (self._policies.verdict(End(), end, None) for end in self._ever(need.target))
                if not all(verdict.allowed and verdict.is_certain for verdict in verdicts):
                    reason = "the API server runs outside the cluster; NetworkPolicies are assumed to allow its traffic"
                    yield Note(category=NOT_MODELLED, subject=need.source.title, reason=reason, about=ABOUT_SERVICES)

    def _behind(self, vertex: Vertex) -> list[Vertex]:
        """The workloads whose pods are those of *vertex*."""
        if vertex.kind == GROUP:
            needs = (need for source in self._graph.needed_by(vertex) for need in self._graph.needs(source))
            members = (d.source for d in needs if (d.target, d.origin, d.is_direct) == (vertex, FROM_OBJECTS, True))
            return [member for member in members if member in self._graph.workloads]
        return [vertex] if vertex in self._graph.workloads else list(self._graph.backends.get(vertex, ()))

    def _without_pods(self, vertex: Vertex) -> list[End]:
        calls = self._calls
        nodes = (need.target.name for need in self._graph.needs(vertex)) if vertex.kind == GROUP else ()
        rows = [*calls.nodes(vertex), *(calls.state.node_index[name] for name in nodes)]
        return [calls.end_of(OUTSIDE, row) for row in ([OUTSIDE] if vertex == USERS else rows)]

    def _ends_ever(self, vertex: Vertex) -> list[End]:
        templates = (template for workload in self._behind(vertex) for template in self._workloads.templates[workload])
        return [*dict.fromkeys(map(end_of_template, templates)), *self._without_pods(vertex)]

    def _ends_now(self, vertex: Vertex) -> list[End]:
        calls, behind = self._calls, self._behind(vertex)
        pods = [pod for workload in behind for pod in self._pods.get(workload, ())]
        if vertex.kind == SERVICE and pods:
            is_selected = selected(calls.state, calls.services[vertex.key])
            pods = [pod for pod in pods if is_selected[pod]]
        templates = (self._workloads.templates[workload][0] for workload in behind)
        return [*(map(calls.end_of, pods) if pods else map(end_of_template, templates)), *self._without_pods(vertex)]


def _numbered(ends: Iterable[End]) -> dict[End, int]:
    return {end: number for number, end in enumerate(dict.fromkeys(ends))}


def is_disproved(dependency: Dependency, refused: RefusedNeed) -> bool:
    """Whether *dependency* is only inferred and cannot be a need, as its source runs with all its calls *refused*."""
    is_lookup = dependency.target == DNS and dependency.kind == START and not dependency.is_certain
    return refused.state == FAILS and (dependency.origin == INFERRED or is_lookup)


class RefusedAtStart(NamedTuple):
    """*why* a stated need of *source* is refused from the start, and whether that *fails* by it."""

    source: Vertex
    why: str
    fails: bool


def refused_and_stated(graph: Graph) -> Iterator[tuple[Dependency, RefusedNeed]]:
    """The stated needs of *graph* that are refused for certain, and the lookups of what has any."""
    for need, refused in graph.restrictions.refused.items():
        is_stated = need.is_certain or (need.target == DNS and graph.first_lookup(need.source) is not None)
        if is_stated and refused.state != MAY_FAIL:
            yield need, refused


def refused_at_start(graph: Graph) -> list[RefusedAtStart]:
    """Those that are ``refused_and_stated``, each reason once."""
    found: dict[str, RefusedAtStart] = {}
    for need, refused in refused_and_stated(graph):
        is_vital = need.is_certain and need.kind in (ANSWER, START, READY, ALIVE) and not need.group
        one = RefusedAtStart(need.source, refused.why, is_vital and refused.state == FAILS)
        found[one.why] = max(found.get(one.why, one), one, key=lambda own: own.fails)
    return list(found.values())


def notes_on_refusals(refused: Mapping[Dependency, RefusedNeed], removed: Iterable[Dependency]) -> Iterator[Note]:
    """What is taken of the dependencies that are *refused* at the start, or may be, and of those *removed* for it."""
    for dependency in removed:
        subject = f"{dependency.source.key} does not depend on {dependency.target.key}"
        reason = "the dependency is only inferred, and a NetworkPolicy denies it"
        if dependency.kind != TELEMETRY and dependency.target != DNS:
            is_inside = dependency.target.kind == SERVICE
            yield Note(category=ASSUMED, subject=subject, reason=reason, about=ABOUT_SERVICES, first=is_inside)
    for dependency, one in refused.items():
        if one.state == MAY_FAIL and dependency.is_certain:
            subject = f"whether {dependency.source.key} can reach {dependency.target.title}"
            yield Note(category=UNKNOWN, subject=subject, reason=f"assumed reachable; {one.why}", about=ABOUT_SERVICES)
