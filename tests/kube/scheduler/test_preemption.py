"""When preemption cannot help a pod, no node is tried and no PDB is evaluated."""

from functools import partial
from unittest import mock

from gxsim.kube.decode.pods import decode_pod_template
from gxsim.kube.scheduler import Framework
from gxsim.kube.scheduler.trial import FitTrial
from gxsim.kube.state import ClusterState
from gxsim.loader.objects.objects import assemble_cluster
from tests.support import builders

ZONE = "topology.kubernetes.io/zone"


node = partial(builders.node, memory=None, pods="10", zone="a", hostname_label=False)


def test_nodes_that_stay_shut_without_their_lower_pods_are_counted_at_once():
    state = ClusterState(assemble_cluster([node(f"n{number}") for number in range(20)]))
    term = {"topologyKey": ZONE, "labelSelector": {"matchLabels": {"app": "db"}}}
    apart = {"priority": 9, "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}
    db = decode_pod_template("app", {"labels": {"app": "db"}}, apart)
    for number in range(20):
        state.bind(state.create(f"web-{number}", decode_pod_template("app", {}, {})), number)
    state.bind(state.create("db-0", db), 0)
    waiting, budgets = state.create("db-1", db), mock.Mock()
    with mock.patch.object(FitTrial, "remove") as remove:
        decision = Framework(state, budgets=budgets).decide(waiting)
    assert decision.message().endswith("0/20 nodes are available: 20 node(s) didn't match pod anti-affinity rules.")
    assert "preemption: " in decision.message()
    assert (remove.call_count, budgets.call_count) == (0, 0)
