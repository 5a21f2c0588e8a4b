"""What a store loses with a disk, how a Scenario restores it, and how targets on lost writes are judged."""

import math

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.targets.judge import Status
from gxsim.commands.failures.lose.lose import rerun_as_scenario
from gxsim.errors import ScenarioError
from tests.support import builders
from tests.support.answers import screen
from tests.support.small_runs import app, node

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

HOUR_S = 3600.0
DB = {"namespace": "default", "workload": "db", "source": "test"}
DUMP = DB | {"name": "dump", "every": "6h", "keep": 4, "restore": ["5m", "10m"]}
OFFSITE = DUMP | {"name": "offsite", "every": "24h", "offNode": True, "restore": ["10m", "20m"]}
STANDBY = DB | {"name": "standby", "replicas": 1, "replicaLag": ["0s", "5s"], "failover": ["10s", "30s"]}
ARCHIVE = DB | {"name": "archive", "archiveLag": ["0s", "1m"]}
RESTORE = {"kind": "Operation", "action": "restore", "selector": {"workloads": ["default/db"]}, "at": "30m"}
RECREATE = RESTORE | {"action": "force-delete", "parameters": {"claims": True}}


def reinstall(*nodes, at="10m"):
    return {
        "kind": "NodeChaos",
        "action": "node-reinstall",
        "selector": {"nodes": [*nodes]},
        "at": at,
        "duration": "5m",
    }


def cluster(replicas=1, provisioner="rancher.io/local-path", image="postgres:16", **model):
    """PostgreSQL on node a, and its second replica on b. Without a *provisioner* it has no volume."""
    host = "kubernetes.io/hostname"
    apart = [{"topologyKey": host, "labelSelector": {"matchLabels": {"app": "db"}}}]
    place = {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": apart}}}
    workload, service = app(
        "db", replicas, kind="StatefulSet", **place if replicas > 1 else {"nodeSelector": {host: "a"}}
    )
    workload["spec"]["template"]["spec"]["containers"][0]["image"] = image
    objects = [node("a"), node("b"), workload, service, *app("web"), builders.document("Model", "small", **model)]
    if provisioner:
        claim = {
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": "disk",
            "resources": {"requests": {"storage": "1Gi"}},
        }
        workload["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": claim}]
        header = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "disk"}}
        objects.append(header | {"provisioner": provisioner, "volumeBindingMode": "WaitForFirstConsumer"})
    return objects


def run(objects, *faults, expect=()):
    scenario = builders.document("Scenario", "small", horizon="1h", faults=list(faults), expect=list(expect))
    return gxsim.simulate([*objects, scenario])


def suite(*expect, **spec):
    return builders.document("Suite", "data", expect=list(expect), **spec)


def answers(result):
    return [(row["copy"], row["writes_lost_s"], row["restore_s"]) for row in result.tables["data_recovery"].rows()]


def downtime_s(result):
    return next(impact.downtime_s for impact in result.impacts if impact.is_down and impact.name == "default/db")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("objects", "answer"),
    [
        (cluster(), ("undeclared", None, None)),
        (cluster(stores=[DB | {"name": "bare", "noBackup": True}]), ("none", math.inf, math.inf)),
        (cluster(backups=[DUMP]), ("none", math.inf, math.inf)),
        (cluster(backups=[DUMP, OFFSITE]), ("backup", 24 * HOUR_S, 1200)),
        (cluster(backups=[OFFSITE, DUMP | {"offNode": True}]), ("backup", 6 * HOUR_S, 600)),
        (cluster(backups=[DUMP], stores=[ARCHIVE]), ("log archive", 60, 600)),
        (cluster(2, backups=[DUMP], stores=[STANDBY]), ("replica", 5, 600)),
        (cluster(1, backups=[DUMP], stores=[STANDBY]), ("none", math.inf, math.inf)),
    ],
)
def test_run_and_lose_name_the_copy_that_survives(objects, answer):
    result = run(objects, reinstall("a"))
    assert answers(result) == answers(gxsim.lose(objects, "a", advise=False)) == [answer]
    assert (result.verdict is Verdict.DATA_LOSS) == (answer[0] != "replica")


@pytest.mark.parametrize(("name", "has_data"), [("rook-ceph-mgr", False), ("uploads", True)])
def test_the_logs_of_an_operator_are_not_data(name, has_data):
    volumes = [{"name": "files", "hostPath": {"path": "/var/lib/rook/files"}}]
    workload = builders.deployment(name, labels={"app": name}, pod_spec={"volumes": volumes})
    objects = builders.snapshot(*map(builders.node, "ab"), *builders.running(workload, ["a"]))
    assert bool(answers(run(objects, reinstall("a")))) == has_data


def test_without_a_model_no_backup_is_declared():
    assert "no backup is declared" in screen(gxsim.lose(cluster(), "a", advise=False))


