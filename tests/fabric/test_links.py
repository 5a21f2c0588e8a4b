"""Each connection of a channel is cut in turn: the graph, the ledger and the reported cause agree on the outage."""

from pathlib import Path

import pytest

import gxsim
from tests.support.cases.dependencies import intervals, own
from tests.support.cases.ledger import channel, partition, policy
from tests.support.cases.web_app import saved

CUT_S, HORIZON_S = 120, 480
WAYS = ("partition", "policy", "applied policy")
OF_COMMITS = [
    ("submitter", "outbox"),
    ("submitter", "gateway"),
    ("gateway", "endorser"),
    ("endorser", "chaincode"),
    ("endorser", "couchdb"),
    ("gateway", "orderer"),
]
OF_EVENTS = [("projector", "gateway"), ("projector", "views")]


def cut(folder: Path, leg: tuple[str, str], way: str, **ledger: object):
    files = channel(folder, more=[policy(*leg)] if way == "policy" else [], **ledger)
    applies = {
        "kind": "Operation",
        "action": "apply",
        "parameters": {"file": str(saved(folder, "p.json", policy(*leg)))},
    }
    faults = [
        fault | {"at": f"{CUT_S}s"} for fault in {"partition": [partition(*leg)], WAYS[2]: [applies]}.get(way, [])
    ]
    spec = {"horizon": f"{HORIZON_S}s", "faults": faults, "dataPlane": ["ledger"]}
    return gxsim.run([*files, own(folder, "Scenario", "scenario.json", **spec)], advise=False)


def at_last(result, column: str) -> int:
    """How many commands were committed or projected in the last minutes."""
    return sum(row[column] for row in result.tables["ledger"].rows() if row["time_s"] > CUT_S + 120)


@pytest.mark.slow
@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("leg", [*OF_COMMITS, *OF_EVENTS], ids="-".join)
def test_a_leg_that_is_cut_carries_nothing_and_is_named(tmp_path: Path, leg: tuple[str, str], way: str) -> None:
    result, from_s = cut(tmp_path, leg, way), 0 if way == "policy" else CUT_S
    assert intervals(result, "trade", "Channel") == [(from_s, HORIZON_S, "fails" if leg in OF_COMMITS else "degraded")]
    assert (at_last(result, "committed") > 0, at_last(result, "projected")) == (leg in OF_EVENTS, 0)
    assert result.tables["projections"].columns["oldest_s"][0] == pytest.approx(HORIZON_S - from_s, abs=0.01)
    called = "orderers" if leg[1] == "orderer" else f"shop/{leg[1]}"
    cuts = [row["cut"] for name in ("failing", "projections") for row in result.tables[name].rows() if row.get("cut")]
    assert any(f"shop/{leg[0]}" in text and called in text for text in cuts)


@pytest.mark.slow
@pytest.mark.parametrize("way", WAYS[:2])
@pytest.mark.parametrize(
    ("leg", "broadcast", "stops"),
    [
        (("submitter", "orderer"), "gateway", False),
        (("submitter", "orderer"), "persistent", True),
        (("submitter", "endorser"), "persistent", True),
        (("gateway", "orderer"), "persistent", True),  # the event peer gets no blocks
    ],
)
def test_only_a_submitter_without_a_gateway_connects_to_all(
    tmp_path: Path, leg: tuple[str, str], broadcast: str, stops: bool, way: str
) -> None:
    result = cut(tmp_path, leg, way, broadcast=broadcast)
    assert (bool(intervals(result, "trade", "Channel")), not at_last(result, "committed")) == (stops, stops)


@pytest.mark.slow
def test_another_peer_of_the_organisation_endorses_for_one_without_its_chaincode(tmp_path: Path) -> None:
    endorsers = {"org1": ["shop/gateway", "shop/endorser"]}
    result = cut(tmp_path, ("endorser", "chaincode"), "partition", endorsers=endorsers)
    assert not intervals(result, "trade", "Channel")
    assert at_last(result, "committed")
