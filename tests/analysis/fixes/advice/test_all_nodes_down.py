"""No placement is advised for a failure of every node."""

import pytest

import gxsim
from gxsim.analysis.fixes.advice.adviser import Adviser
from gxsim.analysis.fixes.remediation.remedy import Remedy
from tests.support.cases.connection_errors import NODES, as_input, tier


@pytest.mark.parametrize("fails_all", [True, False])
def test_spreading_is_advised_only_if_a_node_is_left(fails_all):
    names = [node["metadata"]["name"] for node in NODES] if fails_all else ["a"]
    result = gxsim.lose(as_input([*NODES, *tier("web", "aa")]), names, duration_s=600, advise=False)
    impact = next(impact for impact in result.impacts if impact.name == "shop/web")
    proposal = Adviser(result.judged.judge, event=result.unavailability).propose(impact)[0]
    assert (Remedy.SPREAD in [fix.kind for fix in proposal.fixes]) != fails_all
