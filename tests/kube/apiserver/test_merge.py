"""The three-way merge of ``kubectl apply`` removes only previously applied fields that the manifest omits."""

import json

import pytest

from gxsim.kube.apiserver.merge import LAST_APPLIED, three_way_merge

APP = {"name": "app", "image": "app:1", "env": [{"name": "LOG", "value": "info"}]}
PROXY = {"name": "proxy", "image": "proxy:1"}
APPLIED = {"selector": {}, "containers": [APP], "nodeSelector": {"disk": "ssd"}, "priority": 5}
LIVE = {
    "selector": {},
    "containers": [PROXY, {**APP, "env": [*APP["env"], {"name": "ADDED", "value": "1"}], "tty": True}],
    "nodeSelector": {"disk": "ssd", "os": "linux"},
    "priority": 5,
    "tolerations": [{"key": "gpu"}],
    "volumes": [{"name": "data", "emptyDir": {}}],
}
OWNED = {
    "f:selector": {},
    "f:containers": {
        'k:{"name":"app"}': {".": {}, "f:name": {}, "f:image": {}, "f:env": {'k:{"name":"LOG"}': {"f:value": {}}}}
    },
    "f:nodeSelector": {"f:disk": {}},
    "f:priority": {},
}


def merged_spec(live: dict, manifest: dict) -> dict:
    return three_way_merge(live, manifest)["spec"]


@pytest.fixture(params=["annotation", "managedFields"])
def live(request: pytest.FixtureRequest) -> dict:
    """An object to which APPLIED was applied, before others added what else LIVE has."""
    if request.param == "annotation":
        return {"metadata": {"annotations": {LAST_APPLIED: json.dumps({"spec": APPLIED})}}, "spec": LIVE}
    others = {"manager": "scaler", "operation": "Apply", "fieldsV1": {"f:spec": {"f:tolerations": {}}}}
    applier = {"manager": "kubectl", "operation": "Apply", "fieldsV1": {"f:spec": OWNED}}
    return {"metadata": {"managedFields": [others, applier]}, "spec": LIVE}


def test_what_others_added_stays(live: dict) -> None:
    assert merged_spec(live, {"spec": APPLIED}) == LIVE


def test_what_was_applied_and_is_not_in_the_manifest_goes(live: dict) -> None:
    bare = {"selector": {}, "containers": [{"name": "app", "image": "app:2", "env": []}], "nodeSelector": {}}
    found = merged_spec(live, {"spec": bare})
    added = [{"name": "ADDED", "value": "1"}]
    assert found["containers"] == [PROXY, {"name": "app", "image": "app:2", "env": added, "tty": True}]
    assert "priority" not in found
    assert found["nodeSelector"] == {"os": "linux"}


def test_nothing_goes_where_nothing_says_what_was_applied() -> None:
    assert merged_spec({"metadata": {}, "spec": LIVE}, {"spec": {"containers": [PROXY]}}) == LIVE


@pytest.mark.parametrize(
    ("field", "before", "manifest", "after"),
    [
        ("tolerations", [{"key": "a"}], [{"key": "b"}], [{"key": "b"}]),
        ("volumes", [{"name": "a", "emptyDir": {}}], [{"name": "a", "secret": {}}], [{"name": "a", "secret": {}}]),
        ("strategy", {"type": "RollingUpdate", "rollingUpdate": {}}, {"type": "Recreate"}, {"type": "Recreate"}),
        ("nodeSelector", {"disk": "ssd"}, None, None),
        ("env", [{"name": "a"}, {"name": "b"}], [{"name": "b"}, {"name": "c"}], [{"name": x} for x in "abc"]),
    ],
)
def test_each_field_is_merged_by_its_own_strategy(field: str, before: object, manifest: object, after: object) -> None:
    found = merged_spec({"metadata": {}, "spec": {field: before}}, {"spec": {field: manifest}})
    assert found.get(field) == after


def test_items_with_one_key_are_taken_as_written() -> None:
    ports = [{"containerPort": 53, "protocol": "UDP"}, {"containerPort": 53, "protocol": "TCP"}]
    assert merged_spec({"metadata": {}, "spec": {"ports": ports}}, {"spec": {"ports": ports[:1]}}) == {
        "ports": ports[:1]
    }
