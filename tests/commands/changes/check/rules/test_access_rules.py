"""RBAC permissions, privilege escalation and Pod Security in ``gxsim check`` and ``gxsim diff``."""

import gzip
import json
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.inputs.rbac.host_access import find_host_access
from gxsim.cli import app
from gxsim.commands.changes.check.rules import access_rules
from gxsim.commands.changes.check.rules.access_rules import BY_PLACEMENT
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.errors import ScenarioError
from tests.support.builders import resource
from tests.support.cases.security import (
    APPROVING,
    PRIVILEGED,
    RBAC,
    SNAPSHOT,
    binding,
    deployment,
    findings,
    granted,
    line_of,
    namespace,
    node,
    written,
)
from tests.support.check_rules import check_with

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

# shop/web is to be judged; ops/admin is cluster-admin. Both namespaces enforce baseline.
BASE = [
    *(namespace(name, "baseline") for name in ("shop", "ops")),
    namespace("open"),
    deployment("shop/web"),
    deployment("ops/admin"),
    binding("ops/admin", "cluster-admin"),
]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("where", "rules", "has_path"),
    [
        ("ops", ["create pods"], True),
        ("shop", ["create pods"], False),
        ("open", ["create jobs.batch"], True),
        ("ops", ["create pods one"], False),
        ("ops", ["patch deployments.apps admin"], True),
        ("ops", ["patch deployments.apps other"], False),
        ("ops", ["patch statefulsets.apps"], False),
        ("ops", ["patch replicasets.apps"], True),
        ("shop", ["patch replicasets.apps"], False),
        ("open", ["patch replicasets.apps"], False),
        ("ops", ["update replicasets.apps admin-5d8f7c9b6d"], True),
        ("ops", ["update replicasets.apps admin"], False),
        ("ops", ["create pods/exec admin-5d8f7c9b6d-x2x4z"], True),
        ("ops", ["create pods/exec admin-console"], False),
        ("ops", ["create,delete controllerrevisions.apps"], False),
        ("ops", ["create pods/exec"], True),
        ("shop", ["create pods/exec"], False),
        ("ops", ["patch pods/ephemeralcontainers"], True),
        ("ops", ["create serviceaccounts/token admin"], True),
        ("ops", ["create serviceaccounts/token other"], False),
        ("ops", ["impersonate serviceaccounts"], True),
        ("", ["impersonate groups"], False),
        ("", ["impersonate groups", "impersonate users jane"], True),
        ("shop", ["impersonate groups", "impersonate users"], False),
        ("", ["list secrets"], False),
        ("ops", ["get,create secrets"], True),
        ("", ["get nodes/proxy"], True),
        ("shop", ["get nodes/proxy"], False),
        ("", [f"bind clusterroles.{RBAC}"], False),
        ("", [f"bind clusterroles.{RBAC}", f"create clusterrolebindings.{RBAC}"], True),
        ("", [f"bind clusterroles.{RBAC} view", f"create clusterrolebindings.{RBAC}"], False),
        ("", [f"escalate,update clusterroles.{RBAC}"], True),
        ("", [f"update clusterroles.{RBAC}"], False),
        ("shop", [f"escalate,patch roles.{RBAC}"], True),
        ("", [*APPROVING, "approve signers.certificates.k8s.io kubernetes.io/kube-apiserver-client"], True),
        ("", [*APPROVING, "approve signers.certificates.k8s.io example.com/own"], False),
        ("", ["patch mutatingwebhookconfigurations.admissionregistration.k8s.io"], True),
        ("", ["patch validatingwebhookconfigurations.admissionregistration.k8s.io"], False),
        ("shop", ["create pods", "patch namespaces"], True),
        ("shop", ["patch namespaces"], False),
        ("shop", ["* *.*"], True),
        ("ops", [f"bind clusterroles.{RBAC} edit", f"create rolebindings.{RBAC}"], True),
        ("shop", [f"bind clusterroles.{RBAC} edit", f"create rolebindings.{RBAC}"], False),
        ("", [f"bind clusterroles.{RBAC} admin", f"create rolebindings.{RBAC}"], True),
        ("", [f"bind clusterroles.{RBAC} system:node-proxier", f"create rolebindings.{RBAC}"], False),
        ("", [f"bind clusterroles.{RBAC} system:kubelet-api-admin", f"create rolebindings.{RBAC}"], False),
        ("", [f"bind clusterroles.{RBAC} system:kubelet-api-admin", f"create clusterrolebindings.{RBAC}"], True),
        ("", [f"bind clusterroles.{RBAC}", f"patch clusterrolebindings.{RBAC} cluster-admin"], True),
        ("", [f"bind clusterroles.{RBAC}", f"patch clusterrolebindings.{RBAC} system:discovery"], False),
        ("", [f"patch clusterrolebindings.{RBAC}"], False),
        ("ops", [f"create,escalate,bind roles.{RBAC}", f"create rolebindings.{RBAC}"], True),
        ("ops", [f"create,escalate roles.{RBAC}", f"create rolebindings.{RBAC}"], False),
        ("ops", [f"create,bind roles.{RBAC}", f"create rolebindings.{RBAC}"], False),
        ("", [f"* *.{RBAC}"], True),
        ("ops", ["create secrets", "get secrets absent"], True),
        ("ops", ["create,patch secrets"], True),
        ("ops", ["create,patch deployments.apps absent"], True),
        ("ops", ["create deployments.apps one", "patch deployments.apps other"], False),
    ],
)
def test_a_permission_is_a_path_only_within_its_scope_and_with_what_it_needs(tmp_path, where, rules, has_path):
    answer = check_with(written(tmp_path, [*BASE, *granted("shop/web", where, *rules)]), access_rules)
    assert ("shop/web" in findings(answer, "escalation")) == has_path


