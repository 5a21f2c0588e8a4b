from copy import deepcopy

from gxsim.util.interning import Interner, cache_by_content


def deployment(name, setting):
    container = {"name": name, "env": [{"name": "MODE", "value": setting}]}
    return {"kind": "Deployment", "metadata": {"name": name}, "spec": {"containers": [container]}}


def test_a_recurring_field_is_shared_between_objects_that_are_far_apart():
    objects = [deployment("a", "0"), deployment("b", "1"), deployment("c", "2"), deployment("d", "1")]
    before, interner = deepcopy(objects), Interner()
    for obj in objects:
        interner.add(obj)
    assert objects == before
    assert objects[1]["spec"]["containers"][0]["env"] is objects[3]["spec"]["containers"][0]["env"]


def test_only_arguments_with_the_same_content_share_a_result():
    wrap = cache_by_content(lambda value: [value])
    assert wrap({"port": 1}) is wrap({"port": 1})
    assert wrap({"port": 1}) is not wrap({"port": True})
