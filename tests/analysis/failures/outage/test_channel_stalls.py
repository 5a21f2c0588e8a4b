"""``lose``, ``run`` and ``ledger`` agree on how long a Fabric channel stalls."""

import pytest

import gxsim
from gxsim.analysis.failures.targets.judge import Status
from gxsim.fabric.backlog import STALLED
from tests.support.cases.fabric_network import fault, network

pytestmark = pytest.mark.slow


def find_channel(result):
    (impact,) = (impact for impact in result.impacts if impact.object.kind == "Channel")
    return impact


@pytest.mark.parametrize("node", ["orderer0", "chaincode0"])
def test_the_evaluator_encloses_the_stall_that_run_and_ledger_report(node):
    result = gxsim.ledger(network([fault("vanish", node)], victim="replica")).result
    stall_s = result.ledgers[0].longest_pause(STALLED).duration_s
    assert find_channel(result).downtime_s == stall_s
    low_s, high_s = find_channel(gxsim.lose(network(victim="replica"), f"node/{node}", advise=False)).downtime_range_s
    assert low_s < stall_s <= high_s < stall_s + 10


@pytest.mark.parametrize(("limit", "status"), [("1m", Status.VIOLATED), ("2m", Status.MET)])
def test_a_target_counts_the_worst_pick(limit, status):
    result = gxsim.lose(network(), "node/orderer1", max_downtime=limit, advise=False)
    assert [item.status for item in result.assessment.judgements if item.impact.object.kind == "Channel"] == [status]
