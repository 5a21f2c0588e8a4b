"""A fix addresses the cause that the simulation found, and names the dependency, the key or the number of nodes."""

import pytest

import gxsim
from gxsim.analysis.base.runs.preemption import Preemptor
from gxsim.analysis.fixes.remediation.causes import Preempted
from gxsim.analysis.fixes.remediation.changes import allow_one_eviction, format_changes
from gxsim.analysis.fixes.remediation.preemption import propose_for_preemption
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.report.render import render
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.reasons import ReasonCode
from tests.support import builders as k8s
from tests.support.answers import advises, fix_of, options_of, reason_codes, risks
from tests.support.cases import dependencies
from tests.support.cases import operator_clusters as ops

SHARED_VOLUME = [
    ops.share_manager("pv-files", "a"),
    *ops.app("shop/web", "d", "files"),
    *ops.csi_volume("shop/files", ops.LONGHORN, ["ReadWriteMany"]),
]


def load(tmp_path, *objects, zones="xxxx", control_plane=""):
    nodes = []
    for number, (name, zone) in enumerate(zip("abcd", zones, strict=True)):
        nodes.append(k8s.node(name, cpu=str(4 + number), zone=zone, ready=True, control_plane=name in control_plane))
    return gxsim.load(k8s.write_list(tmp_path / "cluster.json", k8s.snapshot(*nodes, *objects)))


def find_risk(result, name):
    return next(risk for risk in risks(result) if risk.name == name)


def kafka(on, role, copies=3):
    objects = ops.strimzi(on)
    for pod in objects[: len(on)]:
        pod["metadata"]["labels"] = pod["metadata"]["labels"] | {f"strimzi.io/{role}-role": "true"}
        pod["metadata"]["annotations"] = {"gxsim/store": f"copies={copies}, offsetCopies={copies}, minInSync=2"}
        pod["spec"]["containers"] = [k8s.container(image="quay.io/strimzi/kafka:1")]
        pod["spec"]["volumes"] = ops.mount(pod["metadata"]["name"])
    for number, node in enumerate(on):
        objects += ops.local_volume(f"mq/bus-{number}", node)
    return objects


@pytest.mark.slow
@pytest.mark.parametrize(("control_plane", "remedy"), [("abc", Remedy.CONTROL_PLANE), ("d", Remedy.ACCEPT)])
def test_a_volume_server_that_cannot_be_replaced_needs_the_control_plane(tmp_path, control_plane, remedy):
    case = load(tmp_path, *ops.longhorn("abcd"), *SHARED_VOLUME, control_plane=control_plane)
    risk = find_risk(gxsim.lose(case, ["a", "b"], advise=False), "shop/web")
    assert advises(risk, remedy)
    assert (ReasonCode.NO_CONTROL_PLANE in reason_codes(risk)) == (remedy is Remedy.CONTROL_PLANE)


@pytest.mark.slow
def test_a_simulated_failure_leaves_no_logs_to_read(tmp_path):
    volume = [*ops.csi_volume("shop/files", ops.LONGHORN), *ops.longhorn_replicas("pv-files", "ab")]
    case = load(tmp_path, *ops.longhorn("abcd"), *ops.app("shop/web", "d", "files"), *volume)
    assert advises(find_risk(gxsim.lose(case, ["a", "b"], advise=False), "shop/web"), Remedy.REDESIGN)


@pytest.mark.slow
def test_a_removed_node_names_the_storage_that_it_takes_down(tmp_path):
    case = load(tmp_path, *ops.longhorn("abcd"), *SHARED_VOLUME)
    risk = find_risk(gxsim.whatif(case, remove_node="a"), "shop/web")
    assert "its volume's server in lh" in risk.why


@pytest.mark.slow
def test_a_change_names_the_service_that_it_takes_down(tmp_path):
    files = dependencies.shop(tmp_path, dependencies.need("web", "db"))
    findings = gxsim.whatif(files, remove_node="b").tables["findings"].rows()
    fixes = {row["object"]: row["fix"] for row in findings if row["rule"] == "no-endpoint"}
    assert fixes["shop/web"] == "Keep shop/db available throughout the change"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("role", "on", "zones", "targets", "setting"),
    [
        ("controller", "aab", "xxxx", ["a"], "topologyKey: kubernetes.io/hostname"),
        ("controller", "abc", "xxyz", ["zone/x"], "topologyKey: topology.kubernetes.io/zone"),
        ("controller", "abc", "xxxx", ["a", "b"], "new Kafka cluster"),
        ("broker", "aab", "xxxx", ["a"], "topologyKey: kubernetes.io/hostname"),
        ("broker", "abc", "xxyy", ["zone/x"], "spec.kafka.rack"),
        ("broker", "abc", "xxxx", ["a", "b"], "default.replication.factor: 4"),
    ],
)
def test_a_strimzi_quorum_gets_the_key_to_change(tmp_path, role, on, zones, targets, setting):
    result = gxsim.lose(load(tmp_path, *kafka(on, role), zones=zones), targets, advise=False)
    fix = fix_of(find_risk(result, "mq/bus"))
    assert setting in fix
    assert ("third zone" in fix) == (len(set(zones)) == 2)
    assert "spec.replicas" not in fix or role == "broker" or "Do not scale" in fix


@pytest.mark.slow
def test_four_copies_survive_two_failed_brokers(tmp_path):
    assert ops.downtimes_s(load(tmp_path, *kafka("abc", "broker")), ["a", "b"])
    assert not ops.downtimes_s(load(tmp_path, *kafka("abcd", "broker", copies=4)), ["a", "b"])


@pytest.mark.parametrize(("node_cpu", "cpu", "new_nodes"), [("16", "1", ["b"]), ("4", "1200m", ["a"])])
def test_workloads_that_share_a_block_get_one_count_of_nodes(tmp_path, node_cpu, cpu, new_nodes):
    objects = [k8s.node("a", cpu=node_cpu, ready=True), k8s.node("b", cpu="4", ready=True)]
    objects += k8s.running(k8s.deployment("shop/filler", cpu="3500m"), "b")
    for name in ("shop/cart", "shop/search", "shop/web"):
        objects += [*k8s.running(k8s.deployment(name, cpu=cpu), "a"), k8s.service(name)]
    case = gxsim.load(k8s.write_list(tmp_path / "cluster.json", k8s.snapshot(*objects)))
    block = render(gxsim.lose(case, "a", advise=False)).risks[0]
    assert (len(block.parts), options_of(block)) == (3, [f"node={like}" for like in new_nodes])
    assert set(block.subjects) <= set(block.fixes[0].subjects)


@pytest.mark.parametrize(
    ("limit", "text"),
    [
        ({"minAvailable": 1}, "replace minAvailable: 1 with maxUnavailable: 1 in the PDB"),
        ({"maxUnavailable": 0}, "PDB maxUnavailable 0 → 1"),
    ],
)
def test_the_two_limits_of_a_pdb_are_one_change(tmp_path, limit, text):
    [pdb] = load(tmp_path, k8s.pdb("shop/web", **limit)).cluster.disruption_budgets
    assert format_changes(allow_one_eviction(pdb)) == text


def test_a_daemon_set_that_preempts_gets_nodes_for_the_other_pods():
    preemptor = Preemptor(ObjectRef("DaemonSet", "ops", "agent"))
    proposal = propose_for_preemption(Preempted("shop/web", preemptor, ("b", "b")))
    assert proposal.action == "Add 2 nodes like b for the pods that DaemonSet ops/agent preempts"
