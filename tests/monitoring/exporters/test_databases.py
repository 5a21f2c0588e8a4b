"""Cache and query metrics match the values that follow from the Model."""

import pytest
import yaml

from gxsim.analysis.questions.scenario.monitored import simulate_for_monitoring
from gxsim.loader.case import load_case
from gxsim.monitoring.exporters.databases import DATABASE_EXPORTERS
from gxsim.monitoring.exporters.requests import QUERY_METRICS
from tests.support.cases.monitoring import endpoint_of
from tests.support.small_runs import app, node, write

EXPORTER = "oliver006/redis_exporter"
MODEL = {
    "edges": [{"name": "edge", "nodes": ["a"]}],
    "populations": [{"name": "users", "latitude": 0, "longitude": 0, "edge": "a", "rate": 20}],
    "paths": [
        {
            "name": "read",
            "steps": ["edge", "default/web", "default/redis", "default/postgres"],
            "callers": {"default/postgres": "default/web"},
            "share": 1,
        }
    ],
    "stations": [
        {"step": "edge", "serviceTime": "1ms"},
        {"step": "default/web", "serviceTime": "1ms", "servers": 8},
        {"step": "default/redis", "serviceTime": "1ms", "hitRatio": 0.75, "pool": 5, "maxConnections": 100},
        {"step": "default/postgres", "serviceTime": "20ms", "scv": 0, "servers": 16, "pool": 5},
    ],
    "growth": [{"name": "keys", "namespace": "default", "workload": "redis", "perDay": [0, 0], "level": ["1M", "3M"]}],
}


def with_container(objects, **container):
    objects[0]["spec"]["template"]["spec"]["containers"][0] |= container
    return objects


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    size = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "storageClassName": "disk"}
    address = [{"name": "REDIS_ADDR", "value": "redis://redis:80"}]
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    objects = [
        node("a"),
        {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "disk"}, "provisioner": "ebs"},
        {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": size},
        *with_container(app("web", 2), name="web"),
        *with_container(app("redis", 1, volumes=volumes), image="redis"),
        *with_container(app("postgres", 1), image="postgres"),
        *with_container(app("exporter", 1), name="exporter", image=EXPORTER, env=address),
    ]
    fault = {"name": "loss", "kind": "PodChaos", "action": "pod-failure", "selector": {"workloads": ["redis"]}}
    model = {name: [one | {"source": "a test"} for one in entries] for name, entries in MODEL.items()}
    file = write(tmp_path_factory.mktemp("cache"), objects, [fault | {"at": "10m"}], "12m", **model)
    scenario = yaml.safe_load(file.read_text())
    scenario["spec"]["dataPlane"] = ["traffic"]
    file.write_text(yaml.safe_dump(scenario))
    return simulate_for_monitoring(load_case(file))


def of_redis(run, name):
    endpoint = endpoint_of(run, "exporter", image=EXPORTER)
    [exporter] = [one for one in DATABASE_EXPORTERS if one.serves(run, endpoint)]
    [series] = exporter.metrics[f"redis_{name}"](run, endpoint)
    return series.signal


def rate(signal):
    return float(signal.at(590.0) - signal.at(0.0)) / 590


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "expected"), [("commands_processed", 20), ("keyspace_hits", 15), ("keyspace_misses", 5)]
)
def test_redis_counts_its_calls_as_hits_and_misses(run, name, expected):
    assert rate(of_redis(run, f"{name}_total")) == pytest.approx(expected, rel=0.05)


@pytest.mark.slow
@pytest.mark.parametrize(("name", "expected"), [("connected_clients", 2 * 5), ("memory_used_bytes", 2e6)])
def test_redis_has_the_pools_of_its_callers_and_its_data_while_it_answers(run, name, expected):
    assert of_redis(run, name).at([300, 700]) == pytest.approx([expected, float("nan")], nan_ok=True)


@pytest.mark.slow
def test_a_caller_times_its_share_of_the_queries_that_miss_the_cache(run):
    endpoint = endpoint_of(run, "web")
    [count], [sum_s] = (metric(run, endpoint) for _, metric in sorted(QUERY_METRICS.metrics.items()))
    assert rate(count.signal) == pytest.approx(5 / 2, rel=0.1)
    assert rate(sum_s.signal) / rate(count.signal) == pytest.approx(0.02, abs=0.001)
