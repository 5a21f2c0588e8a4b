"""Which small changes gain most: the function behind ``gxsim advise``."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from gxsim.analysis.advise.gains import GAINS, HEADROOM, NO_ADVICE, OUTAGE, PRICE, Gain, NoAdvice, Trial
from gxsim.analysis.advise.outage_gains import outage_gains
from gxsim.analysis.advise.price_gains import neighbours, price_gains, workers_of
from gxsim.analysis.advise.request_gains import request_gains
from gxsim.analysis.advise.resilience import BUDGET, NOTHING, Resilience
from gxsim.analysis.core.arguments import check_namespace
from gxsim.analysis.core.case import Input, case_of
from gxsim.analysis.core.edit import Patch
from gxsim.analysis.core.external_controllers import workloads_on_nodes
from gxsim.analysis.core.input_summary import Beginning
from gxsim.analysis.core.missing_kinds import with_missing_kinds
from gxsim.analysis.core.result import Answer
from gxsim.analysis.edits.revisions import Revision
from gxsim.analysis.headroom.request_advice import RAISE, request_advice
from gxsim.analysis.size.pools import pools_of
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state.usage import UsageCoverage, usage_coverage
from gxsim.loader.files.fields import items_of
from gxsim.loader.nodes.node_shape import EXAMPLE
from gxsim.loader.nodes.prices import checked_price
from gxsim.model.base.table import Table
from gxsim.model.k8s.names import is_in_namespace
from gxsim.util.progress import SIMULATE, step

# A loss takes time in proportion to the pods, and each change is held against all losses. Chosen:
PODS_BY_TRIES = 30_000  # pods times losses times changes, for each goal
MOST_TRIES = 12


@dataclass(frozen=True, slots=True, kw_only=True)
class Improvements(Answer):
    """``gains`` has the changes that gain, ``no_advice`` all else that was looked at.

    ``played_nodes`` of ``nodes`` were lost and ``played_zones`` of ``zones``; each goal got up to ``tries`` changes.
    ``usage`` says of how many pods that is known; lower requests were tried if the question ``is_by_usage``, and
    ``too_low`` are the workloads that use more than they request. ``shapes`` are those that were offered.
    ``unready`` are the nodes that are not Ready. ``patches`` apply the gains that change a manifest.
    """

    gains: Table
    no_advice: Table
    beginning: Beginning
    nodes: int
    played_nodes: int
    zones: int
    played_zones: int
    tries: int
    usage: UsageCoverage
    is_by_usage: bool
    too_low: tuple[str, ...]
    shapes: tuple[str, ...]
    price_dates: tuple[str, ...]
    unready: tuple[str, ...]
    patches: tuple[Patch, ...] = ()


def advise(
    paths: Input,
    shapes: str | Sequence[str] = (),
    *,
    usage: bool = False,
    namespace: str = "",
    most: int = 0,
    tries: int = 0,
    node_shapes: str | Sequence[str] = (),
    scheduler: str | Path | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
) -> Improvements:
    """The small changes to the cluster at *paths* that gain most in outage time, headroom and price.

    Outages are those after the loss of one of *most* nodes or zones. *usage* tries requests closer to what pods
    use. *shapes* are tried in place of the workers, as ``size`` takes them; without any, machine types near theirs.
    For each goal up to *tries* changes are made; 0 chooses it, and *most*, by the size of the cluster. With *namespace*
    only its workloads are changed. The other arguments are as for ``place``. Raises ScenarioError.
    """
    for name, count in (("most", most), ("tries", tries)):
        if count < 0:
            raise ScenarioError(Argument(name, str(count)), "expected a number above 0, or 0 for the default")
    case = case_of(paths, node_shapes, variables, scheduler, strict=strict)
    if not case.cluster.nodes:
        raise ScenarioError("advise", "the input has no node; add some, for example ", EXAMPLE)
    if not (case.cluster.pods or case.cluster.workloads):
        raise ScenarioError("advise", "the input has no pods; give manifests or a snapshot")
    check_namespace(case, namespace)
    first = Revision.first(case)
    state, pods = first.start.state, max(1, len(first.start.state.pod_names))
    before = Resilience(first.start, most or BUDGET.limit(state))
    offered = items_of(shapes) or neighbours(state, workers_of(before))
    pools, notes = pools_of(offered, case.cluster, needs_zones=False) if offered else ([], [])
    with step(SIMULATE, "node and zone failures") as losses:
        for done, lost in enumerate(before.losses):
            losses.advance(done, len(before.losses))
            before.outages(lost)
    tries = tries or min(max(PODS_BY_TRIES // (pods * max(1, len(before.losses))), 1), MOST_TRIES)
    requests = request_advice(state, case.model.usage).where(lambda row: is_in_namespace(row["workload"], namespace))
    trials = [
        *outage_gains(before, tries=tries, namespace=namespace),
        *(request_gains(before, first, requests, tries=tries) if usage else ()),
        *price_gains(before, first, offered, tries=tries),
    ]
    started = first.placed.beginning.with_notes(notes).with_needs(before.outages(NOTHING).health.graph)
    started = started.with_external_controllers(state, workloads_on_nodes(state, range(len(state.nodes))))
    prices = map(checked_price, (*state.nodes, *(pool.node for pool in pools)))
    return Improvements(
        gains=GAINS.table(_ranked(trials)),
        no_advice=NO_ADVICE.table(trial._asdict() for trial in trials if isinstance(trial, NoAdvice)),
        beginning=with_missing_kinds(started, state, interrupts=True),
        nodes=len(before.nodes),
        played_nodes=len(before.played_nodes),
        zones=len(before.zones),
        played_zones=len(before.losses) - len(before.played_nodes),
        tries=tries,
        usage=usage_coverage(state, case.model.usage),
        is_by_usage=usage,
        too_low=tuple(row["workload"] for row in requests.rows() if RAISE in (row["cpu_advice"], row["memory_advice"])),
        shapes=tuple(offered),
        price_dates=tuple(sorted({price.listed for price in prices if price} - {""})),
        unready=tuple(node.name for node in state.nodes if not node.ready),
        patches=tuple(patch for trial in trials if isinstance(trial, Gain) for patch in trial.patches),
    )


def _ranked(trials: Sequence[Trial]) -> Iterator[dict[str, Any]]:
    for goal in (OUTAGE, HEADROOM, PRICE):
        gains = (trial for trial in trials if isinstance(trial, Gain) and trial.row["goal"] == goal)
        for rank, gain in enumerate(sorted(gains, key=lambda gain: gain.merit, reverse=True), 1):
            yield gain.row | {"rank": rank}
