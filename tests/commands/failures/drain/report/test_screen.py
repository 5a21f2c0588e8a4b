"""The report of drain."""

import json
from functools import partial

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.cli import app
from gxsim.commands.report.render import render
from gxsim.report.text.formatting import time_range
from gxsim.simulation.reasons import ReasonCode
from tests.support import builders, node_pools
from tests.support.answers import (
    assert_fits_screen,
    assert_transcript,
    fix_of,
    outcomes,
    reason_codes,
    risks,
    screen,
    unwrapped,
)
from tests.support.cases.capacity import (
    FOUR,
    node,
    workers,
    workload,
    written,
)
from tests.support.cases.real_clusters import REAL_CLUSTERS, busiest_node, load_real_cluster
from tests.support.paths import SHARED, TESTS

DATABASE_ADDRESS = [{"name": "DB_URL", "value": "http://db.shop.svc:80"}]


def invoke(path, *words):
    result = CliRunner().invoke(app, [*words, "-f", str(path), "-o", "rows"])
    return json.loads(result.stdout)["tables"]


def test_safe_drain(request, tmp_path):
    plan = gxsim.drain(written(tmp_path, *workers(3), *workload("web", 2)), "n1")
    assert_transcript(request, "drain-safe", screen(plan))


@pytest.mark.slow
def test_blocked_drain_with_an_outage(request, tmp_path):
    objects = [*workload("web", 2), builders.pdb("web", minAvailable=2), *workload("db", 1, local=True)]
    path = written(tmp_path, *workers(3), *objects)
    nodes = {pod["workload"]: pod["node"] for pod in gxsim.place(path).pods().rows()}
    plan = gxsim.drain(path, sorted(set(nodes.values())), timeout_s="2m")
    assert_transcript(request, "drain-blocked", screen(plan))


@pytest.mark.slow
def test_upgrade(request, tmp_path):
    path = written(tmp_path, *(node(f"s{number}", server=True) for number in "123"), *workload("web", 1))
    assert_transcript(request, "drain-all", screen(gxsim.upgrade(path)))


@pytest.mark.slow
def test_an_upgrade_names_the_node_of_a_volume(tmp_path):
    plan = gxsim.upgrade(written(tmp_path, *workers(2), *workload("db", 1, local=True)), advise=False)
    (holder,) = set(plan.obstacles.columns["node"])
    [risk] = risks(plan)
    assert (reason_codes(risk), holder in risk.why) == ([ReasonCode.POD_STAYS_WITH_VOLUME], True)


@pytest.mark.slow
def test_erased_data_gets_a_block_and_a_warning_before_the_drain_is_unblocked(tmp_path):
    store = builders.workload("Deployment", "db", containers=[builders.container() | {"image": "postgres:16"}])
    path = written(tmp_path, *workers(2), store, *workload("web", 2), builders.pdb("web", minAvailable=2))
    answer = render(gxsim.drain(path, ["n1", "n2"], timeout_s="2m", advise=False))
    assert outcomes(answer)[:2] == [("web", "blocks the drain"), ("db", "data loss")]
    assert "Back up" in fix_of(answer.risks[1])
    assert "Unblocking the drain does not make it safe, so fix db first." in screen(answer)


