"""The untried advice that ``headroom``, ``size`` and ``forecast`` share, and the keys that put it into their blocks."""

from collections.abc import Collection, Iterator, Sequence
from enum import StrEnum

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.capacity.load.load_result import PathOutage
from gxsim.analysis.capacity.pinned_outages import PinnedOutageRow
from gxsim.analysis.fit.placement.admission_denials import describe_quota_fix
from gxsim.analysis.fixes.edits.demand_growth import AddedDemand
from gxsim.analysis.fixes.edits.replica_growth import ReplicaCap, describe_raising_maximum
from gxsim.model.base.table import Table
from gxsim.util.sentences import Option, Sentence, gxsim_command
from gxsim.util.units import listed
lazy from gxsim.analysis.capacity.load_relief import Lever, Relief

MAX_NAMED_RAISES = 3


class Concern(StrEnum):
    """A finding that several capacity commands report. The values are the ``subjects`` of its fixes."""

    PINNED_OUTAGE = "pinned outage"
    PATH_OUTAGE = "path outage"
    EXCEEDED_QUOTA = "exceeded quota"
    REPLICA_CAP = "replica cap"
    PENDING_NOW = "Pending pods"
    STUCK_PODS = "Pending pods that no new node takes"
    NODE_FAILURE = "node failure"
    RESERVE = "reserve"


def advise_on_pinned_outages(outages: Table[PinnedOutageRow] | None) -> Iterator[Fix]:
    """Yield where to find the fixes for the *outages* that no node prevents."""
    if outages:
        text = "Apply the fixes that the command below finds; more nodes do not help."
        yield Fix(Label.TO_DO, text, (Concern.PINNED_OUTAGE,), commands=(gxsim_command("survive"),))


def advise_on_stuck_pods(workloads: Collection[str]) -> Iterator[Fix]:
    """Yield where to find the fix for the Pending pods of *workloads*, which no new node would take."""
    if workloads:
        text = f"Remove what keeps {listed(sorted(workloads), 2)} off the nodes. The command below gives the fixes."
        yield Fix(Label.TO_DO, text, (Concern.STUCK_PODS,), commands=(gxsim_command("check"),))


def advise_on_path_outage(outages: Sequence[PathOutage]) -> Iterator[Fix]:
    """Yield where to find the fixes for the first of *outages*, which stop requests at any load."""
    for outage in outages[:1]:
        text = "Apply the fixes that the command below finds; more capacity does not help."
        command = gxsim_command("lose", outage.failure.key.target)
        yield Fix(Label.TO_DO, text, (Concern.PATH_OUTAGE,), commands=(command,))


def advise_on_exceeded_quotas(added: AddedDemand | None) -> Iterator[Fix]:
    """Yield the quota limits that an answer about growth assumes, with one fix per namespace."""
    quotas = added.quotas if added else {}
    for text in dict.fromkeys(describe_quota_fix(quota, limits, quotas) for quota, limits in quotas.items()):
        yield Fix(Label.TO_DO, f"{text}.", (Concern.EXCEEDED_QUOTA,))


def advise_on_caps(caps: Sequence[ReplicaCap]) -> Iterator[Fix]:
    """Yield the maxReplicas that a plan assumes."""
    if len(caps) == 1:
        yield Fix(Label.TO_DO, f"{describe_raising_maximum(caps[0].hpa)} to {caps[0].wanted}.", (Concern.REPLICA_CAP,))
    elif maxima := [f"{cap.wanted} for {cap.workload}" for cap in caps]:
        yield Fix(Label.TO_DO, f"Raise maxReplicas to {listed(maxima, len(maxima))}.", (Concern.REPLICA_CAP,))


def describe_raises(raises: Sequence[Relief], details: Option) -> str:
    """Word *raises* as the object of "raise". Of many, all but the first are left to the option *details*."""
    if len(raises) > MAX_NAMED_RAISES:
        return Sentence(f"{raises[0].describe()}, and {len(raises) - 1} more settings that ", details, " lists")
    if all(relief.lever is Lever.REPLICAS for relief in raises):
        return f"the replicas {listed([f'of {relief.cause.subject} to {relief.amount}' for relief in raises])}"
    return listed([relief.describe() for relief in raises])
