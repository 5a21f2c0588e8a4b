"""Advise on the pod or the outage that ``explain`` is asked about. Nothing here is tried."""

from collections import defaultdict
from collections.abc import Iterator

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.fit.placement.refusal_fixes import advise_on_pool_refusals
from gxsim.analysis.fixes.advice.candidate import choose_label
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.model.base.table import Table, TypedCell
from gxsim.simulation.results.node_pools import PoolRefusalRow
from gxsim.simulation.results.unrecovered import UnrecoveredRow
from gxsim.util.sentences import Sentence
from gxsim.util.units import listed

NO_NODE, NOT_SERVING = "no node", "not serving"  # the subjects of the advice on a pod


def advise_on_pod(
    refusals: Table[PoolRefusalRow] | None, unblocking: Proposal | None, repair: Proposal | None
) -> Iterator[Fix]:
    """Yield the *repair* of a pod that is not Ready, and how it gets a node: from its pool, or else by *unblocking*."""
    if repair:
        yield _build_fix(repair, (NOT_SERVING,))
    on_pools = [Fix(fix.label, fix.text, (NO_NODE,)) for fix in advise_on_pool_refusals(refusals)]
    yield from on_pools
    if unblocking and not on_pools:
        yield _build_fix(unblocking, (NO_NODE,))


def advise_on_unavailable(pods: Table[UnrecoveredRow]) -> Iterator[Fix]:
    """Yield one fix for each remedy in the table *pods*. Its subjects are the workloads that need it."""
    workloads = defaultdict[TypedCell | str, dict[str, None]](dict)
    for pod in pods.records():
        if pod.remedy:
            workloads[pod.remedy][pod.workload] = None
    for remedy, names in workloads.items():
        if isinstance(remedy, Proposal):
            yield _build_fix(remedy, tuple(names))
        else:
            yield Fix(Label.TO_DO, f"For {listed([*names], 2)}: {str(remedy).rstrip('.')}.", tuple(names))


def _build_fix(proposal: Proposal, subjects: tuple[str, ...]) -> Fix:
    return Fix(choose_label(proposal), Sentence(str(proposal), "."), subjects)
