"""What fewer nodes, or workers of another shape, save: ``size`` proposes them, and the losses are played on them."""

import math
import re
import shlex
from collections import Counter
from collections.abc import Iterator, Sequence
from functools import partial, reduce

from gxsim.analysis.advise.gains import (
    BEYOND_TRIES,
    HARMS,
    NO_GAIN,
    NONE_APPLIES,
    NOT_TRIED,
    PRICE,
    UNKNOWN,
    Gain,
    NoAdvice,
    Trial,
    gain,
    saving,
)
from gxsim.analysis.advise.node_swaps import NodeSwap
from gxsim.analysis.advise.resilience import NODE, ZONE, Resilience
from gxsim.analysis.core.edit import Edit
from gxsim.analysis.edits.edits import edits
from gxsim.analysis.edits.revisions import Revision
from gxsim.analysis.placement.cost import cost_of
from gxsim.analysis.size.future_pods import LaterPods
from gxsim.analysis.size.limit import LOSS, STAYING
from gxsim.analysis.size.size import REMOVED, SCHEDULED, Sizing, size
from gxsim.analysis.size.worker_pool import WorkerPool, pool_of
from gxsim.errors import ScenarioError
from gxsim.kube.state import CPU, MEMORY, PODS, ClusterState
from gxsim.loader.nodes.machine_types import MachineType, machine_type_of, machine_types
from gxsim.loader.nodes.prices import money
from gxsim.model.base.table import Joined
from gxsim.model.k8s.node import Node
from gxsim.simulation.raft.control_plane_roles import control_plane_roles
from gxsim.util.progress import SIMULATE, step
from gxsim.util.units import counted, listed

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


def workers_of(before: Resilience) -> list[Node]:
    """The nodes that another shape replaces: all but the servers of the control plane."""
    servers = control_plane_roles(before.start.state, before.start.case.model).nodes
    return [node for row, node in enumerate(before.start.state.nodes) if row not in servers]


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
    has_room = bool(zones) and all(map(before.has_room_without, zones))
    survive, later = [NODE, *[ZONE] * has_room], LaterPods(first.placed)
    trials = {FEWER: partial(_without_nodes, before, first, tries=tries)}
    trials |= {f"nodes {shape}": partial(_with_shape, before, first, shape) for shape in shapes[:tries]}
    with step(SIMULATE, "other nodes") as all_trials:
        for done, (words, trial) in enumerate(trials.items()):
            all_trials.advance(done, len(trials))
            try:
                yield from trial(survive=survive, later=later)
            except ScenarioError as error:  # all pods may belong to their nodes, or a Model may name those that go
                yield NoAdvice(PRICE, NONE_APPLIES, f"cannot be simulated: {error}", change=words)
    yield from (NoAdvice(PRICE, NOT_TRIED, BEYOND_TRIES, change=f"nodes {shape}") for shape in shapes[tries:])


