"""HPAs that cannot work, in ``check`` and in ``diff``."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.changes.check.rules import condition_rules, hpa_rules
from tests.support import builders as b
from tests.support.check_rules import check_with

NODES = [b.node("a", cpu="2"), b.node("b", cpu="8")]
MAIN, SIDECAR = b.container(cpu="100m"), b.container("logs")
UTILIZATION = {"type": "Utilization", "averageUtilization": 70}


def web(*containers, **pod_spec):
    return b.deployment("shop/web", 3, containers=list(containers), pod_spec=pod_spec)


def hpa(name="cpu", target=UTILIZATION, container="", min_replicas=3):
    source = {"name": name, "target": target}
    metric = {"type": "Resource", "resource": source}
    if container:
        metric = {"type": "ContainerResource", "containerResource": source | {"container": container}}
    return b.hpa("shop/web", min_replicas, 6, metrics=[metric])


def causes(result):
    return [finding.why for finding in result.all_findings if finding.rule == "condition"]


DEFAULTS = b.resource("LimitRange", "shop/all", spec={"limits": [{"type": "Container", "defaultRequest": {"cpu": 1}}]})
NO_CPU = ["no CPU request in container logs"]


@pytest.mark.parametrize(
    ("objects", "expected"),
    [
        ([web(MAIN, SIDECAR), hpa()], NO_CPU),
        ([web(MAIN, SIDECAR), b.hpa("shop/web")], NO_CPU),
        ([web(MAIN, initContainers=[SIDECAR | {"restartPolicy": "Always"}]), hpa()], NO_CPU),
        ([web(MAIN), hpa("memory")], ["no memory request in container main"]),
        ([web(MAIN), hpa(container="app")], ["its pods have no container app"]),
        ([web(MAIN), hpa()], []),
        ([web(MAIN, initContainers=[SIDECAR]), hpa()], []),
        ([web(MAIN, SIDECAR), hpa(container="main")], []),
        ([web(MAIN, SIDECAR), hpa(target={"type": "AverageValue", "averageValue": "50m"})], []),
        ([web(MAIN, SIDECAR), hpa(), DEFAULTS], []),
    ],
)
def test_check_names_the_request_that_an_hpa_lacks(objects, expected):
    assert causes(check_with([*NODES, *objects], hpa_rules)) == expected


def test_an_injected_container_explains_the_status_of_the_hpa():
    running = b.running(web(MAIN), ["a", "b", "b"])
    for pod in (obj for obj in running if obj["kind"] == "Pod"):
        pod["spec"]["containers"] = [MAIN, SIDECAR]
    condition = {"type": "ScalingActive", "status": "False", "reason": "FailedGetResourceMetric"}
    snapshot = b.snapshot(*NODES, *running, hpa() | {"status": {"conditions": [condition]}})
    assert causes(check_with(snapshot, hpa_rules, condition_rules)) == NO_CPU


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "expected"),
    [
        ([web(MAIN), hpa()], NO_CPU),
        ([web(MAIN, SIDECAR)], NO_CPU),
        ([web(MAIN | {"image": "a:0"}, SIDECAR), hpa()], []),
    ],
)
def test_diff_warns_only_if_the_change_stops_the_hpa(old, expected):
    result = gxsim.diff(old, [web(MAIN, SIDECAR), hpa()])
    assert (causes(result), result.verdict) == (expected, Verdict.WARNING if expected else Verdict.OK)


@pytest.mark.slow
def test_a_new_hpa_is_no_gap_unless_its_workload_is_missing():
    assert gxsim.diff([web(MAIN)], [web(MAIN), hpa()]).verdict is Verdict.OK
    assert gxsim.diff([web(MAIN)], [web(MAIN), b.hpa("shop/wbe", 3)]).lacking == ("Deployment shop/wbe",)


@pytest.mark.slow
@pytest.mark.parametrize(("old_minimum", "severities"), [(3, ["warning"]), (0, [])])
def test_a_new_minimum_of_zero_is_a_warning(old_minimum, severities):
    old, new = hpa(min_replicas=old_minimum), hpa(target=UTILIZATION | {"averageUtilization": 60}, min_replicas=0)
    findings = gxsim.diff([web(MAIN), old], [web(MAIN), new]).all_findings
    assert [finding.severity for finding in findings if finding.rule == "refused"] == severities


def on_disk(max_replicas=None, access_mode="ReadWriteOnce"):
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    spec = {"containers": [MAIN], "pod_spec": {"volumes": volumes}, "strategy": {"type": "Recreate"}}
    objects = [b.deployment("shop/web", 1, **spec), b.pvc("shop/data", accessModes=[access_mode])]
    return [*objects, b.hpa("shop/web", 1, max_replicas)] if max_replicas else objects


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("old", "new", "verdict"),
    [
        (on_disk(), on_disk(4), Verdict.WARNING),
        (on_disk(1), on_disk(2), Verdict.WARNING),
        (on_disk(), on_disk(1), Verdict.OK),
        (on_disk(2), on_disk(4), Verdict.OK),
        (on_disk(None, "ReadWriteMany"), on_disk(4, "ReadWriteMany"), Verdict.OK),
    ],
)
def test_an_hpa_may_not_newly_add_pods_to_a_read_write_once_pvc(old, new, verdict):
    result = gxsim.diff(old, new)
    assert (result.verdict, len(causes(result))) == (verdict, verdict is Verdict.WARNING)


@pytest.mark.slow
def test_keda_scales_to_zero_without_the_feature_gate():
    owner = {"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject", "name": "web", "uid": "1", "controller": True}
    owned = b.with_metadata(hpa(min_replicas=0), ownerReferences=[owner])
    findings = gxsim.diff([web(MAIN)], [web(MAIN), owned]).all_findings
    assert "refused" not in [finding.rule for finding in findings]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("old", "new", "verdict"),
    [("a", "ab", Verdict.WARNING), ("a", "b", Verdict.OK), ("ab", "ac", Verdict.OK)],
)
def test_a_second_hpa_stops_the_first(old, new, verdict):
    result = gxsim.diff(*([web(MAIN), *(b.with_metadata(hpa(), name=name) for name in names)] for names in (old, new)))
    assert (result.verdict, len(causes(result))) == (verdict, verdict is Verdict.WARNING)
