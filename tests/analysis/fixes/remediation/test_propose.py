"""Fixes that are not simulated follow from the cause, and no command advises past a hazard."""

import re

import pytest

import gxsim
from gxsim.analysis.fixes.remediation.fixes import ObjectionCode
from gxsim.analysis.fixes.remediation.remedy import Remedy
from tests.support import builders as k8s
from tests.support import node_pools
from tests.support.cases.load import TOLERATIONS, limited, pod_metrics, web
from tests.support.cases.remediation import printed, prose

NODES = [k8s.node(name) for name in "abc"]
ZONES = [k8s.node("a", zone="x"), k8s.node("b", zone="y", labels={"pool": "new"})]
LABELS = re.compile("Fix:|To do:")
SCALES = re.compile(
    r"(?i)replicas \d+ → \d|\d replicas (on|in) separate|no HPA adds more|--replicas|"
    r"(add a|add|more) replica|add a standby|remove the dependency"
)
OPERATED = {"ownerReferences": [k8s.owner_reference("CephCluster", "ceph", "uid")]}
ON_A = {"nodeSelector": {k8s.HOSTNAME: "a"}}


def app(source=None, **fields):
    """Return the options of `web` for a container with *fields*, and with a data volume from *source*."""
    if source is None:
        return {"containers": [limited("1", "1") | fields]}
    container = limited("1", "1") | {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    return {"containers": [container], "pod_spec": {"volumes": [{"name": "data", **source}]}}


HAZARDS = {
    "nfs": app({"nfs": {"server": "files", "path": "/"}}),
    "host path": app({"hostPath": {"path": "/srv/data"}}),
    "empty dir": app({"emptyDir": {}}),
    "recreate": {"strategy": {"type": "Recreate"}},
    "operator": {"metadata": OPERATED},
    "addon manager": {"metadata": {"labels": {"addonmanager.kubernetes.io/mode": "Reconcile"}}},
    "state in memory": app(image="redis:7"),
    "election off": app(args=["--leader-elect=false"]),
    "controller": app(image="example/widget-controller:1"),
    "stateful set": {"kind": "StatefulSet"},
}
# By name: the CPU usage of the pod, whether a PDB covers it, and the command line.
COMMANDS = {
    "check": (None, False, ["check", "-f", "with.json"]),
    "check of a PDB": (None, True, ["check", "-f", "with.json"]),
    "diff": (None, False, ["diff", "without.json", "with.json"]),
    "diff of load": (600, False, ["diff", "with.json", "slower.json"]),
    "whatif": (600, False, ["whatif", "-f", "with.json", "--apply", "edit.json"]),
    "headroom": (990, False, ["headroom", "-f", "with.json", "-n", "shop"]),
    "availability": (None, False, ["availability", "-f", "with.json"]),
    "lose": (None, False, ["lose", "a", "-f", "with.json"]),
    "survive": (None, False, ["survive", "-f", "with.json"]),
    "drain": (None, True, ["drain", "a", "-f", "with.json"]),
    "advise": (None, False, ["advise", "-f", "with.json"]),
}


@pytest.fixture(autouse=True)
def in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(name, *objects, nodes=NODES):
    return str(k8s.write_list(f"{name}.json", k8s.snapshot(*nodes, *objects)))


def advice_of(command, options):
    """Return the output of *command* on a single replica that has *options*."""
    used_milli, has_pdb, words = COMMANDS[command]
    objects = web(used_milli, on="a", **options) + [k8s.pdb("shop/web", minAvailable=1)] * has_pdb
    other = web(None, on="bc", key="tools/other")
    write("without", *other)
    write("with", *other, *objects)
    slower = (options.get("containers") or app()["containers"])[0] | {"resources": limited("300m", "300m")["resources"]}
    slowed = web(used_milli, on="a", **options | {"containers": [slower]})
    write("slower", *other, *slowed)
    k8s.write_list("edit.json", [k8s.resource(slowed[0]["kind"], "shop/web", spec=slowed[0]["spec"])])
    return prose(printed(*words).output)


@pytest.mark.slow
@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize("hazard", HAZARDS)
def test_no_command_scales_past_a_hazard(hazard, command):
    output = advice_of(command, HAZARDS[hazard])
    assert "web" in output
    assert not SCALES.search("".join(LABELS.split(output)[1:])), output


@pytest.mark.slow
@pytest.mark.parametrize("command", [command for command in COMMANDS if command != "headroom"])
def test_every_command_scales_an_ordinary_application(command):
    output = advice_of(command, {})
    assert SCALES.search("".join(LABELS.split(output)[1:])), output


def proposal_of(result, *rules):
    return next(finding.fix for finding in result.all_findings if finding.rule in rules)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("on", "options", "remedy", "kinds", "code"),
    [
        ("a", {}, Remedy.REPLICA_IF_STATELESS, [Remedy.REPLICA, Remedy.SPREAD], None),
        ("aa", {}, Remedy.CHANGE, [Remedy.SPREAD], None),
        ("a", HAZARDS["nfs"], Remedy.DECISION, [], ObjectionCode.SHARED_VOLUME),
        ("aa", {"metadata": OPERATED}, Remedy.REBALANCE, [], ObjectionCode.OPERATOR_OWNED),
        ("aa", {"pod_spec": ON_A}, Remedy.DECISION, [], ObjectionCode.PINNED),
    ],
)
def test_node_failure_gets_a_typed_fix(on, options, remedy, kinds, code):
    proposal = proposal_of(gxsim.check(write("cluster", *web(None, on=on, **options))), "node-loss", "single-point")
    assert (proposal.remedy, proposal.name, [fix.kind for fix in proposal.fixes]) == (remedy, "shop/web", kinds)
    assert (proposal.objections[0].code if proposal.objections else None) == code


