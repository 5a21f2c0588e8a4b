"""A screen does not state a figure that it knows to be about something else."""

import pytest

import gxsim
from gxsim.commands.report.render import render
from tests.support import builders as b
from tests.support.answers import screen
from tests.support.cases.healthy_snapshot import application, deployment, nodes, server, snapshot


@pytest.mark.slow_variations
@pytest.mark.parametrize(("replicas", "is_overridden"), [(40, True), (3, False)])
def test_the_headline_says_that_an_hpa_overrides_the_scaling(replicas, is_overridden):
    result = gxsim.whatif(snapshot(*application(), b.hpa("shop/web", 2, 4)), scale=f"shop/web={replicas}")
    assert ("HPA overrides" in render(result).headline) == is_overridden


@pytest.mark.slow_variations
@pytest.mark.parametrize("is_argo", [True, False])
def test_a_canary_with_a_pause_has_no_duration(is_argo):
    def side(cpu):
        workload = deployment(replicas=4, container=server(cpu=cpu), minReadySeconds=30)
        if is_argo:
            workload |= {"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout"}
            workload["spec"]["strategy"] = {"canary": {"steps": [{"setWeight": 20}, {"pause": {}}]}}
        return [*nodes(), workload, b.service("shop/web")]

    assert ("and takes ~" in screen(gxsim.diff(side("100m"), side("200m")))) != is_argo
