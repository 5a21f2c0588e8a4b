"""Word the fixes and decisions that are not simulated."""

from gxsim.analysis.remediation.proposal import Proposal
from gxsim.report.common.answer import Fix


def proposal_fix(proposal: Proposal) -> Fix:
    redundancy = proposal.details.get("redundancy")
    brief = f"Decide on {proposal.name}: {redundancy}." if redundancy else ""
    return Fix(f"{proposal}.", is_decision=proposal.is_decision, brief=brief)
