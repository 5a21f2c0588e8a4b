"""Try to save cost with fewer nodes or another node shape. ``size`` proposes each change, and failures test it."""

import math
import re
import shlex
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import NamedTuple

from gxsim.analysis.base.change import Change
from gxsim.analysis.capacity.changes import change_input
from gxsim.analysis.capacity.future_pods import FuturePods
from gxsim.analysis.capacity.sizing.limit import LOSS, RESERVE, STAYING
from gxsim.analysis.capacity.sizing.problem import NO_ZONE, SizingProblem
from gxsim.analysis.capacity.sizing.result import REMOVED, SCHEDULED, Sizing
from gxsim.analysis.capacity.sizing.verification import SavingsVerifier
from gxsim.analysis.edits.edits import join_edits, parse_edits
from gxsim.analysis.edits.revisions import Revision
from gxsim.analysis.fit.checker import find_shortage
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.analysis.inputs.edit import Edit
from gxsim.analysis.placement.cost import summarise_cost
from gxsim.analysis.remediation.gains import GainRow
from gxsim.analysis.runs.failures import zone_failures
from gxsim.commands.changes.advise.node_replacement import NodeReplacement
from gxsim.commands.changes.advise.trials import (
    HARMS,
    NO_GAIN,
    NONE_APPLIES,
    NOT_TRIED,
    NOT_VERIFIED,
    PRICE,
    TRY_LIMIT_HINT,
    UNKNOWN,
    NoAdvice,
    Recommendation,
    Trial,
    saving_cells,
)
from gxsim.commands.changes.advise.worker_traits import WorkerTraits, collect_worker_traits
from gxsim.errors import ScenarioError
from gxsim.kube.state import CPU, MEMORY, PODS, ClusterState
from gxsim.loader.nodes.machine_types import MachineType, machine_type_of, machine_types
from gxsim.loader.nodes.prices import format_money
from gxsim.model.base.table import Joined
from gxsim.model.k8s.node import Node
from gxsim.simulation.raft.control_plane_roles import find_protected_nodes
from gxsim.util.progress import SIMULATE, step
from gxsim.util.units import counted, listed

MAX_SIMILAR_TYPES = 3
MAX_SIZE_RATIO = 2.5  # in CPU and memory; admits machine types of about half or twice the size
# The part of a machine type's name that encodes its size and memory per CPU. The rest names its series.
SIZE_IN_NAME = {
    "aws": r"^[cmr]|\..*",
    "gcp": r"-.*",
    "azure": r"(?<=_)[DE]\d+|(?<=_[A-Z])\d+",
    "hetzner": r"\d(?=\d$)",
    "digitalocean": r"-.*",
}
FEWER_NODES = "fewer nodes"


def worker_nodes(original: Revision) -> list[Node]:
    """Return all nodes except those that may run the control plane."""
    control_plane = find_protected_nodes(original.start.state, original.start.case.model)
    return [node for row, node in enumerate(original.start.state.nodes) if row not in control_plane]


def find_similar_machine_types(state: ClusterState, workers: Sequence[Node]) -> list[str]:
    """List machine types of the same series and a similar size as most *workers*, cheapest estimate first."""
    types = {name: machine for name, machine in machine_types().items() if machine.allocatable_memory_mib}
    counts = Counter(types.get(machine_type_of(node.labels).lower()) for node in workers)
    current = next((machine for machine, _ in counts.most_common() if machine), None)
    if current is None:
        return []
    requested = state.requested[:, [CPU, MEMORY, PODS]].sum(axis=0).tolist()

    def is_similar(other: MachineType) -> bool:
        """Return True if *other* is in the current series, with CPU and memory within ``MAX_SIZE_RATIO`` of it."""
        ratios = (new / old for new, old in zip(_allocatable(other)[:2], _allocatable(current), strict=False))
        return (_series(other), other.gpus) == (_series(current), current.gpus) and all(
            1 / MAX_SIZE_RATIO <= ratio <= MAX_SIZE_RATIO for ratio in ratios
        )

    def estimate_price(other: MachineType) -> float:
        """Estimate the hourly price of enough nodes of type *other* for all requests, plus one spare node."""
        nodes = max(amount / offered for amount, offered in zip(requested, _allocatable(other), strict=True))
        return (math.ceil(nodes) + 1) * float(other.price_per_hour)

    others = (
        machine for machine in types.values() if machine != current and machine.price_per_hour and is_similar(machine)
    )
    return [machine.type for machine in sorted(others, key=estimate_price)[:MAX_SIMILAR_TYPES]]


