"""``gxsim check``: selectors, topology keys and alerts that match nothing or too much, without false positives."""

import gzip
import json
import re
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.state.selector_index import is_misspelt
from gxsim.commands.changes.check.rules import selector_rules
from gxsim.commands.changes.check.rules.selector_rules import NAMES
from gxsim.model.base.notes import UNKNOWN
from tests.support import builders
from tests.support.builders import resource
from tests.support.cases.security import SNAPSHOT, node
from tests.support.check_rules import check_with
from tests.support.manifest_sets import HOSTNAME, OTHER_PEOPLES, THIRD_PARTY, VARIABLES, ZONE
from tests.support.paths import TESTS
from tests.support.sampling import slow_except

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

MONITORING = "monitoring.coreos.com/v1"
DOUBT = "^(selectors? of|topologyKey|jobs in) "  # in the subjects of notes
HTTP = [{"name": "http", "containerPort": 8080}]


def by(**labels: str) -> dict:
    return {"matchLabels": labels}


def workload(key="shop/web", *, kind="Deployment", replicas=2, labels=None, ports=HTTP, image="", **spec) -> dict:
    name = key.partition("/")[2]
    labels = {"app": name} | (labels or {})
    spec["containers"] = [{"name": "app", "image": f"{image or name}:1", "ports": ports}]
    template = {"metadata": {"labels": labels}, "spec": spec}
    if kind == "CronJob":
        spec["restartPolicy"] = "Never"
        return resource(
            kind, key, "batch/v1", spec={"schedule": "0 3 * * *", "jobTemplate": {"spec": {"template": template}}}
        )
    return resource(kind, key, "apps/v1", spec={"replicas": replicas, "selector": by(**labels), "template": template})


def service(selector: dict | None, target: int | str = 8080, key="shop/front", **spec) -> dict:
    spec |= {"ports": [{"name": "http", "port": 80, "targetPort": target}]} | (
        {"selector": selector} if selector else {}
    )
    return resource("Service", key, labels={"app": "front"}, spec=spec)


def budget(selector: dict) -> dict:
    return builders.pdb("shop/keep", minAvailable=1, selector=selector)


def policy(subject: dict, key="shop/guard", **spec) -> dict:
    return resource("NetworkPolicy", key, "networking.k8s.io/v1", spec={"podSelector": subject, **spec})


def allow(*peers: dict) -> dict:
    return policy(by(app="web"), ingress=[{"from": [*peers]}])


