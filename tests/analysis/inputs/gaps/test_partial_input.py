"""Partial exports and partial usage give a bound, and no advice to remove capacity."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.report.render import render
from gxsim.model.base.notes import Action, GapReason
from tests.support import builders as b
from tests.support.cases.load import load_cluster, web

NODES = b.snapshot(*(b.node(name, cpu=cpu, version="v1.33.1") for name, cpu in {"a": "4", "b": "8", "c": "6"}.items()))
SPREAD = {"affinity": b.anti_affinity("web")}
WEB = b.deployment("shop/web", 2, cpu="100m", pod_spec=SPREAD)
SHOP = [*b.running(WEB, "ab"), *b.snapshot(b.service("shop/web"))]
PDB = b.live(b.pdb("shop/web", maxUnavailable=1))
ADD_ON = b.running(b.deployment("kube-system/agent", cpu="100m"), "ab")
WITHOUT_PODS = [obj for obj in SHOP if obj["kind"] != "Pod"]


def reasons(result):
    return [gap.reason for gap in result.gaps]


def export(folder, *objects):
    return b.write_list(folder / "cluster.json", objects)


@pytest.mark.parametrize("objects", [[], SHOP, WITHOUT_PODS], ids=["only Nodes", "one namespace", "its workloads"])
def test_real_nodes_run_more_than_a_partial_export_shows(tmp_path, objects):
    assert reasons(gxsim.place(export(tmp_path, *NODES, *objects))) == [GapReason.MISSING_PODS]


def test_handwritten_nodes_run_only_what_the_input_has(tmp_path):
    nodes = b.snapshot(b.node("a"), b.node("b", cpu="8"))
    assert gxsim.place(export(tmp_path, *nodes, *SHOP)).verdict is Verdict.OK


@pytest.mark.slow
def test_exported_nodes_beside_manifests_pass_a_gate_but_hide_free_capacity(tmp_path):
    nodes = export(tmp_path, *NODES)
    manifests = b.write_yaml(tmp_path / "web.yaml", [WEB, b.service("shop/web")])
    scaled = b.write_yaml(tmp_path / "new.yaml", [WEB | {"spec": WEB["spec"] | {"replicas": 3}}, b.service("shop/web")])
    gates = gxsim.check([nodes, manifests]), gxsim.survive([nodes, manifests], advise=False, score=False)
    assert [reasons(result) for result in (*gates, gxsim.diff([nodes, manifests], [nodes, scaled]))] == [[], [], []]
    for command in (gxsim.headroom, gxsim.size, gxsim.optimise):
        assert reasons(command([nodes, manifests])) == [GapReason.MISSING_PODS]


@pytest.mark.slow
def test_size_gives_a_bound_instead_of_nodes_to_remove(tmp_path):
    nodes = [*NODES, b.live(b.node("d", cpu="2", version="v1.33.1"))]
    whole = gxsim.size(export(tmp_path, *nodes, *SHOP, PDB, *ADD_ON))
    assert whole.has_saving
    assert not whole.withholds_removal
    partial = gxsim.size(export(tmp_path, *nodes, *SHOP, PDB))
    answer = render(partial)
    assert partial.withholds_removal
    assert (len(partial.mixes), partial.has_saving) == (0, False)
    levels = gxsim.size(export(tmp_path, *nodes, *SHOP, PDB), resilience=True).resilience
    assert [(row["nodes"], row["nodes_added"], row["mix"]) for row in levels.rows()][:2] == [(4, 0, "")] * 2
    assert answer.headline.startswith("You need at least 3 nodes, and have 4. Not counted: ")
    assert (answer.table, answer.foot.next_step) == (None, None)


@pytest.mark.slow
def test_advise_and_optimise_keep_the_nodes(tmp_path):
    path = export(tmp_path, *NODES, *b.running(b.deployment("shop/api", cpu="100m"), "abc"))
    assert "price" not in gxsim.advise(path).gains.columns["goal"]
    optimised = gxsim.optimise(path)
    assert optimised.withholds_moves
    assert len(optimised.planned_moves) == 0
    assert not any(optimised.node_loads.columns["is_emptied"])
    assert render(optimised).table is None


@pytest.mark.slow
def test_check_without_pdbs_is_unknown_and_keeps_its_findings(tmp_path):
    single = [*b.running(b.deployment("shop/cart", cpu="100m"), "c"), b.live(b.service("shop/cart"))]
    objects = [*NODES, *SHOP, *single, *ADD_ON]
    with_pdbs = gxsim.check(export(tmp_path, *objects, PDB))
    without = gxsim.check(export(tmp_path, *objects))
    assert (with_pdbs.verdict, without.verdict) == (Verdict.WARNING, Verdict.UNKNOWN)
    assert reasons(without) == [GapReason.MISSING_PDBS]
    assert list(without.findings.rows()) == list(with_pdbs.findings.rows()) != []
    assert render(without).risks
    assert not without.fails


@pytest.mark.parametrize(("key", "is_gap"), [("shop/api", True), ("kube-system/agent", False)])
def test_one_unmeasured_application_is_a_gap(tmp_path, key, is_gap):
    case = load_cluster(tmp_path, *web(100), *web(None, on=["a1", "b1"], key=key), usage="workload,cpu\nweb,100m")
    gaps = gxsim.place(case).beginning.touching(Action.MEASURE).gaps
    assert [str(ref) for gap in gaps for ref in gap.objects] == ([key] if is_gap else [])


@pytest.mark.slow
@pytest.mark.parametrize(("key", "is_gap"), [("shop/api", True), ("kube-system/agent", False)])
def test_more_load_needs_the_usage_of_every_application(tmp_path, key, is_gap):
    result = gxsim.size(load_cluster(tmp_path, *web(100), *web(None, on=["a1", "b1"], key=key)), load="2x")
    assert (GapReason.NO_USAGE in reasons(result), result.withholds_removal) == (is_gap, is_gap)


@pytest.mark.parametrize(
    ("objects", "is_gap"),
    [
        (NODES, True),
        (NODES[:1], False),
        ([b.with_metadata(b.node(name), creationTimestamp=None) for name in "ab"], False),
    ],
    ids=["export", "pasted object", "generated manifests"],
)
def test_a_missing_final_newline_suggests_a_truncated_export(tmp_path, objects, is_gap):
    path = b.write_text(tmp_path / "nodes.yaml", b.dump_yaml(objects, default_flow_style=False).rstrip())
    assert (GapReason.TRUNCATED_FILE in reasons(gxsim.place(path))) == is_gap


@pytest.mark.parametrize(("replicas", "cpu", "verdict"), [(0, "1", Verdict.WARNING), (1, "64", Verdict.AT_RISK)])
def test_a_workload_that_is_scaled_to_zero_is_not_at_risk(replicas, cpu, verdict):
    nodes = [b.node("a"), b.node("b", cpu="8")]
    result = gxsim.survive([*nodes, b.deployment("shop/importer", replicas, cpu=cpu)], advise=False, score=False)
    assert (result.verdict, result.is_unsafe) == (verdict, bool(replicas))
