"""The five mechanisms of operator profiles, through the built-in profiles."""

import math

import pytest
from msgspec import structs

import gxsim
from gxsim.simulation.reasons import ReasonCode
from tests.support import builders as b
from tests.support.cases import operator_clusters as ops
from tests.support.cases.operator_clusters import blockers, downtimes_s, drain, load

DETECTION_S = (30, 60)  # until a failed node is NotReady


def service_row(answer, name):
    return next(structs.asdict(row) for row in answer.services.records() if row.service == name)


# ---- a role moves ----


@pytest.mark.slow
def test_a_replica_is_promoted_once_the_primary_is_not_ready(tmp_path):
    answer = gxsim.lose(load(tmp_path, *ops.cnpg()), "a", advise=False)
    row = service_row(answer, "pg/main-rw")
    assert [outage.name for outage in answer.outages] == ["pg/main-rw"]
    assert DETECTION_S[0] + 15 <= row["none_s"] <= DETECTION_S[1] + 15
    assert (row["why"].code, row["why"].object) == (ReasonCode.FAILS_OVER, "main-2")


def test_the_old_primary_returns_as_a_replica(tmp_path):
    answer = gxsim.lose(load(tmp_path, *ops.cnpg()), "a", duration_s="10m", advise=False)
    endpoints = {series.name: int(series.answering[-1]) for series in answer.health.services}
    assert endpoints == {"pg/main-rw": 1, "pg/main-ro": 2}


def test_a_failed_replica_and_a_single_instance_do_not_fail_over(tmp_path):
    assert downtimes_s(load(tmp_path, *ops.cnpg()), "b") == {}
    assert downtimes_s(load(tmp_path, *ops.cnpg("a")), "a") == {"pg/main-rw": math.inf}


@pytest.mark.slow
def test_the_failover_delay_comes_from_the_custom_resource(tmp_path):
    resource = b.resource("Cluster", "pg/main", "postgresql.cnpg.io/v1", spec={"instances": 3, "failoverDelay": 120})
    default, delayed = (downtimes_s(load(tmp_path, *ops.cnpg(), *extra), "a") for extra in ([], [resource]))
    assert delayed["pg/main-rw"] == pytest.approx(default["pg/main-rw"] + 120)


@pytest.mark.parametrize("selector", [True, False])
def test_a_lock_expires_without_waiting_for_the_node_controller(tmp_path, selector):
    case = load(tmp_path, *ops.patroni(selector=selector, ttl=20))
    assert downtimes_s(case, ["a", "d"])["pg/acid"] == pytest.approx(20 + 5)


def test_readiness_probes_of_clients_follow_the_new_primary(tmp_path):
    need = {"from": "pg/Deployment/api", "to": "main-rw", "kind": "ready"}
    model = b.write_yaml(tmp_path / "model.yaml", [b.document("Model", needs=[need])])
    probed = b.container(readinessProbe={"httpGet": {"port": 80}})
    client = [*b.running(b.deployment("pg/api", containers=[probed]), "c"), b.service("pg/api")]
    assert 0 < downtimes_s(load(tmp_path, *ops.cnpg(), *client, also=[model]), "a")["pg/api"] < 120


def test_the_first_pod_of_a_stateful_set_in_manifests_leads(tmp_path):
    group = {"application": "spilo", "cluster-name": "acid"}
    database = b.stateful_set("pg/acid", 2, labels=group)
    objects = [b.node("a"), b.node("b"), database, b.service("pg/acid", selector=group | {"spilo-role": "master"})]
    case = gxsim.load(b.write_yaml(tmp_path / "app.yaml", objects))
    assert downtimes_s(case, "a") == {"pg/acid": pytest.approx(35)}


# ---- an action needs the operator or the API server ----


def test_failover_waits_for_an_operator_on_the_same_node(tmp_path):
    row = service_row(gxsim.lose(load(tmp_path, *ops.cnpg(operator_on="a")), "a", advise=False), "pg/main-rw")
    assert 300 + DETECTION_S[0] < row["none_s"] < 420
    assert row["why"].code is ReasonCode.FAILOVER_WAITS_FOR_OPERATOR


