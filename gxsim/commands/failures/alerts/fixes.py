"""The advice of ``gxsim alerts``. The subject of each fix is the name of an ``AlertConcern``."""

from collections.abc import Iterator

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.failures.alerts.result import AlertConcern, Alerting, judge_failure
from gxsim.util.units import listed


def find_fixes(result: Alerting) -> Iterator[Fix]:
    """Yield what to do about a Prometheus that is down, or else about broken rules and missed outages."""
    if result.absent:
        yield _to_do("Get Prometheus running before you rely on any alert.", AlertConcern.ABSENT_PROMETHEUS)
        return
    if broken := list(dict.fromkeys(rule["alert"] for rule in result.broken_rules)):
        yield _to_do(f"Correct {listed(broken, 3)}.", AlertConcern.BROKEN_RULES)
    missed = [failure for failure in result.alert_failures.rows() if judge_failure(failure) is Verdict.AT_RISK]
    if any(not failure["alerts"] for failure in missed):
        action = "Alert on Services without ready endpoints, and monitor Prometheus from outside the cluster."
        yield _to_do(action, AlertConcern.COVERAGE)
    undelivered: dict[str, list[str]] = {}
    for failure in missed:
        if failure["alerts"] and failure["why_not"]:
            undelivered.setdefault(failure["why_not"], []).extend(failure["alerts"])
    for why_not, alerts in undelivered.items():
        names = listed(list(dict.fromkeys(alerts)), 2)
        yield _to_do(f"Repair the delivery of {names}: {why_not}.", AlertConcern.COVERAGE)


def _to_do(action: str, concern: AlertConcern) -> Fix:
    return Fix(Label.TO_DO, action, (concern.name,))
