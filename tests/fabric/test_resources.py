"""Peer resources derived from manifests and faults, and their effect on a channel's results."""

import pickle
from pathlib import Path
from unittest.mock import patch

import numpy as np
import pytest
import yaml

import gxsim
from gxsim.analysis.questions.scenario import channels
from gxsim.fabric.channel import Channel
from tests.support import builders

CHOSEN = {"source": "chosen"}


def application(name: str, node: str, **container) -> list[dict]:
    labels = {"app": name}
    first = {"name": name, "image": "hyperledger/fabric-peer:2.5.4", "ports": [{"containerPort": 7051}], **container}
    log = {"name": "log", "image": "log:1", "resources": {"limits": {"cpu": "100m"}}}
    template = {"metadata": {"labels": labels}, "spec": {"nodeName": node, "containers": [log, first]}}
    head = {"metadata": {"name": name}}
    return [
        {
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            **head,
            "spec": {"selector": {"matchLabels": labels}, "template": template},
        },
        {"apiVersion": "v1", "kind": "Service", **head, "spec": {"selector": labels, "ports": [{"port": 7051}]}},
    ]


def own(kind: str, **spec) -> dict:
    return builders.document(kind, "test", **spec)


def answer(folder: Path, peer: dict, *overrides: dict, faults: tuple = (), couchdb: dict | None = None):
    amounts = {"cpu": "16", "memory": "64Gi", "pods": "20"}
    nodes = [
        {
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {"name": name},
            "status": {"capacity": amounts, "allocatable": amounts},
        }
        for name in "ab"
    ]
    parts = [
        *application("peer", "a", **peer),
        *application("orderer", "b"),
        *application("couchdb", "a", **couchdb or {}),
    ]
    ledger = {"rate": 20, "endorsers": {"org": ["default/peer"]}, "eventPeer": "default/peer", "orderers": "raft"}
    group = {"name": "raft", "protocol": "fabric", "namespace": "default", "podSelector": {"app": "orderer"}, **CHOSEN}
    ledgers = [{"name": f"c{number}", **ledger, **one, **CHOSEN} for number, one in enumerate(overrides or [{}])]
    files = {
        "cluster.yaml": [*nodes, *parts],
        "model.yaml": [own("Model", consensusGroups=[group], ledgers=ledgers)],
        "scenario.yaml": [
            own("Scenario", manifests=["cluster.yaml"], model="model.yaml", horizon="10m", faults=list(faults))
        ],
    }
    for name, documents in files.items():
        (folder / name).write_text(builders.dump_yaml(documents))
    return gxsim.ledger(folder / "scenario.yaml")


def channel(*arguments, **options) -> Channel:
    return answer(*arguments, **options).result.ledgers[0].channel


def limit(cpu: str) -> dict:
    return {"resources": {"limits": {"cpu": cpu}}}


@pytest.mark.slow
def test_load_tests_run_when_their_table_is_first_read(tmp_path: Path) -> None:
    with patch.object(channels, "saturation_sweep", wraps=channels.saturation_sweep) as sweep:
        result = answer(tmp_path, limit("200m"))
        assert str(result)
        sweep.assert_not_called()
        assert pickle.loads(pickle.dumps(result)).saturation == result.result.tables["ledger_saturation"]
        assert result.saturation.columns["saturated"] == [False] * 4 + [True] * 2
        sweep.assert_called_once()


@pytest.mark.slow
@pytest.mark.parametrize(("peer", "cpus"), [({}, 16.0), (limit("500m"), 0.5)])
def test_a_peer_has_the_limit_of_its_own_container_and_the_threads_of_its_node(
    tmp_path: Path, peer: dict, cpus: float
) -> None:
    has = channel(tmp_path, peer).peer_resources("default/peer")
    assert (has.cpus, has.validators, has.version, has.gateway_limit) == (cpus, 16, (2, 5), 500)


