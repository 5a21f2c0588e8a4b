"""Time one part of gxsim without Python's start-up, or generate benchmark inputs. ``table.py`` runs these.

python -m benchmarks.parts NAME [ARGUMENT …]

Timed parts print JSON with ``cpu_s``. Some add ``count``, the pods or requests handled in that time, and
``peer_per_s``, the rate of SimPy on the same task.
"""

import gc
import json
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from unittest import mock

import numpy as np
from numpy.typing import NDArray

LOAD, REQUESTS, SIMPY_VISITS, ROUNDS = 0.8, 800_000, 20_000, 3
Metrics = dict[str, float]


def _cpu_s(work: Callable[[], object], rounds: int = ROUNDS) -> float:
    """Call *work* *rounds* times and return the CPU seconds of the fastest call."""
    times_s = []
    for _ in range(rounds):
        began_s = time.process_time()
        work()
        times_s.append(time.process_time() - began_s)
    return min(times_s)


def inputs(folder: str, nodes: str) -> Metrics:
    """Write the realistic cluster with *nodes* nodes to *folder*: its manifests, its snapshot, and only its pods."""
    from benchmarks.realistic import write_cluster
    from benchmarks.snapshots import write_snapshot

    write_cluster(Path(folder), int(nodes))
    write_snapshot(Path(folder, "cluster.yaml"), Path(folder, "snapshot.json"))
    write_snapshot(Path(folder, "cluster.yaml"), Path(folder, "pods.json"), "Pod")
    return {}


def production(folder: str, nodes: str) -> Metrics:
    """Write the snapshot and the usage of the production-shaped cluster with *nodes* nodes to *folder*."""
    from benchmarks.production import write_cluster

    write_cluster(Path(folder), int(nodes))
    return {}


def pooled(folder: str, nodes: str) -> Metrics:
    """Write the production-shaped cluster with a node group for every ten nodes."""
    from benchmarks.production import write_cluster

    write_cluster(Path(folder), int(nodes), nodes_per_pool=10)
    return {}


def lived_in(folder: str, nodes: str) -> Metrics:
    """Write the production-shaped cluster with Karpenter, usage, small releases and a crash-looping pod."""
    from benchmarks.production import write_cluster

    write_cluster(Path(folder), int(nodes), is_lived_in=True)
    return {}


def rbac(folder: str) -> Metrics:
    """Write the lived-in cluster with the roles and bindings of many operators."""
    from benchmarks.rbac import write_cluster

    write_cluster(Path(folder))
    return {}


def replay(folder: str, nodes: str, days: str) -> Metrics:
    """Write the production-shaped cluster with *nodes* nodes and Karpenter to *folder*, with *days* of usage."""
    from benchmarks.production import write_cluster, write_usage_series

    write_cluster(Path(folder), int(nodes), has_karpenter=True)
    write_usage_series(Path(folder), float(days))
    return {}


def apps(file: str, nodes: str) -> Metrics:
    """Write the manifests of the realistic cluster with *nodes* nodes to *file*, without the Node objects."""
    from benchmarks.realistic import manifests_without_nodes

    Path(file).write_text(json.dumps(manifests_without_nodes(int(nodes))))
    return {}


def changes(folder: str, cluster: str = "") -> Metrics:
    """Write the pull requests for the cluster in *folder*, or for the bundled gx cluster if *cluster* is not empty."""
    from benchmarks.changes import write_changes, write_gx_changes

    write = write_gx_changes if cluster else write_changes
    write(Path(folder))
    return {}


def unit(file: str) -> Metrics:
    """Time ten ``json.load``s of *file*. For the 100-node snapshot, that is the unit of the benchmark table."""

    def decode() -> None:
        for _ in range(10):
            with Path(file).open("rb") as stream:
                json.load(stream)

    gc.disable()  # collections would make the unit depend on the Python version
    return {"cpu_s": _cpu_s(decode, 1)}


def load(file: str) -> Metrics:
    """Time reading the objects in *file* into a Cluster."""
    from gxsim.loader.apply.manifests import build_cluster
    from gxsim.loader.files.reader import read_documents
    from gxsim.util.gc_tuning import collector_paused

    with collector_paused():  # as when a Case is loaded
        return {"cpu_s": _cpu_s(lambda: build_cluster(read_documents([file])), 1)}


def load_and_start(file: str) -> Metrics:
    """Time reading *file* and building the initial state."""
    from gxsim.analysis.base.state.initial_state import build_initial_state
    from gxsim.analysis.inputs.case import resolve_case

    return {"cpu_s": _cpu_s(lambda: build_initial_state(resolve_case(file), None), 1)}


