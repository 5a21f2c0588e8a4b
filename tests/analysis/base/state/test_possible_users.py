"""Only an input that shows all possible users of an object leads to the advice to remove it."""

import pytest

import gxsim
from gxsim.analysis.fit.placement.place import place_case
from gxsim.commands.changes.check.rules import access_rules, selector_rules
from gxsim.commands.changes.review.base.inspection import Inspection
from tests.support import builders as b
from tests.support.check_rules import check_with

KINDS = ["Node", "Pod", "Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "Job", "CronJob", "Ingress"]
KINDS += ["Service", "PodDisruptionBudget", "ServiceAccount", "ClusterRoleBinding"]
ADMIN = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"}
BINDING = b.resource(
    "ClusterRoleBinding",
    "ci",
    roleRef=ADMIN,
    subjects=[{"kind": "ServiceAccount", "namespace": "ci", "name": "deploy"}],
)
STRAYS = [BINDING, b.resource("ServiceAccount", "ci/deploy"), b.service("shop/old"), b.pdb("shop/gone", minAvailable=1)]
TOKEN = b.resource(
    "Secret",
    "ci/token",
    metadata={"annotations": {"kubernetes.io/service-account.name": "deploy"}},
    type="kubernetes.io/service-account-token",
)
PIPELINE = {"apiVersion": "tekton.dev/v1", "kind": "Pipeline", "metadata": {"namespace": "ci", "name": "build"}}


def write_snapshot(folder, *extra, **header):
    objects = [*b.snapshot(b.node("n1"), *STRAYS, *extra), *b.running(b.deployment("shop/web"), ["n1"])]
    metadata = {"gxsim": {"kinds": KINDS, **header}} if header else {}
    return b.write_json(
        folder / "cluster.json", {"apiVersion": "v1", "kind": "List", "metadata": metadata, "items": objects}
    )


def list_removals(path):
    rows = list(check_with(path, access_rules, selector_rules).findings.rows())
    assert "ci/deploy" in {row["object"] for row in rows}
    advice = {row["object"]: f"{row['message']} {row['fix']}".lower() for row in rows}
    return {name for name, text in advice.items() if any(word in text for word in ("remove", "delete", "unused"))}


@pytest.mark.parametrize(
    ("extra", "header", "removable"),
    [
        ([], {"context": "all"}, {"ci/deploy", "shop/old", "shop/gone"}),
        ([], {"namespace": "shop"}, {"shop/gone"}),
        ([], {"kinds": [kind for kind in KINDS if kind != "CronJob"]}, set()),
        ([], {"kinds": [kind for kind in KINDS if kind != "Ingress"]}, {"ci/deploy", "shop/gone"}),
        ([], {}, set()),
        ([TOKEN], {"context": "all"}, {"shop/old", "shop/gone"}),
    ],
    ids=["whole", "one namespace", "no CronJobs", "no Ingresses", "kubectl get", "token for outside"],
)
def test_a_snapshot_must_show_all_possible_users(tmp_path, extra, header, removable):
    assert list_removals(write_snapshot(tmp_path, *extra, **header)) == removable


def test_an_operator_may_start_a_user_later(tmp_path):
    assert "ci/deploy" not in list_removals(write_snapshot(tmp_path, PIPELINE, context="all"))


def test_manifests_never_show_all_users(tmp_path):
    objects = [*STRAYS, b.deployment("shop/web"), b.deployment("ci/runner")]
    assert list_removals(b.write_yaml(tmp_path / "all.yaml", objects)) == set()


@pytest.mark.parametrize(("header", "is_unbound"), [({"context": "all"}, True), ({}, False)])
def test_an_escalation_is_not_closed_at_an_account_with_unknown_users(tmp_path, header, is_unbound):
    rules = [{"apiGroups": [""], "resources": ["serviceaccounts/token"], "verbs": ["create"]}]
    role = b.resource("Role", "ci/tokens", rules=rules)
    subjects = [{"kind": "ServiceAccount", "namespace": "shop", "name": "default"}]
    reference = ADMIN | {"kind": "Role", "name": "tokens"}
    # Removing one of the two bindings closes nothing.
    bindings = [b.resource("RoleBinding", key, roleRef=reference, subjects=subjects) for key in ("ci/a", "ci/b")]
    case = gxsim.load(write_snapshot(tmp_path, role, *bindings, **header))
    escalation = Inspection(place_case(case), case.objects).escalation
    step, _ = escalation.find_best_fix(list(escalation.paths))
    assert ("ci/deploy" in step.advice) == is_unbound


def test_an_account_that_pods_use_is_never_simply_unbound(tmp_path):
    runner = b.running(b.deployment("ci/runner", pod_spec={"serviceAccountName": "deploy"}), ["n1"])
    result = check_with(write_snapshot(tmp_path, *runner, context="all"), access_rules)
    fixes = [row["fix"].lower() for row in result.findings.rows() if "remove" in row["fix"].lower()]
    assert fixes
    assert all("narrower role" in fix and not fix.endswith("clusterrolebinding ci") for fix in fixes)
