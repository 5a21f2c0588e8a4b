"""Services that select the active member of Vault or OpenBao."""

import math

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.fixes.advice.adviser import propose_for_impact
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.inputs.case import resolve_case
from gxsim.commands.failures.lose.report.screen import lose_answer
from tests.support import builders as b

NODES = [b.node("n0", cpu="2"), b.node("n1", cpu="4"), b.node("n2", cpu="8")]


def build_store(image, label):
    containers = [b.container(image=image)]
    members = b.stateful_set("secrets/store", 3, storage=b.pvc_spec(), containers=containers)
    return members, b.service("secrets/active", 8200, selector={"app": "store", label: "true"})


def write_snapshot(folder, image, label, *, is_registered=True, leader=0, keeps_unready=False):
    members, service = build_store(image, label)
    service["spec"] |= {"publishNotReadyAddresses": keeps_unready, "type": "NodePort"}
    members, *pods = b.running(members, ["n0", "n1", "n2"])
    volumes = []
    for index, pod in enumerate(pods):
        if is_registered:
            pod["metadata"]["labels"][label] = str(index == leader).lower()
        key = f"secrets/data-store-{index}"
        volumes += [b.pvc(key, bound_to=f"pv-{index}"), b.local_pv(f"pv-{index}", f"n{index}", bound_to=key)]
    return b.write_yaml(folder / "cluster.yaml", b.snapshot(*NODES, members, *pods, service, *volumes))


def find_impact(path, nodes):
    impacts = gxsim.lose(path, nodes, advise=False).impacts
    return next(impact for impact in impacts if impact.name == "secrets/active")


def list_selected_keys(path):
    [service] = resolve_case(path).cluster.services
    return {requirement.key for requirement in service.selector.requirements}


@pytest.mark.parametrize(("image", "label"), [("vault:1.17", "vault-active"), ("openbao:2.4", "openbao-active")])
def test_the_service_only_pauses_when_the_active_member_fails(tmp_path, image, label):
    impact = find_impact(write_snapshot(tmp_path, image, label), "n0")
    assert (impact.effect, impact.downtime_s) == (Effect.FAILS_OVER, 15)


def test_the_service_goes_down_with_the_quorum_although_the_active_member_runs(tmp_path):
    impact = find_impact(write_snapshot(tmp_path, "vault:1.17", "vault-active"), ["n1", "n2"])
    assert impact.verdict is Verdict.PERMANENT_OUTAGE


def test_members_that_do_not_label_their_pods_are_not_selected(tmp_path):
    path = write_snapshot(tmp_path, "vault:1.17", "vault-active", is_registered=False)
    assert list_selected_keys(path) == {"app", "vault-active"}


@pytest.mark.parametrize(("image", "keys"), [("vault:1.17", {"app"}), ("web:1", {"app", "vault-active"})])
def test_in_manifests_only_a_store_that_sets_the_label_gets_it(tmp_path, image, keys):
    path = b.write_yaml(tmp_path / "store.yaml", build_store(image, "vault-active"))
    assert list_selected_keys(path) == keys


@pytest.mark.parametrize("keeps_unready", [True, False])
def test_a_dead_leader_that_stays_listed_gets_half_of_the_connections(tmp_path, keeps_unready):
    path = write_snapshot(tmp_path, "vault:1.17", "vault-active", keeps_unready=keeps_unready)
    result = gxsim.lose(path, "n0", advise=False)
    errors = [impact for impact in result.impacts if impact.effect is Effect.CONNECTIONS_FAIL]
    found = [(impact.payload.outside_pauses.peak, propose_for_impact(impact).remedy) for impact in errors]
    assert found == ([(0.5, Remedy.READY_ENDPOINTS)] if keeps_unready else [])
    assert "100%" not in lose_answer(result, with_fixes=False).headline


@pytest.mark.parametrize(("duration_s", "errors_s"), [(600, 600), (None, math.inf)])
def test_a_dead_leader_loses_its_label_once_its_node_is_back(tmp_path, duration_s, errors_s):
    path = write_snapshot(tmp_path, "vault:1.17", "vault-active", keeps_unready=True)
    impacts = gxsim.lose(path, "n0", duration_s=duration_s, advise=False).impacts
    assert [impact.downtime_s for impact in impacts if impact.effect is Effect.CONNECTIONS_FAIL] == [errors_s]


@pytest.mark.slow_variations
def test_the_service_follows_the_leader_after_the_removal_of_its_node(tmp_path):
    result = gxsim.whatif(write_snapshot(tmp_path, "vault:1.17", "vault-active"), remove_node="n0")
    [service] = result.after.case.cluster.services
    assert service.selects_leader


@pytest.mark.parametrize(("ready", "keys"), [("True", {"app"}), ("False", {"app", "vault-active"})])
def test_only_unsealed_members_replace_a_missing_leader(tmp_path, ready, keys):
    members, service = build_store("vault:1.17", "vault-active")
    members, *pods = b.running(members, ["n0", "n1", "n2"])
    for pod in pods:
        pod["metadata"]["labels"]["vault-active"] = "false"
        pod["status"]["conditions"] = [{"type": "Ready", "status": ready}]
    path = b.write_yaml(tmp_path / "cluster.yaml", b.snapshot(*NODES, members, *pods[1:], service))
    assert list_selected_keys(path) == keys


def test_a_complete_store_without_a_leader_is_not_selected(tmp_path):
    path = write_snapshot(tmp_path, "vault:1.17", "vault-active", leader=None)
    assert list_selected_keys(path) == {"app", "vault-active"}
