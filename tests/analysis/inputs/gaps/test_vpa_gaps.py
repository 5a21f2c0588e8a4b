"""An active VPA is a gap only where the requests that it recommends may not fit."""

import json
from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.inputs.gaps.vpa_gaps import find_vpa_notes
from gxsim.analysis.inputs.input_summary import summarise_input
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot
from gxsim.commands.inputs.snapshot.exported_files import read_exported_objects
from gxsim.loader.nodes.assumed_nodes import SOURCE
from gxsim.model.base.notes import GapReason
from tests.support import builders as b
from tests.support.api_server import OBJECTS, listed, refused

NODES = [b.node(name, memory="16Gi") for name in "abc"]


def web(memory="1Gi"):
    return [b.deployment("shop/web", 2, containers=[b.container(memory=memory)]), b.service("shop/web")]


def vpa(memory, mode="Recreate", **policy):
    spec = {
        "targetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
        "updatePolicy": {"updateMode": mode},
        "resourcePolicy": {"containerPolicies": [{"containerName": "*", **policy}]},
    }
    recommendations = [{"containerName": "main", "target": {"memory": memory}}] if memory else []
    status = {"recommendation": {"containerRecommendations": recommendations}}
    return b.resource("VerticalPodAutoscaler", "shop/web", "autoscaling.k8s.io/v1", spec=spec, status=status)


def has_gap(objects):
    start = SimulationStart(gxsim.load(objects))
    notes = summarise_input(start.case, start.state).notes
    return any(note.gap and note.gap.reason is GapReason.VPA_RECOMMENDATION for note in notes)


@pytest.mark.parametrize(
    ("autoscaler", "is_gap"),
    [
        (vpa("20Gi"), True),
        (vpa("20Gi", "Initial"), True),
        (vpa(None, minAllowed={"memory": "20Gi"}), True),
        (vpa("20Gi", "Off"), False),
        (vpa("20Gi", controlledResources=["cpu"]), False),
        (vpa("2Gi"), False),
        (vpa("500Mi"), False),
        (vpa(None), False),
        (vpa("much"), False),
    ],
)
def test_which_recommendations_are_gaps(autoscaler, is_gap):
    assert has_gap([*NODES, *web(), autoscaler]) == is_gap


def test_a_small_increase_is_a_gap_if_it_uses_up_the_headroom():
    filler = b.deployment("shop/filler", 14, containers=[b.container(memory="2Gi")])
    assert has_gap([*NODES, *web(), filler, vpa("3Gi")])


def test_requests_that_follow_the_recommendation_close_the_gap():
    assert not has_gap([*NODES, *web("15Gi"), vpa("15Gi")])


@pytest.mark.slow
def test_a_drain_is_unknown_if_recreated_pods_may_not_fit():
    assert gxsim.drain([*NODES, *web(), vpa("20Gi")], "a", advise=False).verdict is Verdict.UNKNOWN


@pytest.mark.slow
@pytest.mark.parametrize("anonymise", [False, True])
@pytest.mark.parametrize(
    ("autoscaler", "is_gap"),
    [(vpa("20Gi"), True), (vpa(None, minAllowed={"memory": "20Gi"}), True), (vpa("20Gi", "Off"), False)],
)
def test_a_snapshot_keeps_the_gap(tmp_path, autoscaler, is_gap, anonymise):
    deployment, service = web()
    nodes = [b.node(name, ready=True) for name in "abc"]
    dump = b.write_list(tmp_path / "dump.json", b.snapshot(*nodes, *b.running(deployment, "ab"), service, autoscaler))
    objects, origin = read_exported_objects([dump], anonymise=anonymise)
    if anonymise:
        objects = anonymise_snapshot(objects, origin).objects
        assert '"shop"' not in json.dumps(objects)
    assert has_gap(b.write_list(tmp_path / "saved.json", objects)) == is_gap


@pytest.mark.slow
@pytest.mark.parametrize("is_forbidden", [False, True])
def test_a_live_snapshot_lists_vpas_if_it_may(serve, is_forbidden):
    plural = "verticalpodautoscalers"
    server = serve([*OBJECTS, *b.snapshot(vpa("20Gi"))], refused=refused(plural if is_forbidden else "replicas"))
    server.resources += [(plural, [], "autoscaling.k8s.io/v1", True, "VerticalPodAutoscaler")]
    warnings = []
    objects, _ = listed(say=warnings.append)
    saved = [obj["status"] for obj in objects if obj["kind"] == "VerticalPodAutoscaler"]
    assert saved == ([] if is_forbidden else [vpa("20Gi")["status"]])
    assert any(plural in warning for warning in warnings) == is_forbidden


