"""``diff`` compares resource requests per container."""

import pytest

import gxsim
from tests.support import builders as k8s

MAIN, SIDECAR = k8s.container("main"), k8s.container("proxy", cpu="50m")


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("old", "new", "severity"),
    [
        ([MAIN, SIDECAR], [MAIN], "info"),
        ([SIDECAR, MAIN], [MAIN], "info"),
        ([MAIN, SIDECAR], [MAIN, k8s.container("proxy")], "error"),
        ([k8s.container("main", cpu="1"), SIDECAR], [MAIN], "error"),
        ([SIDECAR], [k8s.container("renamed")], "error"),
    ],
    ids=["sidecar removed", "first container removed", "request removed", "both removed", "renamed without request"],
)
def test_only_a_container_that_stays_can_lose_its_request(tmp_path, old, new, severity):
    before = k8s.write_yaml(tmp_path / "old.yaml", [k8s.deployment("shop/web", 2, containers=old)])
    after = k8s.write_yaml(tmp_path / "new.yaml", [k8s.deployment("shop/web", 2, containers=new)])
    findings = gxsim.diff(before, after).all_findings
    assert [finding.severity for finding in findings if finding.rule == "requests"] == [severity]


def list_severities(old, new):
    findings = gxsim.diff([old], [new]).all_findings
    return [finding.severity for finding in findings if finding.rule == "requests"]


@pytest.mark.slow
def test_a_sidecar_that_is_replaced_at_another_position_loses_its_request():
    old, new = ([SIDECAR, MAIN], [MAIN, k8s.container("envoy")])
    assert list_severities(*(k8s.deployment("shop/web", 2, containers=each) for each in (old, new))) == ["error"]