def _series(machine: MachineType) -> tuple[str, ...]:
    """Return the provider, architecture and series name of a machine type."""
    return machine.provider, machine.arch, re.sub(SIZE_IN_NAME[machine.provider], "", machine.type)


def _allocatable(machine: MachineType) -> tuple[int, int, int]:
    """Return the allocatable CPU (millicores), memory (bytes) and pods of a machine type."""
    return int(machine.allocatable_cpu_milli), int(machine.allocatable_memory_mib) * 2**20, int(machine.max_pods)


class CostTrials(NamedTuple):
    """The ``trials`` of cheaper nodes. If the cluster ``needs_nodes``, ``size`` would add some instead.

    ``shape_trials`` has the last trial of each shape that was tried.
    """

    trials: list[Trial]
    needs_nodes: bool
    shape_trials: dict[str, Trial]

    @classmethod
    def without_trial(cls, why: str, shapes: Sequence[str]) -> CostTrials:
        """Return the outcome if neither fewer nodes nor the *shapes* may be tried, for the reason *why*."""
        rejection = NoAdvice(PRICE, verdict=NONE_APPLIES, why=why, change=FEWER_NODES)
        return cls([rejection], needs_nodes=False, shape_trials=dict.fromkeys(shapes, rejection))


def try_cost_changes(verifier: SavingsVerifier, original: Revision, shapes: Sequence[str], *, tries: int) -> CostTrials:
    """Try removing nodes, and replacing the workers with up to *tries* of the *shapes*.

    Each attempt gives a recommendation or a rejection. Each proposal keeps capacity for a node failure, and for a
    zone failure if the cluster has that today.

    *original* is the cluster without the saving, in editable form.
    """
    if original.placed.beginning.measuring_capacity().has_uncounted_demand:
        return CostTrials.without_trial("pods that are not counted may need the nodes", shapes)
    survive = find_survived_failures(original)
    later = FuturePods(original.placed)
    trials, shape_trials, sizing = list[Trial](), dict[str, Trial](), None
    with step(SIMULATE, "other nodes") as progress:
        progress.advance(0, 1 + len(shapes[:tries]))
        with _recording_errors(trials, FEWER_NODES):
            sizing = _propose(original, survive, verifier)
            trials += _try_removing_nodes(verifier, original, sizing, survive=survive, later=later, tries=tries)
        for done, shape in enumerate(shapes[:tries], 1):
            progress.advance(done, 1 + len(shapes[:tries]))
            with _recording_errors(trials, f"nodes {shape}"):
                trials += _try_shape(verifier, original, shape, survive=survive, later=later)
            shape_trials[shape] = trials[-1]
    trials += (
        NoAdvice(PRICE, verdict=NOT_TRIED, why=TRY_LIMIT_HINT, change=f"nodes {shape}") for shape in shapes[tries:]
    )
    return CostTrials(trials, needs_nodes=sizing is not None and sizing.needs_nodes, shape_trials=shape_trials)


@contextmanager
def _recording_errors(trials: list[Trial], change: str) -> Iterator[None]:
    """Add a rejection of *change* to *trials* if it cannot be simulated."""
    try:
        yield
    except ScenarioError as error:  # all pods may be bound to their nodes, or the Model may name a removed node
        trials.append(NoAdvice(PRICE, verdict=NONE_APPLIES, why=f"cannot be simulated: {error}", change=change))


def find_survived_failures(original: Revision) -> FailureTolerance:
    """Return a node failure, and a zone failure if all running pods fit after each one today."""
    state = original.start.state
    pending = set(map(state.pod_key, state.pending_pods()))
    has_zones = bool(zone_failures(state))
    return FailureTolerance(
        1, has_zones and not find_shortage(state, original.case.profile, FailureTolerance(zone=True), pending)
    )


def _survive_options(survive: FailureTolerance) -> list[str]:
    return _repeat_option("--survive", ["node", "zone"] if survive.zone else ["node"])


