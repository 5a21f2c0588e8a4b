"""Group the open root causes by their remedy. Each group is one row of the table ``cause_groups``."""

import math
from collections.abc import Hashable, Sequence
from typing import Annotated

from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.failures.targets.root_causes import ROOT_CAUSES, RootCause
from gxsim.analysis.fixes.remediation.chooser import RemedyChooser, list_reason_codes
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.model.base.table import Row, Table, TableSchema


class CauseGroupRow(Row, frozen=True):
    """The root causes that need a fix or a decision, worst first. Those that share a remedy are one row."""

    mitigation: Annotated[str, "The kind of remedy, such as failover, off_disk_backup or dns_health_checks"]
    objects: Annotated[tuple, "The objects in which the harm begins, as in root_causes"]
    mitigations: Annotated[tuple, "The remedy for each object; they differ only under workload_edit and capacity"]
    harm: Annotated[str, ROOT_CAUSES["harm"].meaning]
    failure: Annotated[str, ROOT_CAUSES["failure"].meaning]
    downtime_s: Annotated[float | None, "The longest that any of them is affected; inf if permanent; empty if unknown"]
    permanent: Annotated[bool, ROOT_CAUSES["permanent"].meaning]
    status: Annotated[Status, "violated, undecided or untargeted"]
    estimated: Annotated[bool, "Whether the downtime of any of them is estimated, as in root_causes"]


CAUSE_GROUPS = TableSchema.of(CauseGroupRow, "cause_groups", given_by=("gxsim survive",))


def cause_groups_table(assessment: Assessment) -> Table[CauseGroupRow]:
    """Group the open causes of *assessment*, worst first. Those without a known remedy must share their reason."""
    chooser = RemedyChooser(assessment.judge)
    groups: dict[Hashable, list[tuple[RootCause, Remedy]]] = {}
    for cause in assessment.open_causes:
        remedy, impact = chooser.choose(cause).kind, cause.lead.impact
        reason = (impact.effect, *list_reason_codes(impact.reason)) if remedy is Remedy.UNKNOWN else ()
        likeness = (cause.status, cause.harm, cause.failure, cause.lead.downtime_s == math.inf, reason)
        groups.setdefault((remedy.family, likeness), []).append((cause, remedy))
    return CAUSE_GROUPS.build(_build_row(*zip(*members, strict=True)) for members in groups.values())


def _build_row(causes: Sequence[RootCause], remedies: Sequence[Remedy]) -> CauseGroupRow:
    """Build the row of *causes* that share their status, harm, kind of failure and family of *remedies*."""
    first, remedy = causes[0], remedies[0].family if len(set(remedies)) > 1 else remedies[0]
    longest_s = max((cause.lead.downtime_s for cause in causes if cause.lead.downtime_s is not None), default=None)
    return CauseGroupRow(
        mitigation=remedy.label,
        objects=tuple(str(cause.object) for cause in causes),
        mitigations=tuple(kind.label for kind in remedies),
        harm=str(first.harm),
        failure=str(first.failure or ""),
        downtime_s=longest_s,
        permanent=longest_s == math.inf,
        status=first.status,
        estimated=any(cause.lead.impact.is_estimated for cause in causes),
    )
