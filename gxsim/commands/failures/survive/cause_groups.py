"""Group the open root causes by their remedy. Each group is one row of the table ``cause_groups``."""

import math
from collections.abc import Hashable, Iterable
from typing import Annotated, NamedTuple

from gxsim.analysis.remediation.chooser import Choice, RemedyChooser, list_reason_codes
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.analysis.targets.assessment import Assessment
from gxsim.analysis.targets.judge import Status
from gxsim.analysis.targets.root_causes import ROOT_CAUSES, RootCause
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


class CauseGroup(NamedTuple):
    """The *causes* that share a remedy, worst first, and the *choices* for each of them.

    They also share their status, harm and kind of failure.
    """

    causes: tuple[RootCause, ...]
    choices: tuple[Choice, ...]

    @property
    def mitigations(self) -> tuple[Remedy, ...]:
        return tuple(choice.kind for choice in self.choices)

    @property
    def is_mixed(self) -> bool:
        """True if the causes need different variants of the remedy."""
        return len(set(self.mitigations)) > 1

    @property
    def mitigation(self) -> Remedy:
        return self.mitigations[0].family if self.is_mixed else self.mitigations[0]

    @property
    def first(self) -> RootCause:
        return self.causes[0]

    @property
    def status(self) -> Status:
        return self.first.status

    @property
    def is_estimated(self) -> bool:
        return any(cause.lead.impact.is_estimated for cause in self.causes)

    @property
    def downtimes_s(self) -> list[float]:
        """The known downtimes of the causes. Either all of them are inf, or none is."""
        return [cause.lead.downtime_s for cause in self.causes if cause.lead.downtime_s is not None]


def group_causes(assessment: Assessment) -> list[CauseGroup]:
    """Group the open causes of *assessment*, worst first. Those without a known remedy must share their reason."""
    chooser = RemedyChooser(assessment.judge)
    groups: dict[Hashable, list[tuple[RootCause, Choice]]] = {}
    for cause in assessment.open_causes:
        choice, impact = chooser.choose(cause), cause.lead.impact
        reason = (impact.effect, *list_reason_codes(impact.reason)) if choice.kind is Remedy.UNKNOWN else ()
        likeness = (cause.status, cause.harm, cause.failure, cause.lead.downtime_s == math.inf, reason)
        groups.setdefault((choice.kind.family, likeness), []).append((cause, choice))
    return [CauseGroup(*zip(*members, strict=True)) for members in groups.values()]


def cause_groups_table(groups: Iterable[CauseGroup]) -> Table[CauseGroupRow]:
    """Build the table ``cause_groups``."""
    return CAUSE_GROUPS.build(map(_build_row, groups))


def _build_row(group: CauseGroup) -> CauseGroupRow:
    longest_s = max(group.downtimes_s, default=None)
    return CauseGroupRow(
        mitigation=group.mitigation.label,
        objects=tuple(str(cause.object) for cause in group.causes),
        mitigations=tuple(kind.label for kind in group.mitigations),
        harm=str(group.first.harm),
        failure=str(group.first.failure or ""),
        downtime_s=longest_s,
        permanent=longest_s == math.inf,
        status=group.status,
        estimated=group.is_estimated,
    )