def test_an_operator_that_the_input_lacks_is_assumed_to_run(tmp_path):
    assert downtimes_s(load(tmp_path, *ops.cnpg(operator_on="")), "a")["pg/main-rw"] < 90


@pytest.mark.parametrize(
    ("failsafe", "targets", "is_down"), [(False, ["cp"], True), (True, ["cp"], False), (True, ["cp", "b"], True)]
)
def test_a_leader_steps_down_without_the_api_server(tmp_path, failsafe, targets, is_down):
    case = load(tmp_path, b.node("cp", control_plane=True, ready=True), *ops.patroni(failsafe_mode=failsafe))
    assert (downtimes_s(case, targets, duration_s="10m").get("pg/acid", 0) > 580) == is_down


def test_a_lock_outlasts_a_failover_of_the_controllers(tmp_path):
    control_plane = [b.node(f"cp{number}", control_plane=True, ready=True) for number in range(3)]
    case = load(tmp_path, *control_plane, *ops.patroni())
    assert [downtimes_s(case, f"cp{number}") for number in range(3)] == [{}, {}, {}]


# ---- a PDB is released ----


def test_a_cordon_moves_the_primary_so_that_the_drain_ends(tmp_path):
    plan = drain(load(tmp_path, *ops.cnpg()), "a")
    assert blockers(plan) == []
    assert {row["service"]: row["away_s"] for row in plan.away.rows()} == {"pg/main-rw": pytest.approx(10)}


def test_a_single_instance_blocks_the_drain_unless_its_operator_deletes_it(tmp_path):
    assert blockers(drain(load(tmp_path, *ops.cnpg("a")), "a")) == ["pg/main-1"]
    assert blockers(drain(load(tmp_path, *ops.patroni("a")), "a")) == []


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("extra", "copies", "blocked"),
    [
        ([], "2", ""),
        ([], "1", "a"),
        (ops.longhorn_replicas("pv-files", "b"), "1", "b"),
        ([ops.longhorn_setting("node-drain-policy", "always-allow")], "1", ""),
    ],
)
def test_only_the_last_copy_of_a_volume_blocks_a_drain(tmp_path, extra, copies, blocked):
    volume = ops.csi_volume("shop/files", ops.LONGHORN, numberOfReplicas=copies)
    case = load(tmp_path, *ops.longhorn(), *ops.app("shop/web", "a", "files"), *volume, *extra)
    assert "".join(node for node in "ab" if blockers(drain(case, node))) == blocked


def test_the_assumed_node_of_a_single_copy_is_shown_beside_the_verdict(tmp_path):
    volume = ops.csi_volume("shop/files", ops.LONGHORN, numberOfReplicas="1")
    answer = gxsim.lose(load(tmp_path, *ops.longhorn(), *ops.app("shop/web", "a", "files"), *volume), "b", advise=False)
    [note] = [note for note in answer.beginning.notes if note.first]
    assert note.subject == "the only copy of PVC shop/files is on the node of its pod"


def test_an_attached_volume_keeps_the_pdb(tmp_path):
    client = [*ops.app("shop/web", "a", "files"), b.pdb("shop/web", minAvailable=1)]
    case = load(tmp_path, *ops.longhorn(), *client, *ops.csi_volume("shop/files", ops.LONGHORN))
    assert "lh/instance-manager-a" in blockers(drain(case, "a"))


@pytest.mark.slow
def test_one_failure_domain_is_drained_at_a_time(tmp_path):
    case = load(tmp_path, *ops.osds("aabbcc"))
    assert blockers(drain(case, "a")) == []
    assert [pod.rpartition("-5d9c")[0][-1] for pod in blockers(drain(case, ["a", "b"]))] == ["2", "3"]


