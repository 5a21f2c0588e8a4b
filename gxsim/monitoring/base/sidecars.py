"""Exporters that run in the pod of an application, and go on while its container crashes, hangs or starts up."""

from collections.abc import Iterable, Iterator
from functools import lru_cache

import numpy as np

from gxsim.kube.state import workload_of
from gxsim.kube.state.columns import PHASE_RUNNING
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.base.table import SOONEST_S
from gxsim.model.k8s.pod import Container, PodTemplate
from gxsim.monitoring.base.addresses import template_of
from gxsim.monitoring.base.exporter import NONE, Endpoint
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.signals import NEVER, Signal, all_of, any_of, combined, since, within
from gxsim.util.units import listed

# Chosen: words in the names or images of containers that serve another, so that an exporter is not their sidecar.
HELPERS = frozenset(("proxy", "agent", "sidecar", "envoy", "reload"))
OF_ALL_CONTAINERS = "pod-failure"  # Chaos Mesh gives each container of the pod another image


def has_sidecar(run: Run, pod: int) -> bool:
    """Whether the pod in row *pod* has an exporter beside an application."""
    return pod != NONE and bool(_sidecars(template_of(run, pod)))


def is_sidecar(run: Run, endpoint: Endpoint) -> bool:
    """Whether *endpoint* is an exporter beside an application."""
    return endpoint.pod != NONE and endpoint.container in _sidecars(template_of(run, endpoint.pod))


def sidecar_runs(run: Run, pod: int, is_powered: Signal) -> Signal:
    """1 from each start of the containers of *pod* until the pod ends or fails as a whole, or its node stops."""
    is_whole = combined(np.logical_not, _fails_as_a_whole(run, pod))
    may_run = all_of(
        run.column("pod_exists", pod), run.column_in("pod_phase", pod, PHASE_RUNNING), is_powered, is_whole
    )
    starts = any_of(run.column("pod_running", pod), combined(np.logical_not, since(SOONEST_S)))
    return may_run.held(any_of(starts, combined(np.logical_not, may_run)))


def notes_on_sidecars(run: Run, endpoints: Iterable[Endpoint]) -> Iterator[Note]:
    """Which container is taken to fail in the pods of those *endpoints* that are sidecars."""
    if workloads := sorted({workload_of(run.state, one.pod) for one in endpoints if is_sidecar(run, one)}):
        reason = (
            "only the application container crashes, hangs or runs out of memory; the exporter sidecar answers "
            f"scrapes in time until the pod or its node fails, or a {OF_ALL_CONTAINERS} takes all containers; "
            "kube-state-metrics and cAdvisor still show them all alike"
        )
        yield Note(category=ASSUMED, subject=f"exporter in the pods of {listed(workloads, 3)}", reason=reason)


@lru_cache(maxsize=2**15)
def _sidecars(template: PodTemplate) -> frozenset[str]:
    """The names of the exporters of *template*, if it has an application too."""
    if all(one.is_observer or not HELPERS.isdisjoint(_words(one)) for one in template.containers):
        return frozenset()
    return frozenset(one.name for one in (*template.containers, *template.init_containers) if "exporter" in _words(one))


def _words(container: Container) -> list[str]:
    return f"{container.name}-{container.image_name}".replace("_", "-").split("-")


def _fails_as_a_whole(run: Run, pod: int) -> Signal:
    """1 while *pod* is stalled by a fault of all containers: as its target, or as the successor of one."""
    state, is_stalled = run.state, combined(np.sign, run.column("pod_stalled", pod))
    if is_stalled.is_never:
        return NEVER
    spans_s = (
        (from_s, to_s)
        for target, from_s, to_s in run.once(_whole_failures).get(workload_of(state, pod), ())
        if target == state.pod_key(pod) or state.pod_created_s[pod] >= from_s
    )
    return all_of(is_stalled, within(spans_s))


def _whole_failures(run: Run) -> dict[str, list[tuple[str, float, float]]]:
    """The key of each pod that such a fault strikes, from when and to when, by its workload."""
    state, events = run.state, [one for one in run.timeline.fault_events if one.action == OF_ALL_CONTAINERS]
    workloads = {state.pod_key(pod): workload_of(state, pod) for pod in range(len(state.pod_names))}
    failures, ends_s = dict[str, list[tuple[str, float, float]]](), dict[tuple[str, str], float]()
    for event in reversed(events):
        for target in event.targets:
            if event.begins:
                to_s = ends_s.get((event.fault, target), np.inf)
                failures.setdefault(workloads.get(target, ""), []).append((target, event.time_s, to_s))
            else:
                ends_s[event.fault, target] = event.time_s
    return failures
