"""Faults: what fails, where and when. The fields follow Chaos Mesh."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto

from gxsim.model.base.fields import spec
from gxsim.model.k8s.selectors import LABEL_OPERATORS

DIRECTIONS = ("both", "to", "from")
MODES = ("one", "all", "fixed", "fixed-percent", "random-max-percent")


class FaultEffect(Enum):
    """The effect of a kind of fault, for code that reads a Timeline."""

    STOPS_NODES = auto()
    CUTS_OFF = auto()  # isolates nodes or pods
    SLOWS_DOWN = auto()  # links, disks, processors or clocks
    TAKES_SPACE = auto()  # consumes memory or disk
    FAILS_PODS = auto()
    DELETES_PODS = auto()
    DRAINS_NODES = auto()
    STOPS_COMPONENTS = auto()  # control plane components or kubelets
    STOPS_ETCD = auto()
    CHANGES_OBJECTS = auto()


@dataclass(frozen=True, slots=True, kw_only=True)
class Expression:
    """A requirement on labels, as in a Kubernetes label selector."""

    key: str = spec(doc="Label key")
    operator: str = spec(doc="Comparison operator", choices=LABEL_OPERATORS)
    values: tuple[str, ...] = spec((), doc="Values to compare the label with")


@dataclass(frozen=True, slots=True, kw_only=True)
class FaultSelector:
    """The nodes or pods that a fault targets. A target must match every field that is set."""

    namespaces: tuple[str, ...] = spec((), doc="Namespaces of the pods")
    label_selectors: Mapping[str, str] = spec(doc="Pod labels to match", factory=dict)
    expression_selectors: tuple[Expression, ...] = spec((), doc="Set-based requirements on pod labels")
    field_selectors: Mapping[str, str] = spec(
        doc="Pod fields to match: metadata.name, spec.nodeName or status.phase", factory=dict
    )
    nodes: tuple[str, ...] = spec(
        (),
        doc="Node names, ``pool/NAME``, ``zone/NAME`` or patterns, as of the fault's start. "
        "Selects the nodes, or the pods on them",
    )
    node_selectors: Mapping[str, str] = spec(doc="Node labels. Selects the nodes, or the pods on them", factory=dict)
    failure_domains: tuple[str, ...] = spec(
        (), doc="Failure domains from the Model. Selects their nodes, or the pods on them. Each domain fails as a whole"
    )
    pods: Mapping[str, tuple[str, ...]] = spec(doc="Pod names by namespace", factory=dict)
    workloads: tuple[str, ...] = spec((), doc="Workloads as [namespace/][kind/]name, such as sts/db")
    leader_of: str = spec(
        "",
        doc="Name of a consensus group. Selects the pod that is its Raft leader when the fault starts, or the "
        "leader's node. During an election, the fault waits up to a minute for a leader",
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class Fault:
    """A fault to inject, once or repeatedly.

    Set its timing with `at` and `duration`, add `schedule` to repeat it, use `mtbf` and `mttr` for random times, or
    list the occurrences in `trace`. Without a duration, the fault is permanent.
    """

    name: str = spec("", doc="Name of the fault. Also seeds its random times and targets")
    kind: str = spec(
        doc="Fault kind: NodeChaos, ZoneChaos, PodChaos, NetworkChaos, IOChaos, StressChaos, TimeChaos, "
        "ComponentChaos, Operation or Workflow"
    )
    action: str = spec(doc="Fault action, such as node-stop or pod-kill")
    mode: str = spec("all", doc="How many of the selected targets are affected", choices=MODES)
    value: str | int | float = spec("", doc="Number or percentage of targets, for modes that require one")
    selector: FaultSelector = spec(doc="Targets", factory=FaultSelector)
    target: FaultSelector | None = spec(
        None,
        doc="Other side of a network fault. Defaults to everything not selected, including users. If it matches "
        "only selected objects, the fault applies between them",
    )
    direction: str = spec(
        "both",
        doc="Direction of the affected packets relative to the target (Chaos Mesh defaults to `to`). In a one-way "
        "partition, consensus messages still flow the other way",
        choices=DIRECTIONS,
    )
    at_s: float = spec(
        0.0,
        doc="Start time, as an offset from the start of the run. If the scenario has a clock, also a time of day "
        "with am or pm",
        ge=0,
    )
    duration_s: float | None = spec(None, doc="Duration of the fault. By default it is permanent", ge=0)
    schedule_s: float | None = spec(None, doc="Interval at which the fault repeats", gt=0)
    mtbf_s: float | None = spec(
        None,
        doc="Mean time between failures (exponential). Applies per failure domain, per zone for ZoneChaos, to the "
        "whole fault for network and pod faults, and otherwise per target",
        gt=0,
    )
    mttr_s: float | None = spec(None, doc="Mean time to repair (exponential)", gt=0)
    trace: tuple[tuple[float, float], ...] = spec((), doc="Start time and duration of each occurrence, in seconds")
    trace_file: str = spec(
        "",
        doc="CSV file with the columns begin_s and duration_s, or other units such as begin_min. Other columns are "
        "ignored",
    )
    steps: tuple[Fault, ...] = spec((), doc="Steps of a Workflow, run in sequence (serial) or together (parallel)")
    parameters: Mapping[str, bool | str | int | float] = spec(
        doc="Additional [parameters of the action](#parameters-of-faults)", factory=dict
    )

    @property
    def starts_s(self) -> list[float]:
        """The times in its trace, or else the time at which it first begins."""
        return [begin_s for begin_s, _ in self.trace] or [self.at_s]

    @property
    def without_effect(self) -> Mapping[str, str]:
        """The fields that other settings make irrelevant, with the reason for each."""
        reasons = {"value": f"mode {self.mode} takes no value"} if self.mode in ("one", "all") else {}
        if self.mttr_s is not None:
            reasons["duration_s"] = "mttr determines the duration"
        if self.trace or self.trace_file:
            reasons |= dict.fromkeys(("at_s", "duration_s"), "trace determines the start and duration")
        return reasons


def has_random_faults(faults: Sequence[Fault]) -> bool:
    """Return True if the time or the target of any of *faults* is random."""
    return any(
        fault.mtbf_s or fault.mode != "all" or fault.selector.leader_of or has_random_faults(fault.steps)
        for fault in faults
    )