def test_a_persistent_volume_gets_a_pod_past_pod_security(tmp_path):
    pods = granted("shop/web", "shop", "create pods", "create persistentvolumeclaims")
    answer = gxsim.check(written(tmp_path, [*BASE, *pods, *granted("shop/web", "", "create persistentvolumes")]))
    assert "PersistentVolume" in findings(answer, "escalation")["shop/web"]["message"]


@pytest.mark.slow
def test_a_secret_gives_a_token_only_where_such_a_secret_may_exist(tmp_path):
    reader = [*BASE, *granted("shop/web", "ops", "get secrets")]
    token = resource("Secret", "ops/token", type="kubernetes.io/service-account-token")
    token["metadata"]["annotations"] = {"kubernetes.io/service-account.name": "admin"}
    inputs = [node("a")], [token], [node("a", version="v1.23.0")]
    paths = [findings(gxsim.check(written(tmp_path, [*reader, *more])), "escalation") for more in inputs]
    assert ["shop/web" in one for one in paths] == [False, True, True]


def projected(**token) -> dict:
    sources = [{"serviceAccountToken": {"path": "token", **token}}]
    return {"automountServiceAccountToken": False, "volumes": [{"name": "t", "projected": {"sources": sources}}]}


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("of_account", "spec", "has_path"),
    [
        (False, {}, False),
        (False, {"automountServiceAccountToken": True}, True),
        (True, {"automountServiceAccountToken": False}, False),
        (True, projected(), True),
        (True, projected(audience="vault"), False),
    ],
)
def test_a_path_needs_a_token_that_is_mounted(tmp_path, of_account, spec, has_path):
    account = resource("ServiceAccount", "ops/admin", automountServiceAccountToken=of_account)
    objects = [account, deployment("ops/admin", **spec), binding("ops/admin", "cluster-admin")]
    answer = gxsim.check(written(tmp_path, objects))
    assert bool(findings(answer, "escalation")) == has_path


def mounting(path: str, **mount) -> dict:
    container = {"name": "app", "volumeMounts": [{"name": "host", "mountPath": "/host", **mount}]}
    return {"containers": [container], "volumes": [{"name": "host", "hostPath": {"path": path}}]}


def adding(capability: str) -> dict:
    return {"containers": [{"name": "app", "securityContext": {"capabilities": {"add": [capability]}}}]}


