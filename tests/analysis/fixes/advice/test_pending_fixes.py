"""A pod that no node fits gets a fix that names what it lacks, and no new node if it could not use one."""

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fixes.advice.pending_fixes import propose_for_bound_pod, propose_for_failures
from gxsim.analysis.fixes.remediation.causes import Confined, Unavailability
from gxsim.analysis.fixes.remediation.propose import propose_fix
from gxsim.analysis.fixes.remediation.remedy import Remedy
from tests.support import builders as k8s
from tests.support.cases import operator_clusters as ops

NODES = [k8s.node("small", memory="4Gi"), k8s.node("large", memory="6Gi")]


@pytest.mark.parametrize("is_local", [True, False])
def test_a_pod_on_a_local_volume_needs_capacity_on_that_node(is_local):
    neighbours = [k8s.pod(f"shop/cache-{name}", name, memory="4Gi") for name in ("small", "large")]
    waiting = k8s.deployment("shop/db", memory="3Gi", pod_spec={"volumes": ops.mount("data") if is_local else []})
    start = SimulationStart(gxsim.load([*NODES, *neighbours, *ops.local_volume("shop/data", "small"), waiting]))
    shortage = PendingPods(start.state, start.case.profile, list(start.state.pending_pods()))
    proposal = propose_for_bound_pod(shortage, start.case.model)
    assert (proposal and (proposal.remedy, proposal.details["node"])) == (
        (Remedy.FREE_NODE, "small") if is_local else None
    )


@pytest.mark.parametrize(("requests", "resource"), [({"memory": "7Gi", "cpu": "1"}, "memory"), ({"cpu": "5"}, "CPU")])
def test_a_pod_that_exceeds_every_node_is_told_the_resource(requests, resource):
    start = SimulationStart(gxsim.load([*NODES, k8s.deployment("shop/db", **requests)]))
    cause = Confined(start.case.cluster.workloads[0], "resource requests")
    proposal = propose_fix(cause, start.state, start.case.model)
    assert (proposal.remedy, proposal.details["requests"]) == (Remedy.LARGER_NODE, f"{resource} requests")


def test_new_nodes_also_cover_unrecorded_pods_unless_those_are_pinned():
    on_large = {"nodeSelector": {k8s.HOSTNAME: "large"}}
    manifests = [k8s.deployment(f"shop/{name}", memory="2500Mi") for name in ("web", "cart")]
    manifests += [k8s.deployment("shop/pinned", memory="100Mi", pod_spec=on_large)]
    workloads = [obj for manifest in manifests for obj in k8s.running(manifest, ["large"])]
    case = gxsim.load(k8s.snapshot(*NODES, *workloads, k8s.pod("shop/cache", "small", memory="4Gi")))
    state = SimulationStart(case).state
    failure = Unavailability((state.node_index["large"],))
    of_web = [impact for impact in gxsim.lose(case, "large", advise=False).impacts if impact.name == "shop/web"]
    assert propose_for_failures(state, case, {failure: of_web}).workloads == {"shop/web", "shop/cart"}
    assert propose_for_failures(state, case, {failure: []}) is None
