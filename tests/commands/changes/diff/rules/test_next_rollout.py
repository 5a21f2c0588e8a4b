"""``diff`` judges the next rollout of a new workload, and leads with what does not deploy."""

import pytest

import gxsim
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.changes.diff.report.screen import diff_answer
from tests.support.builders import anti_affinity, deployment, node, pdb, pvc, resource, service, write_yaml

pytestmark = [pytest.mark.usefixtures("workdir"), pytest.mark.slow_variations]
MOUNT = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
SERVICE, NODES = service("shop/ui"), [node("big", cpu="8"), node("small", cpu="2")]


def ui(replicas=1, name="ui", cpu="100m", **options):
    return deployment(f"shop/{name}", replicas, cpu=cpu, labels={"app": "ui", "name": name}, **options)


def rolling(max_unavailable):
    return {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": max_unavailable}}


def review(added, shared=(), **options):
    shared = [deployment("other/web", 2, cpu="100m"), *shared]
    return gxsim.diff(write_yaml("old.yaml", shared), write_yaml("new.yaml", [*shared, *added]), **options)


def severities(result, rule="strategy"):
    return [finding.severity for finding in result.all_findings if finding.rule == rule]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("added", "expected"),
    [
        ([ui(strategy=rolling(1)), SERVICE], ["warning"]),
        ([ui(3, strategy=rolling("100%")), SERVICE], ["warning"]),
        ([ui(), SERVICE], []),
        ([ui(2, strategy=rolling(1)), SERVICE], []),
        ([ui(strategy=rolling(1))], []),
        ([ui(strategy=rolling(1)), ui(name="canary"), SERVICE], []),
        ([ui(strategy={"type": "Recreate"}), SERVICE], ["info"]),
        ([ui(strategy=rolling(1), pod_spec=MOUNT), pvc("shop/data"), SERVICE], ["info"]),
    ],
)
def test_a_strategy_that_stops_a_service(added, expected):
    result = review(added)
    assert (severities(result), result.fails) == (expected, False)


@pytest.mark.slow
@pytest.mark.parametrize(("cpu", "expected"), [("5", ["info"]), ("3", ["warning"])])
def test_downtime_is_information_if_no_node_fits_a_surge_pod(cpu, expected):
    assert severities(review([ui(cpu=cpu, strategy=rolling(1)), SERVICE], NODES)) == expected


@pytest.mark.slow
@pytest.mark.parametrize(("hard", "expected"), [("1500m", ["warning"]), ("2", [])])
def test_a_quota_that_leaves_no_surge_pod(hard, expected):
    quota = resource("ResourceQuota", "shop/cpu", spec={"hard": {"cpu": hard}})
    assert severities(review([ui(cpu="1")], [quota]), "quota") == expected


@pytest.mark.slow
@pytest.mark.parametrize(
    ("added", "shared"),
    [
        ([ui(pod_spec=MOUNT), pvc("shop/data"), SERVICE], []),
        ([ui(2, pod_spec={"affinity": anti_affinity("ui")}), deployment("shop/api", 1), service("shop/api")], NODES),
    ],
)
def test_a_stall_leads_ahead_of_a_node_failure(added, shared):
    result = review(added, shared)
    assert "node-loss" in result.findings.columns["rule"]
    assert (result.worst_finding.rule, result.worst_finding.after) == ("strategy", "stuck")


@pytest.mark.slow
def test_the_headline_names_a_stall_before_a_missed_target():
    result = review([ui(pod_spec=MOUNT), pvc("shop/data"), SERVICE], max_downtime="1m")
    assert result.fails
    assert diff_answer(result).headline.startswith("shop/ui: the next rollout stalls")


@pytest.mark.slow
def test_the_headline_names_a_stall_before_a_blocked_drain():
    result = review([ui(pod_spec=MOUNT), pvc("shop/data"), pdb("shop/ui", minAvailable=1)])
    assert result.worst_finding.rule == "drain"
    assert diff_answer(result).headline.startswith("shop/ui: the next rollout stalls")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "max_surge", "remedy"),
    [
        ("ui", 0, Remedy.DEFAULT_STRATEGY),
        ("ui-operator", 1, Remedy.DEFAULT_STRATEGY),
        ("ui-operator", 0, Remedy.PLAN_DOWNTIME),
    ],
)
def test_no_fix_makes_the_pods_of_a_controller_overlap(name, max_surge, remedy):
    strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 1, "maxSurge": max_surge}}
    result = review([ui(name=name, strategy=strategy), SERVICE])
    assert [finding.fix.remedy for finding in result.all_findings if finding.rule == "strategy"] == [remedy]


@pytest.mark.slow
def test_a_workload_that_argo_cd_recreates_has_no_strategy_to_choose():
    recreated = ui(strategy=rolling(1))
    recreated["metadata"]["annotations"] = {"argocd.argoproj.io/sync-options": "Replace=true,Force=true"}
    assert severities(review([recreated, SERVICE])) == []


@pytest.mark.slow
def test_a_statefulset_needs_no_quota_for_a_surge_pod():
    quota = resource("ResourceQuota", "shop/cpu", spec={"hard": {"cpu": "1500m"}})
    assert severities(review([ui(cpu="1") | {"kind": "StatefulSet"}], [quota]), "quota") == []


@pytest.mark.slow
def test_a_stall_on_full_nodes_is_new_if_the_old_strategy_needed_no_surge_pod():
    old, new = (ui(2, strategy=rolling(count), pod_spec={"affinity": anti_affinity("ui")}) for count in (1, 0))
    result = gxsim.diff(write_yaml("old.yaml", [*NODES, old]), write_yaml("new.yaml", [*NODES, new]))
    assert "stuck" in [finding.after for finding in result.all_findings if finding.rule == "strategy"]
