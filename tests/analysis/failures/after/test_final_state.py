"""The cluster after a failure or a change: what it holds, what can be asked of it, and its snapshot."""

import json

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.fit.buying.offers import build_offers
from gxsim.cli import app
from gxsim.errors import ScenarioError
from gxsim.kube.demand.workloads import build_demand
from gxsim.report.capacity.totals_change import TotalsChange
from tests.support import builders as b
from tests.support import node_pools as pools
from tests.support.answers import screen

PASSWORD = "hunter2-is-no-password"
DISK = b.pvc_spec(storageClassName="local")


@pytest.fixture
def path(tmp_path):
    """``web`` fits elsewhere, ``search`` fits only on ``big``, and ``db`` cannot leave its disk there."""
    on_big = {"nodeSelector": {"size": "big"}}
    container = b.container(cpu="1") | {"env": [{"name": "DB_PASSWORD", "value": PASSWORD}]}
    objects = [
        b.resource("Namespace", "shop", labels={"team": "retail"}),
        b.resource("Namespace", "data", labels={"team": "storage"}),
        b.resource("Secret", "shop/login", stringData={"password": PASSWORD}),
        b.storage_class("local", volumeBindingMode="WaitForFirstConsumer"),
        b.node("big", cpu="8", zone="a", labels={"size": "big"}),
        b.node("medium", cpu="4", zone="b"),
        b.node("small", cpu="2", zone="b"),
        b.deployment("shop/web", 3, containers=[container]),
        b.deployment("shop/search", 1, cpu="2", pod_spec=on_big),
        b.stateful_set("data/db", 1, cpu="1", storage=DISK, pod_spec=on_big),
    ]
    return b.write_yaml(tmp_path / "cluster.yaml", objects)


@pytest.fixture
def cluster(path):
    return gxsim.cluster(path)


def list_pods(cluster):
    return sorted(map(tuple, cluster.pods[["pod", "node", "ready", "terminating"]].values.tolist()))


def index_change(reply, by, column):
    rows = reply.capacity(by).totals_change.to_dict("records")
    return {(row["group"], row["subgroup"]): (row[f"old_{column}"], row[f"new_{column}"]) for row in rows}


@pytest.mark.slow
def test_a_failed_node_stays_with_its_stuck_pods_but_without_the_replaced_ones(cluster):
    after = cluster.lose("big", advise=False).after
    assert dict(zip(after.nodes.node, after.nodes.ready, strict=True)) == {"big": False, "medium": True, "small": True}
    assert after.pods.query("node == 'big'")[["pod", "ready"]].values.tolist() == [["data/db-0", False]]
    assert after.pods.query("node == ''").workload.tolist() == ["shop/search"]
    assert after.pods.query("workload == 'shop/web'").ready.tolist() == [True] * 3
    assert cluster.nodes.ready.all()


@pytest.mark.slow
def test_a_repaired_node_is_ready_again_and_the_moment_is_named(cluster):
    failure = cluster.lose("big", minutes=20, advise=False)
    assert failure.after.nodes.ready.all()
    assert failure.after.pods.ready.all()
    assert failure.capacity().answer.when == "30m after the repair"


def test_a_drained_node_stays_cordoned(cluster):
    after = cluster.drain("medium", advise=False).after
    assert after.nodes.query("cordoned").node.tolist() == ["medium"]
    assert "medium" not in set(after.pods.node)


def test_the_free_capacity_of_a_drained_node_does_not_count(cluster):
    drain = cluster.drain("medium", advise=False)
    zone = drain.capacity("zone").totals_change.set_index("group").loc["b"]
    assert (zone.old_nodes_cordoned, zone.new_nodes_cordoned) == (0, 1)
    assert (zone.new_allocatable_cpu_milli, zone.new_cordoned_cpu_milli) == (6000, 4000)
    change = TotalsChange.of(drain.capacity("zone").answer)
    assert {row.group: change.list_allocatable(row, "cpu_milli")[1] for row in change.list_groups()} == {
        "a": 8000,
        "b": 2000,
    }
    assert "medium is the fullest" not in str(drain.capacity("node"))


