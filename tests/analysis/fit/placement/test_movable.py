"""Commands that remove nodes keep the cluster's entry points."""

from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.fit.placement.movable import find_removable_nodes
from gxsim.analysis.questions.drain.upgrade import upgrade
from gxsim.model.base.notes import GapReason
from gxsim.simulation.dependencies.graph import ENTRY
from tests.support.small_runs import app, node, write


@pytest.fixture
def files(tmp_path: Path) -> list[Path]:
    """Users come in at c, which has no pod."""
    write(
        tmp_path,
        [*map(node, "abc"), *app("web", 2)],
        [],
        "1h",
        edges=[{"name": "proxy", "nodes": ["b", "c"], "source": "test"}],
        populations=[{"name": "all", "latitude": 0, "longitude": 0, "edge": "c", "rate": 1, "source": "test"}],
    )
    return [tmp_path / "cluster.yaml", tmp_path / "model.yaml"]


def said_first(answer) -> list[str]:
    return [note.subject for note in answer.beginning.notes if note.first]


def test_it_is_not_among_the_nodes_that_may_go(files):
    placed = gxsim.place(files)
    assert find_removable_nodes(placed.state, placed.case.model, ()).tolist() == [True, True, False]


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", "bc")
def test_whatif_names_the_users_of_a_node_that_goes(files, name):
    reasons = [gap.reason for gap in gxsim.whatif(files, remove_node=name).gaps]
    assert (GapReason.REMOVED_ENTRY_NODE in reasons) == (name == "c")


@pytest.mark.slow
def test_an_upgrade_names_the_users_of_a_node_that_reboots(files):
    assert [impact.name for impact in upgrade(files).impacts if impact.is_down and impact.object.kind == ENTRY] == [
        "all"
    ]
