"""``gxsim check`` leaves to OpenShift what it owns, and to the user what the user has applied."""

import pytest

import gxsim
from gxsim.analysis.base.state.operator_services import is_operator_service
from gxsim.model.catalogue.openshift import is_openshift_operand
from tests.support import builders as k8s

NODES = [k8s.node("a", ready=True), k8s.node("b", cpu="2", ready=True)]
ARGO_CD = {"annotations": {"argocd.argoproj.io/tracking-id": "reports:apps/Deployment:openshift-x/app"}}
FLUX = {"labels": {"kustomize.toolkit.fluxcd.io/name": "apps"}}
KUBECTL = {"annotations": {"kubectl.kubernetes.io/last-applied-configuration": "{}"}}
OF_PLATFORM = {"ownerReferences": [k8s.owner_reference("ClusterVersion", "version")]}


@pytest.mark.parametrize(
    ("metadata", "is_operand"),
    [({}, True), (ARGO_CD, False), (FLUX, False), (KUBECTL, False), (KUBECTL | OF_PLATFORM, True)],
)
def test_a_workload_that_a_user_has_applied_is_the_users(metadata, is_operand):
    case = gxsim.load(k8s.snapshot(*NODES, k8s.deployment("openshift-x/app", metadata=metadata)))
    assert is_openshift_operand(case.cluster.workloads[0]) is is_operand


@pytest.mark.parametrize(
    ("name", "namespace", "metadata", "others", "is_error"),
    [
        ("x-operator", "openshift-x", {}, [], False),
        ("x-operator", "shop", {}, [], True),
        ("x-operator", "openshift-x", ARGO_CD, [], True),
        ("cluster-admin-0", "openshift-x", {}, [], True),
        ("x-operator", "openshift-x", {}, k8s.running(k8s.deployment("openshift-x/app", metadata=ARGO_CD), "a"), True),
    ],
)
def test_only_the_bindings_of_the_platform_are_no_errors(name, namespace, metadata, others, is_error):
    binding = k8s.resource(
        "ClusterRoleBinding",
        name,
        "rbac.authorization.k8s.io/v1",
        metadata=metadata,
        roleRef={"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"},
        subjects=[{"kind": "ServiceAccount", "name": "default", "namespace": namespace}],
    )
    findings = gxsim.check(k8s.snapshot(*NODES, binding, *others)).all_findings
    assert any(finding.severity == "error" for finding in findings) is is_error


@pytest.mark.parametrize(
    ("key", "workload", "is_operator"),
    [
        ("db/postgres-operator", None, True),
        ("openshift-apiserver/api", None, True),
        ("openshift-apiserver/api", k8s.deployment("openshift-apiserver/api"), True),
        ("openshift-x/api", k8s.deployment("openshift-x/api", metadata=ARGO_CD), False),
        ("db/api", k8s.deployment("db/db-controller-manager", labels={"app": "api"}), True),
        ("db/api", k8s.deployment("db/api"), False),
    ],
)
def test_the_service_of_an_operator_is_known_by_its_name_or_its_pods(key, workload, is_operator):
    case = gxsim.load(k8s.snapshot(*NODES, k8s.service(key), *filter(None, [workload])))
    assert is_operator_service(case.cluster, key) is is_operator


def test_a_service_that_also_leads_to_an_application_is_not_that_of_an_operator():
    workloads = [k8s.deployment(key, labels={"app": "api"}) for key in ("db/db-operator", "db/api")]
    assert not is_operator_service(gxsim.load([k8s.service("db/api"), *workloads]).cluster, "db/api")


@pytest.mark.parametrize(("service", "is_suggested"), [("openshift-apiserver/api", False), ("billing/api", True)])
def test_a_missing_name_never_means_the_service_of_an_operator(service, is_suggested):
    caller = k8s.container(env=[{"name": "API_URL", "value": "http://api.shop.svc"}])
    findings = gxsim.check([k8s.deployment("shop/web", containers=[caller]), k8s.service(service)]).all_findings
    assert any(finding.after == "no Service shop/api" for finding in findings) is is_suggested


@pytest.mark.slow
@pytest.mark.parametrize("has_owner", [True, False])
def test_only_a_pod_without_an_owner_is_advised_to_become_a_job(has_owner):
    owner = {"apiVersion": "v1", "kind": "ConfigMap", "name": "revision-status-18", "uid": "18"}
    pod = k8s.pod("openshift-x/installer-18", "a", owner=owner if has_owner else None, restartPolicy="Never")
    findings = gxsim.check(k8s.snapshot(*NODES, pod)).all_findings
    [finding] = [finding for finding in findings if finding.rule == "node-loss"]
    assert ("as a Job" in finding.remediation) != has_owner