@pytest.mark.slow_variations
@pytest.mark.parametrize("shapes", [(), ("m6i.xlarge",), ("cpu=4,memory=16Gi",)])
def test_no_node_is_offered_in_a_zone_that_is_still_down(cluster, shapes):
    for target, zones in (("zone/a", {"b"}), ("big", {"a", "b"})):
        offers, _ = build_offers(shapes, cluster.lose(target, advise=False).after.case)
        assert {offer.zone for offer in offers} == zones


@pytest.mark.slow
def test_added_nodes_go_to_a_zone_that_is_down_only_by_name(cluster):
    after = cluster.lose("zone/a", advise=False).after
    assert set(after.add_nodes("m6i.xlarge", 3).nodes.query("ready").zone) == {"b"}
    assert set(after.add_nodes("m6i.xlarge,zone=a").nodes.query("ready").zone) == {"a", "b"}


@pytest.mark.slow
def test_a_second_failure_starts_from_the_first(cluster):
    assert not len(cluster.lose("medium", advise=False).pending_at_end)
    after = cluster.lose("big", advise=False).after.lose("medium", advise=False).after
    assert after.pods.query("node == ''").workload.value_counts().to_dict() == {"shop/search": 1, "shop/web": 1}


@pytest.mark.slow
def test_a_change_or_another_model_keeps_the_failure(cluster):
    after = cluster.lose("big", advise=False).after
    assert list_pods(after.set("model:kubelet.start", "2s")) == list_pods(after)
    scaled = after.scale("shop/web", 4)
    assert set(list_pods(after)) < set(list_pods(scaled))
    assert scaled.nodes.ready.sum() == 2


@pytest.mark.slow
def test_no_pool_launches_a_node_in_a_zone_that_is_still_down(tmp_path):
    in_a = {"nodeSelector": {b.ZONE: "a"}}
    objects = [
        *b.snapshot(pools.node_pool(), pools.karpenter_node("n1"), pools.karpenter_node("n2", zone="b")),
        *b.snapshot(pools.karpenter_node("n3", zone="b")),
        *pools.app("pinned", ["n1"], pod_spec=in_a),
        *pools.app("free", ["n2"]),
    ]
    cluster = gxsim.cluster(b.write_list(tmp_path / "cluster.json", objects))
    assert cluster.lose("n1", advise=False).after.pods.ready.all()
    after = cluster.lose("zone/a", advise=False).after.lose("n2", advise=False).after
    assert after.pods.query("node == ''").workload.tolist() == ["shop/pinned"]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "ask",
    [
        lambda cluster: cluster.lose("big", advise=False).after,
        lambda cluster: (
            cluster.whatif(set="shop/web:spec.template.metadata.labels.release=two", add_node="cpu=3,memory=8Gi").after
        ),
        lambda cluster: cluster.size("cpu=16,memory=32Gi", scale="shop/web=14").after,
    ],
    ids=["lose", "whatif", "size"],
)
def test_a_saved_cluster_has_the_same_pods_and_totals_and_no_credential(cluster, tmp_path, ask):
    after, file = ask(cluster), tmp_path / "after.json"
    after.save(file)
    saved = gxsim.cluster(file)
    assert list_pods(saved) == list_pods(after)
    assert saved.capacity("pool,team").totals.equals(after.capacity("pool,team").totals)
    assert PASSWORD not in file.read_text()
    assert file.stat().st_mode & 0o077 == 0


@pytest.mark.slow
def test_a_saved_cluster_keeps_the_demand_of_pods_that_are_gone(path, tmp_path):
    pods = gxsim.cluster(path).pods.query("kind == 'Deployment'")
    usage = {"workload": pods.workload.unique(), "cpu": [0.5, 0.25], "memory": 2**28}
    after = gxsim.cluster(path, usage=usage).load(2).lose("big", "medium", advise=False).after
    after.save(tmp_path / "after.json")
    demands = []
    for case in (after.case, gxsim.cluster(tmp_path / "after.json").case):
        demand = build_demand(case.cluster, ())
        demands.append(demand.cpu_milli[demand.rows["shop/web"]])
    assert demands == [1500, 1500]


def save_objects(cluster, tmp_path):
    cluster.save(tmp_path / "after.json")
    objects = json.loads((tmp_path / "after.json").read_text())["items"]
    return {(obj["kind"], obj["metadata"]["name"]): obj for obj in objects if "name" in obj.get("metadata", {})}


