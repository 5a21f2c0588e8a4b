"""``check`` warns of the trouble that the cluster reports, simulations start from it, and snapshots keep it."""

from datetime import UTC, datetime, timedelta

import pytest

import gxsim
from gxsim.analysis.capacity.load.load_result import NOW
from gxsim.commands.changes.review.findings import CONDITION
from gxsim.model.k8s.conditions import BAD_CONDITIONS, NODE
from tests.support import builders as k8s
from tests.support.cases.load import web
from tests.support.cases.remediation import printed

HOUR_S, DAY_S = 3600, 86400
ON_CPU = [
    {"type": "Resource", "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 50}}}
]


def ago(seconds):
    return f"{datetime(2026, 3, 9, 21, 30, tzinfo=UTC) - timedelta(seconds=seconds):%Y-%m-%dT%H:%M:%SZ}"


def condition(condition_type, status, reason=""):
    return {"type": condition_type, "status": status, "reason": reason, "lastTransitionTime": ago(DAY_S)}


def node(name, *conditions):
    ready = condition("Ready", "True") | {"lastHeartbeatTime": ago(0)}
    return k8s.node(name, cpu="16", status={"conditions": [ready, *conditions]})


def hpa(*conditions):
    return k8s.hpa("shop/web", 2, 10, metrics=ON_CPU) | {"status": {"conditions": list(conditions)}}


def evicted(count, age_s, reason="Evicted", message="", **spec):
    owner = k8s.owner_reference("ReplicaSet", "web-5d9c", "ReplicaSet-shop-web-5d9c")
    status = {"phase": "Failed", "reason": reason, "conditions": [], "startTime": ago(age_s), "message": message}
    return [k8s.pod(f"shop/web-old-{number}", "a", owner=owner, **spec) | {"status": status} for number in range(count)]


def cron_job(schedule, *, success_s, scheduled_s, **spec):
    template = {"spec": {"containers": [k8s.container()], "restartPolicy": "Never"}}
    spec = {"schedule": schedule, "jobTemplate": {"spec": {"template": template}}, **spec}
    status = {"lastScheduleTime": ago(scheduled_s), "lastSuccessfulTime": ago(success_s)}
    metadata = {"creationTimestamp": ago(100 * DAY_S)}
    return k8s.resource("CronJob", "shop/backup", "batch/v1", metadata=metadata, spec=spec, status=status)


def write(tmp_path, *objects, conditions=(), used_milli=None):
    cluster = k8s.snapshot(node("a"), node("b"), node("c", *conditions), *objects)
    return k8s.write_list(tmp_path / "cluster.json", [*cluster, *web(used_milli, on="ab")])


def list_warned(path):
    return [finding.object for finding in gxsim.check(path).all_findings if finding.rule == CONDITION]


STUCK = condition("ScalingActive", "False", "FailedGetResourceMetric")


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "expected"),
    [
        ([hpa(STUCK)], ["shop/web"]),
        ([hpa(condition("ScalingActive", "True", "ValidMetricFound"))], []),
        ([hpa(condition("ScalingActive", "False", "ScalingDisabled"))], []),
        (evicted(3, HOUR_S), ["shop/web"]),
        (evicted(2, HOUR_S), []),
        (evicted(3, 2 * DAY_S), []),
        (evicted(3, HOUR_S, "Terminated"), []),
        ([cron_job("0 21 * * *", success_s=12 * DAY_S, scheduled_s=1800)], ["shop/backup"]),
        ([cron_job("0 21 * * *", success_s=12 * DAY_S, scheduled_s=11 * DAY_S)], ["shop/backup"]),
        ([cron_job("0 21 * * *", success_s=12 * DAY_S, scheduled_s=1800, suspend=True)], []),
        ([cron_job("0 21 * * *", success_s=DAY_S, scheduled_s=1800)], []),
        ([cron_job("0 0 1 * *", success_s=8 * DAY_S, scheduled_s=8 * DAY_S + 60)], []),
        ([cron_job("* * * * *", success_s=3 * HOUR_S, scheduled_s=3 * HOUR_S, concurrencyPolicy="Forbid")], []),
    ],
    ids=[
        *("HPA without metrics", "working HPA", "HPA of a target at zero"),
        *("repeated evictions", "few evictions", "old evictions", "node shutdown"),
        *("failing CronJob", "hanging CronJob", "suspended", "run under way", "monthly", "long run"),
    ],
)
def test_check_warns_of_a_bad_status(tmp_path, objects, expected):
    assert list_warned(write(tmp_path, *objects)) == expected


@pytest.mark.slow
@pytest.mark.parametrize(("status", "count"), [("True", 1), ("False", 0)])
def test_check_warns_of_each_node_condition(tmp_path, status, count):
    conditions = [condition(bad.type, status) for bad in BAD_CONDITIONS if bad.kind == NODE]
    assert list_warned(write(tmp_path, conditions=conditions)) == ["c"] * count * len(conditions)


