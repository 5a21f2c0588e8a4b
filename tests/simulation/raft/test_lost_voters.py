"""A member pod that starts without the log of its voter is lost. One that finds the log is not."""

from dataclasses import replace

import pytest

from gxsim.kube.state import PHASE_SUCCEEDED
from gxsim.kube.state.control_plane import ControlPlaneStatus
from gxsim.kube.state.lost_disks import LostDisks
from gxsim.model.k8s.cluster import Claim
from gxsim.model.spec.model import ConsensusGroup
from gxsim.simulation.raft.lost_voters import DISK_ERASED, EndedMembers, LostVoters, voter_logs
from tests.support.cases.small_states import add_pods, pod, start_pod, three_nodes

GROUP = ConsensusGroup(name="db", namespace="default", pod_selector={"app": "db"})
CLAIM = Claim(namespace="default", name="data", storage_class="disk", size_bytes=1, volume="data", bound=True)


def mounting(**source):
    volumes = ({"name": "log", **source},)
    spec = {"containers": [{"name": "db", "volumeMounts": [{"name": "log", "mountPath": "/raft"}]}], "volumes": volumes}
    return pod("db", volumes=volumes, manifest={"spec": spec})


STORAGE = {
    "container": pod("db"),
    "memory": mounting(emptyDir={"medium": "Memory"}),
    "emptyDir": mounting(emptyDir={}),
    "ephemeral": pod("db", claims=("log",), ephemeral_claims=("log",)),
    "hostPath": mounting(hostPath={"path": "/var/lib/raft"}),
    "PVC": pod("db", claims=("data",)),
}


def run_again(storage, event, group=GROUP):
    """Let the only member stop and run again after an *event*, and return why it is lost."""
    state, controller, template = three_nodes(claims=(CLAIM,)), LostVoters([group]), STORAGE[storage]
    add_pods(state, "a", "StatefulSet", "db", template=template)
    controller.reconcile(state, 0.0)
    if event in ("reboot", "partition"):
        state.fail(0)
    if event == "partition":
        state.records.get_or_create(ControlPlaneStatus).cut_off = frozenset({0})
    if event in ("reinstall", "erased PV"):
        state.records.get_or_create(LostDisks).reinstalls[0] += 1
    if event == "erased PV":
        state.records.get_or_create(LostDisks).volumes["data"] = None
    if event == "deleted PVC":
        state.storage.deletions[CLAIM.key] += 1
    state.restart(0)
    controller.reconcile(state, 1.0)
    if event in ("recreate", "move"):
        state.delete(0)
        row = start_pod(state, "db-0", "b" if event == "move" else "a", template, owner=0)
    else:
        state.start(row := 0, 2.0)
    controller.reconcile(state, 2.0)
    state.mark_pod_ready(row, 3.0)
    controller.reconcile(state, 3.0)
    assert list(voter_logs(state, group).lost_s.values()) == [2.0] * len(state.events)
    return " ".join(event.message for event in state.events)


@pytest.mark.parametrize(
    ("storage", "event", "why"),
    [
        ("container", "restart", "container filesystem"),
        ("memory", "reboot", "memory-backed"),
        ("emptyDir", "recreate", "deleted with the pod"),
        ("ephemeral", "recreate", "deleted with the pod"),
        ("emptyDir", "reinstall", DISK_ERASED),
        ("hostPath", "move", "hostPath on another node"),
        ("hostPath", "reinstall", DISK_ERASED),
        ("PVC", "deleted PVC", "deleted PVC"),
        ("PVC", "erased PV", DISK_ERASED),
    ],
)
def test_a_voter_is_lost_with_its_log(storage, event, why):
    assert why in run_again(storage, event)
    assert run_again(storage, event, replace(GROUP, rejoins_empty=True)) == ""
    assert run_again(storage, event, replace(GROUP, pod_selector={"app": "other"})) == ""


@pytest.mark.parametrize(
    ("storage", "event"),
    [
        ("memory", "restart"),
        ("memory", "partition"),
        ("emptyDir", "reboot"),
        ("hostPath", "recreate"),
        ("PVC", "move"),
        ("PVC", "reinstall"),
    ],
)
def test_a_voter_that_finds_its_log_is_not_lost(storage, event):
    assert run_again(storage, event) == ""


def test_a_pod_that_was_pending_during_a_failure_has_not_rebooted():
    state = three_nodes()
    state.fail(2)
    state.create("db-0", STORAGE["memory"])
    LostVoters([GROUP]).reconcile(state, 0.0)
    assert voter_logs(state, GROUP).rebooted == set()


def test_a_member_ends_when_it_terminates_finishes_or_is_deleted():
    state = three_nodes()
    add_pods(state, "aabc", name="db")
    state.terminate(0, 5.0)
    state.finish(1, PHASE_SUCCEEDED)
    state.delete(2)
    LostVoters([GROUP]).reconcile(state, 5.0)
    assert state.records.read(EndedMembers).since_s == {0: 5.0, 1: 5.0, 2: 5.0}