def _propose(
    original: Revision,
    survive: FailureTolerance,
    verifier: SavingsVerifier,
    shapes: Sequence[str] = (),
    *,
    max_replicas: bool = False,
) -> Sizing:
    """Let ``size`` remove nodes, or plan a new cluster of *shapes*."""
    case = change_input(original.case, defaultdict(tuple), max_replicas=max_replicas).case
    # New nodes are one pool, whatever the old ones were called.
    reserves = verifier.reserves.for_any_pool() if shapes else verifier.reserves
    problem = SizingProblem(case, shapes, None if shapes else verifier, new_nodes=bool(shapes), reserves=reserves)
    if (sizing := problem.solve(survive)) is None:
        raise ScenarioError("size", NO_ZONE)
    return sizing


def _try_removing_nodes(
    verifier: SavingsVerifier,
    original: Revision,
    sizing: Sizing,
    *,
    survive: FailureTolerance,
    later: FuturePods,
    tries: int,
) -> Iterator[Trial]:
    """Try removing the nodes that *sizing* finds unnecessary, in up to *tries* attempts.

    If that does harm, retry with only those that can be drained, or else with half of them. *survive* names the
    failures to keep capacity for, and *later* checks that Job pods and HPA scale-ups still fit.
    """
    names, command = [row.shape for row in sizing.records_of(REMOVED)], ["size", *_survive_options(survive)]
    if not names:
        yield NoAdvice(PRICE, verdict=NO_GAIN, why=_explain_no_removal(sizing), change=FEWER_NODES)
    for _ in range(tries):
        if not names:
            return
        description = _describe_removal(names)
        changes = [Change("remove_node", name) for name in names]
        swap = NodeReplacement(original, original.apply_edits([join_edits(description, parse_edits(changes))]), later)
        yield (trial := _evaluate_replacement(verifier, swap, description, changes, survive=survive, shown=command))
        if isinstance(trial, Recommendation) or trial.verdict != HARMS:
            return
        undrainable = swap.undrainable_nodes()
        drainable = [name for name in names if name not in undrainable]
        names = drainable if drainable != names else names[: len(names) // 2]
        command = ["whatif", *_repeat_option("--remove-node", names)]


def _describe_removal(names: Sequence[str]) -> str:
    return f"remove {counted(len(names), 'node')} ({listed(names, 3)})"


def _explain_no_removal(sizing: Sizing) -> str:
    """Explain why ``size`` found no node to remove."""
    lack = ""
    if shortage := sizing.shortage:
        lack = f"a pod of {shortage.workload} stays Pending"
        if shortage.lost:
            lack += f" if {shortage.lost} fails"
    if sizing.state is None:
        return f"{lack or 'pods stay Pending'}, however many nodes there are"
    if sizing.removal is None:
        more = counted(sizing.added_nodes, "more node")
        if sizing.limit and sizing.limit.kind == RESERVE:
            return f"the cluster needs {more} to keep {sizing.limit.name}"
        return f"the cluster needs {more} to survive a failure without Pending pods"
    if sizing.removal.refusal:
        return f"with one node fewer, {sizing.removal.refusal}"
    if lack:
        return f"{lack} already" if sizing.most_saved is None else f"with one node fewer, {lack}"
    limit = sizing.limit
    if limit and limit.kind == STAYING:
        return "every node runs the control plane or a pod that cannot move"
    if limit and limit.kind == LOSS:
        return "with one node fewer, a failure would leave no node"
    return f"with one node fewer, a failure leaves no capacity for {limit.workload if limit else 'all pods'}"


def _try_shape(
    verifier: SavingsVerifier,
    original: Revision,
    shape: str,
    *,
    survive: FailureTolerance,
    later: FuturePods,
    max_replicas: bool = False,
) -> Iterator[Trial]:
    """Try replacing the workers with as many nodes of *shape* as ``size`` requires.

    If HPAs could then no longer reach ``maxReplicas``, retry with enough nodes for that.
    """
    workers, nodes = worker_nodes(original), original.start.state.nodes
    traits = collect_worker_traits(workers, original.case.cluster)
    no_advice = partial(NoAdvice, PRICE, change=f"nodes {shape}")
    if why := _explain_unreplaceable(workers, traits):
        yield no_advice(verdict=NONE_APPLIES, why=why)
        return
    labelled = traits.add_labels(shape, nodes)
    sizing = _propose(original, survive, verifier, [labelled], max_replicas=max_replicas)
    if not (rows := sizing.records_of(SCHEDULED)):
        why = f" for {sizing.shortage.workload}" if sizing.shortage else ""
        yield no_advice(verdict=HARMS, why=f"no number of these nodes is enough{why}")
        return
    description = f"replace {counted(len(workers), 'worker')} with {sum(row.nodes for row in rows)} of {rows[0].shape}"
    added = [Change("add_node", row.option.partition(" ")[2]) for row in rows]
    removed = [Change("remove_node", node.name) for node in workers]
    steps = [
        *parse_edits(added),
        Edit(name="taints", apply=partial(traits.with_taints, old=nodes)),
        *parse_edits(removed),
    ]
    taints = listed(sorted({taint.key for taint in traits.taints}))
    caveats = [f"give them the workers' taint {taints}"] if traits.taints else []
    if sizing.bound and not sizing.is_proven:
        gap = 1 - sizing.bound / sizing.cost_of(SCHEDULED)
        caveats.append(f"tighter packing may need fewer nodes ({gap:.1%} above the lower bound)")
    shown = ["size", "--shape", labelled, "--new-nodes", *_survive_options(survive)]
    if max_replicas:
        shown.append("--max-replicas")
    swap = NodeReplacement(original, original.apply_edits([join_edits(description, steps)]), later)
    changes = [] if traits.taints else [*added, *removed]  # no option taints a new node
    trial = _evaluate_replacement(verifier, swap, description, changes, survive=survive, shown=shown, caveats=caveats)
    yield trial
    is_harm = isinstance(trial, NoAdvice) and trial.verdict == HARMS
    if is_harm and not max_replicas and later.describe_capped_hpas(swap.changed_later):
        yield from _try_shape(verifier, original, shape, survive=survive, later=later, max_replicas=True)


def _explain_unreplaceable(workers: Sequence[Node], traits: WorkerTraits) -> str:
    """Explain why one shape cannot replace *workers*; empty if it can."""
    if not workers:
        return "all nodes are control-plane nodes"
    if traits.differing_keys:
        return f"one shape would replace several node pools, which differ in {listed(traits.differing_keys, 3)}"
    if empty := [key for key, value in traits.labels.items() if not value]:
        return f"pods select the workers by {listed(empty, 3)}, and a shape cannot have a label without a value"
    return ""


def _repeat_option(option: str, values: Sequence[str]) -> list[str]:
    """Repeat *option* before each of *values*, as command-line words."""
    return [word for value in values for word in (option, value)]


def _evaluate_replacement(
    verifier: SavingsVerifier,
    swap: NodeReplacement,
    description: str,
    changes: Sequence[Change],
    *,
    survive: FailureTolerance,
    shown: Sequence[str],
    caveats: Sequence[str] = (),
) -> Trial:
    """Recommend the node replacement *swap*, or reject it if it does harm or saves no money.

    New nodes are recommended only if they are known to cost less. *shown* holds the words of the gxsim command that
    reproduces the result.
    """
    no_advice = partial(NoAdvice, PRICE, change=description)
    saved = saving_cells(swap.old, swap.new)
    amount = saved["saved_per_month"]
    if amount is not None and amount <= 0:
        more = f"{format_money(-amount, saved['currency'])} a month more" if amount else "the same"
        return no_advice(verdict=NO_GAIN, why=f"they cost {more}")
    harm = next(swap.harms(), "") or next(swap.later.describe_regressions(swap.changed_later), "")
    saves = "" if amount is None else f"it would save {format_money(amount, saved['currency'])} a month, but "
    if harm:
        return no_advice(verdict=HARMS, why=saves + harm)
    verification = verifier.verify(verifier.prepare(swap.changed.case), survive)
    if verification.added:
        return no_advice(verdict=HARMS, why=f"{saves}{verification.added}")
    if verification.unknown:
        return no_advice(verdict=UNKNOWN, why=saves + NOT_VERIFIED)
    if amount is None and swap.new:
        return no_advice(verdict=UNKNOWN, why=f"the saving is unknown: {swap.explain_unknown_saving()}")
    row = GainRow(
        goal=PRICE,
        change=description,
        **saved,
        checked=verification.scope,
        cost_per_month=summarise_cost(swap.new).cost_per_month if swap.new else None,
        caveat=Joined((*([swap.explain_unknown_saving()] if amount is None else ()), *swap.caveats(), *caveats), "; "),
        command=shown[0],
        options=shlex.join(shown[1:]),
    )
    return Recommendation(row, (amount is not None, amount or 0.0), changes=tuple(changes))
