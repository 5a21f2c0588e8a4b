"""The quota and the nodes for pods that do not exist yet."""

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fixes.remediation.causes import BlockingPdb
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.replica_trials import (
    ReplicaPrecheck,
    ReplicaTrial,
    WantedReplicas,
    find_scaled_owner,
)
from gxsim.analysis.fixes.remediation.unblock import (
    FIRST_STEP,
    MAX_REPLICA_SEARCHES,
    MAY_MISS_VOLUME,
    WITH_SURGE,
    Unblocker,
    WorkloadUnblocker,
)
from tests.support import builders as k8s

NODES = [k8s.node("a", cpu="5"), k8s.node("b"), k8s.node("c")]
TAINT = [{"key": "team", "value": "ml", "effect": "NoSchedule"}]


def quota(**hard):
    return k8s.resource("ResourceQuota", "shop/cap", spec={"hard": hard})


def web(replicas, cpu="100m", **options):
    return k8s.deployment("shop/web", replicas, cpu=cpu, **options)


def build_unblocker(*objects, nodes=NODES):
    start = SimulationStart(gxsim.load([*nodes, *objects]))
    return Unblocker(start.state, start.case.model, start.case.profile)


def want(unblocker, key="shop/web", **options):
    return WantedReplicas(find_scaled_owner(unblocker.state, key), **options)


def propose(*objects, **options):
    unblocker = build_unblocker(*objects)
    return unblocker.propose_for_replicas([want(unblocker, **options)])


def find_limits(*objects, **options):
    unblocker = build_unblocker(*objects)
    limits = ReplicaTrial(unblocker.state, unblocker.model, [want(unblocker, **options)]).quota_limits
    return {resource: str(amount) for resource, amount in limits.get("shop/cap", {}).items()}


@pytest.mark.parametrize(("hard", "expected"), [("4", {"pods": "10"}), ("9", {"pods": "10"}), ("10", {})])
def test_the_quota_covers_the_replicas_and_the_full_surge(hard, expected):
    assert find_limits(web(8), quota(pods=hard)) == expected


def test_a_raised_quota_also_covers_the_larger_surge_of_a_neighbour():
    neighbour = k8s.deployment("shop/api", 12, cpu="10m")
    assert find_limits(neighbour, web(2), quota(pods="13")) == {"pods": "17"}
    assert find_limits(neighbour, web(2), quota(pods="15")) == {}


def test_the_quota_covers_the_pvcs_of_a_stateful_set():
    store = k8s.stateful_set("shop/web", 4, storage=k8s.pvc_spec(storageClassName="local"))
    limits = find_limits(k8s.storage_class("local"), store, quota(persistentvolumeclaims="2"))
    assert limits == {"persistentvolumeclaims": "4"}


def test_the_nodes_behind_a_quota_are_counted():
    proposal = propose(web(7, cpu="3"), quota(pods="3"))
    assert proposal.remedy is Remedy.RAISE_QUOTA
    assert len(proposal.new_nodes) == 4


def test_the_pods_behind_a_pending_ordinal_are_counted():
    assert len(propose(k8s.stateful_set("shop/web", 7, cpu="3")).new_nodes) == 4


@pytest.mark.parametrize(("replicas", "setting"), [(1, Remedy.RECREATE), (3, Remedy.ALLOW_UNAVAILABLE)])
def test_a_surge_pod_gets_a_setting_before_a_node(replicas, setting):
    unblocker = build_unblocker(web(replicas, cpu="3"), nodes=NODES[:replicas])
    proposal = unblocker.propose_for_replicas([want(unblocker)])
    assert [len(candidate.new_nodes) for candidate in proposal.candidates] == [0, 1]
    assert proposal.remedy is setting


def test_nodes_for_replicas_include_the_surge_pod_only_if_it_is_needed():
    unblocker = build_unblocker(web(3, cpu="3"), nodes=NODES[:2])
    proposal = unblocker.propose_for_replicas([want(unblocker)])
    assert (len(proposal.new_nodes), proposal.remains, proposal.alternative) == (2, WITH_SURGE, "")
    assert (len(propose(web(4, cpu="3")).new_nodes), propose(web(4, cpu="3")).remains) == (1, "")
    assert propose(web(2, cpu="3")) is None


def test_a_spread_needs_a_second_node_with_capacity():
    unblocker = build_unblocker(web(1, cpu="1"), nodes=[k8s.node("a"), k8s.node("b", cpu="500m")])
    assert unblocker.propose_for_replicas([want(unblocker, replicas=2)]) is None
    assert unblocker.propose_for_replicas([want(unblocker, replicas=2, spread_key=k8s.HOSTNAME)])


@pytest.mark.parametrize(
    ("objects", "fits"),
    [
        ([web(1)], True),
        ([web(1), quota(pods="3")], True),
        ([web(1), quota(pods="2")], False),
        ([web(1, cpu="3")], True),
        ([web(1, cpu="4500m")], False),
    ],
)
def test_the_precheck_counts_the_new_pod_and_a_surge_pod(objects, fits):
    unblocker = build_unblocker(*objects)
    precheck = ReplicaPrecheck(unblocker.state, unblocker.model, unblocker.profile)
    assert precheck.all_pods_fit(want(unblocker, replicas=2)) == fits