def _without_nodes(
    before: Resilience, first: Revision, *, survive: Sequence[str], later: LaterPods, tries: int
) -> Iterator[Trial]:
    """The nodes that ``size`` lets go.

    Where that does harm, those of them that can be drained are tried, else half of them.
    """
    sizing = size(first.case, survive=survive)
    names, shown = [row["shape"] for row in sizing.rows_of(REMOVED)], ["size", *_options("--survive", survive)]
    if not names:
        yield NoAdvice(PRICE, NO_GAIN, _why_none_goes(sizing), change=FEWER)
    for _ in range(tries):
        if not names:
            return
        words = _less(names)
        swap = NodeSwap(first, _at_once(first, words, edits({"remove_node": names})), later)
        yield (trial := _trial(before, swap, words, shown=shown))
        if isinstance(trial, Gain) or trial.verdict != HARMS:
            return
        staying = swap.undrainable()
        drained = [name for name in names if name not in staying]
        names = drained if drained != names else names[: len(names) // 2]
        shown = ["whatif", *_options("--remove-node", names)]


def _less(names: Sequence[str]) -> str:
    return f"remove {counted(len(names), 'node')} ({listed(names, 3)})"


def _why_none_goes(sizing: Sizing) -> str:
    lack = ""
    if shortage := sizing.shortage:
        lack = f"a pod of {shortage.workload} stays Pending" + f" if {shortage.lost} fails" * bool(shortage.lost)
    if sizing.state is None:
        return f"{lack or 'pods stay Pending'}, however many nodes there are"
    if not sizing.is_enough:
        more = counted(sum(row["nodes"] for row in sizing.rows_of(SCHEDULED)), "more node")
        return f"the cluster needs {more} to survive a failure without Pending pods"
    if sizing.refusal:
        return f"with one node fewer, {sizing.refusal}"
    if lack:
        return f"{lack} already" if sizing.most_saved is None else f"with one node fewer, {lack}"
    limit = sizing.limit
    if limit and limit.kind == STAYING:
        return "every node runs the control plane or a pod that cannot move"
    if limit and limit.kind == LOSS:
        return "with one node fewer, a failure would leave no node"
    return f"with one node fewer, a failure leaves no capacity for {limit.workload if limit else 'all pods'}"


def _with_shape(
    before: Resilience,
    first: Revision,
    shape: str,
    *,
    survive: Sequence[str],
    later: LaterPods,
    max_replicas: bool = False,
) -> Iterator[Trial]:
    """As many of *shape* as ``size`` asks for; where autoscalers lose their maximum with that, as many as it takes."""
    workers, nodes = workers_of(before), before.start.state.nodes
    pool, no_advice = pool_of(workers, first.case.cluster), partial(NoAdvice, PRICE, change=f"nodes {shape}")
    if why := _why_no_shape(workers, pool):
        yield no_advice(NONE_APPLIES, why)
        return
    labelled = pool.shape_like(shape, nodes)
    sizing = size(first.case, labelled, survive=survive, new_nodes=True, max_replicas=max_replicas)
    if not (rows := sizing.rows_of(SCHEDULED)):
        why = f" for {sizing.shortage.workload}" if sizing.shortage else ""
        yield no_advice(HARMS, f"no number of these nodes is enough{why}")
        return
    words = f"replace {counted(len(workers), 'worker')} with {sum(row['nodes'] for row in rows)} of {rows[0]['shape']}"
    steps = [
        *edits({"add_node": [row["option"].partition(" ")[2] for row in rows]}),
        Edit(name="taints", apply=partial(pool.with_taints, old=nodes)),
        *edits({"remove_node": [node.name for node in workers]}),
    ]
    taints = listed(sorted({taint.key for taint in pool.taints}))
    caveats = [f"give them the workers' taint {taints}"] if pool.taints else []
    if sizing.bound and not sizing.is_proven:
        gap = 1 - sizing.bound / sizing.cost_of(SCHEDULED)
        caveats.append(f"tighter packing may need fewer nodes ({gap:.1%} above the lower bound)")
    shown = ["size", "--shape", labelled, "--new-nodes", *_options("--survive", survive)]
    shown += ["--max-replicas"] * max_replicas
    swap = NodeSwap(first, _at_once(first, words, steps), later)
    yield (trial := _trial(before, swap, words, shown=shown, caveats=caveats))
    is_harm = isinstance(trial, NoAdvice) and trial.verdict == HARMS
    if is_harm and not max_replicas and later.lost_maxima(swap.changed_later):
        yield from _with_shape(before, first, shape, survive=survive, later=later, max_replicas=True)


def _why_no_shape(workers: Sequence[Node], pool: WorkerPool) -> str:
    """Why no shape is tried in place of *workers*; empty: one can be."""
    if not workers:
        return "all nodes are control-plane nodes"
    if pool.apart:
        return f"one shape would replace several node pools, which differ in {listed(pool.apart, 3)}"
    if empty := [key for key, value in pool.labels.items() if not value]:
        return f"pods select the workers by {listed(empty, 3)}, and a shape cannot have a label without a value"
    return ""


def _options(option: str, values: Sequence[str]) -> list[str]:
    return [word for value in values for word in (option, value)]


def _at_once(first: Revision, name: str, steps: Sequence[Edit]) -> Revision:
    """*first* with all *steps* as one, so that a pod moves once only."""
    return first.edited([Edit(name=name, apply=partial(reduce, lambda documents, edit: edit.apply(documents), steps))])


def _trial(
    before: Resilience, swap: NodeSwap, words: str, *, shown: Sequence[str], caveats: Sequence[str] = ()
) -> Trial:
    """What comes of *swap*, which the command *shown* shows; new nodes gain only if they are known to cost less."""
    no_advice, start = partial(NoAdvice, PRICE, change=words), swap.changed.start
    saved = saving(swap.old, swap.new)
    amount = saved["saved_per_month"]
    if amount is not None and amount <= 0:
        more = f"{money(-amount, saved['currency'])} a month more" if amount else "the same"
        return no_advice(NO_GAIN, f"they cost {more}")
    harm = next(swap.harms(), "") or next(swap.later.harms(swap.changed_later), "")
    if harm := harm or before.harm(before.after_change(start)):
        saves = "" if amount is None else f"it would save {money(amount, saved['currency'])} a month, but "
        return no_advice(HARMS, saves + harm)
    if amount is None and swap.new:
        return no_advice(UNKNOWN, f"the saving is unknown: {swap.why_no_saving()}")
    return gain(
        PRICE,
        (amount is not None, amount or 0.0),
        change=words,
        **saved,
        cost_per_month=cost_of(swap.new)["cost_per_month"] if swap.new else None,
        caveat=Joined((*([swap.why_no_saving()] if amount is None else ()), *swap.caveats(), *caveats), "; "),
        command=shown[0],
        options=shlex.join(shown[1:]),
    )
