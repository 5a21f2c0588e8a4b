"""Leader elections and the ledger follow the Timeline and conserve writes, also when two nodes fail."""

import numpy as np
import pytest

from gxsim.analysis.questions.scenario.result import Result
from gxsim.fabric.backlog import STALLED
from tests.support.loading import scenario_result

REPAIR_S = 6 * 3600.0
LOST_S = 14 * 3600.0


@pytest.fixture(scope="module")
def two_lost() -> Result:
    return scenario_result("gx/nodes-loss-srv1089618-srv1092158")


@pytest.fixture(scope="module")
def one_lost() -> Result:
    return scenario_result("gx/node-loss")


@pytest.mark.slow
def test_nobody_leads_while_the_majority_is_away(two_lost: Result) -> None:
    for one in two_lost.tables["write_gaps"].rows():
        assert one["from_s"] == LOST_S
        assert REPAIR_S < one["gap_s"] < REPAIR_S + 30.0


@pytest.mark.slow
def test_the_ledger_stands_still_and_nothing_piles_up_in_an_outbox_that_is_gone(two_lost: Result) -> None:
    (mainnet,) = two_lost.ledgers
    assert mainnet.longest_pause(STALLED).duration_s == pytest.approx(REPAIR_S, abs=120.0)
    assert mainnet.created[(mainnet.time_s > LOST_S) & (mainnet.time_s <= LOST_S + REPAIR_S)].sum() == 0
    assert mainnet.outbox[mainnet.time_s <= LOST_S + REPAIR_S].max() < 100
    caught_up_s = mainnet.longest_pause(STALLED).caught_up_s
    assert caught_up_s is not None
    assert LOST_S + REPAIR_S < caught_up_s < two_lost.timeline.horizon_s


@pytest.mark.slow
def test_nothing_is_lost_on_the_way_through_the_ledger(two_lost: Result) -> None:
    (mainnet,) = two_lost.ledgers
    assert mainnet.created.sum() == mainnet.committed.sum() + mainnet.uncommitted[-1]
    assert mainnet.projected.sum() <= mainnet.committed.sum()
    assert (np.diff(mainnet.height) >= 0).all()


@pytest.mark.slow
def test_one_lost_node_costs_at_most_an_election(one_lost: Result) -> None:
    gaps = [one["gap_s"] for one in one_lost.tables["write_gaps"].rows() if one["group"] in ("orderers", "etcd")]
    assert all(gap_s < 30.0 for gap_s in gaps)
    assert one_lost.ledgers == (), "the scenario does not ask for the ledger"


@pytest.mark.slow
def test_every_subset_of_the_documented_orderers_is_listed(one_lost: Result) -> None:
    rows = [one for one in one_lost.tables["quorum_subsets"].rows() if one["group"] == "orderers"]
    members = [one for one in rows if one["losing"] == "members"]
    nodes = {one["lost"]: one["quorum"] for one in rows if one["losing"] == "nodes"}
    assert len(members) == 2**5
    assert sum(one["quorum"] for one in members) == 1 + 5 + 10, "any two of five may be lost"
    assert [lost for lost, kept in nodes.items() if kept and lost] == ["srv1089618", "srv1089624", "srv1092158"]
