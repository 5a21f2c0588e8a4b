"""The metrics of the channels of a Model: of Fabric's peers and orderers, of the submitter and of the projector.

Fabric's own names are those of its docs/source/metrics_reference.rst; those that begin with ``fabric_`` are of the
documented cluster.
"""

from collections.abc import Callable, Iterator
from typing import NamedTuple

import numpy as np

from gxsim.dependencies.graph import CHANNEL, PATH, Vertex, group_vertex, service_vertex
from gxsim.fabric.commands import write_rate, writing_paths
from gxsim.fabric.series import LedgerSeries
from gxsim.model.ledger import Ledger
from gxsim.monitoring.exporter import Endpoint, Exporter, Exposed, Metric
from gxsim.monitoring.exporters.requests import is_application, product, working
from gxsim.monitoring.run import Run
from gxsim.monitoring.signals import ALWAYS, NEVER, Signal, combined, constant, counter, steps, total
from gxsim.timeline import SOONEST_S

PEER, ORDERER, SUBMITTER, PROJECTOR = "peer", "orderer", "submitter", "projector"


class Flow(NamedTuple):
    """The *blocks* and *transactions* per second of a channel, each peer's blocks, and what waits."""

    blocks: Signal
    peer_blocks: list[Signal]
    transactions: Signal
    outbox: Signal
    projector_lag_s: Signal


class Part(NamedTuple):
    """What a *pod* is for a *ledger*; *peer* is its position among the peers."""

    ledger: Ledger
    flow: Flow
    pod: int
    peer: int = 0


def _blocks_per_s(ledger: Ledger, commands_per_s: np.ndarray) -> np.ndarray:
    """A batch begins with a command and ends after the batch time-out, or when it is full."""
    return commands_per_s / np.minimum(1 + commands_per_s * ledger.batch_timeout_s, ledger.max_message_count)


def _while_failing(rate: Signal, works: Signal) -> Signal:
    """What piles up at *rate* while *works* is 0, and is gone as soon as it is 1."""
    return counter(product(rate, works.scaled(-1, 1)), works.times_s[1:])


def _projectors(run: Run, ledger: Ledger) -> list[Vertex]:
    return run.health.graph.workloads_named(ledger.projector)


def _stated_flow(run: Run, ledger: Ledger) -> Flow:
    """The flow at the stated rate of writes, while their paths and the channel work."""
    states, paths = run.health.states, [path for path in writing_paths(run.case.model, ledger) if path.share]
    shares = sum(path.share for path in paths)
    written = total(working(states.of(Vertex(PATH, "", path.name))).scaled(path.share / shares) for path in paths)
    has_outbox = working(states.of(service_vertex(ledger.outbox))) if ledger.outbox else ALWAYS
    commands = product(written if paths else ALWAYS, has_outbox).scaled(write_rate(run.case.model, ledger))
    works = working(states.of(Vertex(CHANNEL, "", ledger.name)))
    committed = product(commands, works)
    blocks = combined(lambda rates: _blocks_per_s(ledger, rates), committed)
    projects = product(ALWAYS, *(working(states.of(workload)) for workload in _projectors(run, ledger)))
    is_behind = combined(lambda count: count > 0, _piled_up(committed, projects))
    return Flow(
        blocks=blocks,
        peer_blocks=[blocks] * len(ledger.peers),
        transactions=committed,
        outbox=_while_failing(commands, works),
        projector_lag_s=_while_failing(is_behind, projects),
    )


def _piled_up(rate: Signal, works: Signal) -> Signal:
    """Steps that are above 0 from when something begins to pile up."""
    times_s, values, slopes = _while_failing(rate, works)
    return Signal(times_s, values + slopes, np.zeros(len(times_s)))


def _played_flow(series: LedgerSeries, stated: Flow) -> Flow:
    """The flow in the bins of *series*; before the run it is the *stated* one."""
    begins_s = np.append(SOONEST_S, series.time_s[:-1])

    def rate(counts: np.ndarray, before: Signal) -> Signal:
        return steps(begins_s, counts / np.diff(series.time_s, prepend=0.0), float(before.values[0]))

    return Flow(
        blocks=rate(series.blocks, stated.blocks),
        peer_blocks=[rate(counts, stated.blocks) for counts in series.peer_blocks],
        transactions=rate(series.committed, stated.transactions),
        outbox=steps(series.time_s, series.outbox),
        projector_lag_s=steps(series.time_s, series.projector_lag_s),
    )


