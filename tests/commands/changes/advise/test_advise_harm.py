"""``gxsim advise``: the harm that rules out node changes and lower requests, and their caveats."""

from dataclasses import replace
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Label, list_fixes, select_fixes
from gxsim.analysis.capacity.sizing.verification import SavingsVerifier
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.commands.changes.advise import cost_changes
from gxsim.commands.changes.advise.cost_changes import FEWER_NODES, collect_worker_traits, try_cost_changes
from gxsim.commands.changes.advise.report import advise_answer
from gxsim.commands.changes.advise.trials import Recommendation
from tests.support import builders
from tests.support.cases import remedy_clusters
from tests.support.cases.remediation import (
    SCALER,
    ZONE,
    compare_outcomes,
    deployment,
    manifest,
    outcomes,
    owned,
    printed,
    prose,
    served,
    write,
)
from tests.support.messages import Like

pytestmark = pytest.mark.usefixtures("terminal")

SMALL = "cpu=2,memory=8Gi,price=0.1"
TAINT = {"key": "team", "value": "shop", "effect": "NoSchedule"}


def node(name, labels=None, price="1", **spec):
    labels = {"kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"} | (labels or {})
    metadata = {"annotations": {"gxsim/price": price} if price else {}}
    return builders.node(name, memory="16Gi", pods="50", labels=labels, metadata=metadata) | {"spec": spec}


def nodes(count, labels=None, price="1", **spec):
    return [node(f"n{number}", labels, price, **spec) for number in range(count)]


def list_savings(items):
    """Return the savings on the nodes of *items* without any fix."""
    case = gxsim.load(write("case.json", items))
    trials = try_cost_changes(SavingsVerifier(case, Suite()), Revision.first(case), (), tries=3).trials
    return [trial.row.change for trial in trials if isinstance(trial, Recommendation)]


def daemon_set(cpu, **selector):
    agent = deployment("agent", replicas=None, resources={"requests": {"cpu": cpu}}) | {"kind": "DaemonSet"}
    agent["spec"]["template"]["spec"]["nodeSelector"] = selector
    return agent


def advised(items, shape=(), csv="", **options):
    """The rows of ``gains`` and the reasons of ``no_advice``, both by their changes."""
    Path("usage.csv").write_text(csv)
    answer = gxsim.advise([write("case.json", items), *["usage.csv"] * bool(csv)], shape, **options)
    return {row["change"]: row for row in answer.gains.rows()}, {
        row["change"]: row["why"] for row in answer.no_advice.rows()
    }


@pytest.mark.slow
def test_nodes_on_which_pods_run_out_of_memory_are_no_advice_also_without_the_option_usage():
    usage = "namespace,workload,cpu,memory\nshop,hog,100m,9Gi\n"
    gains, why = advised([*nodes(3), *served("hog", 2)], SMALL, usage)
    assert not gains
    assert "shop/hog runs out of memory" in why[FEWER_NODES]
    assert "out of memory" in why["replace 3 workers with 2 of cpu=2"]


@pytest.mark.slow
def test_new_workers_have_the_label_that_a_daemon_set_selects():
    gains, _ = advised([*nodes(2, {"pool": "apps"}), *served("web", 2, cpu="1"), daemon_set("1", pool="apps")], SMALL)
    assert f"--shape {SMALL},label:pool=apps " in gains["replace 2 workers with 3 of cpu=2"]["options"]


@pytest.mark.slow
def test_new_workers_have_the_taint_that_keeps_other_pods_off():
    web = served("web", 2, tolerations=[{"key": "team", "operator": "Exists"}])
    gains, _ = advised([*nodes(2, taints=[TAINT]), *web], SMALL)
    assert "the workers' taint team" in gains["replace 2 workers with 2 of cpu=2"]["caveat"]


@pytest.mark.slow
def test_a_shape_that_a_daemon_set_does_not_select_is_no_advice():
    agent = daemon_set("100m", **{"kubernetes.io/arch": "amd64"})
    _, why = advised([*nodes(2), *served("web", 2), agent], f"{SMALL},label:kubernetes.io/arch=arm64")
    assert why["replace 2 workers with 2 of cpu=2"].endswith("shop/agent has no pod on the new nodes")


