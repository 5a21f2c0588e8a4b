"""The picture of a forecast for many nodes with long names."""

import json
from datetime import date
from typing import Any

import pytest

import gxsim
from gxsim.report.capacity.forecast_plot import MAX_NODES, TITLE_LETTERS, figure


@pytest.fixture(scope="module")
def drawn(tmp_path_factory: pytest.TempPathFactory) -> Any:
    """Thirty days of forty nodes, of which the last has the smallest disk."""
    documents: list[dict[str, Any]] = [
        {
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {"name": f"gke-production-europe-west4-general-purpose-pool-{i}.c.acme-platform.internal"},
            "status": {"allocatable": {"cpu": "4", "memory": "8Gi", "ephemeral-storage": f"{50 - i}Gi"}},
        }
        for i in range(40)
    ]
    spec = {"hostGrowth": [{"name": "logs", "perDay": ["1Gi", "1Gi"], "source": "guess"}]}
    documents.append({"apiVersion": "gxsim/v1alpha1", "kind": "Model", "metadata": {"name": "logs"}, "spec": spec})
    file = tmp_path_factory.mktemp("forecast") / "cluster.yaml"
    file.write_text("\n---\n".join(map(json.dumps, documents)))
    return figure(gxsim.forecast([file], horizon_days=30, paths=100).levels, date(2027, 1, 1))


@pytest.mark.slow
def test_only_the_nodes_that_fill_up_first_are_drawn(drawn: Any) -> None:
    assert "pool-39 " in drawn.axes[0].get_title("left")
    assert len(drawn.axes) == MAX_NODES + 1
    assert drawn.get_suptitle().endswith("the 11 of 40 nodes that fill up first")


def test_no_title_reaches_into_the_next_panel(drawn: Any) -> None:
    assert max(len(axes.get_title("left")) for axes in drawn.axes) <= TITLE_LETTERS


def test_the_ticks_of_a_month_are_days(drawn: Any) -> None:
    assert [label.get_text() for label in drawn.axes[0].get_xticklabels()][:2] == ["2027-01-01", "2027-01-11"]
