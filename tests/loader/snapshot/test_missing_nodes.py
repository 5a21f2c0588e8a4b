"""Pods on deleted nodes are rescheduled, and an incomplete list of Nodes is rejected."""

from pathlib import Path

import pytest

import gxsim
from tests.support import builders as b


def export(folder: Path, missing: str, *, separate: bool) -> list[Path]:
    nodes = b.snapshot(*map(b.node, "abc"))
    objects = b.snapshot(
        *b.running(b.deployment("shop/cart"), on="aa"),
        *b.running(b.deployment("shop/web"), on="bc" + missing),
        *b.running(b.daemon_set("shop/agent"), on="abc" + missing),
        b.pod("shop/debug", missing[0]),
        b.service("shop/cart"),
        b.service("shop/web"),
    )
    files = [nodes, objects] if separate else [nodes + objects]
    return [b.write_list(folder / f"{index}.json", items) for index, items in enumerate(files)]


@pytest.mark.slow_variations
@pytest.mark.parametrize(("missing", "separate"), [("x", True), ("xy", False)])
def test_deleted_nodes_do_not_hide_node_failures(tmp_path: Path, missing: str, separate: bool) -> None:
    paths = export(tmp_path, missing, separate=separate)
    assert "a" in gxsim.check(paths).single_points.columns["object"]
    loss = gxsim.lose(paths, "a", advise=False)
    assert [row.service for row in loss.lost] == ["shop/cart"]
    assert any("pods on x" in note.subject for note in loss.notes)
    assert {"debug", "agent-3"}.isdisjoint(loss.state.pod_names)


@pytest.mark.parametrize(("missing", "separate"), [("xy", True), ("wxyz", False)])
def test_many_missing_nodes_mean_an_incomplete_export(tmp_path: Path, missing: str, separate: bool) -> None:
    with pytest.raises(gxsim.ScenarioError, match="kubectl get nodes"):
        gxsim.lose(export(tmp_path, missing, separate=separate), "a")