@pytest.mark.parametrize(
    ("other", "apart"),
    [
        (node("x", {"pool": "db"}), ["pool"]),
        (node("x", {"pool": "apps"}, taints=[TAINT]), ["team"]),
        (node("x", {"pool": "apps", "bought": "2024"}, taints=[TAINT | {"key": "node.kubernetes.io/not-ready"}]), []),
    ],
)
def test_only_what_matters_to_pods_tells_pools_apart(other, apart):
    items = [*nodes(1, {"pool": "apps"}), other, *served("web", nodeSelector={"pool": "apps"})]
    cluster = gxsim.load(write("case.json", items)).cluster
    assert collect_worker_traits(cluster.nodes, cluster).differing_keys == apart


@pytest.mark.slow
def test_the_answer_says_that_no_shape_is_tried_for_several_pools():
    case = write("case.json", [*nodes(2), node("x", taints=[TAINT]), *served("web", 2)])
    whys = gxsim.advise(case, SMALL).no_advice.columns["why"]
    assert any(why.endswith("node pools, which differ in team") for why in whys)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("peak", "change"),
    [
        ("6000Mi", "lower requests to 130m CPU (from 1)"),
        ("1024Mi", "lower requests to 130m CPU (from 1) and 1.25Gi (from 6Gi)"),
    ],
)
def test_memory_is_held_to_a_rare_peak_of_a_pod_that_is_gone(peak, change):
    web = deployment("web", replicas=2, resources={"requests": {"cpu": "1", "memory": "6Gi"}})
    memory = {(pod, moment): "300Mi" for pod in ("x2x4z", "b7b9c") for moment in range(30)} | {("x2x4z", 7): peak}
    rows = (f"{1770000000 + 3600 * at},shop,web-5d4f8c7b9d-{pod},100m,{used}" for (pod, at), used in memory.items())
    small = deployment("small", replicas=4, resources={"requests": {"cpu": "100m", "memory": "64Mi"}})
    items = [*nodes(2), web, small]
    gains, _ = advised(items, csv="\n".join(["time,namespace,pod,cpu,memory", *rows]), usage=True)
    assert gains[change]["caveat"] == ""


@pytest.mark.slow
def test_a_node_whose_drain_does_not_end_stays_and_another_goes():
    budget = manifest(
        "policy/v1", "PodDisruptionBudget", "web", maxUnavailable=0, selector={"matchLabels": {"app": "web"}}
    )
    items = [*nodes(4), *served("web", 3), budget]
    assert list_savings(items) == ["remove 1 node (n3)"]
    assert [*removals(advised(items)[0])] == ["remove 2 nodes (n3 and n2)"]  # The plan relaxes the PDB first.


@pytest.mark.slow
def test_a_shape_that_ends_a_bare_pod_is_no_advice():
    bare = manifest("v1", "Pod", "bare", nodeName="n0", containers=[{"name": "main", "image": "a:1"}])
    _, why = advised([*nodes(2), *served("web", 2), bare], SMALL)
    assert why["replace 2 workers with 2 of cpu=2"].endswith("shop/bare (bare pod, not recreated)")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("count", "cpu", "reason"),
    [
        (2, "100m", "with one node fewer, a failure would leave no node"),
        (2, "3", "the cluster needs 1 more node to survive a failure without Pending pods"),
        (3, "3", "with one node fewer, a failure leaves no capacity for shop/web"),
    ],
)
def test_the_reason_why_no_node_can_go_is_that_of_size(count, cpu, reason):
    assert advised([*nodes(count), *served("web", 2, cpu=cpu)])[1]["fewer nodes"] == reason


@pytest.mark.slow
@pytest.mark.parametrize(
    ("own", "price", "said"),
    [
        ("1 USD", "0.1", "146 a month (no currency) and the workers 1,460 USD; set price=0.1USD in the shape"),
        (
            "1 USD",
            "0.1EUR",
            "EUR a month and the workers 1,460 USD; set the shape's hourly price in USD: price=…USD",
        ),
        ("", "0.1", "n0 and n1 is unknown (set the Node annotation gxsim/price)"),
    ],
)
def test_prices_that_do_not_compare_are_named_with_the_cause(own, price, said):
    _, why = advised([*nodes(2, price=own), *served("web", 2)], f"cpu=2,memory=8Gi,price={price}")
    assert why["replace 2 workers with 2 of cpu=2"].endswith(said)