def test_service_of_one_member_needs_failover_and_no_spread():
    primary = k8s.service("shop/primary", selector={"role": "primary"})
    objects = web(None, on="abc", kind="StatefulSet")
    next(obj for obj in objects if obj["kind"] == "Pod")["metadata"]["labels"] = {"app": "web", "role": "primary"}
    proposal = proposal_of(gxsim.check(write("cluster", *objects, primary)), "node-loss", "single-point")
    assert proposal.objections[0].code is ObjectionCode.ONE_PRIMARY


@pytest.mark.slow
def test_repeat_is_advised_only_for_the_same_fix():
    path = write("cluster", *web(None, on="a"), *web(None, on="b", key="shop/z", **HAZARDS["nfs"]))
    assert "Repeat" not in printed("check", "-f", path).output


@pytest.mark.slow
def test_headroom_adds_a_node_that_takes_the_pending_pod():
    nodes = [*ZONES, k8s.node("c", cpu="16", zone="x"), k8s.node("d", zone="y", labels={"pool": "new"})]
    objects = web(None, on="bd", request="3", limit=None, pod_spec={"nodeSelector": {"pool": "new"}})
    proposal = gxsim.headroom(write("cluster", *objects, nodes=nodes)).pending_fix
    assert proposal.remedy is Remedy.ADD_NODE
    assert proposal.fixes[0].target.name in ("b", "d")


def with_disk(key, on, zone, **options):
    """Build a one-pod StatefulSet with a network disk in *zone*."""
    namespace, _, name = key.partition("/")
    claim = f"{namespace}/data-{name}-0"
    volume = k8s.local_pv(name, on, bound_to=claim, csi={"driver": "ebs.csi.aws.com", "volumeHandle": name})
    del volume["spec"]["local"]
    term = {"matchExpressions": [{"key": k8s.ZONE, "operator": "In", "values": [zone]}]}
    volume["spec"]["nodeAffinity"] = {"required": {"nodeSelectorTerms": [term]}}
    stateful_set = k8s.stateful_set(key, storage=k8s.pvc_spec(), **options)
    return [*k8s.running(stateful_set, on), volume, k8s.pvc(claim, bound_to=name)]


@pytest.mark.slow
def test_attach_limit_is_named():
    nodes = [k8s.node(name, zone="x") for name in "ab"]
    drivers = [{"name": "ebs.csi.aws.com", "nodeID": "i", "allocatable": {"count": 1}}]
    limits = [k8s.resource("CSINode", name, "storage.k8s.io/v1", spec={"drivers": drivers}) for name in "ab"]
    path = write("cluster", *limits, *with_disk("shop/one", "a", "x"), *with_disk("shop/two", "b", "x"), nodes=nodes)
    assert proposal_of(gxsim.check(path), "capacity").remedy is Remedy.ATTACH_LIMIT


