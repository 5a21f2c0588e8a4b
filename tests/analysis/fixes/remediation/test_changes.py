"""A fix names each field with its current and new value, and leaves out what is already so."""

import pytest

import gxsim
from gxsim.analysis.fixes.remediation.changes import list_changes
from gxsim.analysis.fixes.remediation.fixes import parse_fixes
from tests.support import builders as k8s

SOFT = {"topologyKey": k8s.HOSTNAME, "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway"}
SOFT |= {"labelSelector": {"matchLabels": {"app": "app"}}}
HPA = k8s.hpa("app", minReplicas=1, maxReplicas=4)


def app(replicas=1, **pod_spec):
    return k8s.deployment("app", replicas, pod_spec=pod_spec)


@pytest.mark.parametrize(
    ("objects", "fix", "expected"),
    [
        ([app()], "replica=app", [("replicas", "1", "2")]),
        ([app(3)], "replica=app", []),
        ([app(), HPA], "replica=app", [("minReplicas", "1", "2")]),
        ([app(), HPA], "max-replicas=app:9", [("maxReplicas", "4", "9")]),
        ([app()], "toleration=app", [("tolerationSeconds", "300", "30")]),
        ([app(tolerations=[{"operator": "Exists"}])], "toleration=app", [("tolerationSeconds", "unlimited", "30")]),
        ([app()], "zone-spread=app", [("topologySpreadConstraints", "none", "zone")]),
        (
            [app(topologySpreadConstraints=[SOFT])],
            "spread=app",
            [("topologySpreadConstraints", "hostname (ScheduleAnyway)", "hostname (DoNotSchedule)")],
        ),
        ([app(nodeSelector={"pool": "a"})], "any-node=app", [("nodeSelector[pool]", "a", "none")]),
        (
            [app(), k8s.node("a", taints=[{"key": "gpu", "effect": "NoSchedule"}])],
            "taint=app:gpu",
            [("tolerations[gpu]", "none", "Exists")],
        ),
        ([app(2)], "budget=app", [("maxUnavailable", "none", "1")]),
        (
            [app(2), k8s.pdb("app", minAvailable=2)],
            "budget=app",
            [("minAvailable", "2", "none"), ("maxUnavailable", "none", "1")],
        ),
    ],
)
def test_changes(tmp_path, objects, fix, expected):
    cluster = gxsim.load(k8s.write_yaml(tmp_path / "app.yaml", objects)).cluster
    assert [
        change[1:4] for change in list_changes(cluster, cluster.workloads[0], parse_fixes(fix, cluster))
    ] == expected