@pytest.mark.parametrize(
    ("spec", "has_access"),
    [
        ({"containers": [PRIVILEGED]}, True),
        ({"containers": [PRIVILEGED], "hostUsers": False}, False),
        ({"initContainers": [PRIVILEGED]}, False),
        ({"initContainers": [PRIVILEGED | {"restartPolicy": "Always"}]}, True),
        (adding("SYS_ADMIN"), True),
        (adding("SYS_PTRACE"), False),
        (adding("SYS_PTRACE") | {"hostPID": True}, True),
        (mounting("/", readOnly=True), True),
        (mounting("/", readOnly=True) | {"securityContext": {"runAsUser": 65534}}, False),
        (mounting("/", subPath="var/log"), False),
        (mounting("/var/run/docker.sock", readOnly=True), True),
        (mounting("/var/lib/kube"), False),
        (mounting("/opt/cni/bin/"), True),
        (mounting("/dev"), True),
        (mounting("/etc/kubernetes/pki/ca.key", readOnly=True), True),
        (mounting("/etc/kubernetes/pki/ca.crt", readOnly=True), False),
        (mounting("/run/containerd") | {"securityContext": {"runAsUser": 1000, "runAsGroup": 0}}, True),
        (mounting("/run/containerd") | {"securityContext": {"runAsUser": 1000, "runAsGroup": 1000}}, False),
        (mounting("/opt/cni/bin", readOnly=True), False),
    ],
)
def test_only_some_fields_give_a_pod_its_node(spec, has_access):
    assert bool(find_host_access(spec)) == has_access


def agent_beside_admin(on: str) -> list[dict]:
    pods = [deployment("open/agent", PRIVILEGED, on), deployment("ops/admin", on="a")]
    return [node("a"), node("b"), node("server", is_server=True), *pods, binding("ops/admin", "cluster-admin")]


@pytest.mark.slow
@pytest.mark.parametrize(("on", "through"), [("a", "runs Deployment ops/admin"), ("server", "node server"), ("b", "")])
def test_a_node_gives_the_tokens_of_its_own_pods_and_a_server_all(tmp_path, on, through):
    path = findings(gxsim.check(written(tmp_path, agent_beside_admin(on))), "escalation").get("open/agent")
    assert bool(path) == bool(through)
    if path:
        assert through in path["message"]
        assert BY_PLACEMENT not in path["message"]
        # Without the binding, neither workload is an admin, so that is the one place to fix.
        assert line_of(path, tmp_path) == ("- kind: ServiceAccount" if on == "a" else "privileged: true")


@pytest.mark.parametrize(("servers", "by_placement"), [("a", True), ("ab", False)])
def test_a_path_to_a_server_depends_on_placement_where_a_pod_may_get_another_node(tmp_path, servers, by_placement):
    nodes = [node(name, is_server=name in servers) for name in "ab"]
    agent = deployment("open/agent", PRIVILEGED)
    agent["spec"]["replicas"] = 2
    path = findings(gxsim.check(written(tmp_path, [*nodes, agent])), "escalation")["open/agent"]
    assert (BY_PLACEMENT in path["message"]) == by_placement


def test_a_path_depends_on_placement_where_only_one_of_its_pods_is_pinned(tmp_path):
    admin = deployment("ops/admin")
    admin["spec"]["replicas"] = 2
    objects = [node("a"), node("b"), deployment("open/agent", PRIVILEGED, "a"), admin]
    answer = gxsim.check(written(tmp_path, [*objects, binding("ops/admin", "cluster-admin")]))
    assert BY_PLACEMENT in findings(answer, "escalation")["open/agent"]["message"]


def test_a_built_in_role_has_one_row_for_each_power(tmp_path):
    powers = [*gxsim.check(written(tmp_path, [binding("ops/tool", "admin", "ops")])).powers.columns["power"]]
    assert "create-pods" in powers
    assert len(powers) == len(set(powers))


def test_null_in_a_list_of_a_role_is_an_empty_item(tmp_path):
    role, bound = granted("ops/tool", "ops", "get secrets")
    role["rules"][0] |= {"apiGroups": [None], "verbs": [None, "get"]}
    assert [*gxsim.check(written(tmp_path, [role, bound])).powers.columns["power"]] == ["secrets"]


