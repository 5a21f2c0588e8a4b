"""In ``diff``, options such as ``--scale`` change the new side."""

from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from tests.support import builders as b

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

NODES = [b.node("small", cpu="2"), b.node("large", cpu="4")]
SHAPES = ["name=small,cpu=2,memory=8Gi", "name=large,cpu=4,memory=8Gi"]


def shop(replicas, cpu="1"):
    return [b.deployment("shop/web", replicas, cpu=cpu), b.service("shop/web")]


@pytest.fixture
def diff(tmp_path):
    def compare(old, new, **options):
        return gxsim.diff(b.write_yaml(tmp_path / "old.yaml", old), b.write_yaml(tmp_path / "new.yaml", new), **options)

    return compare


def rules(result):
    return {row["rule"] for row in result.findings.rows() if row["severity"] == "error"}


@pytest.mark.slow
def test_scale_corrects_the_new_side_before_it_rolls_out(diff):
    old, new = [*NODES, *shop(3)], [*NODES, *shop(0)]
    assert diff(old, new).fails
    corrected = diff(old, new, scale="shop/web=3")
    assert (corrected.fails, len(corrected.down_services)) == (False, 0)
    assert [change.flag for change in corrected.beginning.changes] == ["--scale"]


@pytest.mark.slow
@pytest.mark.parametrize("nodes_in", ["both", "old", "shapes"])
def test_an_added_node_takes_the_pods_that_would_be_pending(diff, nodes_in):
    old = [*shop(2), *([] if nodes_in == "shapes" else NODES)]
    new = [*shop(8), *(NODES if nodes_in == "both" else [])]
    options = {"node_shapes": SHAPES} if nodes_in == "shapes" else {}
    assert diff(old, new, **options).newly_pending > 0
    assert diff(old, new, add_node="cpu=8,memory=8Gi", **options).newly_pending == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    "change", [{"remove_node": "large"}, {"scale": "shop/web=9"}, {"changes": "spread=shop/web"}, {"grow": "200%"}]
)
def test_equal_sides_agree_with_whatif(diff, tmp_path, change):
    objects = [*NODES, *shop(3)]
    reviewed, tried = diff(objects, objects, **change), gxsim.whatif(tmp_path / "old.yaml", **change)
    assert (reviewed.verdict, rules(reviewed)) == (tried.review.verdict, rules(tried.review))
    assert reviewed.newly_pending == tried.difference.newly_pending


@pytest.mark.slow
def test_a_repository_without_nodes_takes_changes(diff):
    assert not diff(shop(3), shop(3), changes="spread=shop/web").fails
    assert "replicas" in rules(diff(shop(3), shop(3), scale="shop/web=1"))


@pytest.mark.parametrize(("change", "is_unknown"), [({"load": "3x"}, True), ({"scale": "shop/web=3"}, False)])
def test_more_load_is_unknown_without_usage(diff, change, is_unknown):
    objects = [*NODES, *shop(3)]
    result = diff(objects, objects, **change)
    assert (result.verdict is Verdict.UNKNOWN, result.has_effect) == (is_unknown, is_unknown)


@pytest.mark.slow
def test_what_an_option_changes_is_located_at_its_object_or_nowhere(diff):
    objects = [*NODES, *shop(3)]
    changes = {"changes": ["spread=shop/web", "budget=shop/web"], "add_node": ["like=large", "cpu=8,memory=8Gi"]}
    result = diff(objects, objects, **changes)
    files = {(change.key[0], Path(change.location.file).name) for change in result.object_changes}
    assert files == {("Deployment", "new.yaml"), ("PodDisruptionBudget", ""), ("Node", "")}


@pytest.mark.slow
def test_a_new_side_without_nodes_borrows_only_the_nodes(diff):
    old = [*NODES, *shop(2), b.deployment("shop/cart", 1)]
    result = diff(old, shop(2), scale="shop/web=3")
    assert {change.key[2] for change in result.object_changes} == {"web", "cart"}
