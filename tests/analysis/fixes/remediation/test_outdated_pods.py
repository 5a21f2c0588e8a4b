"""A StatefulSet's pod that is stuck on an old template is to be deleted, if the new template can run."""

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.unready_pods import propose_for_unready
from tests.support import builders as k8s

NODES = [k8s.node("a", ready=True, heartbeat="2026-01-01T02:00:00Z"), k8s.node("b", memory="2Gi", ready=True)]
UNREADY = [{"type": "Ready", "status": "False", "lastTransitionTime": k8s.CREATED}]
CRASHING = {
    "phase": "Running",
    "conditions": UNREADY,
    "containerStatuses": [{"name": "main", "ready": False, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}],
}


def build(revisions, on="a", **options):
    """Return a StatefulSet whose newest revision is ``new``, and one pod for each of *revisions*."""
    owner, *pods = k8s.running(k8s.stateful_set("shop/db", **options), on * len(revisions))
    owner["status"] |= {"currentRevision": "db-old", "updateRevision": "db-new"}
    for pod, revision in zip(pods, revisions, strict=True):
        pod["metadata"]["labels"]["controller-revision-hash"] = f"db-{revision}"
    return owner, *pods


def propose(*objects):
    start = SimulationStart(gxsim.load(k8s.snapshot(*NODES, *objects)))
    return propose_for_unready(start.state, start.case, list(start.state.pod_names).index("db-0"))


@pytest.mark.parametrize(
    ("memory", "revision", "remedy"),
    [("4Gi", "old", Remedy.OUTDATED_POD), ("50Gi", "old", Remedy.LARGER_NODE), ("4Gi", "new", Remedy.LARGER_NODE)],
)
def test_a_pending_pod_is_deleted_only_if_a_newer_template_fits(memory, revision, remedy):
    owner, pod = build([revision], memory=memory)
    pod["spec"] = {"containers": [k8s.container(memory="100Gi")]}
    pod["status"] = {"phase": "Pending"}
    assert propose(owner, pod).remedy is remedy


@pytest.mark.parametrize(("is_new_pod_ready", "remedy"), [(True, Remedy.OUTDATED_POD), (False, Remedy.READ_LOGS)])
def test_a_crashing_pod_is_not_deleted_if_the_new_template_fails_too(is_new_pod_ready, remedy):
    owner, old, new = build(["old", "new"])
    old["status"] = CRASHING
    if not is_new_pod_ready:
        new["status"] = CRASHING
    assert propose(owner, old, new).remedy is remedy


@pytest.mark.parametrize(("image", "erases"), [("postgres:17", True), ("shop/web:1", False)])
def test_the_deletion_is_destructive_if_the_pod_has_data_outside_a_pvc(image, erases):
    owner, pod = build(["old"], containers=[k8s.container(image=image)])
    pod["status"] = CRASHING
    proposal = propose(owner, pod)
    assert (proposal.remedy, proposal.is_destructive) == (Remedy.OUTDATED_POD, erases)


def test_another_broken_pod_of_the_old_template_says_nothing_against_the_new_one():
    owner, *pods = build(["old", "old"])
    for pod in pods:
        pod["status"] = CRASHING
    assert propose(owner, *pods).remedy is Remedy.OUTDATED_POD
