"""``gxsim diff`` blocks a rollout only if its class gets worse."""

from math import inf

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.changes.diff.rules.rollout import RolloutClass, classify_downtime
from tests.support import builders

RECREATE = {"type": "Recreate"}
DISK = [
    builders.resource("StorageClass", "block", "storage.k8s.io/v1")
    | {"provisioner": "ebs.csi.aws.com", "volumeBindingMode": "WaitForFirstConsumer"},
    builders.resource(
        "PersistentVolumeClaim",
        "default/data",
        "v1",
        spec={"accessModes": ["ReadWriteOnce"], "storageClassName": "block", "resources": {"requests": {"storage": 9}}},
    ),
]
MOUNTED = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
# The large node attracts the surge pod too, so the simulated rollout does not stall there.
UNEVEN_NODES = [builders.node("large", cpu="64"), builders.node("small", cpu="1")]


def app(*, replicas=1, strategy=None, image="app:1", delay_s=0, cpu="500m", pod_spec=None):
    container = builders.container(image=image, cpu=cpu)
    if delay_s:
        container["readinessProbe"] = {"tcpSocket": {"port": 80}, "initialDelaySeconds": delay_s}
    deployment = builders.deployment("app", replicas, containers=[container], pod_spec=pod_spec or {})
    if strategy:
        deployment["spec"]["strategy"] = strategy
    return deployment


@pytest.fixture
def review(tmp_path):
    def compare(old, new, shared=()):
        objects = [*shared, builders.service("app")]
        return gxsim.diff(
            builders.write_yaml(tmp_path / "old.yaml", [*objects, old]),
            builders.write_yaml(tmp_path / "new.yaml", [*objects, new]),
        )

    return compare


def severities(result, rule):
    return [finding.severity for finding in result.all_findings if finding.rule == rule]


@pytest.mark.parametrize(
    ("downtime_s", "expected"),
    [
        (0, RolloutClass.NO_DOWNTIME),
        (59, RolloutClass.BRIEF_DOWNTIME),
        (60, RolloutClass.LONG_DOWNTIME),
        (inf, RolloutClass.STALLED_AND_DOWN),
    ],
)
def test_downtime_classes(downtime_s, expected):
    assert classify_downtime(downtime_s) is expected


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old_delay_s", "new_delay_s", "severity"), [(0, 20, "warning"), (20, 90, "error"), (90, 150, "warning")]
)
def test_longer_downtime_is_an_error_only_in_a_worse_class(review, old_delay_s, new_delay_s, severity):
    result = review(app(strategy=RECREATE, delay_s=old_delay_s), app(strategy=RECREATE, delay_s=new_delay_s))
    assert severities(result, "no-endpoint") == [severity]


@pytest.mark.slow
@pytest.mark.parametrize("nodes", [[], UNEVEN_NODES])
@pytest.mark.parametrize("image", ["app:1", "app:2"])
def test_recreate_may_repair_a_multi_attach_stall(review, nodes, image):
    result = review(app(pod_spec=MOUNTED), app(pod_spec=MOUNTED, strategy=RECREATE, image=image), [*nodes, *DISK])
    assert (result.fails, severities(result, "strategy")) == (False, ["info"])


@pytest.mark.slow
def test_recreate_may_repair_a_stall_for_lack_of_capacity(review):
    assert not review(app(cpu="3"), app(cpu="3", strategy=RECREATE), [builders.node("a", cpu="4")]).fails


@pytest.mark.slow
def test_recreate_is_an_error_if_the_rollout_had_no_downtime(review):
    assert severities(review(app(), app(strategy=RECREATE)), "strategy") == ["error"]


@pytest.mark.parametrize("nodes", [[], UNEVEN_NODES])
def test_a_stall_that_the_old_version_has_is_a_warning(review, nodes):
    result = review(app(pod_spec=MOUNTED), app(pod_spec=MOUNTED, image="app:2"), [*nodes, *DISK])
    assert (result.verdict, result.has_effect, severities(result, "not-ready")) == (Verdict.WARNING, True, ["warning"])


@pytest.mark.slow
@pytest.mark.parametrize("edit", [{"image": "App:2"}, {"cpu": "100"}, {"replicas": 2}])
def test_an_old_stall_does_not_hide_a_new_fault(review, edit):
    nodes = [builders.node(name) for name in "abc"]
    result = review(app(pod_spec=MOUNTED), app(pod_spec=MOUNTED, **edit), [*nodes, *DISK])
    assert severities(result, "not-ready") == ["error"]


@pytest.mark.slow_variations
@pytest.mark.parametrize("image", ["app:1", "app:2"])
def test_leaving_recreate_with_an_attached_volume_is_an_error(review, image):
    assert review(app(pod_spec=MOUNTED, strategy=RECREATE), app(pod_spec=MOUNTED, image=image), DISK).fails


@pytest.mark.slow
def test_the_fix_for_preempted_pods_is_not_to_shrink_them(tmp_path):
    victim = builders.running(builders.deployment("shop/web", cpu="3"), ["a"])
    objects = builders.snapshot(builders.node("a"), builders.priority_class("high", 100), *victim)
    cluster = builders.write_list(tmp_path / "cluster.json", objects)
    batch = builders.deployment("shop/batch", 1, cpu="3", pod_spec={"priorityClassName": "high"})
    result = gxsim.diff(cluster, [cluster, builders.write_yaml(tmp_path / "new.yaml", [batch])])
    (fix,) = (finding.fix for finding in result.all_findings if finding.rule == "not-ready")
    assert fix.remedy is Remedy.PRIORITY


@pytest.mark.slow
@pytest.mark.parametrize(("cpu", "is_old"), [("950m", True), ("3", False)])
def test_a_stall_is_new_if_it_leaves_fewer_pods_running_than_a_restart(review, cpu, is_old):
    shared = [builders.node("a", cpu="4"), builders.node("b", cpu="4500m")]
    shared.append(builders.daemon_set("agent", cpu="2"))
    shared.append(builders.deployment("other", 1, cpu="2", pod_spec={"nodeName": "c"}))
    shared.append(builders.node("c", cpu="5"))
    strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 2, "maxSurge": 0}}
    options = {"replicas": 4, "strategy": strategy, "pod_spec": {"affinity": builders.anti_affinity("app")}}
    result = review(app(cpu="900m", **options), app(cpu=cpu, **options), shared)
    [stall] = (finding for finding in result.all_findings if finding.rule == "not-ready")
    assert (stall.severity, stall.before == "stuck") == ("error", is_old)
