"""Word what a store loses with a disk, and how it recovers."""

import math
from collections.abc import Iterator, Sequence

from gxsim.analysis.failures.outage.effects import StoreLoss
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.model.k8s.names import name_in
from gxsim.report.common.answer import Detail
from gxsim.report.text.formatting import duration, listed, plural
from gxsim.simulation.reasons import brief_text
from gxsim.simulation.storage.rpo_rto import Copy
from gxsim.simulation.storage.surviving_copies import Recovery


def loses_recent_writes(recovery: Recovery) -> bool:
    """Return True if a declared copy survives that lacks the latest writes."""
    return recovery.copy is not Copy.INFERRED_REPLICA and recovery.lost_s not in (None, 0, math.inf)


def describe_loss(recovery: Recovery) -> str:
    """Say what a store loses at worst, such as ``5s of writes``."""
    if loses_recent_writes(recovery):
        return f"{duration(recovery.lost_s)} of writes"
    return {Copy.NONE: "all data", Copy.UNDECLARED: "local data"}.get(recovery.copy, "one copy")


def describe_workload_loss(recovery: Recovery) -> str:
    """Like ``describe_loss``, for a sentence that names the workload, of which only one pod may lose its data."""
    return f"{describe_loss(recovery)} of a pod" if recovery.separate_pod else describe_loss(recovery)


def describe_copy(impact: Impact) -> str:
    """Say which copy survives, and how long the recovery from it takes at worst."""
    recovery, reason = impact.payload_as(StoreLoss).recovery, brief_text(impact.reason)
    if recovery.restore_s in (None, math.inf):
        return reason
    return f"{reason}; {'rebuild' if recovery.is_automatic else 'restore'} takes {duration(recovery.restore_s)}"


def disk_loss_facts(impacts: Sequence[Impact], condition: str) -> Iterator[str]:
    """Yield a sentence on the first of *impacts* and those that lose as much, if the disks in *condition* are lost."""
    if not impacts:
        return
    loss = describe_loss(impacts[0].payload_as(StoreLoss).recovery)
    alike = [impact for impact in impacts if describe_loss(impact.payload_as(StoreLoss).recovery) == loss]
    names = list(dict.fromkeys(name_in(name_holder(impact)) for impact in alike))
    causes = {describe_copy(impact) for impact in alike}
    if len(causes) > 1 and impacts[0].payload_as(StoreLoss).recovery.copy is Copy.NONE:
        causes = {"it is not replicated or backed up to another node"}
    cause = f" ({causes.pop()})" if len(causes) == 1 else ""
    fact = f"{condition}, {listed(names, 3)} {plural(len(names), 'loses', 'lose')} {loss}{cause}."
    recovery = impacts[0].payload_as(StoreLoss).recovery
    is_lost = recovery.copy in (Copy.NONE, Copy.UNDECLARED) or loses_recent_writes(recovery)
    yield fact if is_lost else Detail(fact)


def name_holder(impact: Impact) -> str:
    """Return the key of what loses data: the object, or its pod if the other replicas keep data of their own."""
    if impact.recovery and impact.recovery.separate_pod:
        return f"{impact.object.namespace}/{impact.recovery.separate_pod}"
    return impact.name