@pytest.mark.slow
def test_only_the_failed_node_is_saved_as_unreachable(cluster, tmp_path):
    saved = save_objects(cluster.lose("big", advise=False).after, tmp_path)
    assert {taint["key"] for taint in saved["Node", "big"]["spec"]["taints"]} == {"node.kubernetes.io/unreachable"}
    assert not saved["Node", "small"].get("spec", {}).get("taints")


def test_a_saved_workload_keeps_its_age_and_counts_its_ready_pods(tmp_path):
    created = "2024-03-01T08:00:00Z"
    db = b.stateful_set("data/db", 2, cpu="1")
    db["metadata"]["creationTimestamp"] = created
    cluster = gxsim.cluster(b.node("one", cpu="1"), b.node("two", cpu="1500m"), db)
    saved = save_objects(cluster.lose("two", advise=False).after, tmp_path)["StatefulSet", "db"]
    assert (saved["metadata"]["creationTimestamp"], saved["status"]["readyReplicas"]) == (created, 1)


def test_a_saved_daemon_pod_is_bound_to_its_node_by_affinity(tmp_path):
    cluster = gxsim.cluster(b.node("one"), b.node("two", cpu="2"), b.workload("DaemonSet", "ops/agent"))
    saved = save_objects(cluster.lose("two", advise=False).after, tmp_path)
    [pod] = (obj for (kind, _), obj in saved.items() if kind == "Pod" and obj["spec"]["nodeName"] == "one")
    required = pod["spec"]["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    assert required["nodeSelectorTerms"][0]["matchFields"][0]["values"] == ["one"]


def test_save_keeps_the_input_and_rejects_other_names(tmp_path):
    file = b.write_list(tmp_path / "cluster.json", [b.node("one")])
    for target in (file, tmp_path / "cluster.txt"):
        with pytest.raises(ScenarioError):
            gxsim.cluster(file).save(target)


def test_a_failed_node_uses_nothing_and_has_no_free_capacity(path):
    usage = [{"namespace": "data", "workload": "db", "source": "test", "cpu": "300m", "memory": "1Gi"}]
    cluster = gxsim.cluster(path, b.document("Model", usage=usage))
    after = cluster.lose("big", advise=False).after
    assert cluster.pods.set_index("pod").usage_cpu_milli["data/db-0"] == 300
    assert after.pods.query("node == 'big'").usage_cpu_milli.isna().tolist() == [True]
    nodes = after.nodes.set_index("node")
    assert nodes.usage_cpu_milli.isna()["big"]
    assert nodes.free_cpu_milli.to_dict() == {"big": 0, "medium": 2000, "small": 1000}


def priced(name, price, build=pools.karpenter_node, **options):
    return b.with_metadata(build(name, **options), annotations={"gxsim/price": f"{price} USD"})


@pytest.mark.parametrize(("cpu", "new_nodes", "billed"), [("3", 1, False), ("500m", 0, True)])
def test_a_failed_node_is_billed_until_its_pool_has_added_another(tmp_path, cpu, new_nodes, billed):
    nodes = [priced("a", 2), priced("b", 1)]
    failure = gxsim.cluster(b.snapshot(*nodes, pools.node_pool(), *pools.app("api", "ab", cpu))).lose(
        "node/a", advise=False
    )
    assert len(failure.new_nodes) == new_nodes
    failure.after.save(tmp_path / "after.json")
    for after in (failure.after, gxsim.cluster(tmp_path / "after.json")):
        costs = after.nodes.set_index("node").cost_per_month
        assert (costs["a"], costs["b"]) == (1460 * billed, 730)
        assert after.capacity("pool").totals.cost_per_month.sum() == pytest.approx(costs.sum())


def test_a_node_that_its_group_replaces_in_another_zone_is_not_billed():
    nodes = [priced(name, 1, pools.eks_node, zone=name) for name in "ab"]
    failure = gxsim.cluster(b.snapshot(*nodes, *pools.app("api", "ab"))).lose("zone/a", advise=False)
    assert failure.new_nodes.replaces.tolist() == ["a"]
    assert failure.after.nodes.cost_per_month.tolist() == [0, 730, 730]


@pytest.mark.parametrize("zones", ["ab", "abc"])
def test_a_new_node_has_the_pool_that_its_zonal_group_is_part_of(zones):
    nodes = [pools.eks_node(zone, f"web-1{zone}", zone=f"eu-west-1{zone}") for zone in zones]
    failure = gxsim.cluster(b.snapshot(*nodes, *pools.app("api", zones))).lose("a", advise=False)
    [(node, pool, group)] = failure.new_nodes[["node", "pool", "group"]].values.tolist()
    assert (pool, group) == ("web", "web-1a")
    assert failure.after.nodes.set_index("node").pool[node] == pool


def test_the_gaps_of_the_input_remain(path, tmp_path):
    unknown = b.resource("Database", "shop/orders", "example.com/v1", spec={"replicas": 3, "image": "db"})
    cluster = gxsim.cluster(path, unknown)
    after = cluster.lose("small", advise=False).after
    after.save(tmp_path / "after.json")
    gaps = {gap.objects for gap in cluster.place().answer.beginning.gaps}
    assert gaps
    for other in (after, gxsim.cluster(tmp_path / "after.json")):
        assert gaps <= {gap.objects for gap in other.place().answer.beginning.gaps}


@pytest.mark.slow
def test_answers_without_a_change_or_a_plan_have_no_cluster_afterwards(cluster):
    with pytest.raises(ScenarioError, match="only the answers of"):
        _ = cluster.headroom().after
    with pytest.raises(ScenarioError, match="no plan"):
        _ = cluster.size("cpu=1,memory=1Gi,max=1", scale="shop/web=40").after


@pytest.mark.slow
def test_what_is_down_or_pending_has_its_own_group(cluster):
    failure = cluster.lose("big", advise=False)
    assert index_change(failure, "zone", "allocatable_cpu_milli")["b", ""] == (6000, 6000)
    assert index_change(failure, "zone", "allocatable_cpu_milli")["a", ""] == (8000, 0)
    assert index_change(failure, "zone", "nodes")["(down)", ""] == (0, 1)
    by_team = index_change(failure, "team", "requests_cpu_milli")
    assert (by_team["retail", ""], by_team["storage", ""]) == ((5000, 3000), (1000, 0))
    assert (by_team["(down)", ""], by_team["(pending)", ""]) == ((0, 1000), (0, 2000))
    whose = index_change(failure, "team,zone", "pods")
    assert (whose["storage", "(down)"], whose["retail", "(pending)"]) == ((0, 1), (0, 1))


@pytest.mark.slow
def test_moves_are_summed_by_group_and_new_replicas_are_none(cluster):
    left = len(cluster.pods.query("workload == 'shop/web' and node == 'big'"))
    moves = cluster.lose("big", advise=False).capacity("zone").moves_by_group
    assert {(row.old, row.new): row.pods for row in moves.itertuples()} == {("a", "b"): left, ("a", "(pending)"): 1}
    assert cluster.whatif(scale="shop/web=5").capacity("zone").moves_by_group.empty


def test_sorting_puts_groups_in_brackets_last(cluster):
    change = cluster.lose("big", advise=False).capacity("workload", sort_by="old_requests_cpu_milli").totals_change
    assert change.group.tolist() == ["shop/web", "shop/search", "data/db", "(down)", "(pending)", "(idle)"]
    with pytest.raises(ScenarioError, match="no such column"):
        cluster.capacity(sort_by="kind")


@pytest.mark.parametrize("by", ["pool,zone,team", "pool,", "pool,pool", "pool,tem"])
def test_invalid_keys_are_rejected(cluster, by):
    with pytest.raises(ScenarioError):
        cluster.capacity(by)


@pytest.mark.slow
def test_a_long_table_still_shows_what_is_down(tmp_path):
    nodes = [b.node(f"n{number:02}", cpu=str(2 + number)) for number in range(40)]
    pinned = b.stateful_set("data/db", 1, cpu="1", pod_spec={"nodeSelector": {b.HOSTNAME: "n00"}})
    failure = gxsim.cluster(*nodes, pinned).lose("n00", advise=False)
    for reply in (failure.capacity("node"), failure.after.capacity("node")):
        assert "(down)" in screen(reply.answer)


@pytest.mark.slow
def test_the_chart_has_a_row_for_each_group(cluster):
    ax = cluster.lose("big", advise=False).capacity("zone").plot().axes[0]
    assert [label.get_text() for label in ax.get_yticklabels()] == ["b", "a", "(down)", "(pending)"]


@pytest.mark.slow
def test_the_explorer_has_the_cluster_with_and_without_the_failure(cluster):
    explorer = cluster.explore()
    assert explorer.after is explorer.cluster
    explorer.lost.value = ("small",)
    assert (explorer.cluster.nodes.ready.sum(), explorer.after.nodes.ready.sum()) == (3, 2)


@pytest.mark.slow
@pytest.mark.parametrize(
    "words",
    [
        ["lose", "big", "--no-advise"],
        ["drain", "small", "--no-advise"],
        ["whatif", "--scale", "shop/web=5"],
        ["diff", "old.yaml", "new.yaml"],
        ["size", "--scale", "shop/web=14", "--shape", "cpu=16,memory=32Gi"],
        ["run", "stop.yaml", "--no-advise", "--no-report"],
    ],
    ids=lambda words: words[0],
)
def test_a_command_compares_the_totals_and_writes_the_snapshot(path, monkeypatch, words):
    monkeypatch.chdir(path.parent)
    for name, replicas in (("old.yaml", 1), ("new.yaml", 2)):
        b.write_yaml(name, [b.deployment("shop/cart", replicas, cpu="100m")])
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["small"]}, "at": "1m"}
    b.write_yaml("stop.yaml", [b.document("Scenario", "stop", horizon="10m", faults=[fault])])
    result = CliRunner().invoke(app, [*words, "-f", path.name, "--by", "zone", "--out", "out", "-o", "json"])
    columns = json.loads(result.stdout)["tables"]["totals_change"]["columns"]
    saved = gxsim.cluster("out/after.json").capacity("zone").totals
    assert {group: pods for group, pods in zip(columns["group"], columns["new_pods"], strict=True) if pods} == {
        row.group: row.pods for row in saved.itertuples() if row.pods
    }
    assert PASSWORD not in (path.parent / "out/after.json").read_text()


