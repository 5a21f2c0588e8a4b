"""Try to save cost with fewer nodes or another node shape. ``size`` proposes each change, and failures test it."""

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
NEAR = 2.5  # in CPU and memory; admits machine types of about half or twice the size
# The part of a machine type's name that encodes its size and memory per CPU. The rest names its series.
SIZE_IN_NAME = {
    "aws": r"^[cmr]|\..*",
    "gcp": r"-.*",
    "azure": r"(?<=_)[DE]\d+|(?<=_[A-Z])\d+",
    "hetzner": r"\d(?=\d$)",
    "digitalocean": r"-.*",
}
FEWER = "fewer nodes"


def workers_of(before: Resilience) -> list[Node]:
    """Return all nodes except the control-plane nodes."""
    control_plane = control_plane_roles(before.start.state, before.start.case.model).nodes
    return [node for row, node in enumerate(before.start.state.nodes) if row not in control_plane]


def neighbours(state: ClusterState, workers: Sequence[Node]) -> list[str]:
    """List machine types of the same series and a similar size as most *workers*, cheapest estimate first."""
    types = {name: machine for name, machine in machine_types().items() if machine.allocatable_memory_mib}
    counts = Counter(types.get(machine_type_of(node.labels).lower()) for node in workers)
    current = next((machine for machine, _ in counts.most_common() if machine), None)
    if current is None:
        return []
    requested = state.requested[:, [CPU, MEMORY, PODS]].sum(axis=0).tolist()

    def is_similar(other: MachineType) -> bool:
        ratios = (new / old for new, old in zip(_offered(other)[:2], _offered(current), strict=False))
        return _series(other) == _series(current) and all(1 / NEAR <= ratio <= NEAR for ratio in ratios)

    def estimate_price(other: MachineType) -> float:
        nodes = max(amount / offered for amount, offered in zip(requested, _offered(other), strict=True))
        return (math.ceil(nodes) + 1) * float(other.price_per_hour)

    others = (
        machine for machine in types.values() if machine != current and machine.price_per_hour and is_similar(machine)
    )
    return [machine.type for machine in sorted(others, key=estimate_price)[:MOST_NEIGHBOURS]]


def _series(machine: MachineType) -> tuple[str, ...]:
    """Return the provider, architecture and series name of a machine type."""
    return machine.provider, machine.arch, re.sub(SIZE_IN_NAME[machine.provider], "", machine.type)


def _offered(machine: MachineType) -> tuple[int, int, int]:
    """Return the allocatable CPU (millicores), memory (bytes) and pods of a machine type."""
    return int(machine.allocatable_cpu_milli), int(machine.allocatable_memory_mib) * 2**20, int(machine.max_pods)


def price_gains(before: Resilience, original: Revision, shapes: Sequence[str], *, tries: int) -> Iterator[Trial]:
    """Try removing nodes, and replacing the workers with up to *tries* of the *shapes*.

    Each proposal keeps capacity for a node failure, and for a zone failure if the cluster has that today.
    """
    zones = [failure for failure in before.losses if failure.kind == ZONE]
    survives_zones = bool(zones) and all(map(before.has_room_without, zones))
    survive = [NODE, ZONE] if survives_zones else [NODE]
    later = LaterPods(original.placed)
    trials = {FEWER: partial(_without_nodes, before, original, tries=tries)}
    trials |= {f"nodes {shape}": partial(_with_shape, before, original, shape) for shape in shapes[:tries]}
    with step(SIMULATE, "other nodes") as progress:
        for done, (description, trial) in enumerate(trials.items()):
            progress.advance(done, len(trials))
            try:
                yield from trial(survive=survive, later=later)
            except ScenarioError as error:  # all pods may be bound to their nodes, or the Model may name a removed node
                yield NoAdvice(PRICE, NONE_APPLIES, f"cannot be simulated: {error}", change=description)
    yield from (NoAdvice(PRICE, NOT_TRIED, BEYOND_TRIES, change=f"nodes {shape}") for shape in shapes[tries:])


