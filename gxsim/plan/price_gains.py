"""What fewer nodes, or workers of another shape, save: ``size`` proposes them, and the losses are played on them."""

import math
import re
import shlex
from collections import Counter
from collections.abc import Iterator, Sequence
from functools import partial, reduce

from gxsim.errors import ScenarioError
from gxsim.loader.machine_types import MachineType, machine_type_of, machine_types
from gxsim.loader.prices import money
from gxsim.loader.servers import ROLES
from gxsim.model.node import Node
from gxsim.plan.edits import Edit, edits
from gxsim.plan.gains import (
    BEYOND_TRIES,
    HARMS,
    NO_GAIN,
    NONE_APPLIES,
    NOT_TRIED,
    PRICE,
    UNKNOWN,
    NoAdvice,
    Trial,
    gain,
    saving,
)
from gxsim.plan.resilience import NODE, NOTHING, ZONE, Resilience
from gxsim.plan.revisions import Revision
from gxsim.plan.size import REMOVED, SCHEDULED, size
from gxsim.progress import SIMULATE, step
from gxsim.state import CPU, MEMORY, PODS, ClusterState
from gxsim.units import counted, listed

MOST_NEIGHBOURS = 3
NEAR = 2.5  # a neighbour has up to so many times more or less CPU and memory: about half or twice as much
# The part of a type's name that tells its size and its memory for each CPU; what is left names its series.
SIZE_IN_NAME = {
    "aws": r"^[cmr]|\..*",
    "gcp": r"-.*",
    "azure": r"(?<=_)[DE]\d+|(?<=_[A-Z])\d+",
    "hetzner": r"\d(?=\d$)",
    "digitalocean": r"-.*",
}
FEWER = "fewer nodes"
NO_PRICES = "what it saves is unknown: price= in a shape and the annotation gxsim/price of a Node give prices"


def workers_of(before: Resilience) -> list[Node]:
    """The nodes that another shape replaces: all but the servers of the control plane."""
    servers = {*before.start.servers, *before.start.etcd}
    nodes = before.start.state.nodes
    return [node for node in nodes if node.name not in servers and node.labels.keys().isdisjoint(ROLES)]


def neighbours(state: ClusterState, workers: Sequence[Node]) -> list[str]:
    """Machine types of the same series as most *workers*, and of about their size; the cheapest by the sums first."""
    types = {name: one for name, one in machine_types().items() if one.allocatable_memory_mib}
    known = Counter(types.get(machine_type_of(node.labels).lower()) for node in workers)
    own = next((one for one, _ in known.most_common() if one), None)
    if own is None:
        return []
    requested = state.requested[:, [CPU, MEMORY, PODS]].sum(axis=0).tolist()

    def is_near(other: MachineType) -> bool:
        ratios = (new / old for new, old in zip(_offered(other)[:2], _offered(own), strict=False))
        return _series(other) == _series(own) and all(1 / NEAR <= ratio <= NEAR for ratio in ratios)

    def least_price(other: MachineType) -> float:
        nodes = max(amount / offered for amount, offered in zip(requested, _offered(other), strict=True))
        return (math.ceil(nodes) + 1) * float(other.price_per_hour)

    others = (one for one in types.values() if one != own and one.price_per_hour and is_near(one))
    return [one.type for one in sorted(others, key=least_price)[:MOST_NEIGHBOURS]]


def _series(machine: MachineType) -> tuple[str, ...]:
    return machine.provider, machine.arch, re.sub(SIZE_IN_NAME[machine.provider], "", machine.type)


def _offered(machine: MachineType) -> tuple[int, int, int]:
    return int(machine.allocatable_cpu_milli), int(machine.allocatable_memory_mib) * 2**20, int(machine.max_pods)


