"""Which pods only another control-plane node would help."""

import gxsim
from gxsim.analysis.capacity.sizing.unhelped_pods import find_control_plane_pods
from gxsim.kube.state import pod_workload_key
from tests.support import builders as b


def test_a_pod_needs_a_control_plane_node_only_if_it_selects_their_role():
    taint = {"key": b.CONTROL_PLANE, "effect": "NoSchedule"}
    nodes = [b.node("cp", cpu="2", labels={b.CONTROL_PLANE: ""}, taints=[taint]), b.node("w"), b.node("x", cpu="8")]
    selectors = {"by-role": {b.CONTROL_PLANE: ""}, "by-name": {b.HOSTNAME: "cp"}, "anywhere": {}}
    workloads = [
        b.deployment(f"shop/{name}", 1, cpu="100m", pod_spec={"nodeSelector": selector, "tolerations": [taint]})
        for name, selector in selectors.items()
    ]
    state = gxsim.place([*nodes, *workloads]).state
    keys = find_control_plane_pods(state, present=2)
    pods = [pod for pod in state.bound_pods().tolist() if state.pod_key(pod) in keys]
    assert [pod_workload_key(state, pod) for pod in pods] == ["shop/by-role"]
    assert not find_control_plane_pods(state, present=3)
