"""Individual rules of the controllers, admission and the scheduling queue, without running a simulation."""

import dataclasses
import math
from unittest.mock import Mock

import pytest

from gxsim.kube.controllers.admission.admission import Admission, AdmissionError
from gxsim.kube.controllers.common.deletion import delete_pod
from gxsim.kube.controllers.common.informer import WorkQueue
from gxsim.kube.controllers.common.names import template_hash
from gxsim.kube.controllers.node.taint_eviction import toleration_s
from gxsim.kube.controllers.workloads.deployment import resolve_fenceposts
from gxsim.kube.decode.pods import decode_pod_template
from gxsim.kube.kubelet.probes import (
    ContainerRun,
    liveness_failure,
    readiness_failed_s,
    readiness_passed_s,
    slow_start_failure,
)
from gxsim.kube.scheduler import Framework
from gxsim.kube.scheduler.queue import Scheduler
from gxsim.kube.state import PENDING, ClusterState, Event, Owner
from gxsim.loader.objects.objects import assemble_cluster
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.control_plane import ControlPlane
from gxsim.model.k8s.node import Taint
from gxsim.model.k8s.pod import HASH_LABEL, PodTemplate, Probe, Toleration
from tests.support import builders

UNREACHABLE = Taint("node.kubernetes.io/unreachable", "", "NoExecute")


def template(cpu: str = "500m", priority_class: str = "", **spec: object) -> PodTemplate:
    containers = [{"name": "c", "resources": {"requests": {"cpu": cpu, "memory": "64Mi"}}}]
    written = {"containers": containers, "priorityClassName": priority_class, **spec}
    return decode_pod_template("app", {"labels": {"app": "web"}}, written)


def quota(hard: dict[str, str], **spec: object) -> dict:
    return {"kind": "ResourceQuota", "metadata": {"name": "q", "namespace": "app"}, "spec": {"hard": hard, **spec}}


def node(name: str, cpu: str = "2", **labels: str) -> dict:
    return builders.node(name, cpu=cpu, pods="10", labels=labels, with_capacity=True)


def refused(admission: Admission, state: ClusterState, name: str, given: PodTemplate) -> str:
    with pytest.raises(AdmissionError) as error:
        admission.create_pod(state, name, given, now=0.0)
    return str(error.value)


# ---- admission ------------------------------------------------------------------------------------------------------


def test_a_spent_quota_refuses_in_the_words_of_the_api_server_and_creates_nothing() -> None:
    state = ClusterState(assemble_cluster([quota({"pods": "2", "requests.cpu": "1"})]))
    admission, small = Admission(state), template()
    for name in ("a", "b"):
        admission.create_pod(state, name, small, now=0.0)
    expected = (
        'pods "c" is forbidden: exceeded quota: q, requested: pods=1,requests.cpu=500m, '
        "used: pods=2,requests.cpu=1, limited: pods=2,requests.cpu=1"
    )
    assert refused(admission, state, "c", small) == expected
    assert len(state.pod_names) == 2


def test_a_deleted_pod_gives_its_share_back() -> None:
    state = ClusterState(assemble_cluster([quota({"pods": "1"})]))
    admission, small = Admission(state), template()
    delete_pod(state, admission.create_pod(state, "a", small, now=0.0), 1.0)
    assert admission.create_pod(state, "b", small, now=1.0) == 1


def test_a_quota_with_a_scope_sees_only_pods_in_it() -> None:
    scope = {"scopeName": "PriorityClass", "operator": "In", "values": ["high"]}
    state = ClusterState(assemble_cluster([quota({"pods": "0"}, scopeSelector={"matchExpressions": [scope]})]))
    admission = Admission(state)
    admission.create_pod(state, "plain", template(), now=0.0)
    assert "exceeded quota: q" in refused(admission, state, "urgent", template(priority_class="high"))


def test_a_raised_quota_keeps_its_scopes_and_counts_what_is_there() -> None:
    state = ClusterState(assemble_cluster([quota({"pods": "1"}, scopes=["NotBestEffort"])]))
    admission, small = Admission(state), template()
    admission.create_pod(state, "a", small, now=0.0)
    admission.set_quota("app", "q", {"pods": "2"})
    admission.create_pod(state, "b", small, now=0.0)
    assert "used: pods=2, limited: pods=2" in refused(admission, state, "c", small)


def test_a_limit_range_refuses_what_is_out_of_bounds() -> None:
    limits = [{"type": "Container", "max": {"cpu": "400m"}}]
    limit_range = {"kind": "LimitRange", "metadata": {"name": "l", "namespace": "app"}, "spec": {"limits": limits}}
    state = ClusterState(assemble_cluster([limit_range]))
    assert "maximum cpu usage per Container is 400m" in refused(Admission(state), state, "a", template())


