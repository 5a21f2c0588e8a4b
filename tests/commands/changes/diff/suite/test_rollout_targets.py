"""Targets for a rollout, and workloads that a tool recreates instead of updating them."""

from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.changes.whatif.report.screen import whatif_answer
from gxsim.commands.failures.survive.report.screen import survive_headline
from gxsim.errors import ScenarioError
from tests.support import builders as b

NODES = [b.node(name, zone=name) for name in "abc"]
TARGET = "unavailable(shop/*, rollout) < 30s"
BACKGROUND = {"gxsim/impact-class": "background"}
HELM_HOOK = {"helm.sh/hook": "post-install,post-upgrade"}


def wiki(tag=1, ready_after_s=120, kind="Deployment", replicas=1, annotations=None, **spec):
    probe = {"tcpSocket": {"port": 80}, "initialDelaySeconds": ready_after_s, "periodSeconds": 1}
    containers = [b.container(image=f"example.org/wiki:{tag}", readinessProbe=probe)]
    metadata = {"annotations": annotations} if annotations else None
    workload = b.workload(kind, "shop/wiki", replicas, containers=containers, metadata=metadata, **spec)
    return [*NODES, workload, b.service("shop/wiki")]


def timed(objects):
    return [*objects, b.document("Model", podTimings=[{"ready": "2s"}])]


def recreated(tag=1, ready_after_s=120):
    return wiki(tag, ready_after_s, strategy={"type": "Recreate"})


def suite(*expect, **spec):
    return b.document("Suite", expect=list(expect), **spec)


def errors(result):
    return [(finding.object, finding.rule) for finding in result.all_findings if finding.severity == "error"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("ready_after_s", "verdict", "expected"), [(120, Verdict.AT_RISK, "broken"), (5, Verdict.OK, "holds")]
)
def test_a_rollout_is_judged_even_if_any_restart_takes_as_long(ready_after_s, verdict, expected):
    old, new = timed(recreated(1, ready_after_s)), timed(recreated(2, ready_after_s))
    result = gxsim.diff(old, new, suite=suite(TARGET))
    assert (result.verdict, result.fails, result.expected.columns["verdict"]) == (verdict, verdict.is_error, [expected])
    assert gxsim.whatif(old, apply=new[3], suite=suite(TARGET)).fails_on() == verdict.is_error


@pytest.mark.slow
@pytest.mark.parametrize(
    ("limit", "expect", "fails"),
    [("90s", [], True), ("3m", [], False), ("3m", [TARGET], True), ("90s", ["unavailable(*, rollout) < 3m"], False)],
)
def test_max_downtime_bounds_a_rollout_without_a_target_of_its_own(limit, expect, fails):
    options = {"max_downtime": limit, "suite": suite(*expect) if expect else None}
    review = gxsim.diff(recreated(), recreated(2), **options)
    assert (review.fails, errors(review)) == (fails, [("shop/wiki", "expectation")] * fails)
    assert review.expected.columns["verdict"][0] == ("broken" if fails else "holds")
    change = gxsim.whatif(recreated(), apply=recreated(2)[3], **options)
    assert (change.fails_on(), change.verdict is Verdict.OK) == (fails, not fails)
    assert ("takes down" in whatif_answer(change).headline) == fails


@pytest.mark.slow
def test_max_downtime_allows_the_rollout_of_background_software():
    old, new = (wiki(tag, 5, annotations=BACKGROUND, strategy={"type": "Recreate"}) for tag in (1, 2))
    assert gxsim.whatif(old, apply=new[3]).fails_on()
    assert not gxsim.whatif(old, apply=new[3], max_downtime="2m").fails_on()


@pytest.mark.slow
def test_max_downtime_does_not_repeat_the_error_of_scaling_to_zero():
    result = gxsim.diff(wiki(replicas=2)[:-1], wiki(replicas=0)[:-1], max_downtime="2m")
    assert errors(result) == [("shop/wiki", "replicas")]


