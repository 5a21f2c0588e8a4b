"""The Operator Lifecycle Manager replaces the pod of a CatalogSource on another node."""

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fit.displaced_pods import is_reschedulable
from tests.support import builders as k8s


def build(kind="CatalogSource", *, is_controller):
    owner = {"apiVersion": "operators.coreos.com/v1alpha1", "kind": kind, "name": "vendor", "controller": is_controller}
    pod = k8s.pod("olm/vendor-xp8rx", "a", labels={"olm.catalogSource": "vendor"}, owner=owner)
    return gxsim.load(k8s.snapshot(k8s.node("a", ready=True), k8s.node("b", cpu="2", ready=True), pod))


@pytest.mark.parametrize(("kind", "moves"), [("CatalogSource", True), ("Notebook", False)])
def test_an_owner_that_is_no_controller_replaces_its_pod_if_a_profile_says_so(kind, moves):
    assert is_reschedulable(SimulationStart(build(kind, is_controller=False)).state, 0, [0]) is moves


@pytest.mark.parametrize("is_controller", [True, False])
def test_a_drain_only_pauses_a_catalog(is_controller):
    plan = gxsim.drain(build(is_controller=is_controller), "a", advise=False)
    assert all(impact.verdict <= Verdict.WARNING for impact in plan.impacts)
    assert plan.commands[0].endswith("--force") is not is_controller