# ---- names and numbers ----------------------------------------------------------------------------------------------


def test_a_template_keeps_its_hash_when_it_carries_it() -> None:
    plain = template()
    hashed = template_hash(plain)
    assert template_hash(dataclasses.replace(plain, labels={**plain.labels, HASH_LABEL: hashed})) == hashed
    assert template_hash(template(cpu="600m")) != hashed


@pytest.mark.parametrize(
    ("replicas", "surge", "unavailable", "expected"),
    [
        (3, "25%", "25%", (1, 0)),
        (10, "25%", "25%", (3, 2)),
        (4, 0, 0, (0, 1)),
        (1, "0%", "50%", (0, 1)),
        (2, 1, 5, (1, 2)),
    ],
)
def test_surge_rounds_up_and_unavailable_down(
    replicas: int, surge: int | str, unavailable: int | str, expected: tuple[int, int]
) -> None:
    assert resolve_fenceposts(replicas, Mock(max_surge=surge, max_unavailable=unavailable)) == expected


def test_the_first_matching_toleration_of_a_taint_counts_and_none_means_at_once() -> None:
    forever = Toleration(UNREACHABLE.key, "Exists", "", "NoExecute")
    minute = Toleration(UNREACHABLE.key, "Exists", "", "NoExecute", 60.0)
    assert toleration_s((), (UNREACHABLE,)) == 0.0
    assert toleration_s((forever,), (UNREACHABLE,)) == math.inf
    assert toleration_s((forever, minute), (UNREACHABLE,)) == math.inf
    assert toleration_s((minute, forever), (UNREACHABLE,)) == 60.0
    assert toleration_s((minute,), (UNREACHABLE, Taint("other", "", "NoExecute"))) == 0.0


def test_a_readiness_probe_notices_at_its_next_run_and_gives_up_after_its_failures() -> None:
    probe = Probe(initial_delay_s=5.0, period_s=10.0, failure_threshold=3, timeout_s=1.0)
    run = ContainerRun(started_s=100.0, seen_s=100.5, answers_s=112.0)
    assert readiness_passed_s([probe], [], run) == 120.5
    assert readiness_failed_s([probe], [], run, 130.0) == 130.5 + 2 * 10.0 + 1.0


def test_a_readiness_probe_begins_at_once_where_the_startup_probe_has_passed() -> None:
    startup, readiness = Probe(period_s=5.0, failure_threshold=60), Probe(period_s=30.0)
    run = ContainerRun(started_s=100.0, seen_s=101.0, answers_s=112.0, share=0.2)
    assert readiness_passed_s([readiness], [startup], run) == 116.0  # ticks of the startup probe: 101, 106, 111, 116


def test_ticks_within_the_initial_delay_are_left_out() -> None:
    probe = Probe(initial_delay_s=12.0, period_s=10.0)
    run = ContainerRun(started_s=100.0, seen_s=100.0, answers_s=100.0)
    assert readiness_passed_s([probe], [], run) == 120.0


def test_a_liveness_probe_kills_what_starts_slowly_unless_a_startup_probe_waits() -> None:
    liveness, startup = Probe(period_s=10.0, termination_grace_period_s=5.0), Probe(period_s=10.0, failure_threshold=6)
    slow = ContainerRun(started_s=100.0, seen_s=100.0, answers_s=140.0, share=0.5)
    failure = slow_start_failure([], [liveness], slow)
    assert (failure.time_s, failure.grace_s) == (125.0, 5.0)  # ticks at 105, 115, 125
    assert slow_start_failure([startup], [liveness], slow).time_s == math.inf
    never = ContainerRun(started_s=100.0, seen_s=100.0, answers_s=math.inf, share=0.5)
    assert slow_start_failure([startup], [liveness], never).time_s == 155.0
    assert (
        slow_start_failure(
            [], [liveness], ContainerRun(started_s=100.0, seen_s=100.0, answers_s=125.0, share=0.5)
        ).time_s
        == math.inf
    )


def test_the_first_of_several_liveness_probes_that_fails_counts_with_its_own_grace() -> None:
    slow, fast = Probe(period_s=60.0), Probe(period_s=5.0, failure_threshold=2, termination_grace_period_s=1.0)
    failure = liveness_failure([slow, fast], ContainerRun(started_s=0.0, seen_s=0.0, answers_s=0.0), 1000.0)
    assert (failure.time_s, failure.grace_s) == (1006.0, 1.0)