@pytest.mark.slow
def test_the_snapshot_of_an_answer_is_no_input_of_its_folder(path):
    before = list_pods(gxsim.cluster(path.parent))
    CliRunner().invoke(app, ["whatif", "--scale", "shop/web=5", "-f", str(path), "--out", str(path.parent / "out")])
    assert (path.parent / "out/after.json").exists()
    assert list_pods(gxsim.cluster(path.parent)) == before


@pytest.mark.slow
def test_lose_names_the_node_of_each_replacement(cluster):
    failure = cluster.lose("big", advise=False)
    moved = failure.pods.query("outcome == 'moved'")
    table = screen(failure.answer, verbose=True).partition("Pod moves")[2]
    assert len(moved)
    assert all(node in table for node in moved.successor_node)


def test_an_unchanged_template_is_saved_with_the_fields_that_gxsim_does_not_read(tmp_path):
    web = b.deployment("shop/web", 1, cpu="1")
    web["spec"]["template"]["metadata"]["finalizers"] = ["example.com/flush"]
    cluster = gxsim.cluster(b.node("one"), b.node("two", cpu="2"), web)
    saved = save_objects(cluster.lose("two", advise=False).after, tmp_path)["Deployment", "web"]
    assert saved["spec"]["template"]["metadata"]["finalizers"] == ["example.com/flush"]


def test_a_pod_that_is_not_ready_stays_so_on_a_node_that_is_up(tmp_path):
    pods = [b.pod("shop/sick", "one", ready=False), b.pod("shop/well", "one")]
    gxsim.cluster(*b.snapshot(b.node("one"), b.node("two", cpu="2"), *pods)).save(tmp_path / "after.json")
    saved = gxsim.cluster(tmp_path / "after.json").pods
    assert dict(zip(saved.pod, saved.ready, strict=True)) == {"shop/sick": False, "shop/well": True}


def test_only_a_bound_pvc_is_saved_with_a_volume(path, tmp_path):
    saved = save_objects(gxsim.cluster(path, b.pvc("data/unused", storageClassName="local")), tmp_path)
    bound, unused = (saved["PersistentVolumeClaim", name] for name in ("data-db-0", "unused"))
    volume = saved["PersistentVolume", bound["spec"]["volumeName"]]
    assert (bound["status"]["phase"], volume["spec"]["claimRef"]["name"]) == ("Bound", "data-db-0")
    assert (unused["status"]["phase"], "volumeName" in unused["spec"]) == ("Pending", False)
