"""When one proposal makes another needless."""

from dataclasses import replace

import pytest

from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.scheduling import STAYS_ATTACHED

NODE = Proposal(Remedy.VOLUME_NODE, "shop/wiki", like="a1")
MIGRATION = Proposal(Remedy.DECISION, "shop/wiki", then=(NODE,), remains=STAYS_ATTACHED)


@pytest.mark.parametrize(
    ("other", "is_covered"),
    [
        (NODE, True),
        (replace(NODE, remains=STAYS_ATTACHED), True),
        (replace(NODE, remains="More may be needed"), False),
        (replace(NODE, times=2), False),
        (replace(NODE, like="b1"), False),
        (replace(NODE, then=(Proposal(Remedy.REPLICA, "shop/web"),)), False),
    ],
)
def test_a_proposal_covers_its_own_nodes_unless_the_other_has_more_to_say(other, is_covered):
    assert MIGRATION.covers(other) == is_covered
