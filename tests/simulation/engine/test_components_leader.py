"""The control-plane node whose controllers and scheduler lead by default."""

import pytest

from gxsim.analysis.base.runs.runner import with_leader
from gxsim.errors import ScenarioError
from gxsim.model.k8s.control_plane import ControlPlane
from tests.support.messages import Like

SERVERS = ("cp-1", "cp-2", "cp-3")


def test_the_first_server_leads() -> None:
    assert with_leader(ControlPlane(), SERVERS).leader == "cp-1"


def test_the_model_may_name_another() -> None:
    assert with_leader(ControlPlane(leader="cp-3"), SERVERS).leader == "cp-3"


def test_nobody_leads_who_holds_no_lease() -> None:
    assert with_leader(ControlPlane(leader_election=False), SERVERS).leader == ""
    assert with_leader(ControlPlane(), ()).leader == ""


def test_a_leader_that_is_no_server_is_refused() -> None:
    with pytest.raises(ScenarioError) as error:
        with_leader(ControlPlane(leader="cp-9"), SERVERS)
    assert str(error.value) == Like("controlPlane.leader: ...'cp-9'...'cp-3'?")