def _parts(run: Run) -> dict[tuple[str, int], list[Part]]:
    """By role and pod."""
    own, graph, played = run.health.own, run.health.graph, {series.name: series for series in run.ledgers}
    parts: dict[tuple[str, int], list[Part]] = {}
    for ledger in run.case.model.ledgers:
        if Vertex(CHANNEL, "", ledger.name) not in graph.vertices:
            continue
        flow = _stated_flow(run, ledger)
        flow = _played_flow(played[ledger.name], flow) if ledger.name in played else flow
        roles = [
            *((PEER, service_vertex(peer), position) for position, peer in enumerate(ledger.peers)),
            (ORDERER, group_vertex(ledger.orderers), 0),
            *((SUBMITTER, workload, 0) for workload in graph.workloads_named(ledger.submitter)),
            *((PROJECTOR, workload, 0) for workload in _projectors(run, ledger)),
        ]
        for role, vertex, position in roles:
            for pod in own.pods(vertex):
                parts.setdefault((role, pod), []).append(Part(ledger, flow, pod, position))
    return parts


def _leader_terms(run: Run, group: str) -> list[tuple[float, str]]:
    """From when on which member leads *group*; the name is empty while none does."""
    columns = run.tables["leaders"].columns
    rows = zip(columns["group"], columns["from_s"], columns["leader"], strict=True)
    return [(from_s, leader or "") for name, from_s, leader in rows if name == group]


def _is_leader(run: Run, part: Part) -> Signal:
    terms, state = run.once(_leader_terms, part.ledger.orderers), run.state
    names = state.pod_names[part.pod], state.pod_key(part.pod)
    return steps([from_s for from_s, _ in terms], [leader in names for _, leader in terms])


def _leader_changes(run: Run, part: Part) -> Signal:
    """The leaders that the process has seen, its first one included."""
    elected_s = [from_s for from_s, leader in run.once(_leader_terms, part.ledger.orderers) if leader]
    elections, starts_s = steps(elected_s, np.arange(len(elected_s))), run.starts_s(part.pod)
    return combined(np.subtract, elections, steps(starts_s, elections.at(starts_s))).scaled(1, 1)


def _voters(run: Run, part: Part) -> Signal:
    return constant(run.health.own.votes(group_vertex(part.ledger.orderers)).members)


def _active_voters(run: Run, part: Part) -> Signal:
    """The leader counts them, and the others repeat that."""
    votes = run.health.own.votes(group_vertex(part.ledger.orderers))
    return steps(votes.times_s, np.where(votes.up >= votes.needed, votes.up, 0)) if len(votes.times_s) else NEVER


def _peer_height(_: Run, part: Part) -> Signal:
    return counter(part.flow.peer_blocks[part.peer]).scaled(1, 1)


def _exporter(role: str, values: dict[str, Callable[[Run, Part], Signal]], not_simulated: dict[str, str]) -> Exporter:
    def metric(value: Callable[[Run, Part], Signal]) -> Metric:
        def series(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
            for part in run.once(_parts)[role, endpoint.pod]:
                yield Exposed({"channel": part.ledger.name}, value(run, part))

        return series

    flowing = (
        "with `dataPlane: [ledger]` it is that of the played channel, minute by minute; else writes come evenly at the "
        "stated rate, and what waits is gone as soon as the channel works. Heights count from three days before the run"
    )
    return Exporter(
        name=f"Fabric {role}" if role in (PEER, ORDERER) else role,
        serves=lambda run, endpoint: (role, endpoint.pod) in run.once(_parts) and is_application(run, endpoint),
        metrics={name: metric(value) for name, value in values.items()},
        not_simulated=not_simulated,
        assumptions={name: flowing for name in values if "consensus" not in name},
    )


LEDGER_EXPORTERS = (
    _exporter(
        PEER,
        {
            "fabric_ledger_height": _peer_height,
            "ledger_blockchain_height": _peer_height,
            "ledger_transaction_count": lambda run, part: counter(part.flow.transactions, run.starts_s(part.pod)),
        },
        {"*gossip_*": "the messages of gossip", "*chaincode_*": "single executions of chaincode"},
    ),
    _exporter(
        ORDERER,
        {
            "consensus_etcdraft_active_nodes": _active_voters,
            "consensus_etcdraft_cluster_size": _voters,
            "consensus_etcdraft_is_leader": _is_leader,
            "consensus_etcdraft_leader_changes": _leader_changes,
            "fabric_orderer_consensus_state": _is_leader,
            "ledger_blockchain_height": lambda _, part: counter(part.flow.blocks).scaled(1, 1),
        },
        {"*_data_persist*": "single writes of an orderer's log"},
    ),
    _exporter(SUBMITTER, {"outbox_command_queue_depth": lambda _, part: part.flow.outbox}, {}),
    _exporter(PROJECTOR, {"projector_lag_milliseconds": lambda _, part: part.flow.projector_lag_s.scaled(1000)}, {}),
)
