"""How ``lose`` and ``drain`` treat node-local volumes, and network disks in a zone with only one node."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.questions.drain.drain import drain
from gxsim.analysis.questions.drain.drain_plan import DrainPlan
from gxsim.loader.case import Case
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.simulation.results.pod_reasons import volume_blocker
from tests.support.builders import Object
from tests.support.cases.storage import csi, snapshot
from tests.support.messages import Like

HOSTNAME, ZONE, TOPOLVM = "kubernetes.io/hostname", "topology.kubernetes.io/zone", "topology.topolvm.io/node"
ZONES = {"a": "z1", "b": "z2", "c": "z2"}
EBS, LOCAL = csi("ebs.csi.aws.com"), {"local": {"path": "/data"}}
ON_NODE = (Like("its only volume is on a"), "volume")
IN_ZONE = (Like("... zone z1..."), "volume zone")


def cluster(folder: Path, source: Object, key: str, value: str, pod_on: str = "a") -> Case:
    """Two zones, and a database on *pod_on*; its volume is reached by nodes whose label *key* has this *value*."""
    terms = [{"matchExpressions": [{"key": key, "operator": "In", "values": [value]}]}]
    objects = snapshot({**source, "nodeAffinity": {"required": {"nodeSelectorTerms": terms}}}, pods=(pod_on,))
    for one in objects["items"]:
        if one["kind"] == "Node":
            name = one["metadata"]["name"]
            one["metadata"]["labels"] |= {ZONE: ZONES[name], TOPOLVM: name}
    path = folder / "cluster.json"
    path.write_text(json.dumps(objects))
    return resolve_case(path)


def drained(case: Case, node: str) -> DrainPlan:
    return drain(case, [node], timeout_s=120.0)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "key", "value", "expected"),
    [
        (LOCAL, HOSTNAME, "a", ON_NODE),
        ({"hostPath": {"path": "/data"}}, ZONE, "z1", ON_NODE),
        (csi("topolvm.io"), TOPOLVM, "a", ON_NODE),
        (EBS, ZONE, "z1", IN_ZONE),
        ({"awsElasticBlockStore": {"volumeID": "vol-1"}}, ZONE, "z1", IN_ZONE),
    ],
)
def test_a_network_disk_is_in_its_zone_also_where_that_has_one_node(
    tmp_path: Path, source: Object, key: str, value: str, expected: tuple[Like, str]
) -> None:
    case = cluster(tmp_path, source, key, value)
    answer = gxsim.lose(case, "a", duration_s=3600)
    (obstacle,) = drained(case, "a").obstacles.rows()
    assert (str(answer.lost[0].why), obstacle["cause"]) == expected
    assert answer.volumes.columns["claim"] == (["shop/data"] if expected is ON_NODE else [])


def test_a_drain_of_the_only_node_in_a_zone_asks_for_another_one_there(tmp_path: Path) -> None:
    (obstacle,) = drained(cluster(tmp_path, EBS, ZONE, "z1"), "a").obstacles.rows()
    assert obstacle["why"] == Like("... zone z1...")
    assert obstacle["remedy"] == Like("Add a node like a in zone z1...")


def test_a_drain_takes_a_network_disk_to_another_node_of_its_zone(tmp_path: Path) -> None:
    plan = drained(cluster(tmp_path, EBS, ZONE, "z2", pod_on="b"), "b")
    assert (len(plan.obstacles), plan.pods.columns["successor_node"]) == (0, ["c"])


def test_a_share_is_no_reason_to_wait_for_the_only_node(tmp_path: Path) -> None:
    objects = snapshot({"nfs": {"server": "10.0.0.1", "path": "/"}})
    objects["items"] = [one for one in objects["items"] if one["metadata"]["name"] not in ("b", "c")]
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps(objects))
    assert drained(resolve_case(path), "a").obstacles.columns["cause"] == ["nothing fits"]


def test_a_share_is_no_reason_to_come_back_on_the_same_node(tmp_path: Path) -> None:
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps(snapshot({"nfs": {"server": "10.0.0.1", "path": "/"}})))
    assert volume_blocker(gxsim.place(path).state, 0) is None


@pytest.mark.slow
def test_a_node_that_is_gone_for_good_leaves_the_network_disks_of_its_zone(tmp_path: Path) -> None:
    gone = Fault(kind="NodeChaos", action="node-terminate", selector=FaultSelector(nodes=("a",)), at_s=60.0)
    causes = []
    for source, key, value in ((LOCAL, HOSTNAME, "a"), (EBS, ZONE, "z1")):
        case = cluster(tmp_path, source, key, value)
        result = gxsim.simulate(replace(case, scenario=replace(case.scenario, faults=(gone,), horizon_s=900.0)))
        causes += result.tables["unrecovered"].columns["cause"]
    assert causes == ["data lost", "volume zone"]