@pytest.mark.slow
def test_a_target_replaces_the_classes_of_downtime():
    old, new = (wiki(tag, after_s, replicas=2, strategy={"type": "Recreate"}) for tag, after_s in ((1, 5), (2, 120)))
    assert errors(gxsim.diff(old, new)) == [("shop/wiki", "no-endpoint")]
    assert errors(gxsim.diff(old, new, suite=suite("unavailable(shop/wiki, rollout) < 5m"))) == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("tag", "ready_after_s", "rules"), [(2, 5, []), (2, 120, ["expectation"]), (1, 5, ["strategy"])]
)
def test_a_switch_to_recreate_passes_only_if_its_rollout_meets_the_target(tag, ready_after_s, rules):
    result = gxsim.diff(timed(wiki(1, ready_after_s)), timed(recreated(tag, ready_after_s)), suite=suite(TARGET))
    assert [finding.rule for finding in result.all_findings].count("strategy") == 1
    assert errors(result) == [("shop/wiki", rule) for rule in rules]
    assert result.fails == bool(rules)


@pytest.mark.slow
def test_a_missed_rollout_target_is_one_error_that_keeps_the_verdict_of_the_outage():
    result = gxsim.diff(wiki(replicas=2), wiki(2, replicas=2, annotations=HELM_HOOK), suite=suite(TARGET))
    severities = [(finding.rule, finding.severity) for finding in result.all_findings]
    assert severities == [("expectation", "error"), ("removed", "warning")]
    assert (result.verdict, result.fails) == (Verdict.OUTAGE, True)


@pytest.mark.slow
@pytest.mark.parametrize(("failure", "fails"), [("rollout", False), ("node", True)])
def test_an_exception_can_name_the_rollout(failure, fails):
    accepted = {"object": "shop/wiki", "rule": "*", "failure": failure, "reason": "Agreed", "lastDay": "2999-01-01"}
    assert gxsim.diff(recreated(), recreated(2), suite=suite(TARGET, exceptions=[accepted])).fails == fails


@pytest.mark.slow
def test_a_rollout_target_covers_a_workload_without_a_service():
    result = gxsim.diff(recreated()[:-1], recreated(2)[:-1], suite=suite(TARGET))
    assert errors(result) == [("shop/wiki", "expectation")]


@pytest.mark.slow
def test_the_first_start_of_a_new_workload_is_no_downtime():
    old = [*NODES, b.deployment("shop/api", 2)]
    assert not gxsim.diff(old, [*wiki(replicas=2), old[-1]], suite=suite(TARGET)).fails


@pytest.mark.slow
def test_commands_without_a_rollout_say_that_they_do_not_judge_its_target(tmp_path):
    objects, spec = wiki(replicas=2), suite(TARGET, cases=[{"name": "all", "files": ["wiki.yaml"]}])
    b.write_yaml(tmp_path / "wiki.yaml", objects)
    bench = gxsim.bench(b.write_yaml(Path(tmp_path, "suite.yaml"), [spec]), speed=False)
    survival = gxsim.survive(objects, sizes=1, suite=spec, advise=False, score=False)
    for result in (survival, gxsim.check(objects, suite=spec), bench):
        assert [note.first for note in result.notes if note.subject == TARGET] == [True]
    assert not survival.assessment.has_targets
    assert survive_headline(survival).endswith("but rollouts are not judged here.")
    assert not bench.findings


@pytest.mark.slow
@pytest.mark.parametrize("command", [gxsim.check, gxsim.survive])
def test_a_rollout_target_that_matches_nothing_is_rejected(command):
    with pytest.raises(ScenarioError, match="matches nothing"):
        command(wiki(), suite=suite("unavailable(shop/wika, rollout) < 10s"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "annotations", "is_recreated"),
    [
        ("Deployment", HELM_HOOK, True),
        ("StatefulSet", {"argocd.argoproj.io/hook": "Sync"}, True),
        ("Deployment", {"argocd.argoproj.io/sync-options": "Force=true,Replace=true"}, True),
        ("Deployment", {"argocd.argoproj.io/sync-options": "Replace=true"}, False),
        ("Deployment", {"kustomize.toolkit.fluxcd.io/force": "enabled"}, False),
    ],
)
def test_a_workload_that_a_tool_always_recreates_has_no_rolling_update(kind, annotations, is_recreated):
    old, new = (wiki(tag, 60, kind, 2, annotations) for tag in (1, 2))
    result = gxsim.diff(old, new, suite=suite(TARGET))
    assert result.interrupted_services.columns["service"] == ["shop/wiki"] * is_recreated
    assert [finding.after for finding in result.all_findings].count("recreated") == is_recreated
    assert result.fails == is_recreated


@pytest.mark.slow
def test_turning_a_workload_into_a_hook_is_an_error():
    result = gxsim.diff(wiki(replicas=2), wiki(replicas=2, annotations=HELM_HOOK))
    assert errors(result) == [("shop/wiki", "removed")]