def _without_nodes(
    before: Resilience, original: Revision, *, survive: Sequence[str], later: LaterPods, tries: int
) -> Iterator[Trial]:
    """Try removing the nodes that ``size`` finds unnecessary.

    If that does harm, retry with only those that can be drained, or else with half of them.
    """
    sizing = size(original.case, survive=survive)
    names, command = [row["shape"] for row in sizing.rows_of(REMOVED)], ["size", *_options("--survive", survive)]
    if not names:
        yield NoAdvice(PRICE, NO_GAIN, _why_none_goes(sizing), change=FEWER)
    for _ in range(tries):
        if not names:
            return
        description = _less(names)
        swap = NodeSwap(original, _at_once(original, description, edits({"remove_node": names})), later)
        yield (trial := _trial(before, swap, description, shown=command))
        if isinstance(trial, Gain) or trial.verdict != HARMS:
            return
        undrainable = swap.undrainable()
        drainable = [name for name in names if name not in undrainable]
        names = drainable if drainable != names else names[: len(names) // 2]
        command = ["whatif", *_options("--remove-node", names)]


def _less(names: Sequence[str]) -> str:
    return f"remove {counted(len(names), 'node')} ({listed(names, 3)})"


def _why_none_goes(sizing: Sizing) -> str:
    """Explain why ``size`` found no node to remove."""
    lack = ""
    if shortage := sizing.shortage:
        lack = f"a pod of {shortage.workload} stays Pending"
        if shortage.lost:
            lack += f" if {shortage.lost} fails"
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
    original: Revision,
    shape: str,
    *,
    survive: Sequence[str],
    later: LaterPods,
    max_replicas: bool = False,
) -> Iterator[Trial]:
    """Try replacing the workers with as many nodes of *shape* as ``size`` requires.

    If HPAs could then no longer reach ``maxReplicas``, retry with enough nodes for that.
    """
    workers, nodes = workers_of(before), before.start.state.nodes
    pool, no_advice = pool_of(workers, original.case.cluster), partial(NoAdvice, PRICE, change=f"nodes {shape}")
    if why := _why_no_shape(workers, pool):
        yield no_advice(NONE_APPLIES, why)
        return
    labelled = pool.shape_like(shape, nodes)
    sizing = size(original.case, labelled, survive=survive, new_nodes=True, max_replicas=max_replicas)
    if not (rows := sizing.rows_of(SCHEDULED)):
        why = f" for {sizing.shortage.workload}" if sizing.shortage else ""
        yield no_advice(HARMS, f"no number of these nodes is enough{why}")
        return
    description = (
        f"replace {counted(len(workers), 'worker')} with {sum(row['nodes'] for row in rows)} of {rows[0]['shape']}"
    )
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
    if max_replicas:
        shown.append("--max-replicas")
    swap = NodeSwap(original, _at_once(original, description, steps), later)
    yield (trial := _trial(before, swap, description, shown=shown, caveats=caveats))
    is_harm = isinstance(trial, NoAdvice) and trial.verdict == HARMS
    if is_harm and not max_replicas and later.lost_maxima(swap.changed_later):
        yield from _with_shape(before, original, shape, survive=survive, later=later, max_replicas=True)


def _why_no_shape(workers: Sequence[Node], pool: WorkerPool) -> str:
    """Explain why one shape cannot replace *workers*; empty if it can."""
    if not workers:
        return "all nodes are control-plane nodes"
    if pool.apart:
        return f"one shape would replace several node pools, which differ in {listed(pool.apart, 3)}"
    if empty := [key for key, value in pool.labels.items() if not value]:
        return f"pods select the workers by {listed(empty, 3)}, and a shape cannot have a label without a value"
    return ""


def _options(option: str, values: Sequence[str]) -> list[str]:
    """Repeat *option* before each of *values*, as command-line words."""
    return [word for value in values for word in (option, value)]


def _at_once(original: Revision, name: str, steps: Sequence[Edit]) -> Revision:
    """Apply all *steps* as a single edit, so that each pod moves only once."""
    return original.edited(
        [Edit(name=name, apply=partial(reduce, lambda documents, edit: edit.apply(documents), steps))]
    )


def _trial(
    before: Resilience, swap: NodeSwap, description: str, *, shown: Sequence[str], caveats: Sequence[str] = ()
) -> Trial:
    """Recommend or reject *swap*. *shown* is the gxsim command that reproduces it.

    New nodes are recommended only if they are known to cost less.
    """
    no_advice, start = partial(NoAdvice, PRICE, change=description), swap.changed.start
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
        change=description,
        **saved,
        cost_per_month=cost_of(swap.new)["cost_per_month"] if swap.new else None,
        caveat=Joined((*([swap.why_no_saving()] if amount is None else ()), *swap.caveats(), *caveats), "; "),
        command=shown[0],
        options=shlex.join(shown[1:]),
    )
