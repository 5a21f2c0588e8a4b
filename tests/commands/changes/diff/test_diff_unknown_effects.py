"""``gxsim diff`` does not call an edit harmless if its effect is unknown."""

import pytest
import yaml

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.changes.review.suite.detection import is_suite
from tests.support.builders import deployment, dump_yaml, node, resource, service
from tests.support.cases.diffs import WEB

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


@pytest.mark.slow_variations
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


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        ([cron()], [cron("priorityClassName: high")], "PriorityClass high"),
        ([cron("runtimeClassName: sandbox")], [cron()], "RuntimeClass sandbox"),
        ([cron("serviceAccountName: own")], [cron()], "ServiceAccount default/own"),
        ([], [CLAIM], "StorageClass fast"),
        ([cron()], [cron("shareProcessNamespace: true")], "CronJob default/sum (shareProcessNamespace)"),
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


@pytest.mark.parametrize(
    ("version", "kind", "verdict"),
    [
        ("monitoring.coreos.com/v1", "PodMonitor", Verdict.OK),
        ("monitoring.coreos.com/v1", "PrometheusRule", Verdict.OK),
        ("velero.io/v1", "Schedule", Verdict.OK),
        ("argoproj.io/v1alpha1", "WorkflowTemplate", Verdict.UNKNOWN),
    ],
)
def test_removing_a_custom_resource_is_unknown_unless_it_is_known_to_run_no_pods(review, version, kind, verdict):
    removed = f"{{apiVersion: {version}, kind: {kind}, metadata: {{name: sum}}, spec: {{}}}}"
    assert review([cron(), removed], [cron()]).verdict is verdict


def site(name, host):
    """Return a Deployment of one pod, its Service and its Ingress."""
    backend = {"service": {"name": name, "port": {"number": 80}}}
    rule = {"host": host, "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}
    route = resource("Ingress", f"default/{name}", "networking.k8s.io/v1", spec={"rules": [rule]})
    return [dump_yaml([obj]) for obj in (deployment(f"default/{name}", 1), service(f"default/{name}"), route)]


@pytest.mark.slow
@pytest.mark.parametrize(("host", "is_unknown"), [("blog.example", False), ("shop.example", True), ("", False)])
def test_the_route_of_a_new_app_is_unknown_only_if_it_may_take_requests_from_another(review, host, is_unknown):
    shop = site("shop", "shop.example")
    assert bool(review(shop, [*shop, *site("blog", host)]).unjudged) == is_unknown


@pytest.mark.slow
def test_a_removed_route_is_judged(review):
    shop, blog = site("shop", "shop.example"), site("blog", "blog.example")
    assert review([*shop, *blog], shop).unjudged == ()
    result = review([*shop, *blog], [*shop, *blog[:2]])
    assert (result.verdict, result.findings.columns["rule"]) == (Verdict.WARNING, ["removed"])


def annotated(route, annotation):
    (obj,) = yaml.safe_load_all(route)
    obj["metadata"]["annotations"] = {annotation: "1"}
    return dump_yaml([obj])


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("edit", "verdict"),
    [
        (lambda route: annotated(route, "cert-manager.io/cluster-issuer"), Verdict.OK),
        (lambda route: annotated(route, "nginx.ingress.kubernetes.io/proxy-read-timeout"), Verdict.OK),
        (lambda route: annotated(route, "nginx.ingress.kubernetes.io/auth-url"), Verdict.UNKNOWN),
        (lambda route: annotated(route, "kubernetes.io/ingress.class"), Verdict.UNKNOWN),
        (lambda route: route.replace("shop.example", "store.example"), Verdict.WARNING),
    ],
)
def test_an_edited_route_is_judged_by_what_it_serves(review, edit, verdict):
    *app, route = site("shop", "shop.example")
    assert review([*app, route], [*app, edit(route)]).verdict is verdict