@pytest.mark.slow_variations
@pytest.mark.parametrize(("second_at", "copy"), [("10m", "none"), ("20m", "none"), ("40m", "replica")])
def test_a_replica_counts_only_once_it_is_rebuilt(second_at, copy):
    result = run(cluster(2, backups=[DUMP], stores=[STANDBY]), reinstall("a"), reinstall("b", at=second_at))
    assert answers(result)[-1][0] == copy
    assert (result.tables["data_recovery"].columns["restored_s"][0] is None) == (copy == "none")


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("backup", "faults", "expected_s"),
    [
        (OFFSITE, [], math.inf),
        (OFFSITE, [RECREATE], math.inf),
        (DUMP, [RESTORE], math.inf),
        (OFFSITE, [RESTORE], 2400),
        (OFFSITE, [RESTORE | {"parameters": {"takes": "1m"}}], 1260),
    ],
)
def test_an_empty_store_is_down_until_a_surviving_backup_is_restored(backup, faults, expected_s):
    result = run(cluster(backups=[backup]), reinstall("a"), *faults, expect=["unavailable(default/db) < 45m"])
    assert downtime_s(result) == expected_s
    assert result.verdicts[0].holds == (expected_s < math.inf)


def test_an_empty_store_at_the_horizon_meets_no_downtime_target():
    assert not run(cluster(), reinstall("a"), expect=["unavailable(default/db) < 2h"]).verdicts[0].holds


@pytest.mark.parametrize(("name", "answer"), [("dump", (6 * HOUR_S, 600)), ("offsite", (24 * HOUR_S, 1200))])
def test_a_restore_over_intact_data_rolls_it_back(name, answer):
    result = run(cluster(backups=[DUMP, OFFSITE]), RESTORE | {"parameters": {"backup": name}})
    assert (answers(result), downtime_s(result)) == ([("backup", *answer)], answer[1])


@pytest.mark.parametrize(("backups", "problem"), [([], "no backup of default/db is declared"), ([DUMP], "'dump'")])
def test_a_restore_needs_a_declared_backup(backups, problem):
    with pytest.raises(ScenarioError, match=problem):
        run(cluster(backups=backups), RESTORE | {"parameters": {"backup": "dumb"}})


CRASH = RESTORE | {"kind": "PodChaos", "action": "container-kill"}
SNAPSHOTS = cluster(backups=[DUMP], stores=[DB | {"name": "rdb", "persistence": "snapshot"}])


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "fault", "observed"),
    [
        (cluster(), reinstall("a"), "unknown"),
        (cluster(), reinstall("b"), 0),
        (cluster(backups=[DUMP]), reinstall("a"), math.inf),
        (cluster(stores=[ARCHIVE]), reinstall("a"), 60),
        (cluster(2, stores=[STANDBY]), reinstall("a") | {"action": "node-stop"}, 5),
        (cluster(2, image="ghcr.io/zalando/spilo-16:3.2"), reinstall("a") | {"action": "node-stop"}, "unknown"),
        (cluster(image="redis:7"), CRASH, "unknown"),
        (cluster(image="redis:7", backups=[OFFSITE]), reinstall("a"), 24 * HOUR_S),
        (cluster(), CRASH, 0),
        (SNAPSHOTS, CRASH, 6 * HOUR_S),
        (SNAPSHOTS, CRASH | {"action": "pod-kill"}, 0),
        (cluster(provisioner=""), CRASH | {"action": "pod-kill"}, "unknown"),
    ],
)
def test_a_scenario_measures_the_writes_that_its_faults_lose(objects, fault, observed):
    (verdict,) = run(objects, fault, expect=["writes_lost(default/db) < 1h"]).verdicts
    assert (verdict.observed, verdict.holds) == (observed, observed in (0, 5, 60))


KILL = CRASH | {"action": "pod-kill", "at": "10m"}
REBOOT = reinstall("a", "b") | {"action": "node-stop", "duration": "30s"}
CUSTOM = {"image": "example.com/ledger:1", "ports": [{"containerPort": 5432}]}
ETCD = {"image": "quay.io/coreos/etcd:v3.5.0", "replicas": 3}


def on_empty_dir(kind="StatefulSet", replicas=1, medium="", backups=(), **container):
    workload, service = app("db", replicas, kind=kind)
    pod = workload["spec"]["template"]["spec"]
    pod["volumes"] = [{"name": "data", "emptyDir": {"medium": medium}}]
    pod["containers"][0] |= {"image": "postgres:16", "volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    pod["containers"][0] |= container
    return [node("a"), node("b"), workload, service, builders.document("Model", "small", backups=list(backups))]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("options", "fault", "recovers"),
    [
        ({}, KILL, False),
        ({}, KILL | {"at": "0s"}, False),
        ({"kind": "Deployment"}, KILL, False),
        ({"kind": "Deployment"}, KILL | {"at": "0s"}, False),
        ({"kind": "Deployment"}, RESTORE | {"action": "rollout-restart"}, False),
        (CUSTOM, KILL, False),
        ({"medium": "Memory"}, REBOOT, False),
        (ETCD, KILL | {"mode": "all"}, False),
        (ETCD, KILL | {"mode": "one"}, True),
        ({}, REBOOT, True),
        ({}, CRASH, True),
        ({"image": "redis:7", "args": ["--save", ""]}, KILL, True),
        ({"image": "redis:7", "args": ["--replicaof", "primary", "6379"]}, KILL, True),
        ({"image": "prom/prometheus:v2.48.0"}, KILL, True),
        ({"image": "prom/alertmanager:v0.26.0", "backups": [OFFSITE]}, KILL, True),
        ({"image": "nginx:1"}, KILL, True),
    ],
)
def test_a_database_that_loses_its_empty_dir_has_not_recovered(options, fault, recovers):
    result = run(on_empty_dir(**options), fault, expect=["unavailable(default/db) < 2h"])
    assert result.verdicts[0].holds == recovers


