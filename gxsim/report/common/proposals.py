"""Word the fixes and decisions that are not simulated."""

from gxsim.analysis.remediation.proposal import Proposal
from gxsim.report.common.answer import Fix


def proposal_fix(proposal: Proposal) -> Fix:
    return Fix(f"{proposal}.", is_decision=proposal.is_decision)