@pytest.mark.slow
def test_another_architecture_and_spot_nodes_are_caveats():
    spot = {"node.kubernetes.io/instance-type": "m6i.xlarge", "eks.amazonaws.com/capacityType": "SPOT"}
    gains, _ = advised([*nodes(2, spot, price=""), *served("web", 2)], "m6g.large")
    caveat = gains["replace 2 workers with 2 of m6g.large"]["caveat"]
    assert "built for arm64" in caveat
    assert "2 Spot nodes" in caveat


@pytest.mark.slow
def test_a_single_node_gets_a_second():
    gains, _ = advised([*nodes(1), *served("web")])
    assert [row["options"] for row in gains.values()] == [
        "--with node=n0 --with replica=shop/web --with spread=shop/web"
    ]


@pytest.mark.slow
def test_a_node_that_is_not_ready_is_named():
    down = node("down")
    down["status"]["conditions"] = [{"type": "Ready", "status": "Unknown"}]
    assert gxsim.advise(write("case.json", [*nodes(2), down, *served("web", 2)])).unready == ("down",)


def pod_on(name, kind, node_name, **spec):
    """A workload of *kind* and its running pod."""
    workload = served(name, **spec)[0] | {"kind": kind}
    if kind == "Job":
        workload |= {"apiVersion": "batch/v1", "spec": {"template": workload["spec"]["template"]}}
        workload["spec"]["template"]["spec"]["restartPolicy"] = "Never"
    own = workload["spec"]["template"]["spec"] | {"nodeName": node_name}
    return [workload, owned("Pod", f"{name}-0", workload, spec=own, status={"phase": "Running"})]


def busy(*node_names, kind="ReplicaSet"):
    return [one for name in node_names for one in pod_on(f"on-{name}", kind, name, cpu="500m")]


def removals(gains):
    return {change: row for change, row in gains.items() if row["goal"] == "price"}


@pytest.mark.slow
def test_a_node_with_data_in_a_host_path_stays_and_another_goes():
    store = pod_on("pg", "ReplicaSet", "n2", volumes=[{"name": "d", "hostPath": {"path": "/data/pg"}}])
    gains, why = advised([*nodes(3), *busy("n0", "n1"), *store], SMALL, tries=1)
    assert [*removals(gains)] == ["remove 1 node (n1)"]
    assert "/data/pg" in why["replace 3 workers with 2 of cpu=2"]


