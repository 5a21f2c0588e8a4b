"""Node scores with pod-level resources, compared with the logs of kube-scheduler v1.34.3."""

from functools import partial

from gxsim.kube.scheduler import Framework
from gxsim.kube.state import ClusterState
from gxsim.loader.objects.objects import assemble_cluster
from gxsim.simulation.bootstrap.initial_state import initialize_state
from tests.support import builders

SPEC = {
    "resources": {"requests": {"cpu": "4", "memory": "2Gi"}},
    "overhead": {"cpu": "250m", "memory": "120Mi"},
    "initContainers": [
        {"name": "sidecar", "restartPolicy": "Always", "resources": {"requests": {"cpu": "300m"}}},
        {"name": "init", "resources": {"requests": {"cpu": "2"}}},
    ],
    "containers": [{"name": "a"}, {"name": "b", "resources": {"requests": {"cpu": "1"}}}],
}


node = partial(builders.node, cpu="10", pods="9", with_capacity=True, hostname_label=False)


def test_pod_level_requests_count_on_the_node_and_for_the_balance_but_not_for_the_fit_of_the_pod_itself() -> None:
    pod = {"kind": "Pod", "metadata": {"name": "p", "namespace": "default"}, "spec": {**SPEC, "nodeName": "a"}}
    state = ClusterState(assemble_cluster([node("a"), node("b"), pod]))
    framework = Framework(state)
    initialize_state(state, framework)
    scores = framework.explain(state.create("q", state.templates[state.pod_template[0]])).scores
    # the pod itself 2550m and 720Mi, the one on a 4250m and 2168Mi: (32 + 64) / 2 and (74 + 91) / 2
    assert scores["NodeResourcesFit"].tolist() == [48, 82]
    # each 4250m and 2168Mi: 100 - (85 - 52.9) / 2 and 100 - (42.5 - 26.5) / 2
    assert scores["NodeResourcesBalancedAllocation"].tolist() == [83, 91]
