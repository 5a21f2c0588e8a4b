"""The report of ``gxsim advise``."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.report.render import render
from tests.support import builders as k8s
from tests.support.cases.remediation import pinned_app, written
from tests.support.suites import suite


@pytest.mark.slow
def test_failures_that_were_not_simulated_leave_the_verdict_unknown(tmp_path):
    answer = render(gxsim.advise(written(tmp_path, pinned_app("web", replicas=3)), most=1, tries=1))
    assert answer.verdict is Verdict.UNKNOWN
    assert any("--most" in caveat for caveat in answer.foot.not_checked)


@pytest.mark.slow
@pytest.mark.parametrize(("targets", "fixed"), [([], ["web"]), (["unavailable(default/sync) < 2m"], ["sync", "web"])])
def test_background_software_is_fixed_only_if_it_misses_a_target(tmp_path, targets, fixed):
    background = {"annotations": {"gxsim/impact-class": "background"}}
    apps = [k8s.deployment("web", 1), k8s.deployment("sync", 1, metadata=background)]
    apps += map(k8s.service, ["web", "sync"])
    path = k8s.write_yaml(tmp_path / "apps.yaml", [*apps, *map(suite, targets)])
    result = gxsim.advise(path, node_shapes="count=2,cpu=4,memory=8Gi")
    assert sorted(name.removeprefix("default/") for name in result.gains.columns["workload"]) == fixed
    assert result.background == (set() if targets else {"default/sync"})


@pytest.mark.slow
def test_an_outage_within_its_target_needs_no_fix():
    objects = [k8s.deployment("web", 1), suite("unavailable(default/web) < 10m")]
    result = gxsim.advise(objects, node_shapes="count=2,cpu=4,memory=8Gi")
    assert (result.settled, len(result.gains), render(result).verdict) == ({"default/web"}, 0, Verdict.WARNING)


@pytest.mark.slow_variations
@pytest.mark.parametrize(("price", "is_rejected"), [("9", True), ("0.1", False)])
def test_the_screen_says_what_became_of_the_shape(price, is_rejected):
    shape = f"cpu=2,memory=4Gi,price={price}"
    result = gxsim.advise([k8s.deployment("web", 2)], shape, node_shapes="count=2,cpu=4,memory=8Gi,price=1")
    assert any(shape in sentence for sentence in render(result).foot.findings) == is_rejected
    assert (shape in result.rejected_shapes, len(result.gains)) == (is_rejected, not is_rejected)
