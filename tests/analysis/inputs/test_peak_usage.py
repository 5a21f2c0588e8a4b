"""Failures are judged at the recorded peak of each node's memory, and pods keep their own usage on manifests."""

import numpy as np
import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.fit.utilisation.meter import LoadMeter, find_ready_pods
from gxsim.analysis.inputs.replay_case import prepare_replay
from gxsim.analysis.questions.scenario.replay import replay
from gxsim.analysis.questions.scenario.simulate import LazyRun
from gxsim.model.k8s.metrics import MemoryHistory, MetricSeries
from gxsim.simulation.results.events import memory_events
from tests.support.builders import container, hpa, node, running, snapshot, workload, write_list, write_text
from tests.support.cases.load import END_S, TOLERATIONS, memory_metric

NODES = [node(name, cpu="4", memory="8Gi") for name in "ab"]


def load(folder, objects, **pods):
    """Load *objects* with a day of usage in which each pod has millicores and MiB as a function of the hour."""
    lines = ["time,pod,cpu_milli,memory_mib"]
    for hour in range(24):
        for pod, used in pods.items():
            milli, mib = used(hour)
            lines.append(f"{END_S + 3600 * hour},shop/{pod.replace('_', '-')},{milli},{mib}")
    return gxsim.load(
        [write_list(folder / "cluster.json", objects), write_text(folder / "usage.csv", "\n".join(lines))]
    )


def app(name, on, kind="Deployment"):
    containers = [container(cpu="100m", memory="256Mi")]
    return running(workload(kind, f"shop/{name}", containers=containers, pod_spec={"tolerations": TOLERATIONS}), on)


def peaks_at(peak_hour):
    return lambda hour: (50, 5000 if hour == peak_hour else 500)


def lacks_memory(result):
    return any(impact.effect is Effect.OUT_OF_MEMORY for impact in result.impacts)


@pytest.mark.slow_variations
@pytest.mark.parametrize(("other_hour", "expected"), [(2, True), (14, False)])
def test_a_failure_runs_out_of_memory_only_if_peaks_coincide(tmp_path, other_hour, expected):
    objects = snapshot(*NODES, *app("api", "a"), *app("batch", "b"))
    case = load(tmp_path, objects, api_5d9c_0=peaks_at(2), batch_5d9c_0=peaks_at(other_hour))
    assert lacks_memory(gxsim.lose(case, "a", advise=False)) == expected


@pytest.mark.slow
def test_the_replacement_of_a_large_pod_is_as_large(tmp_path):
    objects = snapshot(*NODES, *app("api", "abb"), *app("batch", "b"))
    small, large = (lambda hour: (50, 100)), (lambda hour: (50, 5000))
    case = load(tmp_path, objects, api_5d9c_0=large, api_5d9c_1=small, api_5d9c_2=small, batch_5d9c_0=large)
    assert lacks_memory(gxsim.lose(case, "a", advise=False))


@pytest.mark.slow
def test_a_failure_counts_although_the_peak_exhausts_memory_already(tmp_path):
    pods = {f"api_5d9c_{index}": peaks_at(2) for index in range(4)}
    case = load(tmp_path, snapshot(*NODES, *app("api", "aabb")), **pods)
    assert lacks_memory(gxsim.lose(case, "a", advise=False))


@pytest.mark.slow
def test_no_node_is_given_up_while_the_peak_exhausts_memory(tmp_path):
    objects = snapshot(*NODES, node("c"), node("d"), *app("api", "aa"))
    case = load(tmp_path, objects, api_5d9c_0=peaks_at(2), api_5d9c_1=peaks_at(2))
    result = gxsim.size(case)
    assert result.overuse.resource == "memory"
    assert not result.rows_of("remove")


@pytest.mark.slow
def test_requests_are_raised_to_a_peak_that_leaves_no_spare_node(tmp_path):
    case = load(tmp_path, snapshot(*NODES, *app("api", "aa")), api_5d9c_0=peaks_at(2), api_5d9c_1=peaks_at(2))
    result = gxsim.size(case, usage=True)
    assert (list(result.requests.columns["new_memory_bytes"]), result.lacks_n_minus_1) == ([6256 * 2**20], True)


