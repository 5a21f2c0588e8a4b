"""The Eviction API, the status of PDBs, and kubectl drain."""

import math
from dataclasses import replace
from unittest.mock import Mock

import pytest

from gxsim.kube.controllers.common.informer import Informer
from gxsim.kube.controllers.common.sync_offsets import draw_sync_offsets
from gxsim.kube.controllers.disruption.eviction import Drains, Eviction, can_evict_unready, check_eviction
from gxsim.kube.controllers.disruption.pdb import (
    CurrentPDBs,
    PDBStatus,
    PDBStatuses,
    compute_pdb_status,
    pdbs_for_pod,
)
from gxsim.kube.state import PHASE_SUCCEEDED
from gxsim.kube.state.operators import ReleasedPDBs
from gxsim.model.k8s.cluster import PodDisruptionBudget
from gxsim.model.k8s.control_plane import ControlPlane, Kubelet
from gxsim.util.rng import Streams
from tests.support.cases.small_states import add_pods, pod, three_nodes
from tests.support.model_builders import selecting

RETRY_S = ControlPlane().drain_retry_s


def pdb(name="web", **fields):
    return PodDisruptionBudget(**{"namespace": "default", "name": name, "selector": selecting("web")} | fields)


def cluster(*pdbs, on="aab", **options):
    state = three_nodes(disruption_budgets=pdbs)
    add_pods(state, on, **options)
    return state


def eviction_api(**settings):
    return Eviction(ControlPlane(**settings), Informer(), PDBStatuses(), Drains())


def find_code(state, row=0):
    error = check_eviction(state, row, PDBStatuses())
    return error and error.code


@pytest.mark.parametrize(
    ("budget", "options", "status"),
    [
        (pdb(min_available=2), {"replicas": 6}, (3, 2, 3, 1)),
        (pdb(min_available="50%"), {"replicas": 6}, (3, 3, 6, 0)),
        (pdb(max_unavailable=1), {}, (3, 2, 3, 1)),
        (pdb(max_unavailable=1), {"replicas": 6}, (3, 5, 6, 0)),
        (pdb(max_unavailable=9), {}, (3, 0, 3, 3)),
        (pdb(max_unavailable=1), {"kind": ""}, (3, 0, 0, 0)),
        (pdb(max_unavailable=1), {"kind": "DaemonSet"}, (3, 0, 0, 0)),
        (pdb(min_available=2), {"kind": "DaemonSet"}, (3, 2, 3, 1)),
        (pdb(), {}, (3, 0, 3, 3)),
        (pdb(selector=None), {}, (0, 0, 0, 0)),
        (pdb(selector=selecting("db")), {}, (0, 0, 0, 0)),
        (pdb(namespace="other"), {}, (0, 0, 0, 0)),
    ],
)
def test_the_status_of_a_pdb(budget, options, status):
    state = cluster(budget, **options)
    found = compute_pdb_status(state, budget)
    assert (found.current_healthy, found.desired_healthy, found.expected_pods, found.disruptions_allowed) == status
    assert pdbs_for_pod(state, 0) == ([budget] if found.current_healthy else [])


def test_terminating_and_unready_pods_are_not_healthy_and_deleted_ones_not_expected():
    state = cluster(on="aaab")
    state.terminate(0, 0)
    state.mark_pod_not_ready(1)
    state.delete(2)
    assert compute_pdb_status(state, pdb(min_available=1)) == PDBStatus(1, 1, 3)


def test_one_static_pod_makes_a_pdb_fail_that_needs_the_scale():
    state = cluster(pdb(max_unavailable=3))
    assert find_code(state) is None
    state.details.pod_static[2] = True
    assert "nodes does not implement the scale subresource" in check_eviction(state, 0, PDBStatuses()).message
    assert PDBStatus(3, 0, 3, failure="any").disruptions_allowed == 0


def test_an_exhausted_pdb_says_how_many_pods_it_needs():
    error = check_eviction(cluster(pdb(min_available=3)), 0, PDBStatuses())
    assert error.message.endswith("needs 3 healthy pods and has 3 currently")


