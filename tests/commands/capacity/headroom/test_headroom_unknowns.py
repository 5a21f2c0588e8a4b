"""Missing input gives an unknown result, and headroom is 0 when nothing can be scheduled."""

import json
from pathlib import Path
from typing import Any

import pytest

import gxsim
from gxsim.commands.report.render import render
from tests.support import builders
from tests.support.answers import grid_rows

Object = dict[str, Any]
NETWORK = {
    "sameNodeDelay": "0s",
    "sameRegionDelay": "1ms",
    "regions": [{"name": "here", "latitude": 0, "longitude": 0, "source": "test"}],
    "source": "test",
}


def node(name: str, *, is_server: bool) -> Object:
    cpu = "4" if is_server else "8"
    return builders.node(name, cpu=cpu, memory="16Gi", region="here", control_plane=is_server, hostname_label=False)


def deployment(name: str) -> Object:
    return builders.deployment(name, 2, containers=[builders.container("a", "a", cpu="1", memory="1Gi")])


def scenario(folder: Path, *, servers: int = 3, workers: int = 1, model: Object | None = None) -> Path:
    """Servers of 4 CPUs and workers of 8, with two pods each of web and api, which request 1 CPU."""
    items = [node(f"s{n}", is_server=True) for n in range(servers)]
    items += [node(f"w{n}", is_server=False) for n in range(workers)]
    items += [deployment("web"), deployment("api")]
    (folder / "cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    header, spec = {"apiVersion": "gxsim/v1alpha1"}, {"manifests": ["cluster.json"], "horizon": "1m"}
    if model:
        (folder / "model.yaml").write_text(json.dumps(header | {"kind": "Model", "spec": model}))
        spec["model"] = "model.yaml"
    (folder / "s.yaml").write_text(json.dumps(header | {"kind": "Scenario", "metadata": {"name": "s"}, "spec": spec}))
    return folder / "s.yaml"


def by_requests(path: Path, situation: str) -> Object:
    rows = gxsim.headroom(path).fits.rows()
    return next(row for row in rows if (row["counting"], row["situation"]) == ("requests", situation))


@pytest.mark.slow_variations
def test_a_run_without_usage_has_none_in_its_table(tmp_path: Path) -> None:
    nodes = gxsim.run(scenario(tmp_path)).tables["nodes"].columns
    assert {*nodes["usage_cpu_milli"], *nodes["usage_memory_bytes"]} == {None}


@pytest.mark.slow
def test_survive_without_usage_says_unknown(tmp_path: Path) -> None:
    answer = gxsim.survive(scenario(tmp_path), sizes=1, jobs=1, score=False)
    assert set(answer.matrix.columns["usage_percent"]) == {None}


@pytest.mark.slow
def test_headroom_without_usage_does_not_repeat_the_requests(tmp_path: Path) -> None:
    answer = gxsim.headroom(scenario(tmp_path))
    assert {(row["fits"], row["other_fits"]) for row in answer.fits.rows() if row["counting"] == "usage"} == {
        (None, None)
    }
    assert set(answer.nodes.columns["free_by_usage_cpu_milli"]) == {None}


def test_allocation_without_usage_does_not_repeat_the_requests(tmp_path: Path) -> None:
    rows = gxsim.allocation(scenario(tmp_path)).rows()
    assert {row["cpu_milli"] for row in rows if row["counting"] == "usage"} == {None}


@pytest.mark.slow
def test_whatif_without_usage_does_not_know_whether_memory_runs_out(tmp_path: Path) -> None:
    answer = gxsim.whatif(scenario(tmp_path), scale=["deploy/web=3"])
    assert set(answer.emptying.columns["out_of_memory"]) == {None}


@pytest.mark.slow
def test_the_time_to_commit_is_unknown_without_a_network(tmp_path: Path) -> None:
    groups = gxsim.quorum(scenario(tmp_path)).tables["consensus_groups"].columns
    assert {*groups["least_commit_s"], *groups["most_commit_s"]} == {None}


@pytest.mark.slow
def test_the_time_to_commit_is_known_with_a_network(tmp_path: Path) -> None:
    groups = gxsim.quorum(scenario(tmp_path, model={"network": NETWORK})).tables["consensus_groups"].columns
    commit_s = [*groups["least_commit_s"], *groups["most_commit_s"]]
    assert commit_s == pytest.approx([0.004] * len(commit_s), abs=0.0005)


@pytest.mark.parametrize(
    "model",
    [
        None,
        {
            "consensusGroups": [
                {"name": "raft", "namespace": "default", "podSelector": {"app": "none"}, "source": "test"}
            ]
        },
    ],
)
def test_quorum_is_not_kept_where_no_group_has_a_member(tmp_path: Path, model: Object | None) -> None:
    answer = gxsim.survive(scenario(tmp_path, servers=0, workers=2, model=model), sizes=1, jobs=1, score=False)
    assert {row["Quorum"] for grid in render(answer).details() for row in grid_rows(grid) if "Quorum" in row} <= {
        "unknown"
    }


def test_no_copy_fits_without_two_of_three_servers(tmp_path: Path) -> None:
    row = by_requests(scenario(tmp_path), "n-2")
    assert (row["fits"], row["worst_loss"], row["losses_of_control_plane"]) == (0, "s0, s1", 3)
    assert "s0 and s1" in row["binds"]


def test_what_fits_after_the_other_losses_stands_beside_it(tmp_path: Path) -> None:
    assert by_requests(scenario(tmp_path), "n-2")["other_fits"] == 4 + 4 - 4


def test_one_of_three_servers_may_be_lost(tmp_path: Path) -> None:
    row = by_requests(scenario(tmp_path), "n-1")
    assert (row["fits"], row["other_fits"]) == (3 * 4 - 4, None)


@pytest.mark.parametrize("situation", ["n-1", "n-2"])
def test_no_copy_fits_without_the_only_server(tmp_path: Path, situation: str) -> None:
    row = by_requests(scenario(tmp_path, servers=1, workers=3), situation)
    assert (row["fits"], "s0" in row["binds"], row["losses_of_control_plane"] > 0) == (0, True, True)


@pytest.mark.slow
def test_small_servers_count_where_only_the_largest_losses_are_played(tmp_path: Path) -> None:
    assert by_requests(scenario(tmp_path, workers=70), "n-2")["fits"] == 0


@pytest.mark.slow_variations
@pytest.mark.parametrize("servers", [0, 5])
def test_a_control_plane_outside_or_on_five_servers_outlasts_two_nodes(tmp_path: Path, servers: int) -> None:
    assert by_requests(scenario(tmp_path, servers=servers, workers=3), "n-2")["fits"] > 0


def test_a_run_places_no_pod_without_the_only_server(tmp_path: Path) -> None:
    row = next(gxsim.run(scenario(tmp_path, servers=1, workers=1)).tables["headroom"].rows())
    assert (row["placed"], "s0" in row["first_refusal"]) == (0, True)