@pytest.mark.slow
@pytest.mark.parametrize(("other_hour", "hours"), [(2, {2}), (14, set())])
def test_memory_follows_its_series_in_a_replay(tmp_path, other_hour, hours):
    objects = snapshot(NODES[0], *app("api", "a"), *app("batch", "a"))
    case = load(tmp_path, objects, api_5d9c_0=peaks_at(2), batch_5d9c_0=peaks_at(other_hour))
    kills = memory_events(LazyRun(prepare_replay(case)).run.timeline, 0.0)
    assert {event.time_s // 3600 for events in kills.values() for event in events} == hours
    result = replay(case)
    assert (lacks_memory(result), result.verdict is Verdict.OK) == (bool(hours), not hours)


@pytest.mark.slow
@pytest.mark.parametrize(("peak_hour", "unfollowed"), [(2, ("shop/api",)), (None, ())])
def test_a_replay_is_unknown_if_an_hpa_would_react_to_a_memory_peak(tmp_path, peak_hour, unfollowed):
    cpu = {"type": "Resource", "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 80}}}
    scaler = hpa("shop/api", 1, metrics=[cpu, memory_metric(averageValue="1Gi")])
    case = load(tmp_path, snapshot(*NODES, *app("api", "a"), scaler), api_5d9c_0=peaks_at(peak_hour))
    assert replay(case).unfollowed_hpas == unfollowed


@pytest.mark.parametrize(
    ("kind", "names"),
    [("StatefulSet", ["db_0", "db_1", "db_2"]), ("Deployment", [f"db_5d9c7f_bcdf{index}" for index in range(3)])],
)
def test_a_busy_pod_keeps_its_own_cpu_on_manifests(tmp_path, kind, names):
    usage = dict.fromkeys(names, lambda hour: (50, 100)) | {names[1]: lambda hour: (2600 if hour == 9 else 1000, 100)}
    case = load(tmp_path, [*NODES, workload(kind, "shop/db", 3, cpu="100m")], **usage)
    state = SimulationStart(case).state
    supply = LoadMeter(case.model, state).measure(find_ready_pods(state)).cpu
    assert supply.demand_milli.tolist() == [pytest.approx(2600)]


def test_pods_that_are_busy_in_turn_count_at_their_own_peaks(tmp_path):
    usage = {
        "db_0": lambda hour: (2000 if hour < 12 else 50, 100),
        "db_1": lambda hour: (50 if hour < 12 else 2000, 100),
    }
    case = load(tmp_path, [*NODES, workload("StatefulSet", "shop/db", 2, cpu="100m")], **usage)
    state = SimulationStart(case).state
    supply = LoadMeter(case.model, state).measure(find_ready_pods(state)).cpu
    assert supply.demand_milli.tolist() == [pytest.approx(2000)]


def series(first_s, *values):
    return MetricSeries(first_s + 10.0 * np.arange(len(values)), np.array(values, float))


def test_a_pod_counts_as_the_largest_replica_where_it_has_no_samples():
    pods = {"old": series(0, 9, 1), "new": series(20, 2, 3), "other": series(0, 4, 4, 4, 4)}
    history = MemoryHistory(times_s=10.0 * np.arange(4), series=pods, untimed_bytes={})
    assert history.find_bytes(["new"]).tolist() == [[9, 4, 2, 3]]
    assert history.find_bytes(["new", "other"]).sum(axis=0).tolist() == [13, 5, 6, 7]
    assert history.find_bytes(["x", "y", "z"]).sum(axis=0).tolist() == [17, 6, 8, 10]


def test_resampling_loses_no_peak():
    covered, peaks = series(5, 1, 7, 1, 1).resample_peaks(np.array([0.0, 20.0, 40.0, 60.0]))
    assert (covered, peaks.tolist()) == (slice(0, 3), [7, 7, 1])
