"""Usage from ``kubectl top``: its effect on headroom, out-of-memory kills and request advice."""

import json
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from tests.support.cases.usage import GI, METRICS, cluster, free, of_node, of_pod, written
from tests.support.cases.web_app import deployment


@pytest.mark.slow
def test_each_node_has_left_what_its_measurement_says(tmp_path: Path) -> None:
    assert free(written(tmp_path, [*cluster(), *METRICS])) == [(3300, 2), (3700, 3)]


@pytest.mark.slow
def test_without_measurements_of_nodes_their_pods_add_up(tmp_path: Path) -> None:
    assert free(written(tmp_path, [*cluster(), *METRICS[:2]])) == [(3800, 3), (3900, 5)]


@pytest.mark.slow_variations
def test_a_pod_that_was_not_measured_is_part_of_what_its_node_uses(tmp_path: Path) -> None:
    assert free(written(tmp_path, [*cluster("7Gi"), *METRICS[2:]])) == [(3300, 2), (3700, 3)]


@pytest.mark.slow
def test_copies_use_the_mean_of_their_workload_and_moved_pods_take_theirs_along(tmp_path: Path) -> None:
    small = [of_pod("web-5d9c-0", ("0", "3Gi")), of_pod("web-5d9c-1", ("0", "1Gi"))]
    answer = gxsim.headroom(written(tmp_path, [*cluster(), *small]), workload="web")
    fits = {row["situation"]: row["fits"] for row in answer.fits.rows() if row["counting"] == "usage"}
    assert (fits["now"], fits["n-1"]) == (2 + 3, 2)  # of 2Gi each in 5Gi and 7Gi, then in 4Gi


@pytest.mark.slow
def test_the_newest_measurement_holds_in_any_order(tmp_path: Path) -> None:
    later = written(tmp_path, [of_pod("web-5d9c-1", ("100m", "1Gi"), time="2026-03-09T23:00:00+01:00")], "later.json")
    first = written(tmp_path, [*cluster(), *METRICS[:2]])
    assert free(first, later) == free(later, first) == [(3800, 3), (3900, 7)]
    assert any("2026-03-09 21:00 to 2026-03-09 22:00" in note.reason for note in gxsim.load([first, later]).notes)


@pytest.mark.slow
def test_a_model_holds_before_measurements(tmp_path: Path) -> None:
    usage = [{"namespace": "shop", "workload": "web", "cpu": "2", "memory": "2Gi", "source": "chosen"}]
    (tmp_path / "model.json").write_text(
        json.dumps({"apiVersion": "gxsim/v1alpha1", "kind": "Model", "spec": {"usage": usage}})
    )
    assert free(written(tmp_path, [*cluster(), *METRICS]), tmp_path / "model.json") == [(1500, 5), (1800, 4)]


@pytest.mark.slow
def test_the_advice_follows_the_pod_that_uses_most(tmp_path: Path) -> None:
    (row,) = gxsim.headroom(written(tmp_path, [*cluster(), *METRICS])).requests.rows()
    assert (row["usage_cpu_milli"], row["cpu_advice"]) == (200, "lower")
    assert (row["usage_memory_bytes"], row["memory_advice"]) == (5 * GI, "raise")
    assert not len(gxsim.headroom(written(tmp_path, cluster())).requests)


@pytest.mark.slow
@pytest.mark.parametrize("command", ["headroom", "lose a", "survive"])
def test_answers_name_the_time_of_the_measurement(tmp_path: Path, command: str) -> None:
    file = written(tmp_path, [*cluster(), *METRICS])
    output = CliRunner().invoke(app, [*command.split(), "-v", "-o", "wide", "-f", str(file)]).stdout
    assert "2026-03-09 21:00 UTC" in " ".join(output.split())


@pytest.mark.slow_variations
@pytest.mark.parametrize(("metrics", "killed"), [([], False), (METRICS, True)], ids=["requests", "measured"])
def test_pods_that_fit_by_requests_run_out_of_memory_after_a_loss(tmp_path: Path, metrics: list, killed: bool) -> None:
    answer = gxsim.lose(written(tmp_path, [*cluster(), *metrics]), "a", duration_s="1h")
    assert [row["node"] for row in answer.out_of_memory.rows()] == ["b"] * killed


@pytest.mark.slow
@pytest.mark.parametrize(("metrics", "killed"), [([], False), (METRICS, True)], ids=["requests", "measured"])
def test_a_drain_names_the_pods_that_run_out_of_memory_after_it(tmp_path: Path, metrics: list, killed: bool) -> None:
    file = written(tmp_path, [*cluster(), *metrics])
    assert ("out of memory" in gxsim.drain(file, "a").obstacles.columns["cause"]) == killed
    assert len(gxsim.whatif(file, remove_node="a").difference.drain_obstacles) == killed


@pytest.mark.slow
def test_an_anonymised_snapshot_has_the_same_usage(tmp_path: Path) -> None:
    objects = anonymise_snapshot([*cluster(), *METRICS], SnapshotHeader()).objects
    assert "shop" not in json.dumps(objects)
    assert free(written(tmp_path, objects)) == [(3300, 2), (3700, 3)]


@pytest.mark.parametrize("memory", ["much", "-1Gi", "1e300", None])
def test_a_measurement_that_cannot_be_read_is_left_out(tmp_path: Path, memory: str) -> None:
    case = gxsim.load(written(tmp_path, [*cluster(), of_node("a", "1", memory)]))
    assert [note.subject for note in case.notes if note.category == "left out"] == ["NodeMetrics a"]


@pytest.mark.slow
@pytest.mark.parametrize(("limit", "stuck"), [("2Gi", [True]), ("5Gi", [])])
def test_a_rollout_with_a_limit_below_the_measured_memory_gets_stuck(tmp_path: Path, limit: str, stuck: list) -> None:
    metrics = json.loads(json.dumps(METRICS[1]).replace('"name": "a"', '"name": "web"'))
    changed = deployment(replicas=2)
    changed["spec"]["template"]["spec"]["containers"][0]["resources"] = {"limits": {"memory": limit}}
    answer = gxsim.whatif(written(tmp_path, [*cluster(), metrics]), apply=[written(tmp_path, [changed], "new.json")])
    assert list(answer.tables["unready_rollouts"].columns["stuck"]) == stuck