def test_a_null_rule_of_a_role_is_refused_as_an_empty_one(tmp_path):
    with pytest.raises(ScenarioError, match="verbs must contain at least one value"):
        gxsim.check(
            written(tmp_path, [node("a"), resource("Role", "ops/tool", f"{RBAC}/v1", rules=[None])]), strict=True
        )


def as_cron_job(workload: dict) -> dict:
    template = workload["spec"]["template"]
    template["spec"]["restartPolicy"] = "Never"
    spec = {"schedule": "0 1 * * *", "jobTemplate": {"spec": {"template": template}}}
    return workload | {"apiVersion": "batch/v1", "kind": "CronJob", "spec": spec}


@pytest.mark.slow
@pytest.mark.parametrize("row", [3, 4], ids=["agent", "admin"])
@pytest.mark.parametrize(("on", "has_path"), [("a", True), ("b", False)])
def test_pods_that_do_not_run_yet_count_on_the_nodes_that_they_may_get(tmp_path, row, on, has_path):
    objects = agent_beside_admin(on)
    objects[row] = as_cron_job(objects[row])
    assert ("open/agent" in findings(gxsim.check(written(tmp_path, objects)), "escalation")) == has_path


@pytest.mark.slow
@pytest.mark.parametrize(("path", "has_path"), [("/", True), ("/mnt/data", False)])
def test_a_folder_of_the_node_counts_behind_a_claim(tmp_path, path, has_path):
    common, size = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}, {"storage": "1Gi"}
    volume = resource("PersistentVolume", "disk", spec=common | {"capacity": size, "hostPath": {"path": path}})
    claim = resource("PersistentVolumeClaim", "shop/data", spec=common | {"resources": {"requests": size}})
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    user = deployment("shop/db", {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}, volumes=volumes)
    answer = gxsim.check(written(tmp_path, [node("a"), *BASE, volume, claim, user]))
    assert ("shop/db" in findings(answer, "escalation")) == has_path


@pytest.mark.parametrize(("name", "rules"), [("own", {"escalation", "power"}), ("metrics-server", {"power"})])
def test_neither_kube_system_nor_a_priority_class_hides_what_the_user_adds(tmp_path, name, rules):
    workload = deployment(f"kube-system/{name}", priorityClassName="system-cluster-critical")
    answer = gxsim.check(written(tmp_path, [workload, binding(f"kube-system/{name}", "cluster-admin")]))
    assert {row["rule"] for row in answer.findings.rows() if row["severity"] == "error"} == rules


@pytest.mark.slow
def test_a_token_that_a_snapshot_cannot_show_is_said_to_be_assumed(tmp_path):
    snapshot = json.loads(gzip.decompress(SNAPSHOT.read_bytes()))
    snapshot["items"] = [item for item in snapshot["items"] if item["kind"] != "ServiceAccount"]
    (tmp_path / "cluster.json").write_text(json.dumps(snapshot))
    answer = check_with([tmp_path / "cluster.json", written(tmp_path, [namespace("ops"), *BASE[4:]])], access_rules)
    assert any("ops/admin" in text for text in answer.unknown)


def path_of_web(folder: Path, objects: list[dict]) -> list[str]:
    rows = check_with(written(folder, objects), access_rules).escalation_paths.rows()
    return [row["how"] for row in rows if row["workload"] == "shop/web"]


def stateful_set(key: str, replicas: int) -> dict:
    made = deployment(key, serviceAccountName="admin")
    return made | {"kind": "StatefulSet", "spec": made["spec"] | {"replicas": replicas}}


def cron_job(key: str) -> dict:
    template = deployment(key, serviceAccountName="admin", restartPolicy="Never")["spec"]["template"]
    return resource(
        "CronJob", key, "batch/v1", spec={"schedule": "@daily", "jobTemplate": {"spec": {"template": template}}}
    )


