"""The time to build a run's tables grows no faster than the number of nodes."""

from pathlib import Path

import numpy as np
import pytest
import yaml

import gxsim
from benchmarks.realistic import write_cluster
from gxsim.analysis.base.runs.tables import RunTables
from gxsim.simulation.dependencies.intrinsic_health import IntrinsicHealth
from gxsim.util.kernels.pairs import GroupedMatrix, submatrix

ZONE_LOSS = {
    "apiVersion": "gxsim/v1alpha1",
    "kind": "Scenario",
    "metadata": {"name": "zone"},
    "spec": {
        "manifests": ["cluster.yaml"],
        "horizon": "3m",
        "faults": [
            {
                "kind": "ZoneChaos",
                "action": "zone-outage",
                "selector": {"nodeSelectors": {"topology.kubernetes.io/zone": "a"}},
                "at": "1m",
            }
        ],
    },
}


@pytest.mark.slow
def test_the_nodes_of_a_lost_zone_are_not_looked_up_for_each_of_its_volumes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write_cluster(tmp_path, 24)
    (tmp_path / "zone.yaml").write_text(yaml.safe_dump(ZONE_LOSS))
    result = gxsim.run(tmp_path / "zone.yaml")
    asked, last_down = list[float](), IntrinsicHealth.last_down
    monkeypatch.setattr(
        IntrinsicHealth, "last_down", lambda own, nodes, time_s: asked.append(time_s) or last_down(own, nodes, time_s)
    )
    health = RunTables(result.case, result.timeline)["health"]
    assert health.columns["kind"].count("Volume") > len(asked) == 3  # for the zone, its volumes, and etcd


def test_delays_by_region_are_those_of_the_array_of_all_nodes() -> None:
    group, between = np.array([0, 1, 0, 1, 1]), np.array([[1.0, 2.0], [3.0, 4.0]])
    square = between[np.ix_(group, group)]
    np.fill_diagonal(square, 0.5)
    nodes = np.array([4, 0, 2, 0, -1])
    assert submatrix(GroupedMatrix(group, between, 0.5), nodes).tolist() == submatrix(square, nodes).tolist()
