"""Compute when startup, readiness and liveness probes pass or fail (pkg/kubelet/prober/worker.go).

A probe worker ticks once per period and skips ticks until the initial delay has passed. Startup and liveness workers
start with the pod, so their offset from a container start is random. Readiness is probed as soon as the kubelet sees
the container start, and once per period after that.
"""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from msgspec import Struct

from gxsim.model.k8s.control_plane import Kubelet
from gxsim.model.k8s.pod import Probe


@dataclass(frozen=True, slots=True, kw_only=True)
class ContainerRun:
    """One run of a container: when it started, when the kubelet saw that, and when the application began responding.

    ``share`` is the fraction of a period between the start and the first tick of a worker that started with the pod.
    """

    started_s: float
    seen_s: float
    answers_s: float
    share: float = 0.0


class ProbeFailure(Struct, frozen=True, kw_only=True):
    """When a probe reaches its failure threshold (inf if never), and its grace period (None for the pod's)."""

    time_s: float = math.inf
    grace_s: float | None = None


NO_FAILURE = ProbeFailure()


def startup_passed_s(startup: Sequence[Probe], run: ContainerRun) -> float:
    """Return when all *startup* probes have passed, or the container's start time if there are none."""
    return max((_tick_s(probe, run, _base_s(probe, run), run.answers_s) for probe in startup), default=run.started_s)


def readiness_passed_s(readiness: Sequence[Probe], startup: Sequence[Probe], run: ContainerRun) -> float:
    """Return when the probes make the container Ready. Without probes, that is its start, even if it cannot respond."""
    started_up_s = startup_passed_s(startup, run)
    first_s = started_up_s if startup else run.seen_s
    return max((_passes_s(probe, run, first_s, started_up_s) for probe in readiness), default=started_up_s)


def slow_start_failure(startup: Sequence[Probe], liveness: Sequence[Probe], run: ContainerRun) -> ProbeFailure:
    """Return the first failure of the startup probes, or else the liveness probes, while the application starts.

    A port without a listener refuses connections at once, so the probe's timeout adds nothing.
    """
    failures = []
    for probe in startup or liveness:
        failed_s = (
            _tick_s(probe, run, _base_s(probe, run), run.started_s) + (probe.failure_threshold - 1) * probe.period_s
        )
        if failed_s < run.answers_s:
            failures.append(ProbeFailure(time_s=failed_s, grace_s=probe.termination_grace_period_s))
    return _first(failures)


def liveness_failure(liveness: Sequence[Probe], run: ContainerRun, silent_s: float) -> ProbeFailure:
    """Return the first failure of the *liveness* probes for an application that hangs from *silent_s* on."""
    return _first(
        ProbeFailure(
            time_s=_fails_s(probe, run, _base_s(probe, run), silent_s), grace_s=probe.termination_grace_period_s
        )
        for probe in liveness
    )


def readiness_failed_s(
    readiness: Sequence[Probe], startup: Sequence[Probe], run: ContainerRun, silent_s: float
) -> float:
    """Return when the *readiness* probes fail for an application that hangs from *silent_s* on, or inf."""
    first_s = startup_passed_s(startup, run) if startup else run.seen_s
    return min(
        (_fails_s(probe, run, _readiness_base_s(probe, run, first_s), silent_s) for probe in readiness),
        default=math.inf,
    )


def crash_backoff_s(kubelet: Kubelet, exits: int) -> float:
    """Return the CrashLoopBackOff delay after *exits* consecutive exits. The first restart is immediate."""
    if exits <= 1:
        return 0.0
    return min(kubelet.crash_backoff_cap_s, kubelet.crash_backoff_s * 2.0 ** min(exits - 2, 60))


def _first(failures: Iterable[ProbeFailure]) -> ProbeFailure:
    return min(failures, key=lambda failure: failure.time_s, default=NO_FAILURE)


def _passes_s(probe: Probe, run: ContainerRun, first_s: float, started_up_s: float) -> float:
    """Return when a readiness *probe* reaches its success threshold.

    *first_s* is when probing begins in a new container, and *started_up_s* is when the startup probes have passed.
    """
    passes_s = _tick_s(probe, run, _readiness_base_s(probe, run, first_s), max(run.answers_s, started_up_s))
    return passes_s + (probe.success_threshold - 1) * probe.period_s


def _fails_s(probe: Probe, run: ContainerRun, base_s: float, silent_s: float) -> float:
    """Return when *probe* reaches its failure threshold if it times out from *silent_s* on.

    *base_s* is the first tick of the probe's timer.
    """
    first_s = _tick_s(probe, run, base_s, silent_s)
    return first_s + (probe.failure_threshold - 1) * probe.period_s + probe.timeout_s


def _base_s(probe: Probe, run: ContainerRun) -> float:
    """Return the time of the first tick of the probe's timer, a random fraction of a period after the start."""
    return run.started_s + run.share * probe.period_s


def _readiness_base_s(probe: Probe, run: ContainerRun, first_s: float) -> float:
    """Return the first tick of a readiness probe's timer: *first_s*, or a random offset if started before t = 0."""
    return first_s if run.started_s >= 0 else _base_s(probe, run)


def _tick_s(probe: Probe, run: ContainerRun, base_s: float, time_s: float) -> float:
    """Return the first run of *probe* at or after *time_s* and its initial delay, for ticks starting at *base_s*."""
    time_s = max(time_s, run.started_s + probe.initial_delay_s, base_s)
    if not math.isfinite(time_s):
        return time_s
    return base_s + math.ceil((time_s - base_s) / probe.period_s - 1e-9) * probe.period_s
