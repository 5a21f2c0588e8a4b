"""Try to save cost with fewer nodes or another node shape. ``size`` proposes each change, and failures test it."""

import math
import re
import shlex
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import cached_property, partial
from typing import NamedTuple

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.runs.failures import zone_failures
from gxsim.analysis.capacity.changes import change_input
from gxsim.analysis.capacity.future_pods import FuturePods
from gxsim.analysis.capacity.sizing.limit import LOSS, RESERVE, STAYING
from gxsim.analysis.capacity.sizing.problem import NO_ZONE, SizingProblem
from gxsim.analysis.capacity.sizing.result import REMOVED, SCHEDULED, Sizing
from gxsim.analysis.capacity.sizing.verification import SavingsVerifier
from gxsim.analysis.fit.checker import find_shortage
from gxsim.analysis.fit.placement.cost import is_spot_at_list_price, summarise_cost
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.analysis.fixes.edits.edits import join_edits, join_removals, parse_edits
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.inputs.edit import Documents, Edit
from gxsim.analysis.questions.drain.blockers import LOST_VOTER, LOST_WEBHOOK
from gxsim.analysis.questions.drain.node_removal import (
    MAX_SIMULATED_DRAINS,
    describe_drain_side_effect,
    describe_removal_caveats,
    list_drain_obstacles,
)
from gxsim.commands.changes.advise.trials import (
    HARMS,
    NO_GAIN,
    NONE_APPLIES,
    NOT_TRIED,
    NOT_VERIFIED,
    PRICE,
    TRY_LIMIT_HINT,
    UNKNOWN,
    GainRow,
    NoAdvice,
    Recommendation,
    Trial,
    saving_cells,
)
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state import CPU, MEMORY, PODS, ClusterState, pod_workload_key, pod_workload_kind
from gxsim.loader.files.documents import Document
from gxsim.loader.node_pools.membership import list_node_requirements
from gxsim.loader.node_pools.node_sets import find_copied_node
from gxsim.loader.nodes.cloned_nodes import new_node_like
from gxsim.loader.nodes.machine_types import TYPE_LABELS, MachineType, machine_type_of, machine_types
from gxsim.loader.nodes.node_shape import LABEL, split_shape
from gxsim.loader.nodes.prices import checked_price, format_money
from gxsim.model.base.table import Joined
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import ARCH, HOSTNAME, OS, Node, Taint
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import Requirement
from gxsim.model.k8s.volume_drivers import ZONE
from gxsim.simulation.raft.control_plane_roles import find_protected_nodes
from gxsim.simulation.reasons import brief_text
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
MACHINE_LABELS = {HOSTNAME, ZONE, ARCH, f"beta.{ARCH}", *TYPE_LABELS}  # a new node has its own values for these
DEFAULT_LABELS = {OS: "linux", f"beta.{OS}": "linux"}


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
        description = f"remove {counted(len(names), 'node')} ({listed(names, 3)})"
        changes = [Change("remove_node", name) for name in names]
        swap = NodeReplacement(original, original.apply_edits([join_removals(description, names)]), later)
        yield (trial := _evaluate_replacement(verifier, swap, description, changes, survive=survive, shown=command))
        if isinstance(trial, Recommendation) or trial.verdict != HARMS:
            return
        undrainable = swap.undrainable_nodes()
        drainable = [name for name in names if name not in undrainable]
        names = drainable if drainable != names else names[: len(names) // 2]
        command = ["whatif", *_repeat_option("--remove-node", names)]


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


class NodeReplacement:
    """A change from the *original* cluster to *changed* that removes the ``old`` nodes and may add ``new`` ones.

    *later* measures the original capacity for pods that are not running now, such as those of CronJobs and HPAs.
    """

    def __init__(self, original: Revision, changed: Revision, later: FuturePods):
        self.original, self.changed, self.later = original, changed, later
        before, after = original.placed.state, changed.placed.state
        self.old = [node for node in before.nodes if node.name not in after.node_index]
        self.new = [node for node in after.nodes if node.name not in before.node_index]
        self.obstacles = list_drain_obstacles(changed.rolled_out)
        self.blocked = {row.node: row for row in reversed(self.obstacles) if row.blocks}

    @cached_property
    def changed_later(self) -> FuturePods:
        """The check of whether future pods, such as those of Jobs and HPA scale-ups, fit after the change."""
        return FuturePods(self.changed.placed)

    def harms(self) -> Iterator[str]:
        """Yield a description of each harm that removing the nodes does. Later failures are not considered."""
        if bare := [pod.key for pod in self.changed.case.removed.pods if pod not in self.original.case.removed.pods]:
            yield f"it deletes {listed(bare, 2)} (bare pod, not recreated)"
        if self.new and (names := self._orphaned_daemon_sets()):
            yield f"the DaemonSet of {listed(names, 2)} has no pod on the new nodes"
        for node, row in sorted(self.blocked.items()):
            yield f"the drain of {node} is blocked ({': '.join(filter(None, [row.pod, brief_text(row.why)]))})"
        yield from (describe_drain_side_effect(row) for row in self.obstacles if not row.blocks)

    def undrainable_nodes(self) -> set[str]:
        """Return the names of the old nodes whose drain is blocked, or loses a voter or a webhook."""
        return {*self.blocked, *(row.node for row in self.obstacles if row.cause in (LOST_VOTER, LOST_WEBHOOK))}

    def _orphaned_daemon_sets(self) -> list[str]:
        """List the DaemonSets that ran on the old nodes and have no pod on the new ones, or on any if none are new."""
        after = self.changed.placed.state
        return sorted(_daemon_sets(self.original.placed.state, self.old) - _daemon_sets(after, self.new or after.nodes))

    def caveats(self) -> Iterator[str]:
        """Yield the preconditions and minor side effects of the change."""
        if interrupted := [gap.name for gap in self.changed.rolled_out.drain_gaps]:
            yield f"the drains briefly take down {listed(interrupted, 2)}"
        if len(self.old) > MAX_SIMULATED_DRAINS:
            yield "not all side effects of the drains were checked"
        yield from describe_removal_caveats(self.original.placed.state, {node.name for node in self.old})
        yield from self.later.caveats(self.changed_later)
        if names := self._orphaned_daemon_sets():
            yield f"no node is left for the DaemonSet of {listed(names, 2)}"
        old_archs, new_archs = ({node.labels.get(ARCH, "") for node in nodes} - {""} for nodes in (self.old, self.new))
        if new_archs and old_archs - new_archs:
            yield f"all images must be built for {listed(sorted(new_archs))}"
        if spot := sum(map(is_spot_at_list_price, self.old)):
            yield f"the saving may be smaller: {counted(spot, 'Spot node')} counted at the on-demand price"

    def explain_unknown_saving(self) -> str:
        """Explain why the prices of the old and new nodes cannot be compared, and how to correct the input."""
        old, new = summarise_cost(self.old), summarise_cost(self.new)
        lacking = []
        if old.without_price:
            nodes = listed([node.name for node in self.old if not checked_price(node)], 2)
            lacking.append(f"the price of {nodes} is unknown (set the Node annotation gxsim/price)")
        elif old.cost_per_month is None:
            lacking.append("the removed nodes are priced in several currencies (see the annotation gxsim/price)")
        if new.without_price:
            lacking.append("the shape has no price (add price=)")
        if lacking:
            return " and ".join(lacking)
        new_cost, old_cost = (format_money(cost.cost_per_month, cost.currency) for cost in (new, old))
        costs = f"they cost {new_cost} a month{'' if new.currency else ' (no currency)'} and the workers {old_cost}"
        if not old.currency:
            return f"{costs} (no currency); remove {new.currency} from the shape, or add it to the node prices"
        if new.currency or not (price := checked_price(self.new[0])):
            return f"{costs}; set the shape's hourly price in {old.currency}: price=…{old.currency}"
        return f"{costs}; set price={price.per_hour:g}{old.currency} in the shape"


def _daemon_sets(state: ClusterState, nodes: Sequence[Node]) -> set[str]:
    """Return the keys of the DaemonSets that have a pod on any of *nodes*."""
    rows = {state.node_index[node.name] for node in nodes}
    pods = (pod for pod in state.pod_active.nonzero()[0].tolist() if state.pod_node[pod] in rows)
    return {pod_workload_key(state, pod) for pod in pods if pod_workload_kind(state, pod) == "DaemonSet"}


class WorkerTraits(NamedTuple):
    """The ``labels`` and ``taints`` of a set of workers.

    ``differing_keys`` lists the label and taint keys that distinguish them. With any, no one shape replaces them.
    """

    labels: dict[str, str]
    taints: tuple[Taint, ...]
    differing_keys: list[str]

    def add_labels(self, shape: str, nodes: Sequence[Node]) -> str:
        """Return *shape* plus the workers' labels that it does not set. A clone of one of *nodes* is unchanged."""
        fields = dict(split_shape(shape))
        if "like" in fields or find_copied_node(Argument("shape", shape), [node.name for node in nodes]):
            return shape
        labels = (f"{LABEL}{key}={value}" for key, value in self.labels.items() if LABEL + key not in fields)
        return ",".join((shape, *labels))

    def with_taints(self, documents: Documents, old: Sequence[Node]) -> Documents:
        """Return *documents* with the workers' taints on every Node except the *old* ones.

        A node shape cannot set taints.
        """
        names = {node.name for node in old}
        taints = [{"key": taint.key, "value": taint.value, "effect": taint.effect} for taint in self.taints]
        return [
            Document(
                {**document.value, "spec": {**(document.value.get("spec") or {}), "taints": taints}}, document.file
            )
            if taints and document.kind == "Node" and document.value["metadata"]["name"] not in names
            else document
            for document in documents
        ]


def collect_worker_traits(workers: Sequence[Node], cluster: Cluster) -> WorkerTraits:
    """Collect the taints of *workers*, and the most common value of each label that pods of *cluster* refer to."""
    rules = {
        rule for template in cluster.templates for rule in _requirements(template) if rule.key not in MACHINE_LABELS
    }
    domains = {key for template in cluster.templates for key in _topology_keys(template)} - MACHINE_LABELS
    keys = sorted(domains | {rule.key for rule in rules})
    values = {key: Counter(node.labels.get(key) for node in workers) for key in keys}
    differing = {rule.key for rule in rules if len({rule.matches(node.labels) for node in workers}) > 1}
    differing |= {key for key in domains if len(values[key]) > 1}
    taints = Counter(taint for node in workers for taint in set(new_node_like(node).taints))
    differing |= {taint.key for taint, nodes in taints.items() if nodes < len(workers)}
    common = ((key, value) for key in keys for value, _ in values[key].most_common(1))
    labels = {key: value for key, value in common if value is not None and value != DEFAULT_LABELS.get(key)}
    return WorkerTraits(labels, tuple(sorted(taints)), sorted(differing))


def _requirements(template: PodTemplate) -> Iterator[Requirement]:
    """Yield the node label requirements of *template*, both required and preferred."""
    yield from list_node_requirements(template)
    for preference in template.preferred_node_terms:
        yield from preference.term.expressions


def _topology_keys(template: PodTemplate) -> Iterator[str]:
    """Yield the topology keys of the hard affinity, anti-affinity and spread constraints of *template*."""
    yield from (term.topology_key for term in (*template.pod_affinity.required, *template.pod_anti_affinity.required))
    spreads = template.topology_spread_constraints
    yield from (rule.topology_key for rule in spreads if rule.when_unsatisfiable == "DoNotSchedule")
