"""Exporter sidecars, which keep running while the application container crashes, hangs or starts.

A scrape of such a pod therefore gives ``up`` = 1 while, for example, ``redis_up`` is 0.
"""

from collections.abc import Iterable, Iterator
from functools import lru_cache

import numpy as np

from gxsim.kube.state import pod_workload_key
from gxsim.kube.state.columns import PHASE_RUNNING
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.base.table import SOONEST_S
from gxsim.model.k8s.pod import Container, PodTemplate
from gxsim.monitoring.base.exporter import NONE, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import NEVER, Signal, all_of, any_of, combine, interval_signal, since
from gxsim.util.units import listed

# Heuristic: a container with one of these words in its name or image is not an application.
HELPER_CONTAINER_WORDS = frozenset(("proxy", "agent", "sidecar", "envoy", "reload"))
WHOLE_POD_FAULT = "pod-failure"  # Chaos Mesh replaces the image of every container in the pod.


def has_sidecar(run: MonitoredRun, pod: int) -> bool:
    """Return True if the pod with row index *pod* runs an exporter next to an application."""
    return pod != NONE and bool(_sidecar_names(run.state.template_of(pod)))


def is_sidecar(run: MonitoredRun, endpoint: ScrapeEndpoint) -> bool:
    """Return True if *endpoint* is an exporter that runs next to an application."""
    return endpoint.pod != NONE and endpoint.container in _sidecar_names(run.state.template_of(endpoint.pod))


def sidecar_runs(run: MonitoredRun, pod: int, is_powered: Signal) -> Signal:
    """Return a signal that is 1 while the exporter sidecar of *pod* runs. *is_powered* is 1 while its node runs.

    The sidecar runs from each container start until the pod ends, all of its containers fail, or its node loses power.
    """
    is_intact = combine(np.logical_not, _has_whole_pod_fault(run, pod))
    may_run = all_of(
        run.column("pod_exists", pod), run.column_in("pod_phase", pod, PHASE_RUNNING), is_powered, is_intact
    )
    starts = any_of(run.column("pod_running", pod), combine(np.logical_not, since(SOONEST_S)))
    return may_run.frozen_unless(any_of(starts, combine(np.logical_not, may_run)))


def sidecar_notes(run: MonitoredRun, endpoints: Iterable[ScrapeEndpoint]) -> Iterator[Note]:
    """Yield a note that only the application container is assumed to fail, if any of *endpoints* is a sidecar."""
    if workloads := sorted(
        {pod_workload_key(run.state, endpoint.pod) for endpoint in endpoints if is_sidecar(run, endpoint)}
    ):
        reason = (
            "only the application container crashes, hangs or runs out of memory; the exporter sidecar answers "
            f"scrapes in time until the pod or its node fails, or a {WHOLE_POD_FAULT} stops all containers; "
            "kube-state-metrics and cAdvisor still report the same status for every container"
        )
        yield Note(category=ASSUMED, subject=f"exporter in the pods of {listed(workloads, 3)}", reason=reason)


@lru_cache(maxsize=2**15)
def _sidecar_names(template: PodTemplate) -> frozenset[str]:
    """Return the names of the exporter containers of *template*.

    The set is empty if it has no application container.
    """
    if all(
        container.is_observer or not HELPER_CONTAINER_WORDS.isdisjoint(_name_words(container))
        for container in template.containers
    ):
        return frozenset()
    return frozenset(
        container.name
        for container in (*template.containers, *template.init_containers)
        if "exporter" in _name_words(container)
    )


def _name_words(container: Container) -> list[str]:
    return f"{container.name}-{container.image_name}".replace("_", "-").split("-")


def _has_whole_pod_fault(run: MonitoredRun, pod: int) -> Signal:
    """Return a signal that is 1 while a ``pod-failure`` fault stops all containers of *pod*.

    The fault may target *pod* itself or a pod that it replaces.
    """
    state, is_stalled = run.state, combine(np.sign, run.column("pod_stalled", pod))
    if is_stalled.is_never:
        return NEVER
    spans_s = (
        (from_s, to_s)
        for target, from_s, to_s in run.cached(_whole_pod_faults_by_workload).get(pod_workload_key(state, pod), ())
        if target == state.pod_key(pod) or state.pod_created_s[pod] >= from_s
    )
    return all_of(is_stalled, interval_signal(spans_s))


def _whole_pod_faults_by_workload(run: MonitoredRun) -> dict[str, list[tuple[str, float, float]]]:
    """Return the target pod's key and the start and end in seconds of each ``pod-failure`` fault, by workload."""
    state, events = run.state, [event for event in run.timeline.fault_events if event.action == WHOLE_POD_FAULT]
    workloads = {state.pod_key(pod): pod_workload_key(state, pod) for pod in range(len(state.pod_names))}
    failures, ends_s = dict[str, list[tuple[str, float, float]]](), dict[tuple[str, str], float]()
    for event in reversed(events):
        for target in event.targets:
            if event.begins:
                to_s = ends_s.get((event.fault, target), np.inf)
                failures.setdefault(workloads.get(target, ""), []).append((target, event.time_s, to_s))
            else:
                ends_s[event.fault, target] = event.time_s
    return failures