def test_a_failed_sync_waits_twice_as_long_each_time_and_a_pause_under_way_is_not_prolonged() -> None:
    state = ClusterState(Cluster())
    owner = state.add_owner(_owner())
    queue = WorkQueue("ReplicaSet", ControlPlane())
    assert queue.take(state, 0.0) == [owner]
    state.emit(Event(0.0, "ReplicaSet", "app/web", "FailedCreate", "forbidden"))
    queue.retry(state, owner, 0.0)
    queue.retry(state, owner, 0.0)  # a pod event brought it back at once
    assert queue.due_s == 0.005
    assert queue.take(state, 0.005) == [owner]
    queue.retry(state, owner, 0.005)
    assert queue.due_s == pytest.approx(0.025)


def _owner() -> Owner:
    return Owner.from_workload(Workload(kind="ReplicaSet", namespace="app", name="web", template=template()))


# ---- the scheduler's queue ------------------------------------------------------------------------------------------


def scheduler(*objects: dict) -> tuple[ClusterState, Scheduler]:
    state = ClusterState(assemble_cluster(objects))
    return state, Scheduler(state, Framework(state), ControlPlane(), first_flush_s=0.0)


def tries(state: ClusterState) -> int:
    return sum(event.count for event in state.events if event.reason == "FailedScheduling")


def test_a_pod_that_lacks_room_wakes_when_a_pod_leaves_and_not_when_a_volume_changes() -> None:
    state, queue = scheduler(node("a"))
    first = state.create("first", template(cpu="2"))
    queue.reconcile(state, 0.0)
    second = state.create("second", template(cpu="2"))
    queue.reconcile(state, 1.0)
    state.storage.revision += 1
    queue.reconcile(state, 2.0)
    assert tries(state) == 1
    state.delete(first)
    queue.reconcile(state, 3.0)
    assert state.pod_node[second] == 0


def crowded(pending: int) -> tuple[ClusterState, Scheduler, list[int]]:
    """Three small pods fill node a, and *pending* large ones have failed once."""
    state, queue = scheduler(node("a", cpu="3"), node("b", cpu="500m"))
    running = [state.create(f"small-{index}", template(cpu="1")) for index in range(3)]
    large = template(cpu="3")
    for index in range(pending):
        state.create(f"large-{index}", large)
    queue.reconcile(state, 0.0)
    return state, queue, running


@pytest.mark.parametrize(("pending", "bound_s", "retries"), [(99, 1.02, 3), (100, 1.1, 2), (250, 1.2, 2)])
def test_events_during_a_long_retry_lead_to_one_more_at_its_end(pending, bound_s, retries) -> None:
    state, queue, running = crowded(pending)
    for pod, now in zip(running, (1.0, 1.01, 1.02), strict=True):
        state.delete(pod)
        queue.reconcile(state, now)
    if not len(state.bound_pods()):
        now = queue.due(state, now)
        queue.reconcile(state, now)
    assert (now, len(state.bound_pods())) == (pytest.approx(bound_s), 1)
    assert tries(state) == pending * (1 + retries) - 1
    assert queue.due(state, now) > 300


def test_a_nominated_pod_does_not_wait_for_a_long_retry() -> None:
    state, queue, running = crowded(200)
    urgent = state.create("urgent", dataclasses.replace(template(cpu="2"), priority=1000))
    queue.reconcile(state, 0.5)
    victims = [pod for pod in running if state.pod_terminating[pod]]
    for pod, now in zip(victims, (1.0, 1.01), strict=True):
        assert state.pod_node[urgent] == PENDING
        state.delete(pod)
        queue.reconcile(state, now)
    assert state.pod_node[urgent] == 0


def test_the_flush_retries_the_oldest_attempt_after_skipped_retries_changed_the_order() -> None:
    state, queue = scheduler(node("a", cpu="1"), node("b", cpu="500m"))
    for now in (1.0, 100.0):
        state.create(f"at-{now:.0f}", template(cpu="2"))
        queue.reconcile(state, now)
    queue.skip(state, 0.0, 350.0)  # This counts the retry of the first pod at 330 s.
    assert queue.due(state, 350.0) == 420.0


def test_the_retry_of_a_pod_that_failed_since_the_last_change_is_no_work() -> None:
    state, queue = scheduler(node("a", cpu="1"), node("b", cpu="500m"))
    state.create("large", template(cpu="2"))
    queue.reconcile(state, 1.0)
    assert queue.busy_s(state, 1.0, still_s=1.0) == 330.0
    assert queue.busy_s(state, 1.0, still_s=0.0) == math.inf


