"""The advice of ``gxsim ledger`` follows the cause in the tables of the run. Stand-ins spare the simulation."""

from types import SimpleNamespace

import pytest

from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.commands.traffic.ledger.fixes import RECONNECT, find_fixes
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.dependencies.graph import CHANNEL

MAIN = ObjectRef(CHANNEL, "", "main")
LEDGER = SimpleNamespace(
    name="main",
    orderers="fabric/orderer",
    peers={"fabric/peer0": "org1", "fabric/peer1": "org2"},
    event_peer="fabric/peer0",
    state_databases={"fabric/peer1": "fabric/couchdb1"},
    chaincode="fabric/chaincode",
    outbox="shop/outbox",
    projector="shop/projector",
    patience=SimpleNamespace(call_timeout_s=30.0),
)


def advise(impact, *, degradations=(), faults=(), **rows):
    """Return the advice on *impact*, if any, for a run whose tables have one of *rows* each."""
    run = SimpleNamespace(
        ledgers=[SimpleNamespace(name="main", ledger=LEDGER)],
        tables={name: SimpleNamespace(records=lambda row=row: [SimpleNamespace(**row)]) for name, row in rows.items()},
        timeline=SimpleNamespace(degradations=degradations, fault_events=faults),
        case=SimpleNamespace(scenario=SimpleNamespace(faults=faults)),
    )
    return " ".join(fix.text for fix in find_fixes(run, [impact] if impact else [], None))


@pytest.mark.parametrize(
    ("cut", "first_cause", "action"),
    [
        ("a partition", "shop/Deployment/projector", RECONNECT),
        ("", "shop/Deployment/projector", "Restore shop/projector,"),
        ("", "", "Speed up shop/projector"),
    ],
)
def test_a_lagging_projector_is_reconnected_restored_or_sped_up(cut, first_cause, action):
    projection = {"channel": "main", "cut": cut, "first_cause": first_cause}
    assert advise(Impact(MAIN, Effect.PROJECTION_LAGS), projections=projection).startswith(action)


@pytest.mark.parametrize(
    ("origin", "cut", "action"),
    [
        ("fabric/orderer", "a partition", RECONNECT),
        ("fabric/orderer", "", "Bring back a majority of fabric/orderer."),
        ("shop/outbox", "", "Give the outbox shop/outbox a standby"),
        ("fabric/peer0", "", "Let the clients and the projector fail over from fabric/peer0"),
        ("fabric/peer1", "", "Give org2 an endorsing peer"),
        ("fabric/couchdb1", "", "Give org2 an endorsing peer"),
        ("fabric/chaincode", "", "Restore fabric/chaincode;"),
    ],
)
def test_an_outage_gets_the_fix_for_the_part_in_which_it_begins(origin, cut, action):
    impact = Impact(MAIN, Effect.DOWN, origin=ObjectRef("StatefulSet", *origin.split("/")))
    assert advise(impact, failing={"kind": CHANNEL, "object": "main", "cut": cut}).startswith(action)


@pytest.mark.parametrize(
    ("downtime_s", "events", "verb"),
    [
        (31.0, {"degradations": ["slow disk"], "faults": ["slow disk"]}, "Repair"),
        (31.0, {"faults": ["node-stop"]}, "Shorten"),
        (30.0, {"faults": ["node-stop"]}, ""),
        (31.0, {}, ""),
    ],
)
def test_a_stall_within_the_timeout_of_clients_needs_no_fix(downtime_s, events, verb):
    assert advise(Impact(MAIN, Effect.STALLS, downtime_s=downtime_s), **events).partition(" ")[0] == verb


@pytest.mark.parametrize(
    ("local_s", "faults", "is_advised"), [(0.5, (), True), (None, (), False), (0.5, ["kill"], False)]
)
def test_distant_chaincode_matters_only_in_a_question_about_latency(local_s, faults, is_advised):
    limit = {"channel": "main", "local_low_latency_s": local_s}
    assert ("chaincode of main" in advise(None, faults=faults, ledger_limit=limit)) == is_advised
