"""The scope in which a subject can grant itself a role."""

import pytest

from gxsim.analysis.inputs.rbac.self_grants import BINDING, CLUSTER_BINDING, BindingScope


@pytest.mark.parametrize(
    ("kind", "namespace", "suffix"),
    [(CLUSTER_BINDING, "", ""), (BINDING, "shop", " in shop"), (BINDING, "", " in any namespace")],
)
def test_only_a_role_binding_is_limited_to_a_namespace(kind, namespace, suffix):
    assert str(BindingScope(kind, namespace)) == suffix
