"""Formatting and splitting of ``namespace/name`` keys."""

import pytest

from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.model.k8s.names import is_in_namespace, name_in, namespace_in, split_key


@pytest.mark.parametrize(("namespace", "name", "key"), [("shop", "web", "shop/web"), ("", "worker-1", "worker-1")])
def test_splitting_reverses_formatting(namespace, name, key):
    assert ObjectTarget(kind="Any", namespace=namespace, name=name).key == key
    assert split_key(key) == (namespace_in(key), name_in(key)) == (namespace, name)


def test_namespace_filter():
    keys = ["shop/web", "Deployment shop/web", "shop", "shopping/web", "other/shop", "worker-1"]
    assert [key for key in keys if is_in_namespace(key, "shop")] == keys[:3]
    assert all(is_in_namespace(key, "") for key in keys)
