"""``gxsim lose`` on a node group that replaces a failed node: why a pod with a volume stays down for so long."""

import pytest

import gxsim
from gxsim.commands.report.render import render
from tests.support import builders as k8s
from tests.support.answers import screen
from tests.support.node_pools import app, eks_node
from tests.support.outages import outage_reasons

DRIVER = "ebs.csi.aws.com"
VOLUME = {
    "capacity": {"storage": "1Gi"},
    "accessModes": ["ReadWriteOnce"],
    "csi": {"driver": DRIVER, "volumeHandle": "vol-1"},
    "claimRef": {"namespace": "shop", "name": "data"},
}
MOUNT = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
CLUSTER = k8s.snapshot(
    eks_node("a"),
    eks_node("b", cpu="8"),
    k8s.resource("PersistentVolume", "disk", spec=VOLUME, status={"phase": "Bound"}),
    k8s.pvc("shop/data", bound_to="disk"),
    *app(
        "wiki", "a", cpu="1", pod_spec={"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
    ),
    *app("web", "a", cpu="1"),
)


@pytest.mark.parametrize("duration_s", [None, 600.0])
def test_the_wait_for_a_volume_is_named_whether_or_not_the_replaced_node_was_to_return(duration_s):
    answer = gxsim.lose(CLUSTER, "node/a", duration_s=duration_s, advise=False)
    why = outage_reasons(answer, "shop/wiki")
    assert list(why) == ["ONLY_POD_AFFECTED", "WAITS_FOR_DETACH"]
    assert why["WAITS_FOR_DETACH"].details["waited_s"] == pytest.approx(360, abs=15)  # until the forced detach
    assert list(outage_reasons(answer, "shop/web")) == ["ONLY_POD_AFFECTED"]


@pytest.mark.parametrize("duration_s", [90.0, 180.0, 300.0])
def test_a_node_that_returns_as_after_a_reboot_keeps_the_volume(duration_s):
    answer = gxsim.lose(CLUSTER, "node/a", duration_s=duration_s, advise=False)
    assert "WAITS_FOR_DETACH" not in outage_reasons(answer, "shop/wiki")
    assert max(impact.downtime_s for impact in answer.impacts) == pytest.approx(duration_s, abs=30)
    assert not answer.terminated_nodes


@pytest.mark.parametrize(
    ("options", "terminated"),
    [({"duration_s": 600.0}, ["a"]), ({"duration_s": 600.0, "autoscaling": False}, []), ({}, [])],
)
def test_the_screen_says_if_a_node_does_not_return_as_asked(options, terminated):
    answer = gxsim.lose(CLUSTER, "node/a", advise=False, **options)
    assert answer.terminated_nodes == terminated
    assert ("add --no-autoscaling" in screen(render(answer))) == bool(terminated)