@pytest.mark.parametrize(
    ("pdbs", "code"),
    [((), None), ((pdb(min_available=2),), None), ((pdb(min_available=3),), 429), ((pdb(), pdb("second")), 500)],
)
def test_an_eviction_needs_at_most_one_pdb_and_its_consent(pdbs, code):
    assert find_code(cluster(*pdbs)) == code


@pytest.mark.parametrize("status", ["Pending", "Succeeded", "Terminating"])
def test_no_pdb_guards_a_pod_that_does_not_run(status):
    state = cluster(pdb(min_available=9), pdb("second"))
    if status == "Succeeded":
        state.finish(0, PHASE_SUCCEEDED)
    elif status == "Terminating":
        state.terminate(0, 0)
    assert find_code(state, state.create("new", pod()) if status == "Pending" else 0) is None


@pytest.mark.parametrize(
    ("pdbs", "code"),
    [
        ([pdb(min_available=2)], None),
        ([pdb(min_available=3)], 429),
        ([pdb(min_available=3, unhealthy_pod_eviction_policy="AlwaysAllow")], None),
        ([pdb(min_available=2), pdb("second")], 500),
    ],
)
def test_an_unready_pod_may_go_if_enough_others_are_healthy(pdbs, code):
    state = cluster(*pdbs)
    state.mark_pod_not_ready(0)
    assert find_code(state) == code
    assert find_code(state, 1) is not None


def test_a_pdb_without_a_status_keeps_unready_pods():
    assert not can_evict_unready(pdb(), PDBStatus(0, 0, 0))


def test_a_frozen_status_counts_evictions_but_no_other_change():
    budget = pdb(min_available=2)
    state, api = cluster(budget, on="aaab"), eviction_api()
    api.pdb_statuses.stop(state)
    state.mark_pod_not_ready(3)
    api.pdb_statuses.stop(state)
    assert [api.evict(state, row, 0) is None for row in range(3)] == [True, True, False]
    api.pdb_statuses.start()
    assert api.pdb_statuses.status(state, budget).current_healthy == 1


def test_a_changed_pdb_allows_nothing_while_its_controller_is_down():
    state, statuses, budget = cluster(pdb()), PDBStatuses(), pdb()
    statuses.invalidate(budget)
    assert statuses.status(state, budget).disruptions_allowed == 3
    assert statuses.status(state, pdb(min_available=2)).disruptions_allowed == 1
    statuses.stop(state)
    statuses.invalidate(budget)
    assert statuses.status(state, budget).disruptions_allowed == 0


def test_current_pdbs_follow_new_templates_scaling_and_edits():
    state = cluster(pdb(max_unavailable=2), pdb("db", selector=selecting("db")))
    current = CurrentPDBs(state)

    def allowed():
        return [budget.disruptions_allowed for budget in current()]

    assert allowed() == [2, 0]
    state.scale(0, 4)
    assert allowed() == [1, 0]
    add_pods(state, "ab", "", template=pod("db"))
    assert allowed() == [1, 2]
    state.delete(3)
    state.delete(0)
    assert allowed() == [0, 1]
    state.cluster = replace(state.cluster, disruption_budgets=(pdb(),))
    assert allowed() == [2]
    assert pdbs_for_pod(state, 1) == [pdb()]


def start_drain(state, **settings):
    api = eviction_api(**settings)
    api.drain(state, 0, 0)
    return api


def list_reasons(state):
    return [event.reason for event in state.events if event.kind == "Node"]


def test_a_drain_leaves_daemon_set_pods_and_static_pods():
    state = cluster(on="aab")
    add_pods(state, "a", "")
    add_pods(state, "a", "DaemonSet")
    state.details.pod_static[1] = True
    api = start_drain(state)
    assert api.reconcile(state, 0)
    assert (list(api.drains[0].evicted), list_reasons(state)) == ([0, 3], [])
    for row in (0, 3):
        state.delete(row)
    assert not api.reconcile(state, 1)
    assert (api.drains, list_reasons(state)) == ({}, ["NodeDrained"])


