"""The advice of ``gxsim alerts``. The subject of each fix is the name of an ``AlertConcern``."""

from collections.abc import Iterator

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.failures.alerts.result import AlertConcern, Alerting, judge_failure
from gxsim.util.units import listed

ACTIONS = {
    AlertConcern.STALE_DATA: "Alert on the lag of the data, and route that alert to a receiver.",
    AlertConcern.DENIED_CONNECTIONS: "Allow the denied connections in your NetworkPolicies.",
    AlertConcern.FALSE_ALARMS: "Change the expression or threshold, so that the alert fires only in a failure.",
}


def find_fixes(result: Alerting) -> Iterator[Fix]:
    """Yield what to do about each concern. While Prometheus is down, missed failures need nothing else."""
    if result.absent:
        yield _to_do("Get Prometheus running before you rely on any alert.", AlertConcern.ABSENT_PROMETHEUS)
    if broken := list(dict.fromkeys(rule.alert for rule in result.broken_rules)):
        yield _to_do(f"Correct {listed(broken, 3)}.", AlertConcern.BROKEN_RULES)
    for concern, action in ACTIONS.items():
        if result.concerns[concern] > Verdict.OK:
            yield _to_do(action, concern)
    if not result.absent:
        yield from _advise_on_coverage(result)


def _advise_on_coverage(result: Alerting) -> Iterator[Fix]:
    """Yield what to do about the worst of the failures that notify no one."""
    worst = result.concerns[AlertConcern.COVERAGE]
    failures = (failure for failure in result.alert_failures.records() if failure.notified_after_s is None)
    missed = [failure for failure in failures if judge_failure(failure) is worst]
    if missed and worst is Verdict.UNKNOWN:
        action = "Cause this failure in a test cluster, and see who is notified. The input cannot settle that."
        yield _to_do(action, AlertConcern.COVERAGE)
        return
    if any(not failure.alerts for failure in missed):
        action = "Alert on Services without ready endpoints, and monitor Prometheus from outside the cluster."
        if worst < Verdict.AT_RISK:
            action = "Add an alert for this failure, unless it needs no response. It takes down no Service."
        yield _to_do(action, AlertConcern.COVERAGE)
    undelivered: dict[str, list[str]] = {}
    for failure in missed:
        if failure.alerts and failure.why_not:
            undelivered.setdefault(failure.why_not, []).extend(failure.alerts)
    for why_not, alerts in undelivered.items():
        names = listed(list(dict.fromkeys(alerts)), 2)
        yield _to_do(f"Repair the delivery of {names}: {why_not}.", AlertConcern.COVERAGE)


def _to_do(action: str, concern: AlertConcern) -> Fix:
    return Fix(Label.TO_DO, action, (concern.name,))
