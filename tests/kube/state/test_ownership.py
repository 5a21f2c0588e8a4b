"""Pods are found by their top-level owner."""

from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.inputs.case import resolve_case
from gxsim.kube.state.ownership import active_pods_of, owners_with_key
from tests.support import builders as b


def test_active_pods_follow_the_changes_of_each_copy_of_a_state(tmp_path):
    objects = [b.node("a"), b.deployment("shop/web", 2), b.deployment("shop/api", 1)]
    state = place_case(resolve_case(b.write_list(tmp_path / "cluster.json", objects))).state.copy()
    [web] = owners_with_key(state, "shop/web")
    first, second = active_pods_of(state, web).tolist()

    changed = state.copy()
    third = changed.create("web-new", state.template_of(first), owner=int(state.pod_owner[first]))
    changed.create("bare", state.template_of(first))
    changed.delete(first)

    assert active_pods_of(changed, web).tolist() == [second, third]
    assert active_pods_of(state, web).tolist() == [first, second]
