"""``gxsim diff`` reports the pods that a rollout preempts and leaves Pending, whichever order it simulates."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fixes.remediation.remedy import Remedy
from tests.support import builders
from tests.support.suites import suite

HIGH = {"priorityClassName": "high", "priority": 100}
SURGES = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
REPLACES = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}


def web(strategy, *, tag=1):
    containers = [builders.container(image=f"web:{tag}", cpu="2")]
    return builders.deployment("shop/web", 1, containers=containers, strategy=strategy, pod_spec=HIGH)


def write_cluster(folder, strategy, *, small_cpu="2", name="report"):
    """Write web on the small node and a workload that fills the large one."""
    objects = [builders.node("small", cpu=small_cpu), builders.node("large", cpu="4")]
    objects += [builders.priority_class("high", 100), builders.service(f"shop/{name}")]
    objects += builders.running(web(strategy), ["small"])
    objects += builders.running(builders.deployment(f"shop/{name}", cpu="3"), ["large"])
    return builders.write_list(folder / f"{name}.json", builders.snapshot(*objects))


def update_image(folder, cluster, strategy, **options):
    return gxsim.diff(cluster, [cluster, builders.write_yaml(folder / "web.yaml", [web(strategy, tag=2)])], **options)


def list_preempted(result):
    findings = (finding for finding in result.all_findings if finding.rule == "preempted")
    return [(finding.object, finding.severity, finding.after) for finding in findings]


@pytest.mark.slow
@pytest.mark.parametrize(("small_cpu", "expected"), [("2", [("shop/report", "warning", "1")]), ("3", [])])
def test_a_victim_that_any_restart_leaves_down_is_an_error(tmp_path, small_cpu, expected):
    result = update_image(tmp_path, write_cluster(tmp_path, SURGES, small_cpu=small_cpu), SURGES)
    assert (list_preempted(result), result.fails) == (expected, bool(expected))


@pytest.mark.slow
def test_a_victim_that_returns_only_by_luck_is_an_error(tmp_path):
    returned = set()
    for name in ("report", "export", "index"):  # each has its own random draws
        cluster = write_cluster(tmp_path, REPLACES, name=name)
        result = update_image(tmp_path, cluster, REPLACES)
        returned.add(len(result.unready_rollouts) == 0)
        assert (list_preempted(result), result.fails) == ([(f"shop/{name}", "warning", "1")], True)
        assert result.verdict is Verdict.PERMANENT_OUTAGE
        target = suite(f"unavailable(shop/{name}, rollout) < 1m")
        assert update_image(tmp_path, cluster, REPLACES, suite=target).misses_target
    assert returned == {True, False}


@pytest.mark.slow
def test_the_fix_for_pending_victims_has_enough_nodes(tmp_path):
    objects = [*(builders.node(name, cpu="3") for name in "abcd"), builders.priority_class("high", 100)]
    objects += [builders.priority_class("low", -5), *builders.running(web(REPLACES), ["a"])]
    low = {"priorityClassName": "low", "priority": -5}
    report = builders.deployment("shop/report", cpu="3", pod_spec=low)
    objects += builders.running(report, ["b", "c", "d"])
    cluster = builders.write_list(tmp_path / "cluster.json", builders.snapshot(*objects))
    for replicas, nodes in ((2, "a node that"), (4, "3 nodes like")):
        findings = gxsim.whatif(cluster, scale=f"shop/web={replicas}").review.all_findings
        (fix,) = {finding.fix for finding in findings if finding.rule in ("not-ready", "preempted")}
        assert fix.remedy is Remedy.PRIORITY
        assert nodes in fix.action


@pytest.mark.slow
@pytest.mark.parametrize(("has_service", "expected"), [(True, [("shop/search", "shop/api")]), (False, [])])
def test_a_service_that_goes_down_in_another_order_names_its_preemptor(tmp_path, monkeypatch, has_service, expected):
    """If batch takes node b first, api preempts search. The PDB on batch steers the preemption there."""
    monkeypatch.setattr("gxsim.analysis.base.runs.order_search.MAX_RUNS", 8)
    objects = [builders.node("b", cpu="2"), builders.node("c", cpu="2"), builders.node("d", cpu="4")]
    objects += [builders.priority_class("high", 100), builders.pdb("shop/batch", maxUnavailable=1)]
    objects += builders.running(builders.deployment("shop/search", cpu="2"), "c")
    scaled = []
    for key, pod_spec in (("shop/api", HIGH), ("shop/batch", {})):
        objects += builders.running(builders.deployment(key, 1, cpu="2", pod_spec=pod_spec), "d")
        scaled.append(builders.deployment(key, 2, cpu="2", pod_spec=pod_spec))
    if has_service:
        objects.append(builders.service("shop/search"))
    cluster = builders.write_list(tmp_path / "cluster.json", builders.snapshot(*objects))
    result = gxsim.diff(cluster, [cluster, builders.write_yaml(tmp_path / "scaled.yaml", scaled)])
    outages = [finding for finding in result.all_findings if finding.rule == "no-endpoint"]
    assert [(finding.object, str(finding.preemptor)) for finding in outages] == expected
    assert result.verdict is Verdict.PERMANENT_OUTAGE
    assert list_preempted(result) == [("shop/search", "warning" if has_service else "error", "1")]
