"""Which failure of a run an alert is due to."""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence

from gxsim.model.labels import Labels
from gxsim.monitoring.failures import Failure
from gxsim.monitoring.lateness import first_pending_s
from gxsim.monitoring.run import Run
from gxsim.monitoring.watch import Firing, Watch
from gxsim.state import kind_of, workload_of

# Labels that a pod's successor has with other values: of its target, of cAdvisor and of kube-state-metrics
OF_ONE_POD = frozenset({"instance", "uid", "id", "name", "node", "container_id", "pod_ip", "host_ip"})
POD_LABELS = ("pod", "exported_pod", "kubernetes_pod_name")
SAME_TIME_S = 120.0  # chosen: by so much the phases of scrapes and evaluations move an alert


class Fired:
    """The *firings* of another run than the one that is looked into, such as that without faults."""

    def __init__(self, run: Run, firings: Iterable[Firing]):
        self._firings = defaultdict[tuple[int, Labels], list[Firing]](list)
        for firing in firings:
            self._firings[firing.rule, _lasting_labels(run, firing.labels)].append(firing)

    def has(self, run: Run, firing: Firing, *, later_s: float = 0.0, is_exact: bool = False) -> bool:
        """Whether the alert of *firing* in *run* fires then here, too, or up to *later_s* after that.

        Unless it *is_exact*, that of another pod of its workload counts.
        """
        own = self._firings.get((firing.rule, _lasting_labels(run, firing.labels)), ())
        same = (one for one in own if not is_exact or one.labels == firing.labels)
        return any(one.firing_s - later_s <= firing.firing_s < one.ended_s for one in same)


def by_cause(
    watch: Watch, firings: Iterable[Firing], failures: Sequence[Failure], before: Callable[[float], Fired | None]
) -> list[list[Firing]]:
    """The *firings* of *watch* that are due to each of its *failures*.

    *before* gives what fires with only the faults that begin before a time, None where that is not known. An alert is
    not due to a failure without which it fires as well.
    """
    caused: list[list[Firing]] = [[] for _ in failures]
    for firing in firings:
        rule = watch.rules[firing.rule]
        pending_s = first_pending_s(watch.replicas_of(rule), rule, firing)
        begun = _begun(failures, max(pending_s, 0.0)) or _begun(failures, firing.firing_s)
        if not begun:
            continue
        cause = _likeliest(firing, failures[:begun])
        while cause and (without := before(failures[cause].from_s)):
            if not without.has(watch.run, firing, later_s=SAME_TIME_S, is_exact=_names(firing, failures[cause])):
                break
            cause = _likeliest(firing, failures[:cause])
        caused[cause].append(firing)
    return caused


def _begun(failures: Sequence[Failure], time_s: float) -> int:
    return bisect_right(failures, time_s, key=lambda failure: failure.from_s)


def _likeliest(firing: Firing, failures: Sequence[Failure]) -> int:
    """The position of the last of the *failures* that lasts and that the labels of *firing* name, else of the last."""
    lasting = (at for at in reversed(range(len(failures))) if failures[at].to_s > failures[-1].from_s)
    return next((at for at in lasting if _names(firing, failures[at])), len(failures) - 1)


def _names(firing: Firing, failure: Failure) -> bool:
    values = (value for name, value in firing.labels if name not in ("alertname", "namespace", "severity"))
    return not failure.subjects.isdisjoint(values)


def _lasting_labels(run: Run, labels: Labels) -> Labels:
    """*labels* with the workload in place of a pod, and without what only that pod has."""
    workloads = run.once(_workloads_by_pod)
    if not any(name in POD_LABELS and value in workloads for name, value in labels):
        return labels
    kept = ((name, value) for name, value in labels if name not in OF_ONE_POD)
    return tuple((name, workloads.get(value, value) if name in POD_LABELS else value) for name, value in kept)


def _workloads_by_pod(run: Run) -> dict[str, str]:
    """The workloads of the pods whose successors have other names."""
    state = run.state
    pods = (pod for pod in range(len(state.pod_names)) if kind_of(state, pod) != "StatefulSet")
    return {name: name for name in state.pod_names} | {state.pod_names[pod]: workload_of(state, pod) for pod in pods}
