"""``gxsim diff`` does not call an edit harmless if its effect is unknown."""

import pytest

import gxsim
from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.review.suite.detection import is_suite

NODE = "{apiVersion: v1, kind: Node, metadata: {name: a}, status: {allocatable: {cpu: 4, memory: 8Gi, pods: 9}%s}}"
HIGH = "{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: high}, value: 1000}"
SANDBOX = "{apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: sandbox}, handler: runsc}"
CLAIM = """{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data},
  spec: {storageClassName: fast, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}"""


def template(fields, tag=1):
    return f"template: {{spec: {{restartPolicy: Never, containers: [{{name: a, image: 'a:{tag}'}}], {fields}}}}}"


def cron(fields="", version="v1"):
    spec = f"{{schedule: '0 1 * * *', jobTemplate: {{spec: {{{template(fields)}}}}}}}"
    return f"{{apiVersion: batch/{version}, kind: CronJob, metadata: {{name: sum}}, spec: {spec}}}"


def job(name, tag, fields="ttlSecondsAfterFinished: 60"):
    return f"{{apiVersion: batch/v1, kind: Job, metadata: {{name: {name}}}, spec: {{{template('', tag)}, {fields}}}}}"


@pytest.fixture
def review(tmp_path):
    def ask(old, new, status=""):
        for name, objects in (("old.yaml", old), ("new.yaml", new)):
            (tmp_path / name).write_text("\n---\n".join([NODE % status, *objects]))
        return gxsim.diff(tmp_path / "old.yaml", tmp_path / "new.yaml")

    return ask


@pytest.mark.parametrize(
    ("old", "new", "severity", "words"),
    [
        ([cron("priorityClassName: high")], [cron()], "warning", "high → none"),
        ([cron("priorityClassName: high")], [cron("priorityClassName: low")], "warning", "high → low"),
        ([HIGH, cron()], [HIGH, cron("priorityClassName: hihg")], "warning", "high?"),
        ([SANDBOX, cron()], [SANDBOX, cron("runtimeClassName: sandbx")], "warning", "sandbox?"),
        (
            [SANDBOX, cron("runtimeClassName: sandbox")],
            [cron("runtimeClassName: sandbox")],
            "error",
            "CronJob default/sum",
        ),
        ([cron()], [cron("nodeSelecter: {a: b}")], "warning", "nodeSelector"),
        ([cron()], [cron(version="v1beta1")], "error", "Kubernetes 1.25 and later"),
        ([cron()], [cron(version="v7")], "warning", "batch/v1"),
        ([job("m", 1, "")], [job("m", 2, "")], "error", "immutable"),
        ([job("m, uid: x", 1)], [job("m", 2)], "error", "immutable"),
    ],
)
def test_a_likely_harm_is_a_finding(review, old, new, severity, words):
    (finding,) = review(old, new).findings.rows()
    assert finding["severity"] == severity
    assert words in finding["message"]


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        ([cron()], [cron("priorityClassName: high")], "PriorityClass high"),
        ([cron("runtimeClassName: sandbox")], [cron()], "RuntimeClass sandbox"),
        ([cron("serviceAccountName: own")], [cron()], "ServiceAccount default/own"),
        ([], [CLAIM], "StorageClass fast"),
        ([cron()], [cron("securityContext: {runAsUser: 1}")], "CronJob default/sum (securityContext)"),
        ([job("m", 1)], [job("m", 2)], "Job default/m"),
    ],
)
def test_an_unknown_effect_is_named(review, old, new, words):
    answer = review(old, new)
    assert not answer.has_effect
    assert answer.verdict is Verdict.UNKNOWN
    assert (*answer.unjudged, *answer.lacking)[0].endswith(words)


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (job("m-1-0", 1), job("m-1-1", 2)),
        (cron("priorityClassName: high"), cron("priorityClassName: high, dnsPolicy: ClusterFirst")),
    ],
)
def test_a_harmless_edit_gets_no_remark(review, old, new):
    answer = review([old], [new])
    assert (answer.verdict, answer.has_effect) == (Verdict.OK, False)


def test_a_version_that_the_nodes_still_serve_is_no_finding(review):
    assert not len(review([cron()], [cron(version="v1beta1")], ", nodeInfo: {kubeletVersion: v1.24.3}").findings)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("# see kind: BenchSuite\nkind: Service", False),
        ("kind: Service  # not kind: BenchSuite", False),
        ('{"name": "a #1", "kind": "BenchSuite"}', True),
    ],
)
def test_a_comment_does_not_make_a_file_a_suite(tmp_path, text, expected):
    (tmp_path / "file").write_text(text)
    assert is_suite(tmp_path / "file") == expected