def placing(file: str) -> Metrics:
    """Time only the scheduling and binding of the pods for the manifests in *file*."""
    from gxsim.analysis.base.state.initial_state import build_initial_state
    from gxsim.analysis.inputs.case import resolve_case
    from gxsim.simulation.bootstrap.initial_state import InitialStateBuilder

    schedule, times_s = InitialStateBuilder._schedule, []

    def timed_schedule(start: InitialStateBuilder) -> None:
        times_s.append(_cpu_s(lambda: schedule(start), 1))

    with mock.patch.object(InitialStateBuilder, schedule.__name__, timed_schedule):
        state, _ = build_initial_state(resolve_case(file), None)
    assert (state.pod_node >= 0).all(), "some pods are Pending"
    return {"cpu_s": sum(times_s), "count": len(state.pod_names)}


def templates(nodes: str, pods: str, run: str, spread: str = "") -> Metrics:
    """Time scheduling *pods* pods of 35 templates on empty nodes, with *run* identical pods in a row.

    If *spread* is not empty, the pods have a topology spread constraint and preferred anti-affinity.
    """
    from benchmarks import clusters
    from gxsim.kube.scheduler import place
    from gxsim.kube.state import ClusterState

    state, shapes = ClusterState(clusters.cluster(int(nodes))), clusters.templates(constrained=bool(spread))
    for number in range(int(pods)):
        state.create(f"pod-{number}", shapes[number // int(run) % len(shapes)])
    cpu_s = _cpu_s(lambda: place(state), 1)
    assert (state.pod_node >= 0).all()
    return {"cpu_s": cpu_s, "count": int(pods)}


def _draws(requests: int, hops: int, servers: int) -> tuple[NDArray, NDArray]:
    """Draw the interarrival times and the (hops, requests) service times for M/M/c stations at ``LOAD``."""
    rng = np.random.default_rng(1)
    return rng.standard_exponential(requests) / (LOAD * servers), rng.standard_exponential((hops, requests))


def _simpy_per_s(hops: int, servers: int) -> float:
    """Measure the requests per CPU second of SimPy for *hops* M/M/c stations in series."""
    from tests.reference import stations

    gaps, services = _draws(SIMPY_VISITS // hops, hops, servers)
    return len(gaps) / _cpu_s(lambda: stations.tandem(gaps, services, servers))


def kernel(hops: str, servers: str) -> Metrics:
    """Time the compiled FIFO kernel and SimPy on *hops* stations in series. Drawing random numbers is not timed."""
    from gxsim.traffic.vectorized.compiled_queue import compiled_loop
    from gxsim.util.kernels.queueing import fifo_any_order, idle_servers
    from tests.reference import stations

    def departures(arrivals: NDArray, services: NDArray) -> NDArray:
        for service in services:
            arrivals, _ = fifo_any_order(arrivals, service, idle_servers(int(servers)), compiled_loop)
            arrivals += service
        return arrivals

    gaps, services = _draws(1000, int(hops), int(servers))
    latencies = departures(np.cumsum(gaps), services) - np.cumsum(gaps)
    assert np.array_equal(latencies, stations.tandem(gaps, services, int(servers)))
    gaps, services = _draws(REQUESTS, int(hops), int(servers))
    arrivals = np.cumsum(gaps)
    cpu_s = _cpu_s(lambda: departures(arrivals, services), 3 * ROUNDS)
    return {"cpu_s": cpu_s, "count": REQUESTS, "peer_per_s": _simpy_per_s(int(hops), int(servers))}


def path(servers: str, engine: str) -> Metrics:
    """Time requests through five stations as in ``gxsim paths``, including draws, network, endpoints and histograms.

    *engine* is ``loop`` for the event loop, and anything else for the vectorized engine.
    """
    from benchmarks.test_requests import five_stations, traffic_runner

    with tempfile.TemporaryDirectory() as folder:
        simulate = traffic_runner(five_stations(Path(folder), int(servers), feeds_back=engine == "loop"))
    requests = int(simulate().tally.sent.sum())
    return {"cpu_s": _cpu_s(simulate), "count": requests, "peer_per_s": _simpy_per_s(5, int(servers))}


PARTS = (
    inputs,
    production,
    pooled,
    lived_in,
    rbac,
    replay,
    apps,
    changes,
    unit,
    load,
    load_and_start,
    placing,
    templates,
    kernel,
    path,
)

if __name__ == "__main__":
    gc.set_threshold(100_000, 20, 20)  # as the command line does
    print(json.dumps({part.__name__: part for part in PARTS}[sys.argv[1]](*sys.argv[2:])))
