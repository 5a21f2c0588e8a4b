"""The untried advice that ``headroom``, ``size`` and ``forecast`` share, and the keys that put it into their blocks."""

from collections.abc import Collection, Iterator, Sequence
from enum import StrEnum

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.capacity.load.load_result import PathOutage
from gxsim.analysis.edits.demand_growth import AddedDemand
from gxsim.analysis.edits.replica_growth import ReplicaCap, describe_raising_maximum
from gxsim.analysis.placement.admission_denials import describe_quota_fix
from gxsim.model.base.table import Table
from gxsim.util.sentences import gxsim_command
from gxsim.util.units import listed

MAX_CAPS = 3  # that one sentence spells out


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


def advise_on_pinned_outages(outages: Table | None) -> Iterator[Fix]:
    """Yield where to find the fixes for the *outages* that no node prevents."""
    if outages:
        names = listed(list(dict.fromkeys(outages.columns["workload"])), 2)
        text = f"Make {names} survive the failure; more nodes do not help. The command below tries fixes."
        yield Fix(Label.TO_DO, text, (Concern.PINNED_OUTAGE,), commands=(gxsim_command("survive"),))


def advise_on_stuck_pods(workloads: Collection[str]) -> Iterator[Fix]:
    """Yield where to find the fix for the Pending pods of *workloads*, which no new node would take."""
    if workloads:
        text = f"Remove what keeps {listed(sorted(workloads), 2)} off the nodes. The command below gives the fixes."
        yield Fix(Label.TO_DO, text, (Concern.STUCK_PODS,), commands=(gxsim_command("check"),))


def advise_on_path_outage(outages: Sequence[PathOutage]) -> Iterator[Fix]:
    """Yield where to find the fixes for the first of *outages*, which stop requests at any load."""
    for outage in outages[:1]:
        causes = listed([str(cause) for cause in outage.causes], 2) if outage.causes else "the entry point"
        kind = outage.failure.kind
        text = f"Make {causes} survive a {kind} failure; more capacity does not help. The command below tries fixes."
        command = gxsim_command("lose", outage.failure.key.target)
        yield Fix(Label.TO_DO, text, (Concern.PATH_OUTAGE,), commands=(command,))


def advise_on_exceeded_quotas(added: AddedDemand | None) -> Iterator[Fix]:
    """Yield the quota limits that an answer about growth assumes, with one fix per namespace."""
    quotas = added.quotas if added else {}
    for text in dict.fromkeys(describe_quota_fix(quota, limits, quotas) for quota, limits in quotas.items()):
        yield Fix(Label.TO_DO, f"{text}.", (Concern.EXCEEDED_QUOTA,))


def advise_on_caps(caps: Sequence[ReplicaCap]) -> Iterator[Fix]:
    """Yield the maxReplicas that a plan assumes. Beyond the first few, they share one fix."""
    for cap in caps[:MAX_CAPS]:
        yield Fix(Label.TO_DO, f"{describe_raising_maximum(cap.hpa)} to {cap.wanted}.", (Concern.REPLICA_CAP,))
    if others := [f"{cap.wanted} for {cap.workload}" for cap in caps[MAX_CAPS:]]:
        yield Fix(Label.TO_DO, f"Also raise the maximum to {listed(others, len(others))}.", (Concern.REPLICA_CAP,))