def apart(selector: dict, key=HOSTNAME, kind="podAntiAffinity", **more) -> dict:
    term = {"labelSelector": selector, "topologyKey": key} | more
    return {"affinity": {kind: {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}


def spread(selector: dict, key=HOSTNAME, when="DoNotSchedule") -> dict:
    rule = {"labelSelector": selector, "topologyKey": key, "maxSkew": 1, "whenUnsatisfiable": when}
    return {"topologySpreadConstraints": [rule]}


def prometheus(**spec) -> dict:
    selectors = {f"{kind}Selector": {} for kind in ("rule", "serviceMonitor", "podMonitor")}
    return resource("Prometheus", "shop/main", MONITORING, spec=selectors | spec)


def monitor(kind: str, selector: dict, port="http") -> dict:
    field = "endpoints" if kind == "ServiceMonitor" else "podMetricsEndpoints"
    return resource(kind, "shop/metrics", MONITORING, spec={"selector": selector, field: [{"port": port}]})


def alert(expr: str) -> dict:
    groups = [{"name": "shop", "rules": [{"alert": "Down", "expr": expr}]}]
    return resource("PrometheusRule", "shop/rules", MONITORING, spec={"groups": groups})


def zoned(name: str) -> dict:
    made = node(name)
    made["metadata"]["labels"][ZONE] = "a"
    return made


WEB, NODES = workload(), [zoned("n1"), zoned("n2")]
ON_N1 = {"nodeSelector": {HOSTNAME: "n1"}}
FRONT = {"labels": {"tier": "front"}}
SCRAPED = [WEB, service({"app": "web"}), prometheus(), monitor("ServiceMonitor", by(app="front"))]
OPS = [resource("Namespace", "ops", labels={"team": "platform"}), workload("ops/probe")]
FOUND = {
    "service typo": [WEB, service({"app": "wbe"})],
    "service key": [WEB, service({"app.kubernetes.io/name": "web"})],
    "service left over": [WEB, service({"app": "cart"})],
    "service in another namespace": [WEB, *OPS, service({"app": "probe"})],
    "target port": [WEB, service({"app": "web"}, "htpp")],
    "service with a stranger": [
        workload(**FRONT),
        workload("shop/cache", ports=[], **FRONT),
        service({"tier": "front"}),
    ],
    "service of two programs": [workload(**FRONT), workload("shop/admin", **FRONT), service({"tier": "front"})],
    "budget typo": [WEB, budget(by(app="Web"))],
    "budget of all": [WEB, workload("shop/cache"), budget({})],
    "anti-affinity typo": [*NODES, workload(**apart(by(app="webb")), **ON_N1)],
    "anti-affinity of an absent program": [*NODES, workload(**apart(by(app="batch")), **ON_N1)],
    "anti-affinity of all": [workload(**apart({})), workload("shop/cache")],
    "affinity": [workload(**apart(by(app="cahce"), kind="podAffinity")), workload("shop/cache")],
    "spread of others": [*NODES, workload(**spread(by(app="cache")), **ON_N1), workload("shop/cache")],
    "spread of all": [workload(**spread({})), workload("shop/cache")],
    "key of no node": [*NODES, workload(**spread(by(app="web"), "zone"))],
    "misspelt key": [*NODES, workload(**apart(by(app="web"), "kubernetes.io/hostnam"), **ON_N1)],
    "one zone, required": [*NODES, workload(**apart(by(app="web"), ZONE))],
    "one zone, spread": [*NODES, workload(**spread(by(app="web"), ZONE))],
    "policy subject": [WEB, policy(by(app="wbe"))],
    "policy peer": [
        WEB,
        workload("shop/cart"),
        allow({"ipBlock": {"cidr": "10.0.0.0/8"}}, {"podSelector": by(app="crat")}),
    ],
    "policy namespace": [WEB, *OPS, resource("Namespace", "shop"), allow({"namespaceSelector": by(team="platfrom")})],
    "policy dash": [WEB, *OPS, allow({"namespaceSelector": by(team="platform")}, {"podSelector": by(app="probe")})],
    "policy peer of all": [WEB, allow({"namespaceSelector": {}}, {"podSelector": by(app="web")})],
    "policy port": [WEB, policy(by(app="web"), ingress=[{"ports": [{"port": "http", "protocol": "UDP"}]}])],
    "policy that allows all": [WEB, policy({}), policy({}, "shop/open", ingress=[{}])],
    "service monitor": [*SCRAPED[:3], monitor("ServiceMonitor", by(app="fornt"))],
    "service monitor port": [*SCRAPED[:3], monitor("ServiceMonitor", by(app="front"), "metrics")],
    "pod monitor": [WEB, prometheus(), monitor("PodMonitor", by(app="wbe"))],
    "pod monitor port": [WEB, prometheus(), monitor("PodMonitor", by(app="web"), "metrics")],
    "rule selector": [WEB, prometheus(ruleSelector=by(release="main")), alert("up == 0")],
    "alert job": [*SCRAPED, alert('up{job="web"} == 0')],
    "alert absent": [*SCRAPED, alert('absent(up{job="fornt"})')],
    "alert namespace": [WEB, alert('kube_pod_status_ready{namespace="shops"} == 0')],
    "alert workload": [
        WEB,
        alert('kube_deployment_status_replicas{namespace="shop",deployment="cart"} < 1 or up == 0'),
    ],
    "alert pod": [WEB, alert('kube_pod_status_ready{namespace="shop",pod=~"wbe-.*"} == 0')],
}
PATCHING = [
    resource(
        "Role",
        "shop/label",
        "rbac.authorization.k8s.io/v1",
        rules=[{"apiGroups": [""], "resources": ["pods"], "verbs": ["patch"]}],
    ),
    resource(
        "RoleBinding",
        "shop/label",
        "rbac.authorization.k8s.io/v1",
        roleRef={"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "label"},
        subjects=[{"kind": "ServiceAccount", "name": "db", "namespace": "shop"}],
    ),
]
FINE = {
    "default deny": [policy({}, policyTypes=["Ingress", "Egress"])],
    "scaled to zero": [workload(replicas=0), service({"app": "web"}, "http"), budget(by(app="web"))],
    "cron job": [workload(kind="CronJob"), policy(by(app="web"))],
    "no selector": [WEB, service(None)],
    "external name": [WEB, service({"app": "gone"}, type="ExternalName", externalName="example.org")],
    "one pod of a set": [
        workload(kind="StatefulSet", replicas=0),
        service({"statefulset.kubernetes.io/pod-name": "web-0"}),
    ],
    "versions": [WEB, workload("shop/next", labels={"app": "web", "v": "2"}), service({"app": "web"})],
    "members": [workload(**FRONT), workload("shop/two", image="web", **FRONT), budget(by(tier="front"))],
    "keys of labels": [workload(**apart({}, matchLabelKeys=["app"])), workload("shop/cache")],
    "pods of the operator": [WEB, prometheus(), allow({"podSelector": by(prometheus="main")})],
    "alert": [*SCRAPED, alert('up{job="front"} == 0 or kube_pod_info{namespace="shop",pod=~"web-.+",container="app"}')],
}
NOT_KNOWN = {
    "no nodes": [workload(**spread(by(app="web"), ZONE))],
    "assumed jobs": [WEB, alert('up{job="web"} == 0')],
    "custom resource": [
        WEB,
        resource("Cluster", "shop/db", "postgresql.cnpg.io/v1"),
        service({"cnpg.io/cluster": "db"}),
    ],
    "no workloads": [service({"app": "web"})],
    "absent namespace": [WEB, allow({"namespaceSelector": by(**{"kubernetes.io/metadata.name": "ingress"})})],
    "pods elsewhere": [WEB, allow({"namespaceSelector": {}, "podSelector": by(app="dns")})],
    "own labels": [workload(serviceAccountName="db"), *PATCHING, service({"app": "web", "role": "primary"})],
    "sidecar": [workload(labels={"sidecar.istio.io/inject": "true"}), service({"app": "web"}, "http-envoy-prom")],
    "alert elsewhere": [WEB, alert('kube_pod_status_ready{namespace="billing"} == 0')],
}


def checked(folder: Path, objects: list[dict]):
    (folder / "all.yaml").write_text(builders.dump_yaml(objects, sort_keys=False))
    return check_with(folder / "all.yaml", selector_rules)


def idle(answer) -> list[dict]:
    return [row for row in answer.findings.rows() if row["rule"] in NAMES]


def doubts(answer) -> list[str]:
    return [
        note.reason for note in answer.beginning.notes if note.category == UNKNOWN and re.search(DOUBT, note.subject)
    ]


@pytest.mark.slow
def test_each_kind_of_idle_rule_is_found_at_its_line(tmp_path, request):
    lines = []
    for name, objects in FOUND.items():
        (row,) = idle(checked(tmp_path, objects)) or [pytest.fail(f"{name}: no finding")]
        written = (tmp_path / "all.yaml").read_text().splitlines()[row["line"] - 1].strip()
        lines += [f"# {name}", f"{row['severity']} {row['rule']} {row['object']} at `{written}`", row["message"], ""]
    transcript, text = TESTS / "testdata" / "idle_selectors.txt", "\n".join(lines)
    if request.config.getoption("--rewrite"):
        transcript.write_text(text)
    assert text == transcript.read_text()


@pytest.mark.slow
def test_an_alert_belongs_to_the_namespace_of_its_object(tmp_path):
    checked(tmp_path, [*FOUND["alert pod"], workload("other/api")])
    found = [idle(gxsim.check(tmp_path / "all.yaml", namespace=name)) for name in ("shop", "other")]
    assert [[row["object"] for row in rows] for rows in found] == [["shop/Down"], []]


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", FINE)
def test_what_is_meant_is_no_finding(tmp_path, name):
    answer = checked(tmp_path, FINE[name])
    assert (idle(answer), doubts(answer)) == ([], [])


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", NOT_KNOWN)
def test_what_the_input_may_lack_is_unknown(tmp_path, name):
    answer = checked(tmp_path, NOT_KNOWN[name])
    assert (idle(answer), len(doubts(answer))) == ([], 1)


@pytest.mark.parametrize(("word", "other"), [("peer0", "peer1"), ("svc-a", "svc-b"), ("v1", "v2"), ("blue", "green")])
def test_siblings_are_no_typos(word, other):
    assert not is_misspelt(word, other)


@pytest.mark.slow
def test_the_snapshot_has_four_services_without_a_workload():
    """They are those of backend/services-without-workload.yaml."""
    rows = idle(check_with(SNAPSHOT, selector_rules))
    names = [f"backend-mainnet/svc-{name}" for name in ("governance", "loanpool", "organization", "tax")]
    assert [(row["object"], row["severity"]) for row in rows] == [(name, "warning") for name in names]


@pytest.mark.slow
def test_a_snapshot_of_one_namespace_leaves_peers_elsewhere_unknown(tmp_path):
    items = json.loads(gzip.decompress(SNAPSHOT.read_bytes()))["items"]
    own = [one for one in items if one["kind"] == "Node" or one["metadata"].get("namespace") == "backend-mainnet"]
    (tmp_path / "part.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": own}))
    answer = check_with(tmp_path / "part.json", selector_rules)
    assert {row["cause"].split()[0] for row in idle(answer)} == {"Service"}
    assert doubts(answer)


# Their anti-affinity asks for app.kubernetes.io/part-of, which the workloads have and their pods do not.
OF_ARGO = ("application-controller", "dex-server", "redis", "repo-server", "server")
WITH_REASON = {"argoproj+argo-cd": [f"default/argocd-{name}" for name in OF_ARGO]}


@pytest.mark.skipif(not THIRD_PARTY.exists(), reason="other people's manifests are not beside this checkout")
@pytest.mark.parametrize(
    "name", slow_except(["argoproj+argo-cd", "prometheus-operator+kube-prometheus"], OTHER_PEOPLES)
)
def test_other_peoples_manifests_have_no_finding_without_a_reason(name):
    variables = dict(pair.split("=") for pair in VARIABLES.get(name, "").split())
    rows = idle(
        check_with(THIRD_PARTY / name, selector_rules, variables=variables, node_shapes="count=3,cpu=8,memory=32Gi")
    )
    assert [(row["object"], row["severity"]) for row in rows] == [(one, "warning") for one in WITH_REASON.get(name, ())]


def test_a_rule_for_a_label_that_only_the_workload_has_speaks_of_its_pods(tmp_path):
    web = workload(**apart(by(team="blue")))
    web["metadata"]["labels"] = {"team": "blue"}
    (row,) = idle(checked(tmp_path, [web]))
    assert row["message"].endswith("(team=blue; the pods of shop/web have no label team): it has no effect")
