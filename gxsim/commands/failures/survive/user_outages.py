"""Rank the failures of ``survive`` by what they do to users and their data."""

from typing import NamedTuple

from gxsim.analysis.failures.outage.user_harms import HarmKind, UserHarm, find_user_harms
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.root_causes import JudgedFailure


class UserOutage(NamedTuple):
    """The *harms* of one *failure* that the suite neither allows nor accepts, worst first."""

    failure: JudgedFailure
    harms: list[UserHarm]

    @property
    def loses_data(self) -> bool:
        return self.harms[0].kind is HarmKind.DATA

    @property
    def is_disk_loss(self) -> bool:
        """True if the failure is the loss of a node's disk, which targets on lost writes ask about."""
        return all(judgement.impact.recovery for judgement in self.failure.judgements)


def find_user_outages(assessment: Assessment) -> list[UserOutage]:
    """Return the failures that decide the verdict and harm users or data, worst first."""
    outages = []
    for failure in assessment.failures:
        impacts = (item.impact for item in failure.judgements if assessment.counts(item) and not item.is_settled)
        if harms := find_user_harms(impacts, assessment.judge.classifier.model):
            outages.append(UserOutage(failure, harms))
    return sorted(outages, key=lambda outage: [harm.rank for harm in outage.harms], reverse=True)
