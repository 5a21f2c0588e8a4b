"""A pod that sets nodeName bypasses the scheduler, but not the kubelet."""

import gxsim
from gxsim.kube.controllers.admission.node_name import kubelet_rejection_reason
from tests.support import builders as b


def test_a_local_pv_cannot_be_mounted_on_another_node(tmp_path):
    store = b.running(b.stateful_set("shop/db", replicas=1, storage=b.pvc_spec()), "a")
    storage = [b.pvc("shop/data-db-0", bound_to="disk"), b.local_pv("disk", "a", bound_to="shop/data-db-0")]
    state = gxsim.place(b.write_list(tmp_path / "cluster.json", b.snapshot(*map(b.node, "ab"), *store, *storage))).state
    template = state.templates[state.pod_template[0]]
    reasons = [kubelet_rejection_reason(state, template, state.node_index[name]) for name in "ab"]
    assert reasons == ["", "FailedMount: volume node affinity"]
