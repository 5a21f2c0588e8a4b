"""Connections that pods keep open while DNS fails: a pod that has none has to look the name up, and cannot."""

from collections.abc import Mapping, Sequence

import numpy as np

from gxsim.model.spec.dependencies import ANSWER
from gxsim.model.spec.model import Model
from gxsim.model.spec.request_paths import Path
from gxsim.simulation.dependencies.graph import (
    DNS,
    FROM_PATHS,
    PATH,
    SERVICE,
    Dependency,
    Graph,
    Vertex,
    service_vertex,
)
from gxsim.simulation.dependencies.intrinsic_health import OwnStates, during
from gxsim.simulation.dependencies.paths import caller_of, looks_up
from gxsim.simulation.dependencies.pod_links import lives_of
from gxsim.simulation.dependencies.states import FAILS, WORKING, WORKS, States, Steps, on_one_grid, worst
from gxsim.util.kernels.intervals import runs


def keeps_connections(model: Model, path: Path, step: str) -> bool:
    """Whether pods call *step*, and look its name up only to open connections that they keep."""
    proxies = {edge.name for edge in model.edges}
    between_pods = step not in proxies and caller_of(path, step) not in ("", *proxies)
    return between_pods and model.station_of(step) is not None and not looks_up(model, path, step)


def unconnected(own: OwnStates, model: Model, *, pod: int, step: str, dns: Steps) -> Steps:
    """It fails while *pod* runs, has no connection to *step*, and cannot open one as *dns* fails.

    That is so once its containers have started during that failure, or all pods of *step* that ran before it have
    stopped. An nginx ``upstream`` keeps the address that it resolved at its start, and needs no lookup for the latter.
    """
    station = model.station_of(step)
    return _unconnected(own, pod=pod, step=None if station and station.upstream else step, dns=dns)


def _unconnected(own: OwnStates, *, pod: int, step: str | None, dns: Steps) -> Steps:
    """As ``unconnected``; without a *step* only the start of its own containers counts."""
    ends_s, gaps = np.append(dns.times_s, np.inf), list[Steps]()
    for first, past in zip(*runs(dns.states == FAILS), strict=True):
        from_s, to_s = float(ends_s[first]), float(ends_s[past])
        kept_s = np.inf if step is None else _last_stop_s(own, step, from_s)
        for start_s, stop_s in lives_of(own.timeline, pod):
            begin_s, end_s = kept_s if _is_before(start_s, from_s) else start_s, min(stop_s, to_s)
            gaps += [during(begin_s, end_s, FAILS)] if begin_s < end_s else []
    return worst(*gaps)


def _is_before(start_s: float, failure_s: float) -> bool:
    """Whether what starts at *start_s* could look names up until *failure_s*; what runs at 0 is taken to have."""
    return start_s < failure_s or start_s == 0


def _last_stop_s(own: OwnStates, step: str, failure_s: float) -> float:
    """When the last pod of *step* stops that ran before *failure_s*; then at the earliest."""
    lives = (life for pod in own.pods(service_vertex(step)) for life in lives_of(own.timeline, pod))
    return max([failure_s, *(stop_s for start_s, stop_s in lives if _is_before(start_s, failure_s))])


def with_kept_connections(states: States, own: OwnStates, model: Model | None = None) -> States:
    """*states* in which a workload also fails while none of its pods that answer can call what it is stated to need.

    With a *model*, so does a path while no pod that answers for one of its steps can call the next.
    """
    dns, lacking = states.of(DNS), dict[Dependency, Steps]()
    if dns.states.max() != FAILS:
        return states
    for lookup in filter(None, map(states.graph.first_lookup, states.graph.workloads)):
        pods = own.pods(lookup.source)
        lacking[lookup] = _all_unconnected(own, pods, [_unconnected(own, pod=p, step=None, dns=dns) for p in pods])
    lacking |= _of_paths(states.graph, own, model, dns) if model else {}
    lacking = {dependency: steps for dependency, steps in lacking.items() if steps.states.any()}
    return _WithLookups(states, lacking) if lacking else states


def _of_paths(graph: Graph, own: OwnStates, model: Model, dns: Steps) -> dict[Dependency, Steps]:
    lacking = dict[Dependency, Steps]()
    for path in model.paths:
        source = Vertex(PATH, "", path.name)
        for need in graph.needs(source):
            step = need.target.key
            if need.kind == ANSWER and need.target.kind == SERVICE and keeps_connections(model, path, step):
                pods = own.pods(service_vertex(caller_of(path, step)))
                gaps = [unconnected(own, model, pod=pod, step=step, dns=dns) for pod in pods]
                why = f"new connections resolve {step}"
                lookup = Dependency(source=source, target=DNS, origin=FROM_PATHS, why=why)
                lacking[lookup] = _all_unconnected(own, pods, gaps)
    return lacking


def _all_unconnected(own: OwnStates, pods: Sequence[int], gaps: Sequence[Steps]) -> Steps:
    """It fails while some of *pods* answer, and each of those is in one of its *gaps*."""
    if all(gap is WORKING for gap in gaps):
        return WORKING
    times_s, _, change = own.answering
    answers = [Steps.of(times_s[points], change[points] > 0) for points in (own.points_of([pod]) for pod in pods)]
    grid_s, states = on_one_grid([*gaps, *answers])
    lacks, there = states[: len(pods)] == FAILS, states[len(pods) :] > 0
    return Steps.of(grid_s, np.where(there.any(axis=0) & (lacks | ~there).all(axis=0), FAILS, WORKS))


class _WithLookups(States):
    """*states* with dependencies that hold at times only; *lacking* says when the source of each misses its target."""

    def __init__(self, states: States, lacking: Mapping[Dependency, Steps]):
        self.lacking = lacking
        super().__init__(states.graph, states.own, [*states.dependencies, *lacking], states.cuts, states.caps)

    def of_target(self, dependency: Dependency) -> Steps:
        return self.lacking[dependency] if dependency in self.lacking else super().of_target(dependency)