@pytest.mark.parametrize(("reported", "fits"), [("DiskPressure", False), ("ReadonlyFilesystem", True)])
def test_a_node_under_pressure_takes_no_pod(tmp_path, reported, fits):
    path = write(tmp_path, conditions=[condition(reported, "True")])
    new = k8s.write_yaml(tmp_path / "new.yaml", [k8s.deployment("shop/new", cpu="1")])
    fitting = [row["node"] for row in gxsim.explain([path, new], "deploy/new").nodes.rows() if row["fits"]]
    assert ("c" in fitting) == fits


@pytest.mark.slow
def test_an_hpa_that_cannot_scale_carries_no_more_load_than_none(tmp_path):
    def limit(*objects):
        return gxsim.headroom(write(tmp_path, *objects, used_milli=250)).load.limits[NOW].factor

    assert limit(hpa(STUCK)) == limit() < limit(hpa())
    notes = gxsim.headroom(write(tmp_path, hpa(STUCK), used_milli=250)).beginning.notes
    assert "HPA shop/web" in [note.subject for note in notes if note.first]


@pytest.mark.parametrize(("percent", "is_stuck"), [(50, True), (60, False)])
def test_only_a_manifest_with_other_metrics_may_repair_an_hpa(tmp_path, percent, is_stuck):
    target = {"type": "Utilization", "averageUtilization": percent}
    manifest = k8s.hpa("shop/web", 2, 20, metrics=[{"type": "Resource", "resource": {"name": "cpu", "target": target}}])
    case = gxsim.load([write(tmp_path, hpa(STUCK)), k8s.write_yaml(tmp_path / "hpa.yaml", [manifest])])
    assert [bool(autoscaler.failure) for autoscaler in case.cluster.autoscalers] == [is_stuck]


@pytest.mark.slow
@pytest.mark.parametrize("options", [[], ["--anonymise"]], ids=["plain", "anonymised"])
def test_a_snapshot_keeps_the_conditions(tmp_path, options):
    objects = [hpa(STUCK), *evicted(3, HOUR_S), cron_job("0 21 * * *", success_s=12 * DAY_S, scheduled_s=1800)]
    path = write(tmp_path, *objects, conditions=[condition("KernelDeadlock", "True")])
    assert printed("snapshot", str(tmp_path / "saved.json"), "-f", str(path), *options).exit_code == 0
    assert len(list_warned(tmp_path / "saved.json")) == 4


OVER_SIZE_LIMIT = 'Usage of EmptyDir volume "work" exceeds the limit "2Gi". '
LOW_ON = "The node was low on resource: {}. Threshold quantity: 100Mi, available: 88Mi. "
ABOVE_REQUEST = "Container app was using 1900Mi, request is 0, has larger consumption of {}. "


def find_evictions(path):
    return [finding for finding in gxsim.check(path).all_findings if finding.rule == CONDITION]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("message", "cause", "fix"),
    [
        (OVER_SIZE_LIMIT, "sizeLimit", "sizeLimit of emptyDir work in shop/web above 2Gi"),
        ('Container app exceeded its local ephemeral storage limit "1Gi". ', "limit", "app in shop/web above 1Gi"),
        ("Pod ephemeral local storage usage exceeds the total limit of containers 1.5Gi. ", "limit", "1.5Gi in total"),
        ((LOW_ON + ABOVE_REQUEST).format("memory", "memory"), "memory", "app in shop/web above the 1900Mi"),
        (LOW_ON.format("memory"), "memory", "the pods on a that exceed them"),
        (LOW_ON.format("ephemeral-storage"), "disk space", "Enlarge the disk of a"),
        ("Pod was rejected: The node had condition: [DiskPressure]. ", "disk space", "Enlarge the disk of a"),
        (LOW_ON.format("inodes"), "inodes", "Delete small files"),
        (LOW_ON.format("pids"), "process IDs", "podPidsLimit"),
        ("{unknown}", "by the kubelet", "status.message"),
    ],
)
def test_the_message_of_an_eviction_decides_its_cause_and_fix(tmp_path, message, cause, fix):
    [finding] = find_evictions(write(tmp_path, *evicted(3, HOUR_S, message=message)))
    assert cause in finding.problem
    assert fix in finding.remediation


@pytest.mark.slow
def test_evictions_no_longer_count_once_the_limit_is_raised(tmp_path):
    volumes = [{"name": "work", "emptyDir": {"sizeLimit": "2Gi"}}]  # the workload has no limit any more
    assert not find_evictions(write(tmp_path, *evicted(3, HOUR_S, message=OVER_SIZE_LIMIT, volumes=volumes)))


@pytest.mark.slow
def test_an_anonymised_snapshot_keeps_the_cause_of_evictions_but_not_its_names(tmp_path):
    path, saved = write(tmp_path, *evicted(3, HOUR_S, message=OVER_SIZE_LIMIT)), tmp_path / "saved.json"
    assert printed("snapshot", str(saved), "-f", str(path), "--anonymise").exit_code == 0
    [finding] = find_evictions(saved)
    assert "sizeLimit" in finding.problem
    assert "emptyDir work" not in finding.problem
