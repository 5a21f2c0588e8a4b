"""The cause behind a Pending pod, where the scheduler's message names only a taint or a shortage."""

import pytest

import gxsim
from gxsim.analysis.base.fix_table import list_fixes
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fixes.remediation.causes import Unschedulable
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.unblock import Unblocker, WorkloadUnblocker
from gxsim.kube.scheduler import Framework
from tests.support import builders as k8s

SMALL = k8s.node("small", cpu="1", ready=True)
LOCAL_VOLUME = [k8s.pvc("shop/data-web-0", bound_to="pv"), k8s.local_pv("pv", "big", bound_to="shop/data-web-0")]


def big(*taints, ready=True, **options):
    return k8s.node("big", ready=ready, taints=[{"key": key, "effect": "NoSchedule"} for key in taints], **options)


def pending(manifest):
    *owners, pod = k8s.running(manifest, ["big"])
    del pod["spec"]["nodeName"]
    return [*owners, pod | {"status": {"phase": "Pending"}}]


def propose(*objects, failed=()):
    start = SimulationStart(gxsim.load(k8s.snapshot(*objects)))
    state, case = start.state, start.case
    pod = state.pending_pods()[0]
    error = Framework(state, case.profile).decide(pod).fit_error
    cause = Unschedulable.of_pod(state, pod, error, [state.node_index[name] for name in failed])
    return WorkloadUnblocker(Unblocker(state, case.model, case.profile)).propose(cause, state.pending_pods())


@pytest.mark.parametrize(
    ("taint", "remedy"),
    [
        ("node.kubernetes.io/disk-pressure", Remedy.RELIEVE_NODE),
        ("node.cilium.io/agent-not-ready", Remedy.STARTUP_TAINT),
        ("node.cloudprovider.kubernetes.io/uninitialized", Remedy.STARTUP_TAINT),
    ],
)
def test_a_taint_that_only_shows_the_state_of_a_node_is_never_tolerated(taint, remedy):
    proposal = propose(SMALL, big(taint), *pending(k8s.deployment("shop/web", cpu="2")))
    assert (proposal.remedy, proposal.details["node"], proposal.fixes, proposal.taints) == (remedy, "big", (), ())


@pytest.mark.parametrize(
    ("nodes", "remedy"),
    [
        ([big("team")], Remedy.TAINTED_VOLUME_NODE),
        ([big("node.kubernetes.io/disk-pressure")], Remedy.RELIEVE_NODE),
        ([big("node.kubernetes.io/unreachable", ready="Unknown")], Remedy.REPAIR_NODE),
        ([big(unschedulable=True)], Remedy.END_CORDON),
        ([], Remedy.GIVE_UP_VOLUME),
    ],
)
def test_a_local_volume_gets_the_remedy_of_its_node_and_never_a_new_one(nodes, remedy):
    proposal = propose(SMALL, *nodes, *LOCAL_VOLUME, *pending(k8s.stateful_set("shop/web", storage=k8s.pvc_spec())))
    assert (proposal.remedy, proposal.details["node"], proposal.new_nodes) == (remedy, "big", [])


@pytest.mark.parametrize(
    ("cordoned", "failed", "uncordons"),
    [
        (big(unschedulable=True), (), True),
        (big(unschedulable=True), ["small"], False),
        (big(cpu="1", unschedulable=True), (), False),
    ],
)
def test_a_cordoned_node_comes_before_a_new_one_if_it_takes_the_pods_that_are_pending_now(cordoned, failed, uncordons):
    full = [k8s.node("full", cpu="3", ready=True), *k8s.running(k8s.deployment("shop/api", cpu="2"), ["full"])]
    proposal = propose(SMALL, cordoned, *full, *pending(k8s.deployment("shop/web", cpu="2")), failed=failed)
    assert [len(candidate.new_nodes) for candidate in proposal.candidates] == ([0, 1] if uncordons else [1])
    assert list(map(str, proposal.commands)) == (["kubectl uncordon big"] if uncordons else [])


