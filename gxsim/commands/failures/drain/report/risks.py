"""The risks of a drain or an upgrade."""

from collections.abc import Iterator, Sequence

from gxsim.analysis.drain.fixes import DrainRecords
from gxsim.analysis.targets.assessment import Assessment
from gxsim.commands.failures.drain.report.drain_outages import DrainWording, Plan
from gxsim.report.common.risk import Risk
from gxsim.report.failures.event_risks import EventRisks
from gxsim.report.text.formatting import listed


class DrainRisks(EventRisks):
    """The risks of *plan*, whose impacts are *judged*. ``all`` includes those that a recovery target allows."""

    def __init__(self, plan: Plan, judged: Assessment):
        self.wording = DrainWording(plan, judged.judge)
        super().__init__(DrainRecords(plan, judged), self.wording.describe)


def describe_safeguards(plan: Plan, risks: Sequence[Risk]) -> Iterator[str]:
    """Yield a warning if *plan* is blocked, and unblocking it sets off lost data or a lasting outage in production."""
    lasting = (risk for risk in risks if risk.stake.loses_data or risk.stake.is_permanent)
    names = list(dict.fromkeys(risk.short_name for risk in lasting if not risk.stake.is_minor))
    if names and plan.is_blocked:
        yield f"Unblocking the drain does not make it safe, so fix {listed(names, 3)} first."
