"""Which dependencies the NetworkPolicies of a state deny now, and which they could deny under any placement."""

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

NEEDS_AT_ONCE = 1_000  # the matrix of a batch grows quadratically


class RefusedNeeds:
    """Checks the dependencies in *calls* against the NetworkPolicies of its state."""

    def __init__(self, calls: Calls, workloads: Workloads):
        self._calls, self._graph, self._workloads = calls, calls.graph, workloads
        self._policies = policies_of(calls.state.cluster)
        self._ever, self._now = cache(self._ends_ever), cache(self._ends_now)
        self._pods: dict[Vertex, list[int]] = {}
        pod_workloads = workloads_of_pods(calls.state, calls.graph)
        for pod in np.flatnonzero(calls.state.pod_active).tolist():
            self._pods.setdefault(pod_workloads[pod], []).append(pod)

    def refusable(self) -> Iterator[Dependency]:
        """Yield the dependencies with a connection that could be denied for some pods on some nodes."""
        dependencies = [dependency for dependency in self._graph.dependencies if self._calls.callers(dependency)]
        for first in range(0, len(dependencies), NEEDS_AT_ONCE):
            yield from self._not_always_open(dependencies[first : first + NEEDS_AT_ONCE])

    def _not_always_open(self, dependencies: Sequence[Dependency]) -> Iterator[Dependency]:
        """Yield the deniable ones among *dependencies*, using one port matrix for the whole batch."""
        calls = self._calls
        sources = [
            [end for caller in calls.callers(dependency) for end in self._ever(caller)] for dependency in dependencies
        ]
        targets = [
            [*self._ever(self._graph.called(dependency)[0]), *calls.hosts(dependency)] for dependency in dependencies
        ]
        rows, columns = (_numbered(chain.from_iterable(ends)) for ends in (sources, targets))
        if not (self._policies and rows and columns):
            return
        codes, ports = self._policies.port_matrix(list(rows), list(columns))
        for dependency, callers, called in zip(dependencies, sources, targets, strict=True):
            asked = ((columns[end], port) for end in called for port in calls.ports(dependency, end))
            if not all(ports[codes[rows[end], column]].allow(*port) for column, port in asked for end in callers):
                yield dependency

    def refused(self, dependency: Dependency) -> RefusedNeed | None:
        """Describe how the policies deny *dependency* for the current pods; None if they allow it.

        A workload without pods is represented by its template.
        """
        calls, (target, names) = self._calls, self._graph.called(dependency)
        target_ends = self._now(target)
        ends = [*([end for end in target_ends if end.pod in names] or target_ends), *calls.hosts(dependency)]
        callers = calls.callers(dependency)
        denials = [(c, calls.refused(self._policies, dependency, c, self._now(c), ends)) for c in callers]
        caller, denial = max(denials, key=lambda pair: pair[1].state if pair[1] else 0)
        if denial is None:
            return None
        backends = self._graph.backends.get(target, ())
        if len(backends) == 1 and self._now(backends[0]) == ends:
            return denial._replace(reached=() if denial.state == FAILS else tuple(backends))
        reached = (
            backend
            for backend in backends
            if (calls.states(self._policies, dependency, self._now(caller), self._now(backend)) != FAILS).any()
        )
        return denial._replace(reached=tuple(reached))

    def notes_on_webhooks(self) -> Iterator[Note]:
        """Yield a note for each webhook behind policies whose calling API server has no known address."""
        for dependency in self._graph.dependencies:
            if dependency.source.kind == WEBHOOK and not self._calls.callers(dependency):
                verdicts = (self._policies.verdict(End(), end, None) for end in self._ever(dependency.target))
                if not all(verdict.allowed and verdict.is_certain for verdict in verdicts):
                    reason = "the API server runs outside the cluster; NetworkPolicies are assumed to allow its traffic"
                    yield Note(
                        category=NOT_MODELLED, subject=dependency.source.title, reason=reason, about=ABOUT_SERVICES
                    )

    def _behind(self, vertex: Vertex) -> list[Vertex]:
        """Return the workloads that provide the pods of *vertex*."""
        if vertex.kind == GROUP:
            edges = (edge for source in self._graph.needed_by(vertex) for edge in self._graph.needs(source))
            members = (d.source for d in edges if (d.target, d.origin, d.is_direct) == (vertex, FROM_OBJECTS, True))
            return [member for member in members if member in self._graph.workloads]
        return [vertex] if vertex in self._graph.workloads else list(self._graph.backends.get(vertex, ()))

    def _without_pods(self, vertex: Vertex) -> list[End]:
        """Return the ends of *vertex* that are node processes or external users."""
        calls = self._calls
        nodes = (edge.target.name for edge in self._graph.needs(vertex)) if vertex.kind == GROUP else ()
        rows = [*calls.nodes(vertex), *(calls.state.node_index[name] for name in nodes)]
        return [calls.end_of(OUTSIDE, row) for row in ([OUTSIDE] if vertex == USERS else rows)]

    def _ends_ever(self, vertex: Vertex) -> list[End]:
        templates = (template for workload in self._behind(vertex) for template in self._workloads.templates[workload])
        return [*dict.fromkeys(map(end_of_template, templates)), *self._without_pods(vertex)]

    def _ends_now(self, vertex: Vertex) -> list[End]:
        calls, workloads = self._calls, self._behind(vertex)
        pods = [pod for workload in workloads for pod in self._pods.get(workload, ())]
        if vertex.kind == SERVICE and pods:
            is_selected = selected(calls.state, calls.services[vertex.key])
            pods = [pod for pod in pods if is_selected[pod]]
        templates = (self._workloads.templates[workload][0] for workload in workloads)
        return [*(map(calls.end_of, pods) if pods else map(end_of_template, templates)), *self._without_pods(vertex)]


