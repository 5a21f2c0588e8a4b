"""Find the reasons to leave a lower request to a person: it is deliberate, or the usage does not justify it."""

import math
from enum import StrEnum
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.capacity.requests.container_requests import DAY_S, MARGIN
from gxsim.analysis.inputs.gaps.vpa_gaps import find_active_vpas
from gxsim.kube.apiserver.pod_requests import containers, qos_class
from gxsim.kube.datastores.container_settings import SettingsReader
from gxsim.loader.case import Case
from gxsim.loader.snapshot.missing_nodes import FINISHED
from gxsim.loader.usage.pod_workloads import owning_workloads, workload_owners
from gxsim.model.catalogue.reservations import find_heap_bytes, is_placeholder
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.metrics import BUSY_WINDOW_S, WorkloadUsage
from gxsim.model.k8s.pod import VPA_UPDATES, Container
from gxsim.model.spec.model import find_usage
from gxsim.util.kernels.trend import Trend, fit_trend
from gxsim.util.nested_fields import text_at
from gxsim.util.units import human_bytes, human_duration

# All thresholds are assumed.
MIN_SAMPLES = 12  # Fewer do not show a daily cycle, however far apart they are.
GROWTH_HORIZON_DAYS = 90  # Growth counts if it uses up the margin of a new request within this time.
IDLE_MILLI, IDLE_BYTES = 5, 16 * 2**20  # A placeholder pod uses no more.


class HoldReason(StrEnum):
    """Why a request stays as it is."""

    PLACEHOLDER = "placeholder"
    VPA = "vpa"
    GUARANTEED = "guaranteed"
    FIXED_HEAP = "fixed heap"
    OOM_KILLED = "oom killed"
    GROWING_USAGE = "growing usage"
    SHORT_USAGE = "short usage"
    COSTS_SAVING = "costs saving"
    REJECTED = "rejected"


class Hold(NamedTuple):
    """A ``reason``, with the name of the VPA, the growing resource or the message of admission as its ``detail``.

    ``amount`` is the size of the heap in bytes, or the seconds that the usage covers.
    """

    reason: HoldReason
    detail: str = ""
    amount: float = 0.0

    def __str__(self) -> str:
        match self.reason:
            case HoldReason.PLACEHOLDER:
                return "its pods are placeholders that reserve capacity"
            case HoldReason.VPA:
                return f"VPA {self.detail} sets its requests" if self.detail else "a VPA sets its requests"
            case HoldReason.GUARANTEED:
                return "its pods would lose Guaranteed QoS"
            case HoldReason.FIXED_HEAP:
                return f"its JVM heap may grow to {human_bytes(round(self.amount))}"
            case HoldReason.OOM_KILLED:
                return "it was OOMKilled, so its real peak is unknown"
            case HoldReason.GROWING_USAGE:
                return f"its {self.detail} usage is growing"
            case HoldReason.SHORT_USAGE if self.amount:
                return f"its usage covers only {human_duration(round(self.amount / 60) * 60)}"
            case HoldReason.SHORT_USAGE:
                return "its usage has no history"
            case HoldReason.COSTS_SAVING:
                return "it uses more, but raising all such requests undoes the saving"
        return f"admission rejects the new pods: {self.detail}"


class RequestHolds:
    """Decides which requests in *case* only a person may lower."""

    def __init__(self, case: Case):
        cluster, self._configured = case.cluster, case.model.usage
        self._measured, self._settings = cluster.measured, SettingsReader(cluster.configurations)
        self._vpas, self._oom_killed = dict[str, str](), set[str]()
        for (_, namespace, name), vpa in find_active_vpas(case):
            self._vpas[f"{namespace}/{name}"] = text_at(vpa.value, "metadata", "name")
        parents = workload_owners(cluster)
        for pod in cluster.pods:
            if pod.oom_killed_unix_s is not None and pod.phase not in FINISHED:
                self._oom_killed.update(owning_workloads(pod, parents))
            if VPA_UPDATES in pod.template.annotations:
                self._vpas.setdefault(owning_workloads(pod, parents)[0], "")

    def find_workload_hold(self, workload: Workload) -> Hold | None:
        """Return why none of the requests of *workload* may be lowered, or None."""
        configured = find_usage(self._configured, workload.namespace, workload.name)
        usage = self._measured.table.get(workload.key)
        used = configured or self._measured.workloads.get(workload.key)
        if used and used.cpu_milli <= IDLE_MILLI and used.memory_bytes <= IDLE_BYTES and _may_be_placeholder(workload):
            return Hold(HoldReason.PLACEHOLDER)
        if workload.key in self._vpas:
            return Hold(HoldReason.VPA, self._vpas[workload.key])
        if qos_class(workload.template.manifest.get("spec", {})) == "Guaranteed":
            return Hold(HoldReason.GUARANTEED)
        if configured:
            return Hold(HoldReason.GROWING_USAGE, "memory") if configured.memory_per_day_bytes else None
        return _judge_history(usage) if usage else None

    def find_memory_hold(self, workload: Workload, container: Container, new_bytes: int) -> Hold | None:
        """Return why the memory request of *container* may not be lowered to *new_bytes*, or None."""
        if workload.key in self._oom_killed:  # Its real peak was never measured.
            return Hold(HoldReason.OOM_KILLED)
        spec = workload.template.manifest.get("spec", {})
        fields = next((fields for fields in containers(spec) if fields.get("name") == container.name), {})
        settings = self._settings.read(fields, spec, workload.namespace)
        options = " ".join([settings.command, *settings.variables.values(), *settings.files.values()])
        heap_bytes = find_heap_bytes(options, container.limits.get("memory") or math.inf)
        return Hold(HoldReason.FIXED_HEAP, amount=heap_bytes) if new_bytes < MARGIN * heap_bytes else None


def _may_be_placeholder(workload: Workload) -> bool:
    template = workload.template
    return template.priority < 0 or is_placeholder(template)


def _judge_history(usage: WorkloadUsage) -> Hold | None:
    """Return why the measured *usage* may not show the peaks to come, or None."""
    cpu, memory = usage.pod.cpu, usage.pod.memory
    if cpu is None or memory is None:
        return Hold(HoldReason.SHORT_USAGE)
    covered_s = min(_measure_coverage_s(cpu.times_s), _measure_coverage_s(memory.times_s))
    if covered_s < DAY_S - BUSY_WINDOW_S:
        return Hold(HoldReason.SHORT_USAGE, amount=covered_s)
    by_container = [part.memory for part in usage.containers.values() if part.memory]
    if any(_outgrows_margin(fit_trend(*series)) for series in by_container or [memory]):
        return Hold(HoldReason.GROWING_USAGE, "memory")
    if _outgrows_margin(fit_trend(cpu.times_s, cpu.total_milli, is_traffic=True)):
        return Hold(HoldReason.GROWING_USAGE, "CPU")
    return None


def _measure_coverage_s(times_s: NDArray[np.float64]) -> float:
    """Return the time that samples at *times_s* stand for. Each counts for one usual step, or two before a hole."""
    steps_s = np.diff(times_s)
    usual_s = min(float(np.median(steps_s)), DAY_S / MIN_SAMPLES)
    return float(np.minimum(steps_s, 2 * usual_s).sum()) + usual_s


def _outgrows_margin(trend: Trend | None) -> bool:
    return trend is not None and trend.per_day[1] * GROWTH_HORIZON_DAYS > (MARGIN - 1) * trend.level
