"""The workloads for which ``availability`` proposes a fix."""

from unittest.mock import Mock

import pytest

import gxsim
from gxsim.analysis.base.fix_table import list_fixes
from gxsim.commands.failures.availability import fixes
from tests.support.builders import node, owner_reference, pod, service, snapshot, write_list
from tests.support.paths import TESTS


def static_pod(on):
    mirror = {"annotations": {"kubernetes.io/config.mirror": "1"}}
    return pod(f"shop/proxy-{on}", on, labels={"app": "proxy"}, owner=owner_reference("Node", on), metadata=mirror)


@pytest.mark.slow_variations
@pytest.mark.parametrize(("hosts", "is_proposed"), [("a", True), ("ab", False)])
def test_a_static_pod_needs_a_second_node_only_if_it_has_no_peer(tmp_path, hosts, is_proposed):
    nodes = node("a", cpu="8"), node("b", cpu="2")
    single = pod("shop/web", "a", labels={"app": "web"})  # makes node a the main cause in both cases
    objects = snapshot(*nodes, *map(static_pod, hosts), single, service("shop/proxy"), service("shop/web"))

    result = gxsim.availability(write_list(tmp_path / "cluster.json", objects))

    names = [name for fix in list_fixes(result.fixes) for name in fix.subjects]
    assert set(result.fixes.columns["label"]) == {"To do"}
    assert "shop/web" in names
    assert ("shop/proxy-a" in names) is is_proposed


@pytest.mark.slow
def test_a_database_gets_the_change_that_survive_tries():
    shop = TESTS.parent / "docs" / "example" / "shop.yaml"
    [action] = list_fixes(gxsim.availability(shop).fixes)
    assert action.changes in [fix.changes for fix in list_fixes(gxsim.survive(shop).fixes) if fix.findings]


@pytest.mark.parametrize(("faster_gain_minutes", "is_advised"), [(0.02, False), (1.1, True)])
def test_faster_repairs_are_advised_only_if_they_save_much(monkeypatch, faster_gain_minutes, is_advised):
    monkeypatch.setattr(fixes, "_propose_each", lambda *_: ())
    structure = Mock(failures=[Mock(title="node a")])
    gains = Mock(gain_minutes=2.2, faster_gain_minutes=faster_gain_minutes)
    [fix] = fixes.advise_on_part(structure, 0, gains, ["node a"])
    assert fix.text.startswith("Shorten the time that a repair") is is_advised
