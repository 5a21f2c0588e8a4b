"""Check backend selection against recordings of a kube-proxy-style iptables chain, keep-alive clients and nginx."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Annotated

import numpy as np
from msgspec import Meta, Struct
from numpy.typing import NDArray

from gxsim.commands.studies.validate.conformance.base.record import (
    ConformanceCheck,
    Count,
    RecordingFamily,
    RecordingFormat,
)
from gxsim.commands.studies.validate.conformance.base.sampled import check_proportion
from gxsim.util.kernels.balancing import pick_random
from gxsim.util.kernels.upstream import Balancer, make_peers, new_balancer, set_peers, try_peers
from gxsim.util.rng import Streams

TRIALS = 100_000  # many times a recording's 10,000, so that the recording's error dominates
PHASES = 20  # offsets tried between nginx's whole seconds and the recording's clock


class ChainRun(Struct):
    """Connections through an iptables chain. ``picks`` has the backend of each as a digit."""

    id: str
    backends: Annotated[int, Meta(ge=1, le=10, description="a whole number from 1 to 10")]
    picks: Annotated[str, Meta(pattern=r"^[0-9]{2,}$", description="a digit for each connection")]


class ConnectionGroup(Struct):
    """The keep-alive connections of one client, and how many went to each backend."""

    connections: Count
    conns_per_backend: Annotated[tuple[int, ...], Meta(min_length=1, description="a number for each backend")]


class UpstreamRequest(Struct):
    """A request through nginx: the backends that it tried, and the status that each returned."""

    t: float
    worker: int
    tried: Annotated[tuple[int, ...], Meta(min_length=1, description="a list of backends")]
    upstream_status: tuple[str, ...]


class UpstreamSequence(Struct):
    id: str
    upstream: str
    requests: tuple[UpstreamRequest, ...]


class BalancingRecording(Struct):
    """A recording with any of the three parts: iptables runs, keep-alive groups and nginx sequences."""

    runs: tuple[ChainRun, ...] = ()
    groups: tuple[ConnectionGroup, ...] = ()
    sequences: tuple[UpstreamSequence, ...] = ()


def replay(recording: BalancingRecording) -> list[ConformanceCheck]:
    """Check the distribution of the iptables chain, the spread of keep-alive connections, and each nginx retry."""
    checks = [check for run in recording.runs for check in _check_chain(run)]
    return [*checks, *_check_keep_alive(recording.groups), *map(_check_nginx, recording.sequences)]


def _check_chain(run: ChainRun) -> Iterator[ConformanceCheck]:
    """Check the share of each backend, and how often a connection goes to the same backend as the previous one."""
    picks = np.array([int(digit) for digit in run.picks])
    simulated: NDArray = pick_random(_uniforms(run.id, TRIALS), run.backends)
    for backend in range(run.backends):
        share = float((picks == backend).mean())
        yield check_proportion(f"{run.id} backend {backend}", np.equal(simulated, backend), share, len(picks))
    repeated = float((picks[1:] == picks[:-1]).mean())
    yield check_proportion(f"{run.id} same as before", simulated[1:] == simulated[:-1], repeated, len(picks) - 1)


def _check_keep_alive(groups: Sequence[ConnectionGroup]) -> Iterator[ConformanceCheck]:
    """Check, for each number of connections, the share of *groups* that reach every backend."""
    for count, size in sorted(Counter(group.connections for group in groups).items()):
        same = [group.conns_per_backend for group in groups if group.connections == count]
        recorded = float(np.mean([min(connections) > 0 for connections in same]))
        trials = TRIALS // count
        picks = pick_random(_uniforms(f"pinned {count}", trials * count).reshape(trials, count), len(same[0]))
        reached = np.array([(picks == backend).any(axis=1) for backend in range(len(same[0]))])
        everywhere = np.logical_and.reduce(reached, axis=0)
        yield check_proportion(f"{count} connections reach all", everywhere, recorded, size)


def _check_nginx(sequence: UpstreamSequence) -> ConformanceCheck:
    """Check that each request tried the same backends in the same order, for some offset of nginx's clock."""
    differing = min(_count_mismatches(sequence, phase / PHASES) for phase in range(PHASES))
    return ConformanceCheck(sequence.id, differing == 0, f"{differing} of {len(sequence.requests)} requests differ")


def _count_mismatches(sequence: UpstreamSequence, phase_s: float) -> int:
    """Count the requests that try other backends than recorded, with nginx's clock offset by *phase_s*.

    The round-robin position of each worker is initialized from its first recorded backend.
    """
    workers: dict[int, Balancer] = {}
    count = 0
    failing = frozenset(
        backend
        for request in sequence.requests
        for backend, status in zip(request.tried, request.upstream_status, strict=False)
        if status != "200"
    )
    for request in sequence.requests:
        number = 0 if "zone" in sequence.upstream else request.worker
        if number not in workers:
            workers[number] = new_balancer(3)
            set_peers(workers[number], make_peers(range(3), (1, 1, 1)))
            for _ in range(request.tried[0]):
                try_peers(workers[number], phase_s)
        count += try_peers(workers[number], request.t + phase_s, failing) != list(request.tried)
    return count


def _uniforms(name: str, count: int) -> NDArray:
    return Streams(0).take(f"validate/load balancing/{name}").random(count)


_PARTS = (("runs", "picks"), ("groups", "conns_per_backend"), ("sequences", "requests"))
_FORMS = tuple(RecordingFormat.mapping(BalancingRecording, replay, key, at=(part, 0)) for part, key in _PARTS)
FAMILY = RecordingFamily(name="load_balancing", bound=1.0, forms=_FORMS)