def test_the_retry_of_a_pod_whose_volume_timed_out_is_never_skipped() -> None:
    pvc = builders.pvc("app/data", storageClassName="local")
    state, queue = scheduler(node("a"), node("b"), builders.storage_class("local"), pvc)
    state.create("db", template(volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]))
    queue.reconcile(state, 0.0)
    queue.reconcile(state, 600.0)  # Nothing has provisioned the volume.
    assert tries(state) == 0
    assert queue.busy_s(state, 600.0, still_s=0.0) == 900.0


def test_a_pod_without_a_node_wakes_when_a_taint_goes_and_not_when_one_comes() -> None:
    state, queue = scheduler(node("a", cpu="1"), node("b", cpu="1"))
    state.create("large", template(cpu="2"))
    queue.reconcile(state, 0.0)
    state.taint(0, Taint("lost", "", "NoExecute"))
    state.cordon(1)
    queue.reconcile(state, 1.0)
    assert tries(state) == 1
    state.taint(1, Taint("lost", "", "NoExecute"))
    state.untaint(0, "lost", "NoExecute")
    queue.reconcile(state, 2.0)
    assert tries(state) == 2


def test_a_promise_is_void_once_preemption_finds_no_node() -> None:
    """The PostFilterResult then has no node; else pods that fit would go on to leave room for this one."""
    state, queue = scheduler(node("a"))
    waiting = state.create("waiting", dataclasses.replace(template(cpu="2"), priority=1))
    queue.framework.nominate(waiting, 0)
    state.bind(state.create("urgent", dataclasses.replace(template(cpu="1"), priority=9)), 0)
    queue.reconcile(state, 0.0)
    fits = state.create("fits", template(cpu="1"))
    queue.reconcile(state, 1.0)
    assert (state.pod_node[waiting], state.pod_node[fits]) == (PENDING, 0)


def test_a_pod_that_wants_a_neighbour_wakes_when_one_is_bound() -> None:
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "web"}}}
    affinity = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    state, queue = scheduler(node("a"))
    lonely = state.create("lonely", decode_pod_template("app", {"labels": {"app": "other"}}, {"affinity": affinity}))
    queue.reconcile(state, 0.0)
    assert state.pod_node[lonely] == PENDING
    state.create("neighbour", template())
    queue.reconcile(state, 1.0)  # binds the neighbour
    queue.reconcile(state, 1.0)
    assert state.pod_node[lonely] == 0


def test_a_pod_that_nothing_helps_is_tried_again_after_five_minutes() -> None:
    state, queue = scheduler(node("a", cpu="1"))
    state.create("large", template(cpu="2"))
    queue.reconcile(state, 10.0)
    assert queue.due(state, 10.0) == 330.0  # the first flush, every 30 s, that finds it 300 s old
    queue.reconcile(state, 330.0)
    assert tries(state) == 2


def test_failed_tries_that_say_the_same_are_one_event() -> None:
    state = ClusterState(Cluster())
    for time_s in (1.0, 2.0, 5.0):
        state.emit(Event(time_s, "Pod", "app/web", "FailedScheduling", "no room"))
    state.emit(Event(6.0, "Pod", "app/web", "Scheduled", "assigned"))
    assert [(e.time_s, e.count, e.last_s) for e in state.events] == [(1.0, 3, 5.0), (6.0, 1, None)]


@pytest.mark.parametrize(
    "hook", [{"sleep": {"seconds": 15}}, {"exec": {"command": ["sh", "-c", "nginx -s quit; sleep 15"]}}]
)
def test_a_pre_stop_hook_takes_as_long_as_it_sleeps(hook: dict) -> None:
    container = {"name": "c", "lifecycle": {"preStop": hook}}
    assert decode_pod_template("app", {}, {"containers": [container]}).containers[0].pre_stop_s == 15.0


def test_the_hash_of_a_template_does_not_depend_on_the_order_of_its_keys() -> None:
    spec = {"containers": [{"name": "web", "image": "web:1"}], "nodeSelector": {"a": "1", "b": "2"}}
    back = {name: spec[name] for name in reversed(spec)} | {"nodeSelector": {"b": "2", "a": "1"}}
    assert template_hash(decode_pod_template("shop", {}, spec)) == template_hash(decode_pod_template("shop", {}, back))
    assert template_hash(decode_pod_template("shop", {}, spec)) != template_hash(
        decode_pod_template("shop", {}, {**spec, "nodeSelector": {}})
    )
