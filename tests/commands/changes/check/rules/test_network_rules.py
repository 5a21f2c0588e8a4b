"""``check`` reports traffic that a policy already denies, and ``diff`` names the channel that stops."""

from pathlib import Path

import pytest

import gxsim
from tests.support.builders import dump_yaml
from tests.support.cases.shop import node, own

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

CHANNEL = {
    "consensusGroups": [
        {"name": "o", "protocol": "fabric", "namespace": "s", "podSelector": {"app": "ord"}, "peerPort": 80}
    ],
    "ledgers": [
        {
            "name": "ch",
            "outbox": "s/box",
            "rate": 1,
            "submitter": "s/sub",
            "endorsers": {"a": ["s/p1"], "b": ["s/p2"]},
            "orderers": "o",
            "eventPeer": "s/p1",
        }
    ],
}
PATH = {
    "edges": [{"name": "proxy", "nodes": ["node-1"]}],
    "populations": [{"name": "all", "latitude": 0, "longitude": 0, "edge": "node-1", "rate": 1}],
    "paths": [{"name": "buy", "steps": ["proxy", "s/sub", "s/box"], "share": 1}],
    "stations": [{"step": "*", "serviceTime": "5ms"}],
}
NEED = {"needs": [{"from": "Deployment/sub", "to": "Service/box", "kind": "answer"}]}


def cluster(folder: Path, denied: str = "") -> Path:
    """The policy that admits nothing to *denied* is at line 1."""

    def document(version: str, kind: str, name: str, **spec) -> dict:
        return {"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": "s"}, "spec": spec}

    policy = {"podSelector": {"matchLabels": {"app": denied}}, "policyTypes": ["Ingress"]}
    documents = [document("networking.k8s.io/v1", "NetworkPolicy", "deny", **policy)] * bool(denied)
    for name, count in {"sub": 1, "box": 1, "p1": 1, "p2": 1, "ord": 3}.items():
        app, container = {"app": name}, {"name": "c", "image": name, "ports": [{"containerPort": 80}]}
        spec = {"replicas": count, "template": {"metadata": {"labels": app}, "spec": {"containers": [container]}}}
        documents.append(document("apps/v1", "Deployment", name, selector={"matchLabels": {**app}}, **spec))
        documents.append(document("v1", "Service", name, selector=app, ports=[{"port": 80}]))
    path = folder / f"cluster-{denied}.yaml"
    path.write_text(dump_yaml(documents) + node(1, "one"))
    return path


def model(folder: Path, spec: dict) -> Path:
    return own(folder, "Model", **{key: [{**one, "source": "test"} for one in spec[key]] for key in spec})


def connections(answer) -> list:
    return [row for row in answer.findings.rows() if row["rule"] == "connection"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("spec", "denied", "stopped"),
    [(NEED, "box", "s/sub"), (PATH, "box", "path buy"), (CHANNEL, "p2", "channel ch"), (CHANNEL, "ord", "channel ch")],
)
def test_check_has_an_error_at_the_policy_that_names_what_stops(tmp_path, spec, denied, stopped):
    checked = gxsim.check([cluster(tmp_path, denied), model(tmp_path, spec)])
    first = connections(checked)[0]
    assert checked.fails
    assert (first["severity"], first["line"]) == ("error", 1)
    assert stopped in first["summary"] + first["message"].rpartition(". ")[2]
    assert f"s/{denied}" not in checked.lone_replicas


def test_a_policy_that_refuses_no_stated_need_is_no_finding(tmp_path):
    assert not connections(gxsim.check([cluster(tmp_path, "p2"), model(tmp_path, NEED)]))


@pytest.mark.slow
def test_a_refused_peer_for_which_another_stands_in_is_a_warning(tmp_path):
    ledger = {**CHANNEL["ledgers"][0], "endorsers": {"a": ["s/p1", "s/p2"]}}
    checked = gxsim.check([cluster(tmp_path, "p2"), model(tmp_path, {**CHANNEL, "ledgers": [ledger]})])
    assert [row["severity"] for row in connections(checked)] == ["warning"]


@pytest.mark.slow
def test_diff_names_the_organisation_and_says_that_the_channel_stops(tmp_path):
    stated = model(tmp_path, CHANNEL)
    review = gxsim.diff([cluster(tmp_path), stated], [cluster(tmp_path, "p2"), stated])
    (row,) = connections(review)
    assert (row["severity"], row["object"], row["cause"]) == ("error", "s/p1", "NetworkPolicy s/deny")
    assert "organisation b" in row["summary"]
    assert row["summary"].endswith("channel ch stops")