@pytest.mark.slow
def test_variables_of_a_peer_set_its_validators_and_the_limit_of_its_gateway(tmp_path: Path) -> None:
    variables = {"CORE_PEER_VALIDATORPOOLSIZE": "2", "CORE_PEER_LIMITS_CONCURRENCY_GATEWAYSERVICE": "20000"}
    one = channel(tmp_path, {"env": [{"name": name, "value": value} for name, value in variables.items()]})
    assert (one.peer_resources("default/peer").validators, one.gateway_limit) == (2, 20_000)


@pytest.mark.slow
def test_a_peer_before_fabric_2_4_has_no_gateway(tmp_path: Path) -> None:
    assert channel(tmp_path, {"image": "hyperledger/fabric-peer:amd64-2.2.3"}).gateway_limit == 0


@pytest.mark.slow
def test_the_limit_of_a_couchdb_is_named_where_it_decides(tmp_path: Path) -> None:
    ledger = {"stateDatabase": "CouchDB", "stateDatabases": {"default/peer": "default/couchdb"}, "gatewayLimit": 0}
    (row,) = answer(tmp_path, {}, ledger, couchdb=limit("50m")).tables["ledger_limit"].rows()
    assert row["limit"] == "database"
    assert row["cause"].endswith("to CouchDB, which has 0.05 CPU")


@pytest.mark.slow
@pytest.mark.parametrize(
    "fault",
    [
        {"kind": "StressChaos", "action": "cpu-stress", "parameters": {"workers": 1000}},
        {"kind": "IOChaos", "action": "disk-slow", "parameters": {"latency": "1s"}},
    ],
)
def test_a_peer_falls_behind_while_a_fault_takes_its_cpu_or_disk(tmp_path: Path, fault: dict) -> None:
    fault = {**fault, "at": "2m", "duration": "2m", "selector": {"labelSelectors": {"app": "peer"}}}
    (series,) = answer(tmp_path, limit("1"), faults=(fault,)).result.ledgers
    assert series.most_uncommitted[1] < 100 < 500 < series.most_uncommitted[3]
    assert series.most_uncommitted[-1] < 100


@pytest.mark.slow
def test_a_channel_has_the_cpus_that_another_leaves(tmp_path: Path) -> None:
    quiet, busy = (series.channel for series in answer(tmp_path, limit("2"), {"rate": 1}, {"rate": 100}).result.ledgers)
    each_s = quiet.work.endorse_s + quiet.work.validate_s + quiet.work.commit_s
    assert quiet.peer_resources("default/peer").cpus == pytest.approx(2 - 100 * each_s)
    assert busy.peer_resources("default/peer").cpus == pytest.approx(2 - each_s)


@pytest.mark.slow
def test_the_container_of_a_peer_is_known_by_its_image(tmp_path: Path) -> None:
    assert channel(tmp_path, {**limit("2"), "ports": []}).peer_resources("default/peer").cpus == 2


@pytest.mark.slow
@pytest.mark.parametrize(
    ("peer", "ledger", "database"),
    [
        ({}, {}, "goleveldb"),
        ({}, {"stateDatabases": {"default/peer": "default/couchdb"}}, "CouchDB"),
        ({"env": [{"name": "CORE_LEDGER_STATE_STATEDATABASE", "value": "CouchDB"}]}, {}, "CouchDB"),
    ],
)
def test_a_state_database_that_is_not_stated_follows_from_the_peers(tmp_path: Path, peer, ledger, database) -> None:
    assert channel(tmp_path, peer, ledger).ledger.state_database == database


@pytest.mark.slow
def test_peers_on_one_node_share_its_cpus(tmp_path: Path) -> None:
    """The application named couchdb serves as a second peer, on the same node."""
    ledger = {"endorsers": {"org": ["default/peer"], "other": ["default/couchdb"]}, "endorsement": "ALL"}
    result = answer(tmp_path, {}, ledger)
    work = result.result.ledgers[0].channel.work
    peers = next(row for row in result.tables["ledger_capacity"].rows() if row["stage"] == "validation and commit")
    assert peers["per_s"] == pytest.approx(16 / (2 * (work.endorse_s + work.validate_s + work.commit_s)))
    assert peers["cause"].startswith("the peers and databases on a share 16 CPUs")