@pytest.mark.parametrize(("provider", "remedy"), [(None, Remedy.MAX_PODS), ("aws:///eu-west-1a/i-1", Remedy.POD_LIMIT)])
def test_the_pod_limit_is_raised_before_a_node_is_added_unless_a_cloud_fixes_it(provider, remedy):
    node = big(pods="1", **({"providerID": provider} if provider else {}))
    proposal = propose(node, *k8s.running(k8s.deployment("shop/api"), ["big"]), *pending(k8s.deployment("shop/web")))
    assert (proposal.remedy, proposal.candidates[-1].new_nodes) == (remedy, ["big"])


def test_a_selector_that_matches_nothing_is_compared_with_the_labels():
    manifest = k8s.deployment("shop/web", pod_spec={"nodeSelector": {"disk": "sdd"}})
    proposal = propose(SMALL, big(labels={"disk": "ssd"}), *pending(manifest))
    assert (proposal.remedy, proposal.hint) == (Remedy.NODE_SELECTION, "No node has the label disk=sdd, only ssd")


@pytest.mark.slow
@pytest.mark.parametrize("cpu", ["3", "7"])
def test_an_export_of_only_pods_gets_advice_for_the_deployment(cpu):
    objects = [SMALL, big(), *k8s.running(k8s.deployment("shop/api", cpu="3"), ["big"])]
    objects += pending(k8s.deployment("shop/web", cpu=cpu))
    exported = k8s.snapshot(*(obj for obj in objects if obj["kind"] in ("Node", "Pod")))
    for result in (gxsim.explain(exported, "shop/web"), gxsim.survive(exported), gxsim.headroom(exported)):
        texts = " ".join(result.tables["fixes"].columns["text"])
        assert texts
        assert "-5d9c" not in texts


@pytest.mark.slow
@pytest.mark.parametrize(
    ("pod_spec", "is_tried"),
    [
        ({}, True),
        ({"hostNetwork": True}, False),
        ({"volumes": [{"name": "files", "hostPath": {"path": "/srv/files"}}]}, False),
    ],
)
def test_a_pin_is_lifted_only_if_the_pod_uses_nothing_of_its_node(pod_spec, is_tried):
    mounts = [{"name": volume["name"], "mountPath": "/data"} for volume in pod_spec.get("volumes", ())]
    pod_spec = {"nodeSelector": {k8s.HOSTNAME: "big"}, **pod_spec}
    web = k8s.deployment("shop/web", containers=[k8s.container(volumeMounts=mounts)], pod_spec=pod_spec)
    result = gxsim.lose(k8s.snapshot(SMALL, big(), *k8s.running(web, ["big"]), k8s.service("shop/web")), "big")
    tried = [row["options"] for row in result.tables["fixes"].rows() if row["label"] == "Fix"]
    assert tried == (["--with any-node=shop/web"] if is_tried else [])


@pytest.mark.slow
def test_a_repair_is_not_rejected_because_what_it_repairs_can_then_fail():
    objects = [SMALL, big(unschedulable=True), *pending(k8s.deployment("shop/web", cpu="2")), k8s.service("shop/web")]
    fix = next(gxsim.check(k8s.snapshot(*objects)).tables["fixes"].rows())
    assert (fix["label"], fix["options"]) == ("Fix", "--with uncordon=big")


def long_pending(manifest):
    condition = {
        "type": "PodScheduled",
        "status": "False",
        "reason": "Unschedulable",
        "lastTransitionTime": k8s.CREATED,
    }
    *owners, pod = pending(manifest)
    return [*owners, pod | {"status": {"phase": "Pending", "conditions": [condition]}}]


def test_a_rejection_that_the_input_does_not_explain_is_blamed_on_no_rule():
    proposal = propose(big(heartbeat="2026-01-01T02:00:00Z"), *long_pending(k8s.deployment("shop/web")))
    assert proposal.remedy is Remedy.UNSEEN_OBSTACLE


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "change"),
    [({"pods": "1"}, "--set node/big:status.allocatable.pods=20"), ({"unschedulable": True}, "--with uncordon=big")],
)
def test_an_edit_of_its_node_ends_the_rejection_that_a_snapshot_reports(options, change):
    objects = [big(heartbeat="2026-01-01T02:00:00Z", **options), *k8s.running(k8s.deployment("shop/api"), ["big"])]
    fixes = gxsim.check(k8s.snapshot(*objects, *long_pending(k8s.deployment("shop/web")))).tables["fixes"]
    assert change in [row["options"] for row in fixes.rows() if row["label"] == "Fix"]


