"""A consensus group with quorum but no stable leader is down, and a run reports all root causes."""

import json
from pathlib import Path

import pytest

import gxsim
from gxsim.errors import ScenarioError
from tests.support.messages import Like

GI = 2**30
MEMBERS = {"workloads": ["sts/kv"]}
SLOW = {"kind": "IOChaos", "action": "disk-slow", "selector": MEMBERS, "parameters": {"latency": "3s"}}
GROUP = {"name": "kv", "namespace": "shop", "podSelector": {"app": "kv"}, "source": "chosen"}


def objects() -> list[dict]:
    room = {"cpu": "8", "memory": "16Gi", "pods": "110", "ephemeral-storage": "100Gi"}
    status = {"allocatable": room, "capacity": room, "conditions": [{"type": "Ready", "status": "True"}]}
    found = [{"apiVersion": "v1", "kind": "Node", "metadata": {"name": f"w{i}"}, "status": status} for i in range(3)]
    for kind, name, replicas in (("StatefulSet", "kv", 3), ("Deployment", "app", 1)):
        metadata, labels = {"name": name, "namespace": "shop"}, {"app": name}
        container = {"name": name, "image": f"acme/{name}", "readinessProbe": {"httpGet": {"port": 80}}}
        template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
        spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
        found.append({"apiVersion": "apps/v1", "kind": kind, "metadata": metadata, "spec": spec})
        service = {"selector": labels, "ports": [{"port": 80}]}
        found.append({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": service})
    return found


def run(folder: Path, *faults: dict, kind: str = "answer", **model: object):
    """Each of *faults* lasts 60 s, from 10 s on unless it says when."""
    needs = [{"from": "Deployment/app", "to": "ConsensusGroup/kv", "kind": kind}]
    timed = [{"name": f"f{i}", "at": "10s", "duration": "60s", **f} for i, f in enumerate(faults)]
    scenario = {"manifests": ["cluster.yaml"], "model": "model.yaml", "horizon": "200s", "faults": timed}
    (folder / "cluster.yaml").write_text("\n---\n".join(map(json.dumps, objects())))
    for name, spec in (("Model", {"consensusGroups": [GROUP], "needs": needs, **model}), ("Scenario", scenario)):
        document = {"apiVersion": "gxsim/v1alpha1", "kind": name, "metadata": {"name": "kv"}, "spec": spec}
        (folder / f"{name.lower()}.yaml").write_text(json.dumps(document))
    return gxsim.run(folder / "scenario.yaml")


def between_members(action: str, at: str = "10s", **parameters: str) -> list[dict]:
    """Two faults that together act on all links between the three members."""
    ends = ((["kv-0"], ["kv-1", "kv-2"]), (["kv-1"], ["kv-2"]))
    fault = {"kind": "NetworkChaos", "action": action, "at": at, "parameters": parameters}
    return [{**fault, "selector": {"pods": {"shop": near}}, "target": {"pods": {"shop": far}}} for near, far in ends]


def failing_app(result) -> dict | None:
    return next((row for row in result.tables["failing"].rows() if row["object"] == "shop/app"), None)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("faults", "first_cause"),
    [
        ([SLOW], "SlowDisk/f0"),
        (between_members("delay", latency="3s"), "Link/f1"),
        (between_members("loss", loss="90%"), "Link/f1"),
        (between_members("partition"), "Link/f1"),
    ],
)
def test_what_needs_a_group_fails_for_its_lasting_write_gaps(tmp_path, faults, first_cause):
    result = run(tmp_path, *faults)
    gaps_s, row = sum(result.tables["write_gaps"].columns["gap_s"]), failing_app(result)
    assert (row["state"], row["first_cause"]) == ("fails", first_cause)
    assert row["failing_s"] == pytest.approx(gaps_s, abs=2.0)


@pytest.mark.slow
def test_an_ordinary_election_fails_nothing(tmp_path):
    leader = run(tmp_path).tables["leaders"].columns["leader"][0]
    result = run(tmp_path, {**SLOW, "selector": {"pods": {"shop": [leader]}}})
    assert len(result.tables["write_gaps"])
    assert failing_app(result) is None


def test_a_probe_that_asks_the_group_fails_while_its_disks_are_too_slow(tmp_path):
    row = failing_app(run(tmp_path, SLOW, kind="ready"))
    assert (row["by_itself"], row["first_cause"]) == (True, "SlowDisk/f0")


@pytest.mark.slow
def test_an_outage_with_another_first_cause_is_told_apart(tmp_path):
    row = failing_app(run(tmp_path, SLOW, *between_members("delay", "110s", latency="3s")))
    assert row["first_cause"] == "SlowDisk/f0"
    assert "Link/f2" in row["other_causes"]


@pytest.mark.slow
def test_a_slow_etcd_is_reported_with_its_effect_on_leases(tmp_path):
    etcd = {"name": "etcd", "nodes": ["w0", "w1", "w2"], "controlPlane": True, "source": "chosen"}
    slow = {**SLOW, "selector": {"nodes": etcd["nodes"]}, "parameters": {"latency": "300ms"}}
    result = run(tmp_path, slow, consensusGroups=[GROUP, etcd])
    assert Like("etcd writes take up to ...Lease...") in result.assumptions


def test_a_disk_of_unknown_usage_starts_empty_by_a_named_assumption(tmp_path):
    fill = {"kind": "IOChaos", "action": "disk-fill", "selector": {"nodes": ["w0"]}, "parameters": {"size": "60Gi"}}
    result = run(tmp_path, fill)
    disk = next(result.tables["disks"].rows())
    assert (disk["used_start_bytes"], disk["used_most_bytes"]) == (0, 60 * GI)
    assert any("hostGrowth" in assumption for assumption in result.assumptions)


def test_a_node_without_a_region_label_is_said_to_have_none(tmp_path):
    network = {"regions": [{"name": "east", "latitude": 0, "longitude": 0, "source": "chosen"}], "source": "chosen"}
    network |= {"sameNodeDelay": "0s", "sameRegionDelay": "1ms"}
    with pytest.raises(ScenarioError, match=r"node w0 .*topology\.kubernetes\.io/region"):
        run(tmp_path, network=network)
