"""A drain gives advice only on the outages that it reports."""

import pytest

from gxsim.analysis.drain.drain import drain
from gxsim.analysis.drain.upgrade import upgrade
from gxsim.report.commands.drain import drain_answer
from tests.support.builders import deployment, node, running, service, snapshot, write_list

NODES = [node(name, ready=True) for name in "ab"]
WEB = [*running(deployment("shop/web", cpu="100m"), "a"), service("shop/web")]


def write_cluster(tmp_path, **pod_spec):
    controller = running(deployment("shop/controller", cpu="100m", pod_spec=pod_spec), "a")
    return write_list(tmp_path / "cluster.json", snapshot(*NODES, *WEB, *controller))


@pytest.mark.parametrize(
    "simulate", [lambda path: drain(path, "a", advise=True), lambda path: upgrade(path, advise=True)]
)
def test_a_workload_without_a_service_gets_no_advice_if_it_recovers(tmp_path, simulate):
    assert simulate(write_cluster(tmp_path)).advice["advice"].columns["object"] == ["shop/web"]


def test_a_workload_without_a_service_gets_advice_if_it_stays_down(tmp_path):
    plan = drain(write_cluster(tmp_path, nodeSelector={"kubernetes.io/hostname": "a"}), "a", advise=True)
    assert set(plan.advice["advice"].columns["object"]) == {"shop/web", "shop/controller"}
    [fix] = [fix.text for fix in drain_answer(plan).fixes if "controller" in fix.text and "→" in fix.text]
    assert "until uncordon →" in fix