def exported(*objects: dict) -> list[dict]:
    uids = (f"{one['kind']}-{one['metadata']['name']}" for one in objects)
    metadata = (one["metadata"] | {"uid": uid, "resourceVersion": "1"} for one, uid in zip(objects, uids, strict=True))
    return [one | {"metadata": own} for one, own in zip(objects, metadata, strict=True)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rules", "has_path"),
    [
        (["create,delete controllerrevisions.apps"], True),
        (["create controllerrevisions.apps", "patch statefulsets/status.apps db"], True),
        (["create controllerrevisions.apps", "delete controllerrevisions.apps other-5d8f7c9b6d"], False),
        (["create,patch,update controllerrevisions.apps"], False),
        (["create pods/exec db-2"], True),
        (["create pods/exec db-3"], False),
        (["create pods/exec report-29000000-x2x4z"], True),
        (["patch,update jobs.batch"], False),
    ],
)
def test_what_controllers_make_counts_where_it_decides_what_runs(tmp_path, rules, has_path):
    objects = [*BASE, stateful_set("ops/db", 3), cron_job("ops/report"), *granted("shop/web", "ops", *rules)]
    assert bool(path_of_web(tmp_path, objects)) == has_path


@pytest.mark.slow
@pytest.mark.parametrize(("name", "has_path"), [("", True), ("admin-5d8f7c9b6d", True), ("admin-7777777777", False)])
def test_a_snapshot_has_the_names_of_replica_sets(tmp_path, name, has_path):
    owner = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "admin", "uid": "Deployment-admin"}
    replica_set = resource("ReplicaSet", "ops/admin-5d8f7c9b6d", "apps/v1", spec=BASE[4]["spec"])
    replica_set["metadata"]["ownerReferences"] = [owner | {"controller": True}]
    objects = exported(node("a"), *BASE, replica_set, *granted("shop/web", "ops", f"patch replicasets.apps {name}"))
    assert any("ReplicaSet ops/admin-5d8f7c9b6d," in how for how in path_of_web(tmp_path, objects)) == has_path


@pytest.mark.slow
def test_requests_of_one_step_may_be_made_as_several_subjects(tmp_path):
    rules = *granted("shop/web", "shop", "create pods"), *granted("shop/labeller", "shop", "patch namespaces")
    answer = gxsim.check(written(tmp_path, [*BASE, *rules]))
    steps = [row["how"] for row in answer.escalation_paths.rows() if row["workload"] == "shop/web"]
    bindings = ("shop/web-of-web", "shop/labeller-of-labeller")
    assert [[name in step for name in bindings] for step in steps[1:3]] == [[True, False], [True, True]]


def test_a_namespace_without_workloads_has_the_account_default(tmp_path):
    objects = [*BASE[:4], binding("system:serviceaccounts:ops", "cluster-admin")]
    assert path_of_web(tmp_path, [*objects, *granted("shop/web", "ops", "create pods")])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rules", "has_path"),
    [
        (["create pods", "create serviceaccounts/token admin"], False),
        (["create pods", "create serviceaccounts"], True),
        (["create serviceaccounts"], False),
        (["impersonate serviceaccounts"], True),
    ],
)
def test_a_bound_account_that_a_snapshot_lacks_has_to_be_created_or_impersonated(tmp_path, rules, has_path):
    objects = (
        node("a"),
        *BASE[:4],
        BASE[5],
        resource("ServiceAccount", "ops/default"),
        *granted("shop/web", "ops", *rules),
    )
    assert bool(path_of_web(tmp_path, exported(*objects))) == has_path


@pytest.mark.slow
def test_without_nodes_it_is_unknown_which_pods_share_one(tmp_path):
    answer = gxsim.check(written(tmp_path, agent_beside_admin("a")[3:]))
    assert "open/agent" not in findings(answer, "escalation")
    assert any("open/agent" in text for text in answer.unknown)


@pytest.mark.slow
def test_the_proposed_change_is_the_one_that_leaves_fewest_paths(tmp_path):
    others = [*granted("shop/web", "ops", "create pods/exec"), *granted("shop/api", "ops", "create pods")]
    answer = gxsim.check(written(tmp_path, [*BASE, deployment("shop/api"), *others]))
    fixes = [finding.fix for finding in answer.all_findings if finding.rule == "escalation"]
    assert ["ClusterRoleBinding admin-cluster-admin" in fix for fix in fixes] == [True] * 3


@pytest.mark.slow
def test_a_change_that_leaves_a_longer_path_is_not_proposed(tmp_path):
    objects = [node("a", is_server=True), *BASE[:3], *BASE[4:], *granted("ops/admin", "open", "create pods")]
    case = gxsim.load(written(tmp_path, objects))
    escalation = Inspection(place_case(case), case.objects).escalation
    fix, _ = escalation.find_best_fix(list(escalation.paths))
    assert fix.advice.endswith("token in Deployment ops/admin")


