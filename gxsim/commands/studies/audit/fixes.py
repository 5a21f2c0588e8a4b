"""The advice of ``gxsim audit``, and the order of its claims."""

import os
from collections.abc import Iterator

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.commands.studies.audit.judging import CONTRADICTED, HOLDS, VERDICTS
from gxsim.commands.studies.audit.tables import ClaimRow
from gxsim.model.base.table import Table


def find_fixes(claims: Table[ClaimRow]) -> Iterator[Fix]:
    """Yield a fix for each of the *claims* that does not hold, worst first."""
    for claim in sort_claims(claims):
        name, verdict = claim.id, find_worst_verdict(claim)
        if verdict == CONTRADICTED:
            place = f"{os.path.basename(claim.file)}:{claim.line}"
            yield Fix(Label.TO_DO, f"Correct {name} ({place}), or change the cluster to match.", (name,))
        elif verdict != HOLDS:
            yield Fix(Label.NEEDS, f"To verify {name}, determine {claim.depends_on}.", (name,))


def sort_claims(claims: Table[ClaimRow]) -> list[ClaimRow]:
    """Return the rows of *claims*, worst first."""
    return sorted(claims.records(), key=_rank)


def find_worst_verdict(claim: ClaimRow) -> str:
    """Return the model's verdict on the statement *claim*, unless the recorded cluster contradicts it.

    The exit code follows the same rule.
    """
    return CONTRADICTED if claim.record_verdict == CONTRADICTED else claim.verdict


def _rank(claim: ClaimRow) -> tuple[int, bool]:
    """Return a sort key that puts the worst verdicts first, led by statements that the recorded cluster contradicts."""
    return VERDICTS.index(find_worst_verdict(claim)), claim.record_verdict != CONTRADICTED