@pytest.mark.slow
@pytest.mark.parametrize(("namespace", "is_first"), [("shop", True), ("kube-system", False)])
def test_the_empty_dir_of_a_tool_yields_to_an_outage_in_production(tmp_path, namespace, is_first):
    container = builders.container() | {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    pod_spec = {"volumes": [{"name": "data", "emptyDir": {}}]}
    store = builders.stateful_set(f"{namespace}/cache", 2, containers=[container], pod_spec=pod_spec)
    web = [builders.deployment("shop/web", 1), builders.service("shop/web")]
    answer = render(gxsim.upgrade(written(tmp_path, *workers(2), store, *web), advise=False))
    assert any(risk.stake.loses_data for risk in answer.risks)
    assert answer.risks[0].stake.loses_data == is_first


@pytest.mark.slow
def test_the_headline_and_the_block_agree_on_an_outage_that_a_blocked_drain_prolongs(tmp_path):
    objects = [*workload("web", 2), builders.pdb("web", minAvailable=2), *workload("db", 1, local=True)]
    answer = render(gxsim.upgrade(written(tmp_path, *workers(2), *objects), advise=False))
    [outage] = [risk for risk in answer.risks if risk.stake.is_down]
    length = f"for {time_range(outage.downtimes_s)} plus the time"
    assert length in outage.outcome
    assert length in answer.headline


@pytest.mark.slow
@pytest.mark.parametrize("is_protected", [True, False])
def test_a_pod_that_blocks_the_drain_is_pending_only_once_it_is_evicted(tmp_path, is_protected):
    pdbs = [builders.pdb("db", minAvailable=2)] if is_protected else []
    path = written(tmp_path, *workers(2), *workload("db", 2, local=True), *pdbs)
    answer = render(gxsim.drain(path, ["n1"], timeout_s="2m", advise=False))
    [harm] = [risk.harm for risk in answer.risks if "Pending" in risk.harm]
    assert harm.startswith("once evicted") == is_protected


@pytest.mark.slow
def test_a_workload_whose_only_pod_blocks_the_drain_is_down_once_that_is_evicted(tmp_path):
    path = written(tmp_path, *workers(2), *workload("db", 1, local=True), builders.pdb("db", minAvailable=1))
    answers = (render(gxsim.drain(path, [node], timeout_s="2m", advise=False)) for node in ("n1", "n2"))
    harms = [risk.harm for answer in answers for risk in answer.risks if risk.harm.startswith("once evicted")]
    assert harms == ["once evicted, it is down until uncordon"]


@pytest.mark.parametrize(("names", "blocker"), [("a", "a PDB (default/a)"), ("ab", "default/a and default/b")])
def test_the_headline_names_a_pdb_only_for_a_single_blocker(tmp_path, names, blocker):
    objects = [item for name in names for item in (*workload(name, 2), builders.pdb(name, minAvailable=2))]
    plan = gxsim.drain(written(tmp_path, *workers(2), *objects), "n1", timeout_s="20s", advise=False, with_range=False)
    assert f"is blocked by {blocker}." in render(plan, with_fixes=False).headline


def test_the_verdict_follows_the_namespace(tmp_path):
    plan = gxsim.drain(written(tmp_path, *workers(2), *workload("web", 1)), "n1")
    verdicts = [render(plan, namespace=name, with_fixes=False).verdict for name in ("", "default", "shop")]
    assert verdicts == [Verdict.OUTAGE, Verdict.OUTAGE, Verdict.OK]


@pytest.mark.slow
def test_a_selector_chooses_the_nodes(tmp_path):
    pool = [builders.node(name, labels={"pool": "web"}) for name in "ab"]
    path = written(tmp_path, *pool, *workers(1), *workload("web", 1))
    assert sorted(gxsim.drain(path, selector="pool=web").nodes.columns["node"]) == ["a", "b"]
    assert sorted(row["node"] for row in invoke(path, "drain", "-l", "pool=web", "--no-advise")["drains"]) == ["a", "b"]
    with pytest.raises(gxsim.ScenarioError, match="pool=db"):
        gxsim.drain(path, selector="pool=db")


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("change", "stays_down"),
    [([], False), (["--remove-node", "n2"], True), (["--remove-node", "n2", "--add-node", FOUR], False)],
)
def test_change_flags_apply_before_the_drain(tmp_path, change, stays_down):
    path = written(tmp_path, *workers(2), *workload("web", 1))
    (outage,) = invoke(path, "drain", "n1", "--no-advise", *change)["interrupted"]
    assert outage["lasts"] == stays_down


@pytest.mark.slow
def test_drain_headroom_and_whatif_see_the_same_changed_cluster(tmp_path):
    path = written(tmp_path, *workers(2), *workload("web", 1))
    extra = builders.write_yaml(tmp_path / "extra.yaml", [builders.deployment("api", 1)])
    change = ["--scale", "web=2", "--add-node", f"{FOUR},name=new", "--remove-node", "n2", "--apply", str(extra)]
    pods = {row["node"]: row["new_pods"] for row in invoke(path, "whatif", *change)["nodes"] if row["node"] != "n2"}
    assert sum(pods.values()) == 3
    assert {row["node"] for row in invoke(path, "headroom", *change)["nodes"]} == set(pods)
    assert invoke(path, "drain", "n1", "--no-advise", *change)["drains"][0]["evicted"] == pods["n1"]


@pytest.mark.slow
@pytest.mark.parametrize("name", REAL_CLUSTERS)
def test_default_output_fits_one_screen(name):
    case = load_real_cluster(name)
    assert_fits_screen(screen(gxsim.drain(case, busiest_node(case), advise=False)))


@pytest.mark.slow
def test_the_cause_is_that_of_the_longest_outage():
    plan = gxsim.upgrade(TESTS.parent / "docs/example/shop.yaml", advise=False)
    assert {row["service"]: row["needs"] for row in plan.services.rows()}["shop/web"] == "shop/Service/postgres"


@pytest.mark.slow
def test_the_only_control_plane_node_is_pointed_out(tmp_path):
    path = written(tmp_path, node("s1", server=True), *workers(2), *workload("web", 2))
    assert [gxsim.drain(path, name).only_control_plane_node for name in ("s1", "n1")] == ["s1", ""]


@pytest.mark.slow
def test_json_has_the_verdict_of_the_status_word(tmp_path):
    plan = gxsim.drain(written(tmp_path, *workers(2), *workload("web", 1)), "n1")
    for answer in (render(plan, namespace=name, with_fixes=False) for name in ("", "shop")):
        assert answer.document()["verdict"] == str(answer.verdict)