def _numbered(ends: Iterable[End]) -> dict[End, int]:
    return {end: number for number, end in enumerate(dict.fromkeys(ends))}


def is_disproved(dependency: Dependency, denial: RefusedNeed) -> bool:
    """Return True if *dependency* is only inferred and must be wrong, as its source runs with all calls denied."""
    is_lookup = dependency.target == DNS and dependency.kind == START and not dependency.is_certain
    return denial.state == FAILS and (dependency.origin == INFERRED or is_lookup)


class RefusedAtStart(NamedTuple):
    """A declared dependency of *source* that is denied from the start: *why*, and whether the source *fails*."""

    source: Vertex
    why: str
    fails: bool


def refused_and_stated(graph: Graph) -> Iterator[tuple[Dependency, RefusedNeed]]:
    """Yield the declared dependencies that are certainly denied at the start, including their DNS lookups."""
    for dependency, denial in graph.restrictions.refused.items():
        is_declared = dependency.is_certain or (
            dependency.target == DNS and graph.first_lookup(dependency.source) is not None
        )
        if is_declared and denial.state != MAY_FAIL:
            yield dependency, denial


def refused_at_start(graph: Graph) -> list[RefusedAtStart]:
    """Summarise the declared dependencies that are denied at the start, with one entry per reason."""
    by_reason: dict[str, RefusedAtStart] = {}
    for dependency, denial in refused_and_stated(graph):
        is_vital = dependency.is_certain and dependency.kind in (ANSWER, START, READY, ALIVE) and not dependency.group
        entry = RefusedAtStart(dependency.source, denial.why, is_vital and denial.state == FAILS)
        by_reason[entry.why] = max(by_reason.get(entry.why, entry), entry, key=lambda candidate: candidate.fails)
    return list(by_reason.values())


def notes_on_refusals(denied: Mapping[Dependency, RefusedNeed], removed: Iterable[Dependency]) -> Iterator[Note]:
    """Yield the assumptions about *removed* inferred edges, and about uncertain denials in *denied*."""
    for dependency in removed:
        subject = f"{dependency.source.key} does not depend on {dependency.target.key}"
        reason = "the dependency is only inferred, and a NetworkPolicy denies it"
        if dependency.kind != TELEMETRY and dependency.target != DNS:
            is_inside = dependency.target.kind == SERVICE
            yield Note(category=ASSUMED, subject=subject, reason=reason, about=ABOUT_SERVICES, first=is_inside)
    for dependency, denial in denied.items():
        if denial.state == MAY_FAIL and dependency.is_certain:
            subject = f"whether {dependency.source.key} can reach {dependency.target.title}"
            yield Note(
                category=UNKNOWN, subject=subject, reason=f"assumed reachable; {denial.why}", about=ABOUT_SERVICES
            )