@pytest.mark.slow
def test_zone_of_the_volume_is_named():
    old = write("old", *with_disk("shop/db", "a", "x"), nodes=ZONES)
    moved = k8s.stateful_set("shop/db", 1, storage=k8s.pvc_spec(), pod_spec={"nodeSelector": {"pool": "new"}})
    proposal = proposal_of(gxsim.diff([old], [old, k8s.write_yaml("new.yaml", [moved])]), "not-ready")
    assert (proposal.remedy, proposal.details) == (Remedy.VOLUME_PLACE, {"place": "zone x"})


def using_memory(key, on, used, **options):
    objects = k8s.running(k8s.deployment(key, memory="100Mi", **options), on)
    metrics = [pod_metrics(f"{key}-5d9c-{index}", main=10) for index in range(len(on))]
    for entry in metrics:
        entry["containers"][0]["usage"]["memory"] = used
    return [*objects, k8s.service(key), *metrics]


@pytest.mark.slow
def test_memory_limit_below_usage_is_named():
    old = write("old", *using_memory("shop/web", "ab", "900Mi"))
    container = k8s.container(resources={"requests": {"memory": "100Mi"}, "limits": {"memory": "500Mi"}})
    new = k8s.write_yaml("new.yaml", [k8s.deployment("shop/web", 2, containers=[container])])
    assert proposal_of(gxsim.diff([old], [old, new]), "not-ready").remedy is Remedy.MEMORY_LIMIT


@pytest.mark.slow
def test_memory_exhaustion_after_a_failure_is_not_answered_with_a_spread():
    worker = using_memory("shop/worker", "a", "4Gi", pod_spec={"tolerations": TOLERATIONS})
    objects = [*(obj for obj in worker if obj["kind"] != "Service"), *using_memory("shop/web", "b", "5Gi")]
    findings = gxsim.check(write("cluster", *objects, nodes=NODES[:2])).all_findings
    proposal = next(finding.fix for finding in findings if finding.failed_node == "a")
    assert (proposal.remedy, proposal.name) == (Remedy.NODE_MEMORY, "shop/web")


@pytest.mark.parametrize(("image", "remedy"), [("a", Remedy.ROLLING_UPDATE), ("redis", Remedy.PLAN_DOWNTIME)])
def test_downtime_of_recreate_gets_a_fix(image, remedy):
    old, new = (
        k8s.deployment("shop/web", 1, containers=[k8s.container(image=f"{image}:{tag}")], strategy={"type": "Recreate"})
        for tag in (6, 7)
    )
    path = write("old", *k8s.running(old, "a"), k8s.service("shop/web"))
    (proposal,) = gxsim.diff([path], [path, k8s.write_yaml("new.yaml", [new])]).downtime_fixes
    assert proposal.remedy is remedy


@pytest.mark.parametrize(("kind", "is_advised"), [("DaemonSet", False), ("Deployment", True)])
def test_node_agents_keep_their_host_access(kind, is_advised):
    container = k8s.container(securityContext={"privileged": True})
    agent = k8s.running(k8s.workload(kind, "tools/agent", containers=[container]), ["cp"])
    path = write("cluster", *agent, nodes=[k8s.node("cp", control_plane=True)])
    finding = next(finding for finding in gxsim.check(path).all_findings if finding.rule == "escalation")
    assert ("host access" in finding.remediation) == is_advised


@pytest.mark.slow
def test_a_pool_at_its_limit_gets_a_higher_limit_and_no_node():
    nodes = [node_pools.karpenter_node(name) for name in "ab"]
    objects = [node_pools.node_pool(limits={"cpu": 8}), *node_pools.app("api", "ab")]
    proposal = proposal_of(gxsim.whatif(write("cluster", *objects, nodes=nodes), scale="api=3").review, "not-ready")
    assert (proposal.remedy, proposal.changes[0][1:4]) == (Remedy.POOL_SIZE, ("limit", "8 CPU", "12 CPU"))