def list_causes(autoscaler, *others, nodes=None, kind="Deployment", on="ab"):
    """Return what each gap names, for pods of 1Gi on the nodes *on*."""
    nodes = nodes or [b.node("a", memory="16Gi"), b.node("b", memory="8Gi"), b.node("c", memory="4Gi")]
    autoscaler["spec"]["targetRef"]["kind"] = kind
    pods = b.running(b.workload(kind, "shop/web", cpu="100m", memory="1Gi"), on)
    start = SimulationStart(gxsim.load(b.snapshot(*nodes, *pods, autoscaler, *others)))
    return [note.gap.cause for note in find_vpa_notes(start.case, start.state) if note.gap]


@pytest.mark.parametrize(
    ("memory", "options", "is_gap"),
    [
        pytest.param("6Gi", {}, False, id="just fits after the largest node fails"),
        pytest.param("6145Mi", {}, True, id="exceeds what the others have"),
        pytest.param("8Gi", {"on": "a"}, False, id="just fits on a second node"),
        pytest.param("8193Mi", {"on": "a"}, True, id="fits on one node"),
        pytest.param("4Gi", {"kind": "DaemonSet", "on": "abc"}, False, id="just fits on each node"),
        pytest.param("4097Mi", {"kind": "DaemonSet", "on": "c"}, True, id="exceeds one node of a DaemonSet"),
        pytest.param("20Gi", {"on": ""}, False, id="no pods"),
    ],
)
def test_a_recommendation_must_fit_on_unequal_nodes(memory, options, is_gap):
    assert len(list_causes(vpa(memory), **options)) == is_gap


@pytest.mark.parametrize(
    ("spare", "memory", "is_gap"),
    [("4Gi", "2Gi", False), ("4Gi", "2049Mi", True), ("2Gi", "2Gi", True), ("1Gi", "2Gi", False)],
)
def test_a_zone_failure_counts_only_if_the_recommendation_decides_it(spare, memory, is_gap):
    nodes = [b.node("a", zone="1"), b.node("b", zone="1"), b.node("c", memory=spare, zone="2")]
    assert len(list_causes(vpa(memory), nodes=nodes)) == is_gap


def test_a_shortage_of_another_resource_is_not_due_to_the_vpa():
    assert list_causes(vpa("2Gi"), *b.running(b.deployment("shop/busy", cpu="3"), "abc")) == []


def test_a_gap_names_only_the_requests_that_grow():
    assert list_causes(vpa("20Gi", containerName="main")) == ["memory 20Gi"]
    assert list_causes(vpa(None, containerName="main", minAllowed={"cpu": "9", "memory": "1Mi"})) == ["cpu 9"]
    turned_off = vpa("20Gi")
    turned_off["spec"]["resourcePolicy"]["containerPolicies"][0]["mode"] = "Off"
    assert list_causes(turned_off) == []


def test_without_real_nodes_nothing_is_too_large():
    case = gxsim.load([*NODES, *web(), vpa("20Gi")])
    for nodes in ((), tuple(replace(node, source=SOURCE) for node in case.cluster.nodes)):
        start = SimulationStart(replace(case, cluster=replace(case.cluster, nodes=nodes)))
        assert list(find_vpa_notes(start.case, start.state)) == []


@pytest.mark.parametrize(("has_placeholder_nodes", "notes"), [(False, 1), (True, 0)])
def test_nodes_known_only_by_name_have_no_size_to_exceed(has_placeholder_nodes, notes):
    case = gxsim.load([*NODES, *web(), vpa("20Gi")])
    start = SimulationStart(replace(case, cluster=replace(case.cluster, has_placeholder_nodes=has_placeholder_nodes)))
    assert len(list(find_vpa_notes(start.case, start.state))) == notes


def test_a_vpa_without_a_namespace_counts_beside_other_objects_and_bare_pods(tmp_path):
    autoscaler = b.with_metadata(vpa("20Gi"), namespace=None)
    lookalike = vpa("20Gi") | {"kind": "Rightsizer", "apiVersion": "example.org/v1"}
    pods = b.running(b.deployment("web", memory="1Gi"), "a")
    objects = b.snapshot(*NODES, *pods, b.pod("bare", "b"), *b.running(web()[0], "c"), autoscaler, lookalike)
    start = SimulationStart(gxsim.load(b.write_list(tmp_path / "cluster.json", objects)))
    assert [note.subject for note in find_vpa_notes(start.case, start.state)] == ["Deployment default/web"]


@pytest.mark.parametrize(
    ("minimum", "workload", "is_gap"),
    [("20Gi", None, True), ("2Gi", "web", True), ("2Gi", None, False), ("1Gi", "web", False)],
)
def test_headroom_depends_on_a_minimum_that_does_not_fit_or_applies_to_the_new_pods(minimum, workload, is_gap):
    options = {"workload": workload} if workload else {}
    result = gxsim.headroom([*NODES, *web(), vpa(None, minAllowed={"memory": minimum})], **options)
    assert [gap.reason for gap in result.gaps] == ([GapReason.VPA_RECOMMENDATION] if is_gap else [])