def beside_single_replicas(answer):
    return [row for row in answer.findings.rows() if row["rule"] != "node-loss"]


@pytest.mark.slow
def test_a_power_is_found_at_its_rule_with_scope_and_workloads(tmp_path):
    rules = ("get configmaps", "get secrets own", "list secrets")
    answer = gxsim.check(written(tmp_path, [deployment("shop/web"), *granted("shop/web", "shop", *rules)]))
    (row,) = beside_single_replicas(answer)
    assert (row["object"], row["rule"], row["cause"]) == ("shop/web", "power", "RoleBinding shop/web-of-web")
    assert {(power["scope"], power["workloads"]) for power in answer.powers.rows()} >= {("in shop", "shop/web")}
    assert "- list" in (tmp_path / "all.yaml").read_text().splitlines()[row["line"] + 4]
    assert not answer.fails
    assert gxsim.check(tmp_path, fail_on="warning").fails


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("subject", "text", "severity"),
    [
        ("system:unauthenticated", "list secrets", "error"),
        ("system:serviceaccounts", "list secrets", "error"),
        ("system:authenticated", "list pods", "warning"),
        ("shop/default", "list pods", "warning"),
    ],
)
def test_a_grant_to_all_or_to_a_default_account_is_a_finding(tmp_path, subject, text, severity):
    answer = gxsim.check(written(tmp_path, granted(subject, "", text)))
    assert findings(answer, "open-grant")[subject]["severity"] == severity


@pytest.mark.slow
def test_what_is_shipped_is_no_finding_but_a_path_through_it_is(tmp_path):
    shipped = [deployment("kube-system/coredns"), binding("kube-system/coredns", "edit")]
    objects = [*shipped, deployment("shop/web"), *granted("shop/web", "kube-system", "create pods/exec")]
    answer = gxsim.check(written(tmp_path, objects))
    assert {row["object"] for row in beside_single_replicas(answer)} == {"shop/web"}
    assert findings(answer, "escalation")


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("level", "container", "severities"),
    [("baseline", PRIVILEGED, ["error"]), ("", PRIVILEGED, ["warning"]), ("restricted", {}, ["error"]), ("", {}, [])],
)
def test_a_violation_is_an_error_where_its_level_is_enforced(tmp_path, level, container, severities):
    answer = gxsim.check(written(tmp_path, [namespace("shop", level), deployment("shop/web", container)]))
    assert [row["severity"] for row in beside_single_replicas(answer)] == severities
    assert "restricted" in answer.pod_security.columns["level"]


def test_a_bare_pod_that_is_refused_is_an_error_at_its_field(tmp_path):
    pod = resource("Pod", "shop/debug", spec={"containers": [{"name": "app", "image": "app:1"}], "hostPID": True})
    (row,) = gxsim.check(written(tmp_path, [namespace("shop", "baseline"), pod])).findings.rows()
    assert (row["severity"], line_of(row, tmp_path)) == ("error", "hostPID: true")


@pytest.mark.slow
def test_a_snapshot_without_the_kinds_of_rbac_says_so_in_its_answer():
    result = CliRunner().invoke(app, ["check", "-f", str(SNAPSHOT), "-o", "json"])
    assert "RBAC" in json.loads(result.stdout)["unknown"][0]


@pytest.mark.slow
def test_an_exception_accepts_a_finding_and_the_exit_code_follows(tmp_path):
    command = ["check", "-f", str(written(tmp_path, BASE))]
    exception = {"object": "ops/admin", "rule": "*", "reason": "It deploys all.", "lastDay": "2999-01-01"}
    suite = written(
        tmp_path, [resource("BenchSuite", "s", "gxsim/v1alpha1", spec={"exceptions": [exception]})], "s.yaml"
    )
    more = [], ["--suite", str(suite)], ["-n", "shop"]
    assert [CliRunner().invoke(app, [*command, *own]).exit_code for own in more] == [1, 0, 0]