@pytest.mark.slow
def test_the_fix_of_an_outage_precedes_unblocking_the_drain(tmp_path):
    objects = [*workload("web", 3), builders.pdb("web", minAvailable=3), *workload("db", 1, local=True)]
    path = written(tmp_path, *workers(3), *objects)
    database_node = next(pod["node"] for pod in gxsim.place(path).pods().rows() if pod["workload"] == "default/db")
    answer = render(gxsim.drain(path, database_node, timeout_s="2m"))
    assert outcomes(answer)[:2] == [("web", "blocks the drain"), ("db", "down until uncordon")]
    assert "Unblocking the drain does not make it safe, so fix db first." in answer.foot.findings


@pytest.mark.slow
def test_longhorn_releases_its_pdb_in_a_real_snapshot():
    dump = SHARED / "truth/dumps/oneke-rke2/dump.tar.gz"
    if not dump.exists():
        pytest.skip("the snapshots are not beside this checkout")
    plan = gxsim.drain(dump, "onekube-ip-172-16-100-5", timeout_s="1m", advise=False)
    assert plan.done


@pytest.mark.slow
def test_a_title_with_two_subjects_says_what_each_does():
    objects = [builders.node("a"), builders.node("b", cpu="8")]
    for name in ("shop/api", "shop/web"):
        objects += [*builders.running(builders.deployment(name, 2), "ab"), builders.pdb(name, minAvailable=2)]
    answer = render(gxsim.drain(builders.snapshot(*objects), "a"))
    assert [risk.title for risk in answer.risks] == ["shop/api and shop/web: each blocks the drain"]


@pytest.mark.slow
def test_a_pool_that_suits_no_pod_is_said_once_and_without_the_words_of_the_scheduler():
    taints = [{"key": "spot", "effect": "NoSchedule"}]
    objects = [builders.node("a", cpu="8"), builders.node("b", cpu="1"), node_pools.node_pool(taints=taints)]
    text = unwrapped(screen(gxsim.drain(builders.snapshot(*objects, *node_pools.app("web", "a")), "a")))
    assert (text.count("autoscaled pool"), "untolerated" in text) == (1, False)


def test_the_erased_data_of_a_tool_precedes_the_outages_of_tools_but_not_of_production():
    def tool(name, image, **pod_spec):
        mounts = [{"name": "data", "mountPath": "/alertmanager"}] if pod_spec else []
        container = builders.container() | {"image": image, "volumeMounts": mounts}
        return builders.workload("Deployment", f"monitoring/{name}", containers=[container], pod_spec=pod_spec)

    alerts = tool("alertmanager", "prom/alertmanager:v0.27.0", volumes=[{"name": "data", "emptyDir": {}}])
    objects = builders.snapshot(*workers(2), builders.service("monitoring/grafana"), builders.service("shop/web"))
    for manifest in (tool("grafana", "grafana/grafana:11.0.0"), alerts, builders.deployment("shop/web", 1)):
        objects += builders.running(manifest, ["n1"])
    answer = render(gxsim.drain(objects, "n1", advise=False))
    assert [name for name, _ in outcomes(answer)[:2]] == ["web", "alertmanager"]
    assert answer.risks[1].stake.loses_data


def test_an_outage_that_a_dependency_may_prolong_is_listed_once():
    api = builders.deployment("shop/api", 1, containers=[builders.container() | {"env": DATABASE_ADDRESS}])
    database = builders.stateful_set("shop/db", storage=builders.pvc_spec())
    volume = [builders.local_pv("pv", "n1", bound_to="shop/data-db-0"), builders.pvc("shop/data-db-0", bound_to="pv")]
    others = builders.snapshot(*workers(2), *volume, builders.service("shop/api"), builders.service("shop/db"))
    objects = [*others, *builders.running(api, ["n1"]), *builders.running(database, ["n1"])]
    stays_down, restarts = risks(gxsim.drain(objects, "n1", advise=False))
    assert (stays_down.name, restarts.name, restarts.stake.is_permanent) == ("shop/db", "shop/api", False)
    assert "shop/api" in stays_down.victims


@pytest.mark.parametrize("command", [partial(gxsim.drain, nodes=["n1", "n2"]), gxsim.upgrade], ids=["drain", "upgrade"])
def test_the_node_whose_drain_may_time_out_is_named(command):
    slow = builders.deployment("shop/backup", pod_spec={"terminationGracePeriodSeconds": 3600})
    objects = [*builders.snapshot(*workers(3)), *builders.running(slow, ["n2"])]
    answer = render(command(objects, timeout_s="10m", advise=False))
    assert any("the drain of n2 times out" in sentence for sentence in answer.foot.assumed)
