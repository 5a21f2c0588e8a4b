"""A drain gives advice only on the outages that it reports."""

import sys

import pytest

from gxsim.analysis.base.fix_table import list_finding_fixes
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.questions.drain.drain import drain
from gxsim.analysis.questions.drain.upgrade import upgrade
from gxsim.commands.failures.drain.report.screen import drain_answer, upgrade_answer
from gxsim.simulation.reasons import ReasonCode
from tests.support.answers import advises, fix_of, options_of, reason_codes
from tests.support.builders import deployment, node, running, service, snapshot, write_list
from tests.support.cases.remedy_clusters import load, store

NODES = [node(name, ready=True) for name in "ab"]
WEB = [*running(deployment("shop/web", cpu="100m"), "a"), service("shop/web")]


def write_cluster(tmp_path, **pod_spec):
    controller = running(deployment("shop/controller", cpu="100m", pod_spec=pod_spec), "a")
    return write_list(tmp_path / "cluster.json", snapshot(*NODES, *WEB, *controller))


@pytest.mark.slow
@pytest.mark.parametrize(
    "simulate", [lambda path: drain(path, "a", advise=True), lambda path: upgrade(path, advise=True)]
)
def test_a_workload_without_a_service_gets_no_advice_if_it_recovers(tmp_path, simulate):
    assert simulate(write_cluster(tmp_path)).advice["advice"].columns["object"] == ["shop/web"]


@pytest.mark.slow
def test_a_workload_without_a_service_gets_advice_if_it_stays_down(tmp_path):
    plan = drain(write_cluster(tmp_path, nodeSelector={"kubernetes.io/hostname": "a"}), "a", advise=True)
    assert set(plan.advice["advice"].columns["object"]) == {"shop/web", "shop/controller"}
    [pinned] = [risk for risk in drain_answer(plan).risks if risk.short_name == "controller"]
    assert pinned.fixes[0].label == "Fix"


def upgrade_full_cluster(tmp_path, **pod_spec):
    """Upgrade a cluster in which shop/search fits only on its own node, while web and a controller can move."""
    nodes = [node("a", ready=True, cpu="8"), node("b", ready=True, cpu="2"), node("c", ready=True, cpu="2")]
    search = deployment("shop/search", cpu="6", pod_spec=pod_spec)
    search["spec"]["strategy"] = {"type": "Recreate"}
    others = [*WEB, *running(deployment("shop/controller", cpu="100m"), "c")]
    objects = snapshot(*nodes, *others, *running(search, "a"), service("shop/search"))
    return upgrade(write_list(tmp_path / "cluster.json", objects), duration_s=900)


@pytest.mark.slow
def test_an_upgrade_leads_with_a_spare_node_for_its_longest_outage(tmp_path):
    plan = upgrade_full_cluster(tmp_path)
    first, second = plan.advice["advice"].records()
    assert (first.object, second.object) == ("shop/search", "shop/web")
    assert first.options == "--with node=a"
    assert first.none_with_change_s < 60 < 900 < first.none_s
    answer = upgrade_answer(plan)
    assert options_of(answer.risks[0]) == ["node=a"]
    assert "No fix" not in plan.fixes.columns["label"]


@pytest.mark.slow
def test_a_pinned_workload_gets_no_replica_that_would_stay_pending_too(tmp_path):
    answer = upgrade_answer(upgrade_full_cluster(tmp_path, nodeSelector={"kubernetes.io/hostname": "a"}))
    pinned, web, _ = answer.risks
    assert ReasonCode.SELECTOR_MATCHES_NO_NODE in reason_codes(pinned)
    assert ("replicas" in fix_of(pinned), "replicas" in fix_of(web)) == (False, True)


@pytest.mark.slow
def test_a_pod_that_only_the_run_leaves_pending_gets_its_cause_and_a_node(tmp_path, monkeypatch):
    monkeypatch.setattr(sys.modules[drain.__module__], "predict_obstacles", lambda *_: [])
    nodes = [node("a", ready=True, cpu="4"), node("b", ready=True, cpu="3")]
    api = running(deployment("shop/api", cpu="2"), "ab")
    plan = drain(write_list(tmp_path / "cluster.json", snapshot(*nodes, *api, service("shop/api"))), "a")
    [risk] = drain_answer(plan).risks
    assert "free CPU" in risk.why
    assert [value.partition("=")[0] for value in options_of(risk)] == ["node"]


def test_a_member_on_a_local_volume_waits_for_its_node(tmp_path):
    members = store("shop/files", "minio/minio:1", "abcd", is_local=True)
    [risk] = drain_answer(drain(load(*members), "a")).risks
    assert advises(risk, Remedy.AWAIT_NODE)


def test_an_outage_for_lack_of_capacity_needs_a_node_even_without_a_trial(tmp_path):
    nodes = [node("a", ready=True, cpu="4"), node("b", ready=True, cpu="1")]
    api = running(deployment("shop/api", cpu="2"), "a")
    plan = drain(write_list(tmp_path / "cluster.json", snapshot(*nodes, *api, service("shop/api"))), "a", advise=False)
    [risk] = drain_answer(plan).risks
    assert options_of(risk) == ["node=a"]


@pytest.mark.slow
def test_outages_for_lack_of_capacity_share_the_nodes_for_all_pending_pods(tmp_path):
    nodes = [node("a", ready=True, cpu="8"), node("b", ready=True, cpu="1")]
    objects = snapshot(*nodes)
    for name in ("shop/api", "shop/search"):
        objects += [*running(deployment(name, cpu="2"), "a"), service(name)]
    plan = drain(write_list(tmp_path / "cluster.json", objects), "a", advise=False)
    [risk] = drain_answer(plan).risks
    assert (set(risk.subjects), options_of(risk)) == ({"shop/api", "shop/search"}, ["node=a"])


@pytest.mark.slow
def test_an_upgrade_that_is_costly_to_repeat_still_tries_a_fix(tmp_path, monkeypatch):
    monkeypatch.setattr("gxsim.analysis.questions.drain.fixes.MIN_UPGRADE_RUNS", 1000)
    path = write_list(tmp_path / "cluster.json", snapshot(*NODES, *WEB))
    assert [fix.label for fix in list_finding_fixes(upgrade(path).fixes)] == ["Fix"]


def test_the_service_of_a_store_is_no_risk_beside_its_quorum():
    members = store("shop/files", "minio/minio:1", "aabc")
    found = drain_answer(drain(load(*members), "a", advise=False), with_fixes=False).risks
    assert [risk.stake.is_down for risk in found] == [True]


@pytest.mark.parametrize(("on", "down"), [("a", ["shop/worker"]), ("ab", [])])
def test_an_export_of_only_pods_shows_the_outage_of_a_deployment(on, down):
    pods = [item for item in running(deployment("shop/worker"), on) if item["kind"] == "Pod"]
    plan = drain([*snapshot(node("a", ready=True, cpu="4"), node("b", ready=True, cpu="2")), *pods], "a", advise=False)
    assert [impact.name for impact in plan.impacts if impact.is_down] == down
