"""The report of whatif."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.report.render import render
from gxsim.report.common.risk import split_risks
from gxsim.simulation.reasons import ReasonCode
from tests.support import builders
from tests.support.answers import assert_fits_screen, assert_transcript, reason_codes, risks, screen
from tests.support.cases import operator_clusters
from tests.support.cases.capacity import (
    FOUR,
    constrained_deployment,
    write_apps,
)
from tests.support.cases.real_clusters import REAL_CLUSTERS, busiest_node, load_real_cluster
from tests.support.node_pools import app, karpenter_node, node_pool

NFS = {"server": "nfs.example.com", "path": "/db"}


def cluster(folder, replicas, *objects, nodes=3):
    """Return nodes of 4 CPUs with replicas of 1 CPU."""
    return gxsim.load(write_apps(folder, constrained_deployment("web", replicas, 1), *objects), f"{FOUR},count={nodes}")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "verdict", "status"),
    [
        ({"add_node": "like=node-0"}, Verdict.OK, "OK"),
        ({"scale": "web=3"}, Verdict.WARNING, "WARNING"),
        ({"scale": "web=13"}, Verdict.DEGRADED, "UNSAFE"),
        ({}, None, ""),
    ],
)
def test_verdict(tmp_path, change, verdict, status):
    answer = render(gxsim.whatif(cluster(tmp_path, 2), **change))
    assert (answer.verdict, answer.status_word) == (verdict, status)


@pytest.mark.slow
def test_a_blocked_drain_is_unsafe(tmp_path):
    answer = render(gxsim.whatif(cluster(tmp_path, 2, builders.pdb("web", maxUnavailable=0)), remove_node="node-0"))
    [risk] = risks(answer)
    assert (answer.verdict, risk.short_name) == (Verdict.BLOCKED, "web")
    assert reason_codes(risk) == [ReasonCode.PDB_ALLOWS_NOTHING]
    assert "maxUnavailable" in risk.fixes[0].text


@pytest.mark.slow_variations
def test_safe_change(request, tmp_path):
    assert_transcript(request, "whatif-safe", screen(gxsim.whatif(cluster(tmp_path, 2), scale="web=3")))


@pytest.mark.slow
def test_unsafe_change(request, tmp_path):
    assert_transcript(request, "whatif-unsafe", screen(gxsim.whatif(cluster(tmp_path, 2), scale="web=13")))


@pytest.mark.slow
@pytest.mark.parametrize("name", REAL_CLUSTERS)
def test_default_output_fits_one_screen(name):
    case = load_real_cluster(name)
    change = {"remove_node": busiest_node(case)} if len(case.cluster.nodes) > 1 else {"grow": "50%"}
    assert_fits_screen(screen(gxsim.whatif(case, **change)))


@pytest.mark.slow
def test_removing_needed_capacity_asks_for_a_node(tmp_path):
    answer = render(gxsim.whatif(cluster(tmp_path, 11), remove_node="node-0"))
    assert risks(answer)[0].fixes[0].text.startswith("Add a node like")


@pytest.mark.slow
def test_scaling_to_zero_is_the_cause_of_its_outage(tmp_path):
    [risk] = risks(gxsim.whatif(cluster(tmp_path, 2, builders.service("web")), scale="web=0"))
    assert "replicas from 2 to 0" in risk.why


@pytest.mark.slow
def test_a_volume_on_a_removed_node_is_named_and_production_leads():
    objects = [builders.node("a"), builders.node("b")]
    for namespace in ("preview", "shop"):
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
        objects += builders.running(builders.deployment(f"{namespace}/db", pod_spec={"volumes": volumes}), "a")
        objects += [builders.service(f"{namespace}/db"), builders.pvc(f"{namespace}/data", bound_to=namespace)]
        objects += [builders.local_pv(namespace, "a", bound_to=f"{namespace}/data")]
    first = risks(gxsim.whatif(builders.snapshot(*objects), remove_node="a"))[0]
    assert first.name == "shop/db"
    assert "volume" in first.why


def test_a_custom_workload_is_named_by_its_kind(tmp_path):
    custom = {
        "apiVersion": "apps.openshift.io/v1",
        "kind": "DeploymentConfig",
        "metadata": {"name": "orders"},
        "spec": {"replicas": 1},
    }
    with pytest.raises(gxsim.ScenarioError, match="'orders' is a DeploymentConfig"):
        gxsim.whatif(cluster(tmp_path, 2, custom), scale="orders=3")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "line"),
    [
        ({"set": "shop/web:metadata.labels.team=sales"}, None),
        ({"scale": "shop/web=1"}, "Once scale-down settles: 1 node for 140 USD a month (without the change: 280 USD)."),
    ],
)
def test_the_scale_down_is_shown_only_if_the_change_affects_it(change, line):
    objects = [*map(karpenter_node, ("a", "b", "empty")), node_pool(), *app("web", "ab")]
    result = gxsim.whatif(objects, **change)
    assert "remove" in result.scale_down.columns["action"]
    assert next((fact for fact in render(result).foot.checked if "scale-down" in fact), None) == line


@pytest.mark.slow
def test_the_headline_counts_the_pending_pods_of_the_workloads_that_it_names():
    nodes = builders.snapshot(builders.node("a", cpu="2"), builders.node("b", cpu="8"))
    objects = [*nodes, *app("api", "ab", "1"), *app("web", "ab", "1"), *app("cart", "b", "1")]
    answer = render(gxsim.whatif(objects, remove_node="b"))
    assert "leaves 2 pods Pending (shop/api and shop/web)" in answer.headline
    assert "shop/api and shop/web: 1 pod does not become Ready in each" in [risk.title for risk in answer.risks]


@pytest.fixture(scope="module")
def gx_without_a_node():
    return render(gxsim.whatif("gx", remove_node="srv1089624"))


@pytest.mark.slow
def test_lost_data_precedes_a_brief_outage_of_a_more_important_workload(gx_without_a_node):
    answer = gx_without_a_node
    lost, *others = answer.risks
    assert answer.headline.startswith("The change loses the data of")
    assert lost.harm.startswith("data loss")
    assert "fabric/chaincode" in [risk.name for risk in others]


@pytest.mark.slow
def test_a_lost_quorum_stands_for_its_members(gx_without_a_node):
    answer = gx_without_a_node
    names = {risk.short_name for risk in split_risks(answer.risks) if risk.trigger.startswith("if srv1089618 fails")}
    assert {name for name in names if name.startswith("orderer")} == {"orderers"}


@pytest.mark.slow
@pytest.mark.parametrize(("cpu", "is_preempted"), [("3", True), ("1", False)])
def test_an_outage_by_preemption_names_the_preemptor(tmp_path, cpu, is_preempted):
    high = {"priorityClassName": "high", "priority": 100}
    objects = [builders.node("a", cpu="4"), builders.node("b", cpu="1"), builders.priority_class("high", 100)]
    objects += [builders.service("shop/web"), *builders.running(builders.deployment("shop/web", cpu="2"), ["a"])]
    objects.append(builders.deployment("shop/urgent", 0, cpu=cpu, pod_spec=high))
    path = builders.write_list(tmp_path / "cluster.json", builders.snapshot(*objects))
    answer = render(gxsim.whatif(path, scale="shop/urgent=1"))
    victims = [risk.name for risk in answer.risks if risk.why.startswith("Deployment shop/urgent has a higher")]
    assert victims == (["shop/web"] if is_preempted else [])


def local_store(name, hosts, **options):
    """Return a StatefulSet with a Service, and with one pod and local volume on each of *hosts*."""
    objects = [*builders.running(builders.stateful_set(name, storage=builders.pvc_spec(), **options), hosts)]
    for index, host in enumerate(hosts):
        key = f"{name.replace('/', '/data-')}-{index}"
        objects += [builders.pvc(key, bound_to=host), builders.local_pv(host, host, bound_to=key)]
    return [*objects, builders.service(name)]


@pytest.mark.slow
def test_a_pdb_that_blocks_several_nodes_is_one_risk():
    nodes = [builders.node(name, ready=True) for name in "abcd"]
    objects = builders.snapshot(*nodes, *local_store("shop/queue", "abc"), builders.pdb("shop/queue", minAvailable=2))
    result = gxsim.whatif(objects, remove_node=["a", "b", "c"])
    assert sum(result.difference.drain_obstacles.columns["blocks"]) == 2
    assert [risk.harm for risk in split_risks(render(result).risks)].count("blocks the drain") == 1


@pytest.mark.slow
def test_the_headline_names_a_permanent_outage_before_a_brief_one():
    nodes = [builders.node(name, ready=True) for name in "ab"]
    web = [*builders.running(builders.deployment("shop/web"), "a"), builders.service("shop/web")]
    answer = render(gxsim.whatif(builders.snapshot(*nodes, *web, *local_store("staging/queue", "a")), remove_node="a"))
    assert [risk.name for risk in answer.risks[:2]] == ["shop/web", "staging/queue"]  # production has the first block
    assert answer.headline.startswith("The change takes down staging/queue permanently")


@pytest.mark.slow_variations
@pytest.mark.parametrize(("hosts", "is_down"), [("a", True), ("ab", False)])
def test_a_shared_block_counts_pods_per_workload_unless_the_workloads_are_down(hosts, is_down):
    objects = builders.snapshot(builders.node("a", cpu="8"), builders.node("b", cpu="2"))
    for name in ("shop/api", "shop/web"):
        objects += builders.running(builders.deployment(name, cpu="3" if is_down else "1"), hosts)
        objects.append(builders.service(name))
    block = render(gxsim.whatif(objects, remove_node="a")).risks[0]
    assert (len(block.parts), block.stake.is_down) == (2, is_down)
    assert bool(block.trigger) != is_down


@pytest.mark.slow_variations
@pytest.mark.parametrize(("selector", "mentions"), [({}, 1), ({builders.HOSTNAME: "a"}, 2)], ids=["moves", "pinned"])
def test_the_owner_of_lost_data_is_named_again_only_if_others_stay_down_too(selector, mentions):
    mounts = [{"name": "data", "mountPath": "/var/lib/postgresql/data"}]
    db = local_store("shop/db", "a", containers=[builders.container(image="postgres:17", volumeMounts=mounts)])
    web = builders.running(builders.deployment("shop/web", pod_spec={"nodeSelector": selector}), "a")
    nodes = [builders.node("a", cpu="2", ready=True), builders.node("b", cpu="8", ready=True)]
    answer = render(gxsim.whatif(builders.snapshot(*nodes, *db, *web, builders.service("shop/web")), remove_node="a"))
    assert (answer.verdict, answer.headline.count("shop/db")) == (Verdict.DATA_LOSS, mentions)


@pytest.mark.slow
@pytest.mark.parametrize(("volume", "loses_data"), [({"emptyDir": {}}, True), ({"nfs": NFS}, False)])
def test_the_empty_dir_of_a_datastore_on_a_removed_node_has_a_block(volume, loses_data):
    mounts = [{"name": "data", "mountPath": "/var/lib/postgresql/data"}]
    main = builders.container(image="postgres:17", volumeMounts=mounts)
    db = builders.stateful_set("shop/db", containers=[main], pod_spec={"volumes": [{"name": "data", **volume}]})
    nodes = [builders.node("a", cpu="2"), builders.node("b", cpu="8")]
    objects = builders.snapshot(*nodes, *builders.running(db, "a"), builders.service("shop/db"))
    blocks = render(gxsim.whatif(objects, remove_node="a")).risks
    assert blocks
    assert any(block.stake.loses_data for block in blocks) == loses_data


@pytest.mark.slow
def test_the_volumes_of_a_removed_node_are_one_cause_and_its_users_no_error_of_the_model(gx_without_a_node):
    answer = gx_without_a_node
    [lost] = [risk for risk in answer.risks if risk.harm == answer.risks[0].harm]
    assert {"fabric/orderer2", "fabric/couchdb-peer0-org2", "fabric/ca-org2"} <= set(lost.subjects)
    [note] = [note for note in answer.beginning.notes if note.subject == "whether NetworkPolicies deny requests"]
    assert note.reason == "the change removes their entry point srv1089624"


@pytest.mark.parametrize(("allowed_pods", "stalled"), [("2", ["shop/web"]), ("3", [])])
def test_a_later_stall_has_its_own_block_if_nothing_fails_now(tmp_path, allowed_pods, stalled):
    nodes = builders.snapshot(builders.node("a", cpu="4"), builders.node("b", cpu="2"))
    web = builders.running(builders.deployment("shop/web", cpu="500m"), ["a", "b"])
    quota = builders.resource("ResourceQuota", "shop/pods", spec={"hard": {"pods": allowed_pods}})
    result = gxsim.whatif([*nodes, *web], apply=builders.write_yaml(tmp_path / "quota.yaml", [quota]))
    assert [risk.name for risk in risks(result)] == stalled


@pytest.mark.slow
@pytest.mark.parametrize(("copies", "is_lost"), [("a", True), ("ab", False)])
def test_removing_the_only_copy_of_a_volume_is_data_loss_with_one_block(copies, is_lost):
    ops = operator_clusters
    nodes = builders.snapshot(*(builders.node(name, cpu=cpu) for name, cpu in zip("abc", "468", strict=True)))
    volume = [*ops.csi_volume("shop/files", ops.LONGHORN), *ops.longhorn_replicas("pv-files", copies)]
    result = gxsim.whatif([*nodes, *ops.longhorn(), *ops.app("shop/web", "c", "files"), *volume], remove_node="a")
    assert (result.verdict is Verdict.DATA_LOSS) == is_lost
    assert [risk.stake.loses_data for risk in render(result).risks if risk.name == "shop/web"] == [True] * is_lost
