"""Dependencies implied by the request paths of a Model, for each path and each workload on it."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from gxsim.model.spec.dependencies import ANSWER, ASYNCHRONOUS, DEGRADES
from gxsim.model.spec.model import Model
from gxsim.model.spec.request_paths import Path
from gxsim.simulation.dependencies.graph import (
    CHANNEL,
    DNS,
    FROM_PATHS,
    NODE,
    PATH,
    PROXY,
    Dependency,
    Vertex,
    service_vertex,
)

Backends = Mapping[Vertex, Sequence[Vertex]]  # workloads by Service


def calling_step(path: Path, step: str) -> str:
    """Return the step of *path* that calls *step*; "" for the first step, which users call."""
    position = path.steps.index(step)
    for parallel in path.parallel:
        if step in parallel.steps[1:] and step not in path.callers:
            return calling_step(path, parallel.steps[0])
    return path.callers.get(step, path.steps[position - 1] if position else "")


def needs_lookup_per_call(model: Model, path: Path, step: str) -> bool:
    """Return True if every call to *step* starts with a DNS lookup, because the calling pod keeps no connection.

    Users and proxies outside Kubernetes call by address. So does an nginx ``upstream``, which resolves names at
    start-up. The result is False for a step without an entry in the Model's ``stations``, as nothing is known about it.
    """
    station, proxies = model.find_station(step), {edge.name for edge in model.edges}
    if station is None or step in proxies or calling_step(path, step) in ("", *proxies):
        return False
    return not (station.pool or station.connections or station.upstream)


def is_lookup_certain(model: Model, path: Path, step: str) -> bool:
    """Return True if the Model says for certain whether calls to *step* need a DNS lookup.

    It must declare both the call and an entry for *step* in ``stations``. Otherwise the callers may keep their
    connections open.
    """
    station = model.find_station(step)
    return step not in path.inferred and station is not None and not station.assumed


def steps_needing_lookup(model: Model, path: Path) -> list[str]:
    """Return the required steps of *path* that need a DNS lookup for every call."""
    return [step for step in _required_steps(model, path) if needs_lookup_per_call(model, path, step)]


def path_dependencies(model: Model, backends: Backends, dns: Sequence[Vertex]) -> Iterator[Dependency]:
    """Yield the edges of the paths whose steps are all in the input, and of the workloads on those paths.

    *dns* holds the Service of cluster DNS, if the input has one.
    """
    proxies = {edge.name: edge for edge in model.edges}
    paths = [p for p in model.paths if all(step in proxies or service_vertex(step) in backends for step in p.steps)]
    for name in dict.fromkeys(step for path in paths for step in path.steps if step in proxies):
        for node in proxies[name].nodes:
            source, target = Vertex(PROXY, "", name), Vertex(NODE, "", node)
            yield Dependency(source=source, target=target, origin=FROM_PATHS, why="runs on this node", group="nodes")
    for path in paths:
        yield from _path_edges(model, path, has_dns=bool(dns))
    paths_by_step = defaultdict[str, list[Path]](list)
    for path in paths:
        for step in dict.fromkeys(path.steps):
            if step not in proxies and step not in path.inferred and service_vertex(step) not in dns:
                paths_by_step[step].append(path)
    for step, step_paths in paths_by_step.items():
        used = [path for path in step_paths if path.share > 0] or step_paths
        for workload in backends[service_vertex(step)]:
            yield from _workload_edges(model, workload, step, used)


def _step_vertex(model: Model, step: str) -> Vertex:
    return Vertex(PROXY, "", step) if any(edge.name == step for edge in model.edges) else service_vertex(step)


def _path_edges(model: Model, path: Path, *, has_dns: bool) -> Iterator[Dependency]:
    """Yield the edges from *path* to its steps, to DNS, and to the channels that it writes to."""
    source, needed = Vertex(PATH, "", path.name), _required_steps(model, path)
    fan_outs = {step: (number, p) for number, p in enumerate(path.parallel) if p.wait_for for step in p.steps}
    for step in dict.fromkeys(path.steps):
        number, parallel = fan_outs.get(step, (0, None))
        yield Dependency(
            source=source,
            target=_step_vertex(model, step),
            kind=ANSWER if step in needed else DEGRADES,
            origin=FROM_PATHS,
            why="step of the path",
            group=f"parallel {number}" if parallel else "",
            enough=parallel.wait_for if parallel else 1,
            certain=step not in path.inferred,
        )
    if has_dns and (resolved := steps_needing_lookup(model, path)):
        certain = [step for step in resolved if is_lookup_certain(model, path, step)]
        why = f"each call resolves {(certain or resolved)[0]}"
        yield Dependency(source=source, target=DNS, origin=FROM_PATHS, why=why, certain=bool(certain))
    for ledger in model.ledgers if path.writes else ():
        if ledger.outbox in ("", path.steps[-1]):
            target = Vertex(CHANNEL, "", ledger.name)
            yield Dependency(source=source, target=target, kind=ASYNCHRONOUS, origin=FROM_PATHS, why="writes to it")


def _required_steps(model: Model, path: Path) -> list[str]:
    """Return the steps that every request of *path* requires: no optional cache, and nothing behind a cache."""
    optional = {
        step for parallel in path.parallel if 0 < parallel.wait_for < len(parallel.steps) for step in parallel.steps
    }
    needed = []
    for step in path.steps:
        station = model.find_station(step)
        if step not in optional and not (station and station.passed_over):
            needed.append(step)
        if station and station.hit_ratio > 0:
            break
    return needed


def _downstream_steps(path: Path, step: str) -> list[str]:
    """Return the steps that *step* calls in *path*, directly or indirectly, except inferred ones."""
    called = [step]
    for later in path.steps[path.steps.index(step) + 1 :]:
        if later not in called and calling_step(path, later) in called:
            called.append(later)
    return [later for later in called[1:] if later not in path.inferred]


def _workload_edges(model: Model, workload: Vertex, step: str, paths: Sequence[Path]) -> Iterator[Dependency]:
    """Yield the edges from *workload*, a backend of the Service *step*, to the later steps of its request *paths*.

    The edges make the workload fail once none of those paths works. A cache gets no edges.
    """
    station = model.find_station(step)
    if station and (station.passed_over or station.hit_ratio > 0):
        return  # a cache calls nothing; on a miss its caller continues
    needed = [
        [other for other in _downstream_steps(path, step) if other in _required_steps(model, path)] for path in paths
    ]
    direct = {
        other: path
        for path in reversed(paths)
        for other in _downstream_steps(path, step)
        if calling_step(path, other) == step
    }
    always = [other for other in needed[0] if all(other in required for required in needed)]
    # every path requires one of the direct callees
    is_enough = not always and all(required and required[0] in direct for required in needed)
    for other, path in sorted(direct.items(), key=lambda pair: pair[0]):
        yield Dependency(
            source=workload,
            target=_step_vertex(model, other),
            kind=ANSWER if other in always else DEGRADES,
            origin=FROM_PATHS,
            why=f"path {path.name}",
            group=f"paths through {step}" if is_enough else "",
        )
    for other in always if not direct.keys() & always else ():
        yield Dependency(
            source=workload,
            target=_step_vertex(model, other),
            origin=FROM_PATHS,
            why="on all of its paths",
            is_direct=False,
        )
