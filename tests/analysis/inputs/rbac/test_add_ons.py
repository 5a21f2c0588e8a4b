"""The permissions that known software needs for its job are no errors."""

import pytest

import gxsim
from tests.support import builders as b

CREATE_PODS = {"apiGroups": [""], "resources": ["pods", "secrets"], "verbs": ["create", "get"]}
IMPERSONATE = {"apiGroups": [""], "resources": ["users", "groups"], "verbs": ["impersonate"]}


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("image", "rule", "severity"),
    [
        ("cert-manager-controller", CREATE_PODS, "info"),
        ("cloudnative-pg", CREATE_PODS, "info"),
        ("cert-manager-controller", IMPERSONATE, "error"),
        ("kube-state-metrics", CREATE_PODS, "error"),
        ("shop", CREATE_PODS, "error"),
    ],
)
def test_escalation_is_expected_only_through_needed_permissions(tmp_path, image, rule, severity):
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "tool"}
    account = {"kind": "ServiceAccount", "namespace": "ops", "name": "tool"}
    objects = [
        b.deployment("ops/tool", containers=[b.container(image=image)], pod_spec={"serviceAccountName": "tool"}),
        b.resource("ServiceAccount", "ops/tool"),
        b.resource("ClusterRole", "tool", rules=[rule]),
        b.resource("ClusterRoleBinding", "tool", roleRef=role, subjects=[account]),
    ]
    findings = gxsim.check(b.write_yaml(tmp_path / "tool.yaml", objects)).findings.rows()
    assert [row["severity"] for row in findings if row["rule"] == "escalation"] == [severity]
