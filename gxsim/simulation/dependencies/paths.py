"""Dependencies implied by the request paths of a Model, for each path and each workload on it."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import accumulate

from gxsim.model.spec.call_tree import USER, call_stack, count_calls, is_awaited_by_user
from gxsim.model.spec.dependencies import ANSWER, ASYNCHRONOUS, DEGRADES
from gxsim.model.spec.model import Model
from gxsim.model.spec.rates import list_hit_ratios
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
    """Return the step of *path* that first calls *step*; "" for the first step, which users call."""
    caller = path.calls[path.steps.index(step)].caller
    return "" if caller == USER else path.steps[caller]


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
    return not path.observed and step not in path.inferred and station is not None and not station.assumed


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
        for step in () if path.observed else dict.fromkeys(path.steps):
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
    quorums = _find_quorums(model, path)
    awaited = {step for position, step in enumerate(path.steps) if is_awaited_by_user(path.calls, position)}
    for step in dict.fromkeys(path.steps):
        group, enough = quorums[step] if step in quorums and step not in needed else ("", 1)
        optional_kind = DEGRADES if step in awaited else ASYNCHRONOUS
        yield Dependency(
            source=source,
            target=_step_vertex(model, step),
            kind=ANSWER if step in needed else optional_kind,
            origin=FROM_PATHS,
            why="step of the path",
            group=group,
            enough=enough,
            certain=step not in path.inferred,
            is_observed=path.observed,
        )
    if has_dns and (resolved := steps_needing_lookup(model, path)):
        certain = [step for step in resolved if is_lookup_certain(model, path, step)]
        why = f"each call resolves {(certain or resolved)[0]}"
        yield Dependency(source=source, target=DNS, origin=FROM_PATHS, why=why, certain=bool(certain))
    for ledger in model.ledgers if path.writes else ():
        if ledger.outbox in ("", path.steps[-1]):
            target = Vertex(CHANNEL, "", ledger.name)
            yield Dependency(source=source, target=target, kind=ASYNCHRONOUS, origin=FROM_PATHS, why="writes to it")


def _spare_groups(path: Path) -> dict[int, Counter[str]]:
    """Count the calls to each step in the parallel groups of *path* that wait for only some of their responses."""
    groups = defaultdict[int, Counter[str]](Counter)
    for call in path.calls:
        if call.wait_for:
            groups[call.group][call.step] += call.repeats
    return {first: counts for first, counts in groups.items() if path.calls[first].wait_for < counts.total()}


def _find_certain_calls(model: Model, path: Path) -> list[int]:
    """List the positions of the calls that every request makes and awaits, up to parallel calls that have spares."""
    spare = _spare_groups(path)
    calls = [call._replace(probability=float(call.awaited and call.probability == 1)) for call in path.calls]
    ratios = zip(calls, list_hit_ratios(model, path), strict=True)
    may_skip = [float(hit_ratio > 0 or call.group in spare) for call, hit_ratio in ratios]
    return [position for position, count in enumerate(count_calls(calls, may_skip)) if count]


def _find_quorums(model: Model, path: Path) -> dict[str, tuple[str, int]]:
    """Map the parallel steps of which every request needs some to their group, and the fewest steps that suffice."""
    quorums = {}
    for number, (first, counts) in enumerate(_spare_groups(path).items()):
        if first in _find_certain_calls(model, path):
            responses = accumulate(sorted(counts.values(), reverse=True))
            enough = 1 + sum(count < path.calls[first].wait_for for count in responses)
            quorums.update(dict.fromkeys(counts, (f"parallel {number}", enough)))
    return quorums


def _required_calls(model: Model, path: Path) -> list[int]:
    """List the positions of the calls that every request requires: nothing optional, and nothing behind a cache."""
    spare, required = _spare_groups(path), []
    for position in _find_certain_calls(model, path):
        station = model.find_station(path.steps[position])
        if path.calls[position].group not in spare and not (station and station.passed_over):
            required.append(position)
    return required


def _required_steps(model: Model, path: Path) -> list[str]:
    return [path.steps[position] for position in _required_calls(model, path)]


def _downstream_calls(path: Path, step: str) -> list[int]:
    """List the positions of the calls that *step* causes in *path*, except inferred ones and calls back to a caller."""
    positions = []
    for position, call in enumerate(path.calls):
        callers = [path.steps[caller] for caller in call_stack(path.calls, call.caller)]
        if step in callers and call.step not in callers and call.step not in path.inferred:
            positions.append(position)
    return positions


def _workload_edges(model: Model, workload: Vertex, step: str, paths: Sequence[Path]) -> Iterator[Dependency]:
    """Yield the edges from *workload*, a backend of the Service *step*, to the later steps of its request *paths*.

    The edges make the workload fail once none of those paths works. A cache gets no edges.
    """
    station = model.find_station(step)
    if station and (station.passed_over or station.hit_ratio > 0):
        return  # a cache calls nothing; on a miss its caller continues
    needed, direct, awaited = list[list[str]](), dict[str, Path](), set[str]()
    for path in paths:
        downstream = _downstream_calls(path, step)
        positions = sorted(set(downstream).intersection(_required_calls(model, path))) if downstream else []
        needed.append(list(dict.fromkeys(path.steps[position] for position in positions)))
        for call in (path.calls[position] for position in downstream):
            if path.steps[call.caller] == step:
                direct.setdefault(call.step, path)
                if call.awaited:
                    awaited.add(call.step)
    always = [other for other in needed[0] if all(other in required for required in needed)]
    # every path requires one of the direct callees
    is_enough = not always and all(required and required[0] in direct for required in needed)
    for other, path in sorted(direct.items(), key=lambda pair: pair[0]):
        optional_kind = DEGRADES if other in awaited else ASYNCHRONOUS
        yield Dependency(
            source=workload,
            target=_step_vertex(model, other),
            kind=ANSWER if other in always else optional_kind,
            origin=FROM_PATHS,
            why=f"path {path.name}",
            group=f"paths through {step}" if is_enough and other in awaited else "",
        )
    for other in always if not direct.keys() & always else ():
        target = _step_vertex(model, other)
        yield Dependency(source=workload, target=target, origin=FROM_PATHS, why="on all of its paths", is_direct=False)