def test_searches_for_single_workloads_end_with_their_budget():
    unblocker = build_unblocker(web(1), quota(pods="1"))
    workloads = WorkloadUnblocker(unblocker)
    counts = range(2, MAX_REPLICA_SEARCHES + 3)
    proposals = [workloads.propose_for_replicas(want(unblocker, replicas=count)) for count in counts]
    assert [proposal is None for proposal in proposals] == [False] * MAX_REPLICA_SEARCHES + [True]


@pytest.mark.parametrize(("hard", "remains"), [("1", FIRST_STEP), ("3", "")])
def test_a_fix_beyond_the_budget_says_so_unless_its_pods_surely_fit(monkeypatch, hard, remains):
    monkeypatch.setattr("gxsim.analysis.fixes.remediation.unblock.MAX_REPLICA_SEARCHES", 0)
    scaling = Proposal(Remedy.REPLICA, "shop/web", replicas=2)
    proposal = WorkloadUnblocker(build_unblocker(web(1), quota(pods=hard))).complete(scaling)
    assert (proposal.then, proposal.remains) == ((), remains)
    assert proposal.is_like(scaling) == (not remains)


@pytest.mark.parametrize(
    ("replicas", "hard", "fields", "further"),
    [
        (2, "4", ["replicas"], []),
        (2, "2", ["minAvailable", "maxUnavailable"], []),
        (1, "1", ["replicas"], [Remedy.RAISE_QUOTA]),
    ],
)
def test_a_pdb_gets_no_replica_that_the_quota_rejects(replicas, hard, fields, further):
    unblocker = build_unblocker(
        web(replicas), k8s.service("shop/web"), k8s.pdb("shop/web", minAvailable=replicas), quota(pods=hard)
    )
    cluster = unblocker.state.cluster
    proposal = WorkloadUnblocker(unblocker).propose_fix(
        BlockingPdb(cluster.workloads[0], cluster.disruption_budgets[0])
    )
    assert [change.field for change in proposal.changes] == fields
    assert [step.remedy for step in proposal.then] == further


@pytest.mark.parametrize(("cpu", "nodes"), [("3", ["ml"] * 3), ("500m", [])])
def test_the_nodes_behind_a_taint_are_counted(cpu, nodes):
    reserved = k8s.node("ml", labels={"pool": "ml"}, taints=TAINT)
    result = gxsim.check([*NODES, reserved, web(4, cpu=cpu, pod_spec={"nodeSelector": {"pool": "ml"}})])
    [fix] = {finding.fix for finding in result.all_findings if finding.rule == "not-ready"}
    assert (fix.taints, fix.new_nodes) == (("team",), nodes)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
def test_a_rollout_of_larger_pods_gets_nodes_for_all_of_them(kind):
    old, new = ([*NODES, k8s.workload(kind, "shop/web", 6, cpu=cpu)] for cpu in ("1", "3"))
    [fix] = {finding.fix for finding in gxsim.diff(old, new).all_findings if finding.rule == "not-ready"}
    assert len(fix.new_nodes) == 3


@pytest.mark.parametrize(("before", "severity"), [("6", "warning"), ("20", "error")])
def test_only_a_lower_quota_is_blamed_for_a_smaller_surge(before, severity):
    result = gxsim.diff([*NODES, web(4), quota(pods=before)], [*NODES, web(9), quota(pods="9")])
    [finding] = [finding for finding in result.all_findings if finding.rule == "quota"]
    assert (finding.severity, finding.fix.remedy) == (severity, Remedy.RAISE_QUOTA)
    assert "pods=12" in finding.remediation


def test_the_quota_of_another_namespace_stays():
    other = [k8s.deployment("back/api", 2), k8s.resource("ResourceQuota", "back/cap", spec={"hard": {"pods": "2"}})]
    unblocker = build_unblocker(web(2), quota(pods="2"), *other)
    assert list(ReplicaTrial(unblocker.state, unblocker.model, [want(unblocker)]).quota_limits) == ["shop/cap"]


def test_a_stalled_rollout_needs_quota_for_a_new_pod_beside_the_larger_old_ones():
    cap = quota(**{"requests.cpu": "4"})
    old, new = ([*NODES, cap, web(2, cpu=cpu)] for cpu in ("2", "1"))
    fix = next(item.fix for item in gxsim.diff(old, new).all_findings if item.rule == "not-ready")
    assert "requests.cpu=5" in fix.details["limits"]


@pytest.mark.parametrize(("image", "nodes"), [("report:1", 4), ("registry.k8s.io/pause:3.10", 0)])
def test_pods_with_a_negative_priority_get_their_nodes_unless_they_are_placeholders(image, nodes):
    containers = [k8s.container(image=image, cpu="3")]
    report = k8s.stateful_set("shop/web", 7, containers=containers, pod_spec={"priorityClassName": "low"})
    proposal = propose(k8s.priority_class("low", -5), report)
    assert len(proposal.new_nodes if proposal else ()) == nodes


@pytest.mark.parametrize(("mode", "may_stall"), [("ReadWriteOnce", True), ("ReadWriteMany", False)])
def test_a_quota_for_the_surge_pod_comes_with_the_volume_that_can_stall_it(mode, may_stall):
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "files"}}]
    storage = (
        k8s.storage_class("gp3", "ebs.csi.aws.com"),
        k8s.pvc("shop/files", storageClassName="gp3", accessModes=[mode]),
    )
    proposal = propose(*storage, web(1, pod_spec={"volumes": volumes}), quota(pods="1"))
    assert proposal.remedy is Remedy.RAISE_QUOTA
    assert (proposal.remains == MAY_MISS_VOLUME.format("shop/web")) == may_stall
