"""``gxsim diff`` on workloads that need objects which the cluster has and the repository lacks."""

import pytest

import gxsim
from gxsim.commands.report.render import render

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

NODE = "{apiVersion: v1, kind: Node, metadata: {name: a}, status: {allocatable: {cpu: 4, memory: 8Gi, pods: 9}}}"
CLASS = "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: fast%s}, provisioner: ebs.csi.aws.com}"
CLAIMS = """volumeClaimTemplates: [{metadata: {name: data},
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, %s}}]"""
SCALER = """{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: db},
  spec: {scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: db}, minReplicas: 2, maxReplicas: 8}}"""
SERVICE = "{apiVersion: v1, kind: Service, metadata: {name: db}, spec: {selector: {app: db}, ports: [{port: 1}]}}"
ELSEWHERE = "nodeSelector: {pool: db}"


def db(pod=ELSEWHERE, spec="", replicas=2, cpu="1", tag=1):
    container = f"{{name: db, image: 'db:{tag}', resources: {{requests: {{cpu: {cpu}}}}}}}"
    template = f"{{metadata: {{labels: {{app: db}}}}, spec: {{containers: [{container}], {pod}}}}}"
    spec = f"{{replicas: {replicas}, selector: {{matchLabels: {{app: db}}}}, template: {template}, {spec}}}"
    return f"{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: db}}, spec: {spec}}}"


def budget(most):
    spec = f"{{maxUnavailable: {most}, selector: {{matchLabels: {{app: db}}}}}}"
    return f"{{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {{name: db}}, spec: {spec}}}"


@pytest.fixture
def review(tmp_path):
    def ask(old, new):
        for name, objects in (("old.yaml", old), ("new.yaml", new)):
            (tmp_path / name).write_text("\n---\n".join([NODE, *objects]))
        return gxsim.diff(tmp_path / "old.yaml", tmp_path / "new.yaml")

    return ask


def rules(answer):
    return {row["rule"]: row["severity"] for row in answer.findings.rows()}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("named", "classes", "expected"),
    [
        ("", [], {"drain"}),
        ("storageClassName: gp3", [], {"drain"}),
        ("", [CLASS % ""], {"drain"}),
        ("storageClassName: gp3", [CLASS % ", uid: x, resourceVersion: '1'"], {"drain", "not-judged"}),
    ],
)
def test_a_class_exists_unless_a_snapshot_lists_the_classes(review, named, classes, expected):
    old = [db("", CLAIMS % named), *classes]
    assert rules(review(old, [*old, budget(0)])).keys() == expected


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ([db()], [db(), budget(0)], {"drain": "error"}),
        ([db(), budget(1)], [db()], {"budget": "error"}),
        ([db()], [db(replicas=3)], {"not-ready": "error", "capacity": "warning"}),
        ([db()], [db(replicas=1)], {"replicas": "error"}),
        ([db()], [db(cpu="2")], {"requests": "info", "capacity": "warning"}),
        ([db()], [db("nodeSelector: {pool: bd}")], {}),
        ([db(), SERVICE], [db(), SERVICE.replace("app: db", "app: bd")], {"selector": "warning"}),
        ([db(), SCALER], [db()], {"replicas": "warning"}),
    ],
)
def test_pods_that_run_on_neither_side_are_judged_as_written(review, old, new, expected):
    answer = review(old, new)
    assert rules(answer) == {**expected, "not-judged": "warning"}
    assert not any(fact.startswith("Rollout") for fact in render(answer).foot.sentences)


@pytest.mark.slow
@pytest.mark.parametrize("new", [db(tag=2), db(cpu="1000m"), db().replace("{name: db}", "{name: db, labels: {a: b}}")])
def test_a_harmless_edit_of_pending_pods_has_no_effect(review, new):
    labelled = SERVICE.replace("{name: db}", "{name: db, labels: {a: b}}")
    assert not review([db(), SERVICE], [new, labelled]).has_effect
