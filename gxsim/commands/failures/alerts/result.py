"""The result of ``gxsim alerts``, and its verdict on each subject."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum, auto

from gxsim.analysis.base.fix_table import FixRow, tabulate_fixes
from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.analysis.questions.scenario.alert_runs import AbsentPrometheus
from gxsim.analysis.questions.scenario.expectations import ExpectationResult
from gxsim.loader.case import Case
from gxsim.model.base.table import Table
from gxsim.model.prometheus.alert_verdicts import WITHOUT_NEED
from gxsim.monitoring.diagnosis.alert_tables import AlertFailureRow, AlertRow, AlertRuleRow, ReceiverRow, SilentRuleRow
from gxsim.simulation.results.denied_connections import DeniedConnectionRow
from gxsim.simulation.results.lags import LagRow


class AlertConcern(Enum):
    """A subject on which ``alerts`` passes a verdict."""

    EXPECTATIONS = auto()
    ABSENT_PROMETHEUS = auto()
    COVERAGE = auto()  # whether each failure notifies someone
    STALE_DATA = auto()
    DENIED_CONNECTIONS = auto()
    FALSE_ALARMS = auto()
    BROKEN_RULES = auto()


def judge_failure(failure: AlertFailureRow) -> Verdict:
    """Rate how well a failure is reported. A missed outage is worse than a missed failure that users do not see."""
    if failure.notified_after_s is not None:
        is_too_late = failure.to_s is not None and failure.from_s + failure.notified_after_s >= failure.to_s
        return Verdict.WARNING if is_too_late else Verdict.OK
    if failure.is_unknown or failure.possible_alerts:
        return Verdict.UNKNOWN
    return Verdict.AT_RISK if failure.services else Verdict.WARNING


@dataclass(frozen=True, slots=True, kw_only=True)
class Alerting(CommandResult):
    """The result of ``alerts``, for a Scenario or for the standard failures.

    ``verdicts`` covers the Scenario's ``fires`` and ``notified`` expectations. ``kinds`` maps the name of each standard
    failure to its kind. ``refused_connections`` lists the scrapes and notifications that NetworkPolicies deny, and is
    None without policies. ``lags`` covers the probes that allow a maximum age, and is None without any. ``absent``
    lists the Prometheus servers that are down even without a fault.
    """

    alerts: Table[AlertRow]
    alert_failures: Table[AlertFailureRow]
    silent_rules: Table[SilentRuleRow]
    alert_rules: Table[AlertRuleRow]
    receivers: Table[ReceiverRow]
    beginning: InputSummary
    case: Case = field(repr=False)
    horizon_s: float
    refused_connections: Table[DeniedConnectionRow] | None = None
    lags: Table[LagRow] | None = None
    fixes: Table[FixRow] = field(default_factory=lambda: tabulate_fixes(()))
    verdicts: tuple[ExpectationResult, ...] = ()
    kinds: Mapping[str, str] = field(default_factory=dict, repr=False)
    absent: tuple[AbsentPrometheus, ...] = ()

    @property
    def passed(self) -> bool:
        """True if every expectation holds."""
        return all(verdict.holds for verdict in self.verdicts)

    @property
    def harm(self) -> Verdict:
        """The worst verdict of ``concerns``."""
        return max(self.concerns.values())

    @property
    def concerns(self) -> dict[AlertConcern, Verdict]:
        """The verdict on each subject."""
        denials, rules = self.refused_connections, self.alert_rules.records()
        is_denied = denials is not None and any(denial.is_certain for denial in denials.records())
        return {
            AlertConcern.EXPECTATIONS: derive_verdict(is_blocked=not self.passed),
            AlertConcern.ABSENT_PROMETHEUS: Verdict.OUTAGE if self.absent else Verdict.OK,
            AlertConcern.COVERAGE: max(map(judge_failure, self.alert_failures.records()), default=Verdict.OK),
            AlertConcern.STALE_DATA: self._judge_stale_data(),
            AlertConcern.DENIED_CONNECTIONS: derive_verdict(has_warnings=is_denied),
            AlertConcern.FALSE_ALARMS: derive_verdict(has_warnings=any(rule.verdict == WITHOUT_NEED for rule in rules)),
            AlertConcern.BROKEN_RULES: derive_verdict(has_warnings=any(rule.problem for rule in rules)),
        }

    @property
    def relevant_alerts(self) -> list[AlertRow]:
        """The rows of ``alerts`` that belong to a failure, or all of them if nothing fails."""
        return [alert for alert in self.alerts.records() if alert.failure or not len(self.alert_failures)]

    @property
    def broken_rules(self) -> list[AlertRuleRow]:
        """The rules that have a mistake, starting with those that catch the most extra failures once corrected."""
        broken = (rule for rule in self.alert_rules.records() if rule.problem)
        return sorted(broken, key=lambda rule: rule.failures - (rule.corrected_failures or 0))

    def _judge_stale_data(self) -> Verdict:
        alerts = self.relevant_alerts
        if self.lags is None or any(alert.notified_after_s is not None for alert in alerts):
            return Verdict.OK
        return Verdict.UNKNOWN if any(alert.notifications is None for alert in alerts) else Verdict.AT_RISK