def test_an_unknown_severity_is_refused(tmp_path):
    with pytest.raises(ScenarioError, match="expected one of error, warning, never, got 'all'"):
        gxsim.check(written(tmp_path, BASE), fail_on="all")


def changed(folder: Path, old: list[dict], new: list[dict]) -> list[tuple[str, str, str, str]]:
    """Object, rule, severity and the text of the line of each finding between two sides."""
    sides = (written(folder, [node("a"), *objects], name) for objects, name in ((old, "old.yaml"), (new, "new.yaml")))
    rows = gxsim.diff(*sides).findings.rows()
    return [(row["object"], row["rule"], row["severity"], line_of(row, folder)) for row in rows]


@pytest.mark.slow
def test_diff_reports_a_new_rule_with_its_path_and_not_what_was_there(tmp_path):
    old, new = (granted("shop/web", "ops", "list secrets", *more) for more in ([], ["create pods/exec"]))
    assert changed(tmp_path, [*BASE, *old], [*BASE, *new]) == [
        ("shop/web", "escalation", "error", "- apiGroups:"),
        ("shop/web", "power", "warning", "- apiGroups:"),
    ]


@pytest.mark.slow
@pytest.mark.parametrize(("container", "on"), [({}, "server"), (PRIVILEGED, "a")])
def test_diff_reports_a_new_path_where_no_side_has_a_binding(tmp_path, container, on):
    server = node("server", is_server=True)
    old, new = deployment("open/agent", container, on), deployment("open/agent", PRIVILEGED, "server")
    assert ("open/agent", "escalation", "error") in [row[:3] for row in changed(tmp_path, [server, old], [server, new])]


@pytest.mark.slow
def test_diff_reports_the_path_that_the_replica_set_of_a_new_deployment_opens(tmp_path):
    old = [*BASE[:4], BASE[5], *granted("shop/web", "ops", "patch replicasets.apps")]
    new = [*old, resource("Secret", "ops/other"), deployment("ops/tool")]
    (row,) = (row for row in changed(tmp_path, old, new) if row[1] == "escalation")
    assert row == ("shop/web", "escalation", "error", "apiVersion: apps/v1")


@pytest.mark.slow
def test_diff_reports_the_path_to_a_named_pod_that_more_replicas_bring(tmp_path):
    old, new = ([*BASE, *granted("shop/web", "ops", "get pods/exec db-1"), stateful_set("ops/db", n)] for n in (1, 2))
    assert ("shop/web", "escalation", "error", "replicas: 2") in changed(tmp_path, old, new)


@pytest.mark.slow
def test_diff_reports_a_pod_that_takes_a_powerful_account(tmp_path):
    old, new = (deployment("ops/job", serviceAccountName=name) for name in ("job", "admin"))
    base = [*BASE, resource("ServiceAccount", "ops/admin")]
    assert changed(tmp_path, [*base, old], [*base, new]) == [
        ("ops/job", "escalation", "error", "serviceAccountName: admin")
    ]


@pytest.mark.slow
def test_diff_reports_an_account_that_begins_to_mount_its_token(tmp_path):
    old, new = (resource("ServiceAccount", "shop/web", automountServiceAccountToken=value) for value in (False, True))
    base = [*BASE, *granted("shop/web", "shop", "list secrets")]
    assert changed(tmp_path, [*base, old], [*base, new]) == [
        ("shop/web", "power", "warning", "automountServiceAccountToken: true")
    ]


@pytest.mark.slow
def test_diff_warns_of_a_lost_permission_only_where_pods_run_under_the_account(tmp_path):
    old, new = (
        [*BASE, *granted("shop/web", "shop", text), *granted("shop/idle", "shop", text)]
        for text in ("get,list pods", "get pods")
    )
    assert [row[:3] for row in changed(tmp_path, old, new)] == [("shop/web", "lost-permission", "warning")]


@pytest.mark.slow
def test_diff_says_nothing_of_the_same_permissions_in_other_words(tmp_path):
    old, new = (
        granted("shop/web", "shop", "get,list secrets"),
        granted("shop/web", "shop", "list secrets", "get secrets"),
    )
    assert not changed(tmp_path, [*BASE, *old], [*BASE, *new])