@pytest.mark.slow
def test_a_local_volume_that_no_pod_uses_keeps_its_node():
    term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["n1"]}]}
    modes, room = ["ReadWriteOnce"], {"storage": "1Gi"}
    where = {"local": {"path": "/disk"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}
    volume = manifest("v1", "PersistentVolume", "disk", accessModes=modes, capacity=room, **where)
    del volume["metadata"]["namespace"]
    claim = manifest(
        "v1", "PersistentVolumeClaim", "old", accessModes=modes, resources={"requests": room}, volumeName="disk"
    )
    _, why = advised([*nodes(2), *served("web", 2), volume, claim], SMALL)
    assert why["replace 2 workers with 2 of cpu=2"] == Like("...shop/old...n1")


@pytest.mark.slow
def test_a_node_stays_whose_job_would_fail_for_good():
    job, pod = pod_on("train", "Job", "n2")
    job["spec"]["backoffLimit"] = 0
    gains, _ = advised([*nodes(3), *busy("n0", "n1", kind="Job"), job, pod], tries=1)
    assert [*removals(gains)] == ["remove 1 node (n1)"]


@pytest.mark.slow
def test_a_job_that_starts_again_and_a_mark_against_eviction_are_caveats():
    job, pod = pod_on("train", "Job", "n2")
    pod["metadata"]["annotations"] = {"cluster-autoscaler.kubernetes.io/safe-to-evict": "false"}
    caveat = advised([*nodes(3), *busy("n0", "n1", kind="Job"), job, pod], tries=1)[0]["remove 1 node (n2)"]["caveat"]
    assert "running pods of shop/train lose their work" in caveat
    assert "would keep n2 (1 pod marked as not safe to evict)" in caveat


@pytest.mark.slow
def test_a_shape_that_the_pod_of_a_cron_job_does_not_fit_is_no_advice():
    job = pod_on("report", "Job", "", cpu="3")[0]
    cron = manifest("batch/v1", "CronJob", "report", schedule="0 3 1 1 *", jobTemplate={"spec": job["spec"]})
    _, why = advised([*nodes(2), *served("web", 2), cron], SMALL)
    assert "CronJob shop/report" in why["replace 2 workers with 2 of cpu=2"]


@pytest.mark.slow
def test_other_nodes_keep_room_for_the_maximum_of_an_autoscaler():
    gains, why = advised([*nodes(3), *served("api", 2, cpu="1"), SCALER], SMALL)
    assert why["remove 1 node (n2)"] == Like("...shop/api...8 of its 9 pods...9")
    assert why["replace 3 workers with 2 of cpu=2"] == Like("...4 of its 9 pods...9")
    assert gains["replace 3 workers with 6 of cpu=2"]["options"].endswith("--max-replicas")


@pytest.mark.slow
def test_less_room_for_an_autoscaler_that_lacks_some_already_is_a_caveat():
    gains, _ = advised([*nodes(2), *served("api", 2, cpu="1"), SCALER], SMALL)
    assert "4 of its 9 pods" in gains["replace 2 workers with 2 of cpu=2"]["caveat"]


@pytest.mark.slow
def test_the_gap_of_size_is_a_caveat(monkeypatch):
    propose = cost_changes._propose
    monkeypatch.setattr(
        cost_changes, "_propose", lambda *words, **options: replace(propose(*words, **options), bound=0.1)
    )
    gains, _ = advised([*nodes(2), *served("web", 2)], SMALL)
    assert "50.0%" in gains["replace 2 workers with 2 of cpu=2"]["caveat"]


def db_with_a_disk(zone, node_name):
    """A workload behind a Service, whose pod has a ReadWriteOnce disk in *zone*."""
    term = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": [zone]}]}
    modes, room = ["ReadWriteOnce"], {"storage": "1Gi"}
    disk = {"csi": {"driver": "ebs.csi.aws.com"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}
    volume = manifest("v1", "PersistentVolume", "disk", accessModes=modes, capacity=room, **disk)
    del volume["metadata"]["namespace"]
    claim = manifest(
        "v1", "PersistentVolumeClaim", "data", accessModes=modes, resources={"requests": room}, volumeName="disk"
    )
    volumes = [{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}]
    db, pod = pod_on("db", "ReplicaSet", node_name, volumes=volumes)
    pod["metadata"]["uid"] = "db-0"  # as in a snapshot, to which a change is rolled out
    return [volume, claim, db, pod, served("db")[1]]


def in_zones(zones):
    return [node(f"n{number}", {ZONE: zone}) for number, zone in enumerate(zones)]


@pytest.mark.slow
def test_the_only_zone_that_a_change_leaves_is_lost_too():
    before = outcomes([*in_zones("ac"), *served("web", 2)], ())
    comparison = compare_outcomes(before, outcomes([*in_zones("cc"), *served("web", 2)], ()).start)
    assert next(comparison.list_harm()).text == "worse for shop/web if zone c fails: 0 → until repair"


@pytest.mark.slow
def test_a_pod_that_waits_for_the_disk_of_its_zone_leaves_the_others_their_room():
    gains, _ = advised([*in_zones("aacc"), *served("web", 4), *db_with_a_disk("c", "n3")], tries=1)
    assert [row["options"] for row in removals(gains).values()] == ["--survive node --survive zone"]


@pytest.mark.slow
def test_a_pod_with_a_disk_for_one_node_gets_no_second_replica():
    result = gxsim.advise(write("case.json", [*in_zones("cc"), *db_with_a_disk("c", "n1")]))
    assert not any("replica=" in options for options in result.gains.columns["options"])
    assert [decision.name for decision in result.plan.decisions] == ["shop/db"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cpu", "harm"),
    [
        ("3200m", "shop/web needs more capacity first"),
        ("2500m", "use 5 CPU, and it has 4"),
        ("1", ""),
        ("2", "shop/web is overloaded until repair without n0"),
        ("5", "shop/web needs more capacity first"),  # every node lacks CPU already
    ],
)
def test_nodes_that_have_less_cpu_than_their_pods_use_are_no_advice(cpu, harm):
    gains, why = advised([*nodes(3), *served("web", 3)], csv=f"namespace,workload,cpu,memory\nshop,web,{cpu},1Mi\n")
    assert why[FEWER_NODES].endswith(harm) if harm else "remove 1 node (n2)" in gains


@pytest.mark.slow
def test_a_second_replica_that_waits_for_the_disk_is_no_endpoint_in_a_snapshot_without_times():
    case = write("case.json", [*in_zones("cc"), *db_with_a_disk("c", "n1")])
    text = prose(printed("lose", "node/n1", "-f", case, "--with", "replica=shop/db").stdout)
    assert text.startswith("OUTAGE")


@pytest.mark.slow
@pytest.mark.parametrize("platform", [{"kubernetes.io/os": "windows"}, {"kubernetes.io/arch": "arm64"}])
def test_neither_lose_nor_advise_lets_a_pod_on_another_platform(platform):
    items = [*nodes(2), node("own", platform), *served("app", nodeSelector=platform)]
    lost = gxsim.lose(write("case.json", items), "node/own").tables["advice"]
    outages = [row["options"] for row in advised(items, tries=1)[0].values() if row["goal"] == "outage"]
    assert [*lost.columns["options"]] == outages == ["--with node=own --with replica=shop/app --with spread=shop/app"]


def test_a_pod_that_is_let_on_any_node_keeps_the_platform_of_its_node():
    windows = {"kubernetes.io/os": "windows"}
    items = [*nodes(2), node("w0", windows), node("w1", windows)]
    case = write("case.json", [*items, *served("app", nodeSelector={"kubernetes.io/hostname": "w0"})])
    pods = gxsim.drain(case, ["w0", "w1"], changes="any-node=shop/app", with_range=False).pods
    assert [*pods.columns["successor_node"]] == [""]


@pytest.mark.slow
def test_a_node_stays_whose_drain_leaves_a_webhook_without_an_endpoint():
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}
    hook = {"name": "a.example.com", "clientConfig": {"service": {"name": "hook", "namespace": "shop"}}}
    hook |= {"rules": [rule], "objectSelector": {"matchLabels": {"app": "on-n0"}}}
    kind = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration"}
    policy = kind | {"metadata": {"name": "policy"}, "webhooks": [hook]}
    items = [*nodes(3), *busy("n0", "n1"), *pod_on("hook", "ReplicaSet", "n2"), served("hook")[1], policy]
    assert list_savings(items) == ["remove 1 node (n1)"]


@pytest.mark.slow
def test_a_shape_whose_drains_cost_a_majority_is_no_advice():
    zk = deployment("zk", replicas=3, image="zookeeper:3.9") | {"kind": "StatefulSet"}
    zk["spec"]["template"]["spec"]["containers"][0]["readinessProbe"] = {
        "tcpSocket": {"port": 80},
        "initialDelaySeconds": 120,
    }
    zk["spec"]["template"]["spec"]["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    zk["spec"] |= {"serviceName": "zk", "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}]}
    disks = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "nfs.csi.k8s.io"}
    disks["metadata"] = {"name": "nfs", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
    _, why = advised([*nodes(3), zk, disks], SMALL, tries=1)
    assert "shop/zk loses quorum" in why["replace 3 workers with 2 of cpu=2"]


@pytest.mark.slow
def test_whatif_names_the_data_and_the_job_that_end_with_a_node():
    store = pod_on("pg", "ReplicaSet", "n1", volumes=[{"name": "d", "hostPath": {"path": "/data/pg"}}])
    job, pod = pod_on("train", "Job", "n1")
    job["spec"]["backoffLimit"] = 0
    case = write("case.json", [*nodes(3), *store, job, pod])
    text = prose(printed("whatif", "-f", case, "--remove-node", "n1", "-v").stdout)
    assert not text.startswith("OK")
    assert all(name in text for name in ("pg-0", "/data/pg", "train-0"))


@pytest.mark.slow
def test_the_row_of_a_database_has_the_fix_and_the_gain_of_survive():
    result = gxsim.advise(remedy_clusters.load(*remedy_clusters.store("shop/db", "postgres:17")))
    [fix] = (fix for fix in select_fixes(list_fixes(result.fixes), ["shop/db"]) if fix.label is Label.FIX)
    assert [change.value for change in fix.changes] == ["remedy=cloudnative-pg:shop/db"]
    assert 50 < fix.findings[0].after < 80
    assert fix in advise_answer(result).blocks[0].fixes