def test_kubectl_sends_ten_evictions_at_once_and_then_five_a_second():
    state = cluster(on="a" * 12)
    api = start_drain(state)
    api.reconcile(state, 0)
    assert (state.pod_terminating.sum(), api.due(state, 0)) == (10, 0.2)


def list_eviction_order(state, seed):
    offsets = draw_sync_offsets(Streams(seed), state, ControlPlane(), Kubelet())
    api = Eviction(ControlPlane(), Informer(), PDBStatuses(), Drains(), offsets.drain_order)
    api.drain(state, 0, 0)
    while api.drains[0].next_try_s:
        api.reconcile(state, api.due(state, 0))
    return [int(state.pod_draw_key[row]) for row in api.drains[0].evicted]


def test_any_pod_can_be_the_first_or_the_last_that_a_drain_evicts():
    orders = [list_eviction_order(cluster(on="a" * 12), seed) for seed in range(80)]
    assert len({order[0] for order in orders}) == len({order[-1] for order in orders}) == 12


def test_the_order_of_evictions_follows_the_seed_and_the_pods_but_not_their_rows():
    state, mirrored = cluster(on="a" * 12), cluster(on="a" * 12)
    mirrored.pod_draw_key[:] = state.pod_draw_key[::-1]
    assert list_eviction_order(state, 1) == list_eviction_order(mirrored, 1)


def test_a_pod_that_is_gone_is_not_evicted():
    state = cluster(on="a")
    api = start_drain(state)
    state.delete(0)
    assert (api.reconcile(state, 0), list_reasons(state)) == (False, ["NodeDrained"])


def test_a_blocked_eviction_is_retried_until_the_timeout():
    state = cluster(pdb(min_available=3))
    api = start_drain(state, drain_timeout_s=60)
    assert not api.has_refused_at(0)
    assert not api.reconcile(state, 0)
    assert (api.due(state, 0), api.has_refused_at(0), api.has_refused_at(1)) == (RETRY_S, True, False)
    api.reconcile(state, 59)
    assert list_reasons(state) == []
    api.reconcile(state, 60)
    assert (api.due(state, 60), list_reasons(state)) == (math.inf, ["DrainFailed"])


def test_a_second_pdb_fails_the_drain_at_once():
    state = cluster(pdb(), pdb("second"))
    start_drain(state).reconcile(state, 0)
    assert list_reasons(state) == ["DrainFailed"]


@pytest.mark.parametrize(
    ("still_s", "busy_s", "due_s"), [(0, 600, 10 + 19 * RETRY_S), (10, 10 + RETRY_S, 10 + RETRY_S)]
)
def test_only_retries_that_were_blocked_after_the_last_change_are_skipped(still_s, busy_s, due_s):
    state = cluster(pdb(min_available=3))
    api = start_drain(state, drain_timeout_s=600)
    assert api.busy_s(state, 0, still_s) == 0
    api.reconcile(state, 10)
    assert api.busy_s(state, 10, still_s) == busy_s
    api.skip(state, still_s, 11)
    assert api.due(state, 11) == 10 + RETRY_S
    api.skip(state, still_s, 11 + 18 * RETRY_S)
    assert api.due(state, 10) == due_s


def test_a_status_follows_the_pods_and_an_eviction_spends_it():
    state, api = cluster(pdb(min_available=2)), eviction_api()
    assert [api.evict(state, row, 0) is None for row in range(2)] == [True, False]


@pytest.mark.parametrize(
    ("is_managed", "is_released", "maintained", "code"),
    [(True, True, "web", None), (True, False, "web", 429), (True, True, "other", 429), (False, True, "web", 429)],
)
def test_an_operator_releases_a_pod_only_from_its_own_pdbs(is_managed, is_released, maintained, code):
    group = Mock(maintains=lambda namespace, name: name == maintained)
    state = cluster(pdb(min_available=3), template=pod(managed=group if is_managed else None))
    state.records.get_or_create(ReleasedPDBs).pods.add(0 if is_released else 1)
    assert find_code(state) == code