@pytest.mark.slow
def test_channels_share_the_gateway_of_a_peer(tmp_path: Path) -> None:
    busy = {"rate": 150, "maxMessageCount": 1000}
    assert [series.channel.gateway_limit for series in answer(tmp_path, {}, busy, busy).result.ledgers] == [250, 250]


@pytest.mark.slow
def test_a_slow_disk_of_its_couchdb_holds_a_peer_up(tmp_path: Path) -> None:
    fault = {"kind": "IOChaos", "action": "disk-slow", "parameters": {"latency": "2s"}, "at": "2m", "duration": "2m"}
    ledger = {"stateDatabases": {"default/peer": "default/couchdb"}, "maxMessageCount": 10}
    faults = ({**fault, "selector": {"labelSelectors": {"app": "couchdb"}}},)
    (series,) = answer(tmp_path, {}, ledger, faults=faults).result.ledgers
    assert series.committed[3] == pytest.approx(60 / 4 * 10, abs=10)
    assert series.timed_out > 0


@pytest.mark.slow
def test_a_couchdb_is_found_by_the_address_in_the_peers_variables_or_called_unknown(tmp_path: Path) -> None:
    def row(address: str) -> dict:
        variables = {"STATEDATABASE": "CouchDB", "COUCHDBCONFIG_COUCHDBADDRESS": address}
        peer = {"env": [{"name": f"CORE_LEDGER_STATE_{name}", "value": value} for name, value in variables.items()]}
        return next(iter(answer(tmp_path, peer, couchdb=limit("250m")).tables["ledger_limit"].rows()))

    assert row("couchdb:7051")["cause"].endswith("which has 0.25 CPU")
    assert "a CouchDB that is not in the input" in row("db.example.com:5984")["unmeasured"]


@pytest.mark.slow
def test_a_peer_has_the_cpus_of_its_new_pod_after_a_rolling_update(tmp_path: Path) -> None:
    (tmp_path / "new.yaml").write_text(yaml.safe_dump(application("peer", "a", **limit("500m"))[0]))
    fault = {"kind": "Operation", "action": "apply", "at": "1m", "parameters": {"file": "new.yaml"}}
    one = channel(tmp_path, limit("4"), faults=(fault,))
    assert [one.peer_resources("default/peer", time_s).cpus for time_s in (30.0, 300.0)] == [4.0, 0.5]


@pytest.mark.slow
def test_a_delay_at_the_pods_of_the_orderers_is_on_the_way_to_them_and_back(tmp_path: Path) -> None:
    fault = {
        "kind": "NetworkChaos",
        "action": "delay",
        "at": "1m",
        "duration": "5m",
        "parameters": {"latency": "200ms"},
    }
    fault |= {"selector": {"labelSelectors": {"app": "orderer"}}, "direction": "both"}
    one, at_s = channel(tmp_path, {}, faults=(fault,)), np.array([30.0, 120.0])
    for way in ("submit", "deliver/default/peer"):
        assert np.diff(one.delay_s(way, at_s)) == pytest.approx(0.2)


@pytest.mark.slow
def test_a_bandwidth_is_listed_as_not_modelled(tmp_path: Path) -> None:
    fault = {"kind": "NetworkChaos", "action": "bandwidth", "at": "1m", "duration": "5m", "name": "narrow"}
    fault |= {"selector": {"nodes": ["a"]}, "parameters": {"rate": "1mbps"}}
    notes = answer(tmp_path, {}, faults=(fault,)).beginning.notes
    assert [note.category for note in notes if "narrow" in note.subject] == ["not modelled"]
