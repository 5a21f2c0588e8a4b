"""Word the impacts of one event as risks, for ``lose``, ``drain`` and ``run``. Start with ``EventRisks``."""

from collections.abc import Callable, Iterator
from dataclasses import replace

from gxsim.analysis.failures.outage.impact import Impact, is_route
from gxsim.analysis.failures.outage.roles import affects_only_reads
from gxsim.analysis.failures.targets.event_risks import EventRecords
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.failures.targets.mechanisms import find_protected_workload
from gxsim.analysis.failures.targets.risk_records import RiskRecord
from gxsim.report.common.risk import Risk
from gxsim.report.failures.cause_risks import describe_target, with_status
from gxsim.report.failures.impact_rows import ImpactRow
from gxsim.report.failures.impacts import full_title
from gxsim.report.failures.risks import describe_record, name_subject
from gxsim.report.text.formatting import listed, plural

MAX_SETTLED_NAMES = 3


class EventRisks:
    """Words the *records* of one event. *describe_impact* words a single impact."""

    def __init__(self, records: EventRecords, describe_impact: Callable[[Impact], ImpactRow]):
        self._records, self._describe_impact, self._judge = records, describe_impact, records.assessment.judge
        self._risks: dict[str, Risk] = {}

    @property
    def all(self) -> list[Risk]:
        """The risks without their fixes, most important first."""
        return list(map(self.describe, self._records.all))

    @property
    def open(self) -> list[Risk]:
        """The risks that need a fix."""
        return list(map(self.describe, self._records.open))

    def describe_settled(self) -> Iterator[str]:
        """Yield a sentence on each kind of risk that needs no fix."""
        records = self._records
        if names := [risk.impacts[0].object.name for risk in records.all if records.is_spare(risk)]:
            subject = plural(len(names), "", "Each of ") + listed(names, MAX_SETTLED_NAMES)
            yield f"{subject} stops, but other members of its group take over."
        groups = {"Only background work pauses": records.pauses}
        for status, title in (
            (Status.MET, "Within the recovery target"),
            (Status.ACCEPTED, "Accepted by an exception"),
        ):
            groups[title] = [risk for risk in records.all if risk.stake.status is status and not records.is_spare(risk)]
        for title, group in groups.items():
            if names := list(
                dict.fromkeys(f"{risk.short_name} ({risk.outcome})" for risk in map(self.describe, group))
            ):
                yield f"{title}: {listed(names, MAX_SETTLED_NAMES)}."

    def describe(self, record: RiskRecord) -> Risk:
        """Word one of the records."""
        if record.key not in self._risks:
            self._risks[record.key] = self._build(record)
        return self._risks[record.key]

    def _build(self, record: RiskRecord) -> Risk:
        row, cause = self._describe_impact(record.impacts[0]), record.cause
        risk = describe_record(
            self._judge, record, harm=row.effect, downtimes_s=row.downtimes_s, mechanism=row.mechanism
        )
        risk = replace(risk, trigger=" ".join(filter(None, [row.remark, _describe_target(record)])))
        if protected := find_protected_workload(self._judge, row.mechanism):
            application, name = self._judge.applications.of(protected), name_subject(self._judge, protected)
            risk = replace(risk, subject=protected, application=application, name=name)
        elif is_route(row.impact) or affects_only_reads(row.impact):
            risk = replace(risk, name=full_title(row.impact))
        return with_status(self._judge, risk, cause) if cause and not cause.worst.is_settled else risk


def _describe_target(record: RiskRecord) -> str:
    worst = record.worst
    if worst is None or not worst.fails:
        return ""
    is_own = any(
        (impact.object, impact.effect) == (worst.impact.object, worst.impact.effect) for impact in record.impacts
    )
    return f"({describe_target(worst, is_own=is_own)})"
