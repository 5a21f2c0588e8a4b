"""``lose`` for a snapshot without Node objects: what goes down at once, judged from each pod's ``nodeName``.

No controller reacts, because recovery depends on the capacity, labels and taints of the nodes.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from msgspec import structs

from gxsim.analysis.base.arguments import check_namespace
from gxsim.analysis.base.fix_table import FixRow
from gxsim.analysis.base.gate import fails_gate
from gxsim.analysis.base.result import CommandResult, tables_by_name
from gxsim.analysis.base.runs.failures import BEGIN_S
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.find_impacts import find_impacts, outage_impacts
from gxsim.analysis.failures.outage.immediate_failure import record_immediate_failure
from gxsim.analysis.failures.outage.impact import Impact, ImpactSummaryRow, impacts_table
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.root_causes import RootCause, root_causes_table
from gxsim.analysis.fixes.advice.lazy_fixes import LazyFixes
from gxsim.analysis.fixes.advice.needs import with_needs
from gxsim.analysis.inputs.input_summary import InputSummary, summarise_input
from gxsim.analysis.inputs.missing_kinds import add_missing_kind_notes
from gxsim.commands.failures.lose.result import SERVICES_AFTER_LOSS
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.scenario.targets import ObjectTarget, find_target
from gxsim.model.base.table import AnyTable, Row, Table
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage, OutageKind, find_outages
from gxsim.simulation.results.health import FAILING, FailingRow, outage_table
from gxsim.simulation.results.scope import is_in_scope
from gxsim.simulation.results.services import service_table


class ImmediateServiceRow(Row, frozen=True):
    """A row of ``SERVICES_AFTER_LOSS``, which declares the columns. The cells that depend on recovery are None."""

    service: str
    answering_at_start: int
    fewest_answering: int
    none_from_s: float | None
    none_s: float | None  # 0 if the Service stays up
    why: str
    degraded_s: None = None
    none_to_s: None = None
    believed_none_s: None = None
    believed_none_from_s: None = None
    believed_none_to_s: None = None
    undetected_s: None = None
    misdirected_percent: None = None
    failing_s: None = None
    availability_percent: None = None
    scaled_to_zero_s: None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class ImmediateImpact(CommandResult):
    """What goes down when *targets* fail. In the tables, values that depend on recovery are None."""

    targets: tuple[ObjectTarget, ...]
    impacts: tuple[Impact, ...]
    services: Table[ImmediateServiceRow]
    failing_objects: Table[FailingRow]
    impact_rows: Table[ImpactSummaryRow]
    beginning: InputSummary
    assessment: Assessment | None = field(default=None, repr=False, compare=False)
    judged: Assessment | None = field(default=None, repr=False, compare=False)  # also without a suite
    lazy_fixes: LazyFixes = field(default_factory=LazyFixes, repr=False, compare=False)

    @property
    def fixes(self) -> Table[FixRow]:
        """The advice, which cannot be tried without Nodes."""
        return with_needs(self.lazy_fixes.table, self.beginning, self.assessment, lacks_nodes=True)

    @property
    def root_causes(self) -> tuple[RootCause, ...]:
        """The causes of ``impacts``, each with what it takes down, worst first."""
        return self.judged.root_causes if self.judged else ()

    @property
    def tables(self) -> Mapping[str, AnyTable]:
        """The tables by name."""
        return {
            **super(ImmediateImpact, self).tables,
            **tables_by_name(root_causes_table(self.root_causes), self.fixes),
        }

    @property
    def is_outage(self) -> bool:
        return any(impact.is_down for impact in self.impacts)

    @property
    def harm(self) -> Verdict:
        """OUTAGE or UNKNOWN. It is never OK, because replacement pods may stay Pending or preempt other pods."""
        if self.assessment:
            return max(self.assessment.verdict, Verdict.UNKNOWN)
        return Verdict.OUTAGE if any(impact.is_felt for impact in self.impacts) else Verdict.UNKNOWN

    def fails_on(self, fail_on: str | None = None) -> bool:
        """Return True if ``gxsim lose`` exits with 1 under this ``--fail-on``. Raises ScenarioError if invalid."""
        is_outage = self.is_outage and (self.assessment is None or self.assessment.has_outage)
        misses_target = self.assessment is not None and self.assessment.fails
        return fails_gate(self.verdict, fail_on, misses_target=misses_target, fails_by_default=is_outage)


def find_immediate_impact(case: Case, names: Sequence[str], namespace: str = "") -> ImmediateImpact:
    """Find what goes down when the nodes, workloads or Services in *names* fail. Raises ScenarioError."""
    check_namespace(case, namespace)
    if not names:
        raise ScenarioError("lose", "name a node, a workload or a Service")
    start = SimulationStart(case)
    targets = tuple(_find_target(start, name, namespace) for name in dict.fromkeys(names))
    health = record_immediate_failure(start, targets)
    everywhere = find_outages(health, from_s=BEGIN_S, include_at_risk=True)
    observed = (replace(impact, downtime_s=None, outage=None) for impact in outage_impacts(everywhere, health))
    impacts = find_impacts(observed, ImpactClassifier(case, start.state), namespace)
    outages = [
        outage
        for outage in everywhere
        if outage.kind is OutageKind.CONTROL_PLANE
        or is_in_scope(namespace, outage.vertex.kind, outage.name, case.model)
    ]
    return ImmediateImpact(
        targets=targets,
        impacts=impacts,
        impact_rows=impacts_table(impacts),
        services=_services_table(health, namespace),
        failing_objects=_failing_table(health, outages),
        beginning=_summarise_without_scheduling(start),
    )


def _summarise_without_scheduling(start: SimulationStart) -> InputSummary:
    """Summarise the input without scheduling problems, which would describe the placeholder nodes."""
    summary = add_missing_kind_notes(summarise_input(start.case, start.state), start.state, interrupts=True)
    notes = tuple(note for note in summary.notes if {"PersistentVolume", "StorageClass"}.isdisjoint(note.missing))
    return replace(summary, notes=notes)


def _find_target(start: SimulationStart, name: str, namespace: str) -> ObjectTarget:
    if name.lower().startswith(("zone/", "region/")) and name.partition("/")[0] not in start.state.cluster.namespaces:
        raise ScenarioError(name, "the snapshot has no Nodes, so zones and regions are unknown; name the nodes instead")
    with start.case.located():
        return find_target(start.state, name, namespace, domains=start.case.model.failure_domains)


def _services_table(health: Health, namespace: str) -> Table[ImmediateServiceRow]:
    """Build the table ``services``, leaving the columns that depend on recovery empty."""
    series = [service for service in health.services if is_in_namespace(service.name, namespace)]
    return SERVICES_AFTER_LOSS.with_row_type(ImmediateServiceRow).build(
        ImmediateServiceRow(
            service=row.service,
            answering_at_start=row.answering_at_start,
            fewest_answering=row.fewest_answering,
            none_from_s=row.none_from_s,
            none_s=None if row.none_s else 0.0,
            why="recovery is unknown" if row.none_s else "",
        )
        for row in service_table(series, health.timeline.horizon_s).records()
    )


def _failing_table(health: Health, outages: Sequence[Outage]) -> Table[FailingRow]:
    """Build the table ``failing`` without durations, which depend on recovery."""
    rows = outage_table(health, outages, BEGIN_S).records()
    return FAILING.build(structs.replace(row, failing_s=None, may_fail_s=None) for row in rows)
