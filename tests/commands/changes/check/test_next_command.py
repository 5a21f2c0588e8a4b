"""The command that ``check`` suggests is about its first risk."""

import pytest

import gxsim
from gxsim.commands.report.render import render
from tests.support import builders as b

PENDING = b.deployment("shop/cart", 1, pod_spec={"nodeSelector": {"disk": "nvme"}})


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("others", "first", "expected"),
    [([], "shop/web", ["lose", "a"]), ([PENDING, b.service("shop/cart")], "shop/cart", ["explain", "shop/cart"])],
)
def test_the_next_command_follows_the_first_risk(tmp_path, others, first, expected):
    web = b.deployment("shop/web", 1, pod_spec={"nodeSelector": {"disk": "ssd"}})
    nodes = [b.node("a", cpu="4", labels={"disk": "ssd"}), b.node("b", cpu="8")]
    answer = render(gxsim.check(b.write_yaml(tmp_path / "c.yaml", [*nodes, web, b.service("shop/web"), *others])))
    assert (answer.risks[0].name, list(answer.foot.next_step.command.arguments)) == (first, expected)