@pytest.mark.slow
def test_a_setting_that_starts_a_pending_replica_needs_no_node_beside_it():
    *objects, waiting = k8s.running(k8s.deployment("shop/web"), ["big", "big"])
    del waiting["spec"]["nodeName"]
    fixes = gxsim.check(k8s.snapshot(big(pods="1"), *objects, waiting | {"status": {"phase": "Pending"}})).tables[
        "fixes"
    ]
    assert fixes.columns["options"][0] == "--set node/big:status.allocatable.pods=20"


def with_host_port(build, key, port):
    return build(key, containers=[k8s.container(ports=[{"containerPort": port, "hostPort": port}])])


@pytest.mark.parametrize(("holder", "adds_node"), [(k8s.daemon_set, False), (k8s.deployment, True)])
def test_a_new_node_does_not_free_the_host_port_of_a_daemon_set(holder, adds_node):
    holders = k8s.running(with_host_port(holder, "edge/proxy", 443), ["small", "big"])
    bystanders = k8s.running(with_host_port(k8s.daemon_set, "edge/agent", 9100), ["small", "big"])
    proposal = propose(SMALL, big(), *bystanders, *holders, *pending(with_host_port(k8s.deployment, "shop/web", 443)))
    assert bool(proposal.new_nodes) is adds_node
    assert adds_node or (proposal.remedy, proposal.details) == (
        Remedy.HOST_PORT,
        {"holder": "edge/proxy", "port": "443"},
    )


@pytest.mark.parametrize("has_operator", [False, True])
def test_a_toleration_is_tried_only_if_no_operator_would_revert_it(has_operator):
    operator = {"apiVersion": "example.com/v1", "kind": "Shop", "name": "shop", "uid": "1", "controller": True}
    metadata = {"ownerReferences": [operator]} if has_operator else None
    web = k8s.deployment("shop/web", pod_spec={"nodeSelector": {k8s.HOSTNAME: "big"}}, metadata=metadata)
    proposal = propose(SMALL, big("team"), *pending(web))
    assert (proposal.remedy, bool(proposal.fixes)) == (Remedy.SELECTED_TAINT, not has_operator)


@pytest.mark.parametrize(
    ("options", "remedy"),
    [({"cpu": "1500m"}, Remedy.ADD_NODE), ({"pod_spec": {"affinity": k8s.anti_affinity("api")}}, Remedy.SEPARATE_NODE)],
)
def test_a_new_node_comes_with_what_blocks_the_pod_on_the_old_one(options, remedy):
    api = k8s.running(k8s.deployment("shop/api", cpu="1"), ["big"])
    proposal = propose(big(cpu="2"), *api, *pending(k8s.deployment("shop/web", **options)))
    assert (proposal.remedy, proposal.new_nodes) == (remedy, ["big"])


def test_the_command_that_gives_up_a_volume_is_in_no_sentence():
    proposal = propose(SMALL, *LOCAL_VOLUME, *pending(k8s.stateful_set("shop/web", storage=k8s.pvc_spec())))
    assert [command.arguments[:2] for command in proposal.commands] == [("delete", "pvc"), ("delete", "pod")]
    assert proposal.is_destructive
    assert "kubectl" not in str(proposal)


def test_the_replicas_on_the_only_drained_node_need_another_node():
    objects = [*k8s.running(k8s.deployment("shop/web", 2), ["big", "big"]), k8s.service("shop/web")]
    fixes = list_fixes(gxsim.upgrade(k8s.snapshot(big(), *objects)).fixes)
    assert fixes[0].text.startswith(Remedy.SECOND_NODE.action.format(name="shop/web"))
