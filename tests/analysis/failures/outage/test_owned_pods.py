"""A pod with an owner is not bare, even if that owner is not its controller."""

import pytest

import gxsim
from tests.support import builders as b
from tests.support.answers import screen

OWNER = b.owner_reference("Runner", "ci") | {"controller": False}
COMMANDS = {
    "check": gxsim.check,
    "lose": lambda path: gxsim.lose(path, "a"),
    "drain": lambda path: gxsim.drain(path, "a", advise=False),
}


def write(tmp_path, **fields):
    objects = b.snapshot(
        b.node("a"), b.node("b"), b.service("shop/web"), b.pod("shop/web", "a", labels={"app": "web"}, **fields)
    )
    return b.write_list(tmp_path / "cluster.json", objects)


@pytest.mark.slow_variations
@pytest.mark.parametrize("command", COMMANDS.values(), ids=COMMANDS)
@pytest.mark.parametrize("owner", [None, OWNER], ids=["bare", "owned"])
def test_only_a_pod_without_an_owner_is_called_bare(tmp_path, command, owner):
    text = " ".join(screen(command(write(tmp_path, owner=owner)), verbose=True).lower().split())
    assert ("bare pod" in text or "no controller that would recreate it" in text) == (owner is None)


def test_kubectl_still_needs_force_for_a_pod_without_a_controller(tmp_path):
    assert "--force" in screen(COMMANDS["drain"](write(tmp_path, owner=OWNER)), verbose=True)


@pytest.mark.parametrize("owner", [None, OWNER], ids=["bare", "owned"])
def test_a_drain_does_not_claim_that_an_owned_pod_stays_down(tmp_path, owner):
    assert ("for an unknown time" in screen(COMMANDS["drain"](write(tmp_path, owner=owner)))) == (owner is not None)