def pending_fix(*objects, nodes=NODES):
    """Return the fix that check gives for the Pending pods of *objects*, which are applied to the *nodes*."""
    return proposal_of(gxsim.check(str(k8s.write_list("cluster.json", [*nodes, *objects]))), "not-ready")


def pod_affinity(app, topology_key):
    return {"podAffinity": k8s.anti_affinity(app, topology_key)["podAntiAffinity"]}


def on_nodes(key, *names, operator="In"):
    term = {"matchExpressions": [{"key": key, "operator": operator, "values": list(names)}]}
    return {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}}


def needing(cpu, affinity=None, replicas=1):
    return k8s.deployment("shop/web", replicas, cpu=cpu, pod_spec={"affinity": affinity or {}})


FILLS_A = k8s.pod("shop/cache", "a", cpu="3900m", labels={"app": "cache"})
FILLS_B = k8s.pod("shop/other", "b", cpu="3900m")


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "remedy"),
    [
        ([FILLS_A, k8s.daemon_set("shop/agent", cpu="500m")], Remedy.DAEMON_PRIORITY),
        ([FILLS_A, needing("1", on_nodes(k8s.HOSTNAME, "a"))], Remedy.FREE_NODE),
        ([FILLS_A, needing("1", pod_affinity("cache", k8s.HOSTNAME))], Remedy.POD_RULES),
        ([needing("1", k8s.anti_affinity("web", k8s.ZONE), replicas=3)], Remedy.POD_RULES),
        ([k8s.daemon_set("shop/agent", cpu="500m"), needing("3800m")], Remedy.LARGER_NODE),
    ],
    ids=["daemon", "hostname affinity", "beside a pod", "one per zone", "no capacity beside daemons"],
)
def test_no_node_is_offered_that_cannot_help(objects, remedy):
    proposal = pending_fix(*objects, nodes=ZONES)
    assert (proposal.remedy, proposal.fixes) == (remedy, ())


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "like"),
    [
        ([FILLS_A, FILLS_B, needing("1", on_nodes(k8s.HOSTNAME, "a", operator="NotIn"))], "a"),
        ([k8s.pod("shop/db", "b", cpu="4", labels={"app": "db"}), needing("1", pod_affinity("db", k8s.ZONE))], "b"),
        ([needing("1", k8s.anti_affinity("web"), replicas=3)], "a"),
    ],
    ids=["any node but one", "zone of another pod", "one per node"],
)
def test_the_offered_node_takes_the_pod(objects, like):
    [fix] = pending_fix(*objects, nodes=ZONES).fixes
    assert (fix.kind, fix.target.name) == (Remedy.ADD_NODE, like)
    assert not gxsim.place("cluster.json", node_shapes=[f"like={like}"]).state.pending_pods()


def test_explain_offers_no_node_for_a_daemon_set_pod():
    path = k8s.write_list("cluster.json", [*ZONES, FILLS_A, k8s.daemon_set("shop/agent", cpu="500m")])
    assert gxsim.explain(path, "ds/agent").fix.remedy is Remedy.DAEMON_PRIORITY


@pytest.mark.slow
def test_drain_offers_no_node_for_a_pod_that_names_its_node():
    path = write("cluster", *web(None, on="a", pod_spec=ON_A))
    [obstacle] = gxsim.drain(path, "a", advise=False).obstacles.records()
    assert [candidate.remedy for candidate in obstacle.remedy.candidates] == [Remedy.UNPIN, Remedy.ONLY_NODE]


@pytest.mark.slow
@pytest.mark.parametrize(("failed", "other"), ["ab", "ba"])
def test_lose_frees_the_other_node_of_a_pod_that_names_its_nodes(failed, other):
    objects = web(None, on="ab", request="3", limit=None, pod_spec={"affinity": on_nodes(k8s.HOSTNAME, "a", "b")})
    proposal = gxsim.lose(write("cluster", *objects), failed, advise=False).propose_for_pending()
    assert (proposal.remedy, proposal.like, proposal.details["node"]) == (Remedy.FREE_NODE, "", other)