def price_gains(before: Resilience, first: Revision, shapes: Sequence[str], *, tries: int) -> Iterator[Trial]:
    """What comes of the nodes that can go, and of up to *tries* of the *shapes* in place of the workers.

    Room is left for the loss of a node, and for that of a zone where there is room for it now.
    """
    zones = [lost for lost in before.losses if lost.kind == ZONE]
    has_room = bool(zones) and not any(before.pending(lost) - before.pending(NOTHING) for lost in zones)
    survive = [NODE, *[ZONE] * has_room]
    trials = {FEWER: partial(_without_nodes, before, first)}
    trials |= {f"nodes {shape}": partial(_with_shape, before, first, shape) for shape in shapes[:tries]}
    with step(SIMULATE, "other nodes") as all_trials:
        for done, (words, trial) in enumerate(trials.items()):
            all_trials.advance(done, len(trials))
            try:
                yield trial(survive=survive)
            except ScenarioError as error:  # all pods may belong to their nodes, or a Model may name those that go
                yield NoAdvice(PRICE, NONE_APPLIES, f"cannot be played: {error}", change=words)
    yield from (NoAdvice(PRICE, NOT_TRIED, BEYOND_TRIES, change=f"nodes {shape}") for shape in shapes[tries:])


def _without_nodes(before: Resilience, first: Revision, *, survive: Sequence[str]) -> Trial:
    sizing = size(first.case, survive=survive)
    names = [row["shape"] for row in sizing.mixes.rows() if row["plan"] == REMOVED]
    if not names:
        return NoAdvice(
            PRICE, NO_GAIN, "with one less there is no room for a loss, or none can be emptied", change=FEWER
        )
    words = f"{counted(len(names), 'node')} less ({listed(names, 3)})"
    return _trial(before, _at_once(first, words, remove_node=names), words, options=_options(survive))


def _with_shape(before: Resilience, first: Revision, shape: str, *, survive: Sequence[str]) -> Trial:
    workers = workers_of(before)
    no_advice = partial(NoAdvice, PRICE, change=f"nodes {shape}")
    if not workers:
        return no_advice(NONE_APPLIES, "all nodes are servers of the control plane")
    sizing = size(first.case, shape, survive=survive, new_nodes=True)
    rows = [row for row in sizing.mixes.rows() if row["plan"] == SCHEDULED]
    if not rows:
        why = f" for {sizing.shortage.workload}" if sizing.shortage else ""
        return no_advice(HARMS, f"no number of them is enough{why}")
    words = f"{counted(sum(row['nodes'] for row in rows), 'node')} {rows[0]['shape']}"
    words += f" in place of {counted(len(workers), 'worker')}"
    added = [row["option"].partition(" ")[2] for row in rows]
    changed = _at_once(first, words, add_node=added, remove_node=[node.name for node in workers])
    prices = [row["cost_per_month"] for row in rows]
    cost = None if None in prices else round(sum(prices), 2)
    options = ["--shape", shape, "--new-nodes", *_options(survive)]
    return _trial(before, changed, words, options=options, cost=cost, needs_price=True)


def _options(survive: Sequence[str]) -> list[str]:
    return [word for kind in survive for word in ("--survive", kind)]


def _at_once(first: Revision, name: str, **changes: Sequence[str]) -> Revision:
    """*first* with all *changes* of nodes as one, so that a pod moves once only."""
    steps = edits(changes)
    return first.edited([Edit(name=name, apply=partial(reduce, lambda documents, edit: edit.apply(documents), steps))])


def _trial(
    before: Resilience,
    changed: Revision,
    words: str,
    *,
    options: Sequence[str],
    cost: float | None = None,
    needs_price: bool = False,
) -> Trial:
    """What comes of the *changed* nodes, of which the new ones have this *cost*.

    With *needs_price* they gain only if they are known to cost less.
    """
    no_advice, start = partial(NoAdvice, PRICE, change=words), changed.start
    saved = saving(before.start.state.nodes, start.state.nodes)
    amount = saved["saved_per_month"]
    if amount is None and needs_price:
        return no_advice(UNKNOWN, NO_PRICES)
    if amount is not None and amount <= 0:
        more = f"{money(-amount, saved['currency'])} a month more" if amount else "the same"
        return no_advice(NO_GAIN, f"they cost {more}")
    if harm := before.harm(Resilience(start, before.most, before.played_nodes)):
        saves = "" if amount is None else f"it would save {money(amount, saved['currency'])} a month, but "
        return no_advice(HARMS, saves + harm)
    merit = (amount is not None, amount or 0.0)
    return gain(PRICE, merit, change=words, **saved, cost_per_month=cost, command="size", options=shlex.join(options))
