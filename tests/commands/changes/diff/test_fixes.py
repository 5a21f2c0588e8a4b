"""The fixes of ``gxsim diff``: each was tried, and one cause has one."""

import json

import pytest

import gxsim
from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Label, list_fixes
from gxsim.cli.github import annotations
from gxsim.commands.changes.review.report.finding_files import sarif
from tests.support import builders as b

NODES = [b.node("a", cpu="4"), b.node("b", cpu="3")]


def web(replicas=2, cpu="500m", **options):
    return [*NODES, b.deployment("shop/web", replicas, cpu=cpu, **options), b.service("shop/web")]


def list_errors(review):
    return sorted(finding.rule for finding in review.all_findings if finding.severity == "error")


@pytest.mark.slow
def test_a_replica_cut_has_one_fix_for_all_that_it_causes():
    old, new = web(2), [*web(1), b.pdb("shop/web", minAvailable=1)]
    review = gxsim.diff(old, new)
    [fix] = list_fixes(review.fixes)
    assert list_errors(review) == ["drain", "node-loss", "replicas"]
    assert (fix.label, fix.changes, len(fix.findings)) == (Label.FIX, (Change("scale", "shop/deployment/web=2"),), 3)
    assert set(review.findings.columns["fix"]) == {"Keep 2 replicas of shop/web (clears 3 errors)"}
    assert list_errors(gxsim.diff(old, new, scale=fix.changes[0].value)) == []


@pytest.mark.slow
def test_an_old_request_comes_before_a_new_node():
    review = gxsim.diff(web(), web(cpu="3500m"))
    [change] = list_fixes(review.fixes)[0].changes
    assert (change.option, change.value.rpartition(".")[2]) == ("set", "cpu=500m")
    assert list_errors(review)
    assert list_errors(gxsim.diff(web(), web(cpu="3500m"), set=change.value)) == []


@pytest.mark.slow
def test_more_replicas_get_a_node_and_are_not_undone():
    fix = list_fixes(gxsim.diff(web(cpu="1"), web(8, cpu="1")).fixes)[0]
    assert (fix.label, {change.option for change in fix.changes}) == (Label.FIX, {"add_node"})


@pytest.mark.parametrize(
    ("check", "label"), [({"tcpSocket": {"port": 80}}, "Fix"), ({"exec": {"command": ["probe", "hunter2"]}}, "To do")]
)
def test_an_old_value_is_kept_unless_it_may_be_secret(check, label):
    probed = web(containers=[b.container(readinessProbe=check)])
    review = gxsim.diff(probed, web(containers=[b.container()]))
    row = next(row for row in review.findings.rows() if row["rule"] == "probe")
    assert row["fix_label"] == label
    assert "hunter2" not in str(list(review.fixes.rows()))
    message = f"{label}: {row['fix']}."
    results = json.loads(sarif(review.findings))["runs"][0]["results"]
    assert any(result["message"]["text"].endswith(message) for result in results)
    assert any(line.endswith(message) for line in annotations(review.findings.columns))


@pytest.mark.slow
def test_the_verdict_needs_no_trial():
    review = gxsim.diff(web(2), web(1))
    assert review.fails
    assert review.in_namespace("shop").fails
    assert review.fixes.is_deferred


def test_a_namespace_keeps_only_its_own_fixes():
    old, new = ([*NODES, b.deployment("shop/web", count), b.deployment("blog/web", count)] for count in (3, 2))
    [fix] = list_fixes(gxsim.diff(old, new).in_namespace("blog").fixes)
    assert fix.changes == (Change("scale", "blog/deployment/web=3"),)
