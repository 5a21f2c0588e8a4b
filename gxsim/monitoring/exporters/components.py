"""Signals and metrics that all Kubernetes components share: uptime, build info and API client requests."""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

import numpy as np

from gxsim.model.k8s.release import Release
from gxsim.model.prometheus.prometheus import API_SERVER, ETCD, KUBE_PROXY, KUBELET
from gxsim.model.spec.model import ConsensusGroup
from gxsim.monitoring.base.exporter import NONE, Endpoint, Exposed, Metric
from gxsim.monitoring.base.processes import nodes_of
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.signals import Signal, combined, constant, counter, steps, total, within
from gxsim.monitoring.exporters.hosts import host_runs, is_cut_off, kubelet_runs, node_of, rises_s, start_time
from gxsim.monitoring.promql.series import Floats

CALL_RATE = 1.0  # Assumed reads per second of each process. Writes have the same rate.
ASSUMED_BY_COMPONENTS = {
    "rest_client_requests_total": (
        f"each process sends {CALL_RATE:g} read and {CALL_RATE:g} write per second to the API server"
    ),
    "process_start_time_seconds": "processes started three days before the run",
}


class EtcdFailures(NamedTuple):
    """Signals that are 1 while API requests *time_out* on etcd, and while etcd *rejects_writes* over its quota."""

    time_out: Signal
    refuses_writes: Signal


def etcd_group(run: Run) -> ConsensusGroup | None:
    """Return the consensus group of the control plane, or None if its members do not run on nodes."""
    return next((group for group in run.case.model.consensus_groups if group.control_plane), None)


def is_open(run: Run, action: str, component: str) -> Signal:
    """Return a signal that is 1 while a ComponentChaos fault with *action* is active on *component*."""
    events = [event for event in run.timeline.fault_events if event.action == action and component in event.targets]
    return steps([event.time_s for event in events], np.cumsum([2 * event.begins - 1 for event in events]) > 0)


def process_runs(run: Run, process: str, node: int) -> Signal:
    """Return a signal that is 1 while *process* runs on *node*.

    In K3s, all components exit together with the kubelet and the etcd member.
    """
    is_single_process = run.case.model.control_plane.single_process
    if node >= 0 and (is_single_process or process == KUBELET):
        conditions = [run.once(kubelet_runs, node)]
    else:
        conditions = [run.once(host_runs, node)]
    if node >= 0 and process == ETCD:
        conditions.append(run.level("server", run.state.nodes[node].name, before=1.0))
    if process not in (KUBELET, KUBE_PROXY):
        conditions.append(run.once(is_open, "component-stop", process).scaled(-1.0, 1.0))
    return combined(lambda *runs: np.min(runs, axis=0), *conditions)


def runs(run: Run, endpoint: Endpoint) -> Signal:
    """Return a signal that is 1 while the process of *endpoint* runs."""
    return run.once(process_runs, endpoint.process, node_of(run, endpoint))


def restarts_s(run: Run, endpoint: Endpoint) -> Floats:
    """Return the times at which the process of *endpoint* started during the run."""
    process_starts_s = rises_s(runs(run, endpoint))
    return process_starts_s if endpoint.pod == NONE else np.union1d(process_starts_s, run.starts_s(endpoint.pod))


def has_api_server(run: Run) -> Signal:
    """Return a signal that is 1 while any API server runs, with or without etcd."""
    nodes = nodes_of(run, API_SERVER)
    outside = [NONE] if run.case.model.control_plane.servers_outside or not nodes else []
    return combined(np.sign, total(run.once(process_runs, API_SERVER, node) for node in (*nodes, *outside)))


def authorizes(run: Run, cached_s: float) -> Signal:
    """Return a signal that is 1 while a process can verify a scrape's token, by API review or from its cache.

    A review needs no etcd because it reads listers (pkg/controller/serviceaccount/tokengetter.go). The last review is
    assumed to happen just before the API servers stop, so the full *cached_s* applies.
    """
    return within((begin_s, end_s + cached_s) for begin_s, end_s in run.once(has_api_server).intervals())


def etcd_failures(run: Run, node: int) -> EtcdFailures:
    """Return when etcd makes the requests of the API server on *node* fail."""
    is_full = run.once(is_open, "etcd-nospace", ETCD)
    time_out = combined(
        lambda writes, full, cut_off: ((writes == 0) & (full == 0)) | (cut_off > 0),
        run.level("etcd_quorum", before=1.0),
        is_full,
        is_cut_off(run, node),
    )
    return EtcdFailures(time_out, is_full.during(time_out.scaled(-1.0, 1.0), 0.0))


def _calls(run: Run, node: int, is_api_server: bool) -> Mapping[tuple[str, str], Signal]:
    """Return the API request rates of a process on *node* by method and status code. An API server calls itself."""
    failures = run.once(etcd_failures, node if is_api_server else NONE)
    reaches = constant(1.0)
    if not is_api_server:
        reaches = run.once(has_api_server).during(is_cut_off(run, node).scaled(-1.0, 1.0), 0.0)
    reads = failures.time_out.scaled(-1.0, 1.0)
    shares = {
        ("GET", "200"): reads,
        ("GET", "504"): failures.time_out,
        ("PUT", "200"): combined(np.subtract, reads, failures.refuses_writes),
        ("PUT", "500"): failures.refuses_writes,
        ("PUT", "504"): failures.time_out,
    }
    calls = {key: share.during(reaches, 0.0).scaled(CALL_RATE) for key, share in shares.items()}
    return calls | {(method, "<error>"): reaches.scaled(-CALL_RATE, CALL_RATE) for method in ("GET", "PUT")}


def _client_requests(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
    """Yield ``rest_client_requests_total`` for each method and code that ever occurs."""
    node, is_api_server = node_of(run, endpoint), endpoint.process == API_SERVER
    calls = run.once(_calls, node if is_cut_off(run, node).values.any() else NONE, is_api_server)
    for (method, code), rate in calls.items():
        if rate.values.any():
            yield Exposed({"code": code, "method": method}, counter(rate, restarts_s(run, endpoint)))


def _build_info(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
    """Yield the version from the image tag, else from the kubelet of the same node, else of the first node."""
    node, nodes = node_of(run, endpoint), run.state.nodes
    tag = endpoint.image.partition("@")[0].rpartition("/")[2].partition(":")[2]
    for version in (tag, nodes[max(node, 0)].kubelet_version):
        try:
            minor = Release.parse(version).minor
        except ValueError:
            continue
        yield Exposed({"git_version": version, "major": "1", "minor": str(minor)}, constant(1.0))
        return


def _start_time(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
    yield Exposed({}, start_time(run, restarts_s(run, endpoint)))


PROCESS_METRICS: dict[str, Metric] = {"process_start_time_seconds": _start_time}
COMPONENT_METRICS: dict[str, Metric] = {
    **PROCESS_METRICS,
    "kubernetes_build_info": _build_info,
    "rest_client_requests_total": _client_requests,
}