# ---- a volume depends on pods ----


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("pool", "targets", "is_down"),
    [
        ([], ["a"], False),
        ([], ["a", "b"], True),
        ([], ["deploy/rook-ceph-osd-0", "deploy/rook-ceph-osd-1"], False),
        ([], ["deploy/rook-ceph-osd-0", "deploy/rook-ceph-osd-2"], True),
        ([ops.ceph_pool(replicated={"size": 1})], ["a"], True),
        ([ops.ceph_pool(replicated={"size": 3}, parameters={"min_size": "1"})], ["a", "b"], False),
        ([ops.ceph_pool(replicated={"size": 2}, failureDomain="zone")], ["a", "b"], False),
    ],
)
def test_a_pool_needs_its_minimum_of_copies(tmp_path, pool, targets, is_down):
    case = load(tmp_path, *ops.osds("aabbcc", zones={"a": "x", "b": "x", "c": "y"}), *ops.ceph_client(), *pool)
    assert list(downtimes_s(case, targets, duration_s="10m")) == ["shop/web"] * is_down


@pytest.mark.slow
def test_copies_on_unknown_nodes_put_a_volume_at_risk(tmp_path):
    client = [*ops.app("shop/web", "d", "files"), *ops.csi_volume("shop/files", ops.LONGHORN, numberOfReplicas="2")]
    unknown = gxsim.lose(load(tmp_path, *ops.longhorn(), *client), ["a", "b"], advise=False)
    assert [(row["object"], row["state"]) for row in unknown.failing_objects.rows()] == [("shop/web", "may fail")]
    located = load(tmp_path, *ops.longhorn(), *client, *ops.longhorn_replicas("pv-files", "ab"))
    assert downtimes_s(located, ["a", "b"]) == {"shop/web": math.inf}
    assert downtimes_s(located, ["a", "c"]) == {}


@pytest.mark.slow
def test_clients_wait_for_a_new_share_manager_and_its_grace_period(tmp_path):
    volume = ops.csi_volume("shop/files", ops.LONGHORN, ["ReadWriteMany"])
    objects = [*ops.longhorn(), ops.share_manager("pv-files", "a"), *ops.app("shop/web", "bc", "files"), *volume]
    default = downtimes_s(load(tmp_path, *objects), "a")
    fast = downtimes_s(load(tmp_path, *objects, ops.longhorn_setting("rwx-volume-fast-failover", "true")), "a")
    assert DETECTION_S[0] + 90 < default["shop/web"] < DETECTION_S[1] + 100
    assert fast == {"shop/web": pytest.approx(default["shop/web"] - 60)}


# ---- an operator replaces pods ----


@pytest.mark.slow
def test_a_deletion_policy_frees_the_volume_of_a_failed_node(tmp_path):
    objects = [*ops.longhorn(), *ops.app("shop/web", "a", "files"), *ops.csi_volume("shop/files", ops.LONGHORN)]
    policy = ops.longhorn_setting("node-down-pod-deletion-policy", "delete-deployment-pod")
    assert downtimes_s(load(tmp_path, *objects), "a") == {"shop/web": math.inf}
    assert 360 < downtimes_s(load(tmp_path, *objects, policy), "a")["shop/web"] < 450


def test_a_pod_that_belongs_to_its_node_returns_with_it(tmp_path):
    answer = gxsim.lose(load(tmp_path, *ops.longhorn()), "a", duration_s="10m", advise=False)
    state = answer.health.timeline.state
    assert sorted(state.pod_names[pod] for pod in state.pod_ready.nonzero()[0]) == [
        f"instance-manager-{node}" for node in "abc"
    ]
    assert list(answer.missing_pods.rows()) == []


def test_only_a_running_operator_recreates_its_pods(tmp_path):
    load(tmp_path, *ops.strimzi())
    faults = [
        {"kind": "NodeChaos", "action": "node-stop", "at": "10s", "selector": {"nodes": ["d"]}},
        {"kind": "PodChaos", "action": "pod-kill", "at": "20s", "selector": {"pods": {"mq": ["bus-0"]}}},
    ]
    scenario = b.document("Scenario", manifests=["cluster.json"], horizon="15m", faults=faults)
    result = gxsim.run(b.write_yaml(tmp_path / "scenario.yaml", [scenario]))
    [row] = result.tables["services"].rows()
    assert 300 < row["none_s"] < 400