@pytest.mark.parametrize("kind", ["StatefulSet", "Deployment"])
def test_a_restore_fills_an_empty_dir(kind):
    assert downtime_s(run(on_empty_dir(kind, backups=[OFFSITE]), KILL, RESTORE)) == 2400


@pytest.mark.slow
def test_lose_and_its_report_give_the_time_until_an_empty_database_restarts():
    result = gxsim.lose(on_empty_dir("Deployment"), "a", advise=False)
    assert downtime_s(rerun_as_scenario(result)) == downtime_s(result) < math.inf


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["StatefulSet", "Deployment"])
@pytest.mark.parametrize(("port", "is_store"), [(5432, True), (11211, False), (8080, False)])
def test_check_finds_the_lost_data_of_a_custom_database_image(kind, port, is_store):
    result = gxsim.check(on_empty_dir(kind, **CUSTOM | {"ports": [{"containerPort": port}]}))
    assert ("data-loss" in result.findings.columns["rule"]) == is_store


TARGET = suite("writes_lost(default/db) < 1h")
JUDGED = [
    (cluster(), {Status.UNDECIDED}),
    (cluster(provisioner=""), {Status.UNDECIDED}),
    (cluster(backups=[DUMP]), {Status.VIOLATED}),
    (cluster(backups=[OFFSITE]), {Status.VIOLATED}),
    (cluster(stores=[ARCHIVE]), {Status.MET}),
    (cluster(2, stores=[STANDBY]), {Status.MET}),
    (cluster(provisioner="ebs.csi.aws.com"), set()),
]


def data_statuses(result):
    return {
        item.status
        for item in result.assessment.judgements
        if item.impact.effect in (Effect.DATA_LOST, Effect.COPY_LOST)
    }


@pytest.mark.slow
@pytest.mark.parametrize(("objects", "statuses"), JUDGED)
def test_a_suite_judges_the_loss_of_each_disk(objects, statuses):
    assert data_statuses(gxsim.survive(objects, suite=TARGET, advise=False, score=False)) == statuses
    assert data_statuses(gxsim.lose(objects, "a", suite=TARGET, advise=False)) == statuses


@pytest.mark.slow
def test_size_reports_a_missed_data_target():
    verification = gxsim.size(cluster(backups=[DUMP]), suite=TARGET).verification
    assert verification.names_with(Status.VIOLATED) == ["default/db"]


def test_disks_are_judged_only_under_a_data_target():
    assert data_statuses(gxsim.lose(cluster(backups=[DUMP]), "a", max_downtime="2m", advise=False)) == set()


@pytest.mark.parametrize(("rule", "status"), [("data-loss", Status.ACCEPTED), ("*", Status.VIOLATED)])
def test_only_its_own_rule_accepts_lost_writes(rule, status):
    exception = {"object": "default/db", "rule": rule, "reason": "test", "lastDay": "2099-01-01"}
    targets = suite("writes_lost(default/db) < 1s", exceptions=[exception])
    assert data_statuses(gxsim.lose(cluster(2, stores=[STANDBY]), "a", suite=targets, advise=False)) == {status}


@pytest.mark.parametrize(
    ("text", "problem"),
    [("(default/web) < 1h", "keeps data"), ("(default/db) > 1h", "upper bound"), ("(default/db, zone) < 1h", "disk")],
)
def test_a_data_target_that_can_judge_nothing_is_rejected(text, problem):
    with pytest.raises(ScenarioError, match=problem):
        gxsim.lose(cluster(), "a", suite=suite(f"writes_lost{text}"), advise=False)


@pytest.mark.slow
@pytest.mark.parametrize(("objects", "statuses"), JUDGED)
def test_check_agrees_on_the_loss_of_each_disk(objects, statuses):
    result = gxsim.check(objects, suite=TARGET)
    assert ("expectation" in result.findings.columns["rule"]) == bool(statuses - {Status.MET})


@pytest.mark.slow
def test_diff_blocks_the_removal_of_a_copy():
    assert gxsim.diff(cluster(stores=[ARCHIVE]), cluster(backups=[DUMP]), suite=TARGET).fails
    assert not gxsim.diff(cluster(backups=[DUMP]), cluster(stores=[ARCHIVE]), suite=TARGET).fails