def web(fields):
    """Return a Deployment with these container *fields*, and two Services that it may call."""
    container = {"name": "web", "image": "web:1", "ports": [{"containerPort": 80}], **yaml.safe_load(f"{{{fields}}}")}
    volumes = [{"name": "data", "hostPath": {"path": "/data"}}, {"name": "tmp", "emptyDir": {}}]
    objects = [deployment("web", 2, containers=[container], pod_spec={"volumes": volumes})]
    return [dump_yaml([obj]) for obj in (*objects, service("db"), service("cache"))]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("old", "new", "is_unknown"),
    [
        ("env: [{name: LOG, value: info}]", "env: [{name: LOG, value: debug}]", False),
        ("args: [--workers=2]", "args: [--workers=4], command: [serve]", False),
        ("", "env: [{name: DB_HOST, value: db}]", False),
        ("", "env: [{name: API_URL, value: 'https://api.example.com'}]", False),
        ("env: [{name: DB_HOST, value: db}]", "env: [{name: DB_HOST, value: db}, {name: LOG, value: info}]", False),
        ("env: [{name: DB_HOST, value: db}]", "env: [{name: DB_HOST, value: postgres}]", True),
        ("env: [{name: DB_HOST, value: db}]", "env: [{name: DB_HOST, value: cache}]", True),
        ("args: ['--url=http://db']", "args: ['--url=http://db:81']", True),
        ("readinessProbe: {httpGet: {path: /a, port: 80}}", "readinessProbe: {httpGet: {path: /b, port: 80}}", False),
        ("readinessProbe: {httpGet: {path: /a, port: 80}}", "readinessProbe: {httpGet: {path: /a, port: 81}}", True),
        ("", "volumeMounts: [{name: tmp, mountPath: /tmp}]", False),
        ("volumeMounts: [{name: data, mountPath: /a}]", "volumeMounts: [{name: data, mountPath: /b}]", True),
        ("", "lifecycle: {preStop: {exec: {command: [drain]}}}", False),
        ("envFrom: [{secretRef: {name: old}}]", "", False),
        ("", "envFrom: [{secretRef: {name: new}}]", True),
    ],
)
def test_a_container_edit_is_unknown_only_if_it_reaches_outside(review, old, new, is_unknown):
    assert review(web(old), web(new)).verdict is (Verdict.UNKNOWN if is_unknown else Verdict.OK)


@pytest.mark.slow
def test_a_new_secret_is_a_warning_if_secrets_are_kept_elsewhere(review):
    old, new = "envFrom: [{secretRef: {name: a}}]", "envFrom: [{secretRef: {name: a}}, {secretRef: {name: b}}]"
    result = review(web(old), web(new))
    assert (result.verdict, result.findings.columns["rule"]) == (Verdict.WARNING, ["not-ready"])


@pytest.mark.parametrize(("annotation", "verdict"), [("team", Verdict.OK), ("example.com/paused", Verdict.UNKNOWN)])
def test_an_annotation_of_an_unknown_kind_is_unknown_only_if_it_looks_like_a_command(review, annotation, verdict):
    custom = "{apiVersion: example.com/v1, kind: Store, metadata: {name: a}, spec: {}}"
    assert review([cron(), custom], [cron(), annotated(custom, annotation)]).verdict is verdict


@pytest.mark.slow
def test_an_unknown_verdict_fails_only_with_fail_on_warning(diff):
    new = WEB + "---\n{apiVersion: example.com/v1, kind: Store, metadata: {name: a}}\n"
    assert [diff(new, *words).exit_code for words in ((), ("--fail-on", "warning"))] == [0, 1]


@pytest.mark.slow
def test_a_new_app_with_one_pod_is_advised_a_second_replica(review):
    nodes = [dump_yaml([node(name)]) for name in "bc"]
    findings = review([*nodes, cron()], [*nodes, cron(), *site("blog", "blog.example")]).all_findings
    assert [finding.fix.remedy for finding in findings if finding.rule == "node-loss"] == [Remedy.REPLICA_IF_STATELESS]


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
