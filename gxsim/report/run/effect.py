"""One row of the report of a run: an object, what happens to it, and why."""

from collections import Counter
from dataclasses import dataclass
from enum import Enum, auto

from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.scenario.result import Result
from gxsim.model.base.table import SOONEST_S
from gxsim.model.k8s.names import name_in

NAMES = "{names}"  # stands for the affected objects in a clause


class Topic(Enum):
    """What an effect is about. Effects with the same verdict are listed in this order."""

    FAULT = auto()
    DATA = auto()
    REQUESTS = auto()
    CONTROL_PLANE = auto()
    QUORUM = auto()
    CHANNEL = auto()
    SERVICE = auto()
    WORKLOAD = auto()
    OPERATION = auto()
    PODS = auto()
    NETWORK = auto()
    JOB = auto()
    ENDPOINTS = auto()
    OTHER_RUNS = auto()


@dataclass(frozen=True, slots=True)
class Effect:
    """What a run does to one object.

    Attributes
    ----------
    name, kind
        The object as result tables name it, and its kind if it is a path, a channel or a consensus group.
    impact, cause
        The cells of its row, such as ``down ~6m`` and ``worker-2 is down``.
    clause
        States the effect in the headline, if it is the worst one. Outages have none, because they are counted.
    downtime_s, start_s
        Set for outages only. A permanent outage counts until the end of the run.
    needs
        The dependency whose outage causes this one, if any.
    is_baseline
        The object is in this state before any fault, so that the effect does not count towards the verdict.
    """

    verdict: Verdict
    topic: Topic
    name: str
    impact: str
    cause: str = ""
    clause: str = ""
    kind: str = ""
    fix: str = ""
    downtime_s: float = 0.0
    start_s: float = 0.0
    needs: str = ""
    is_baseline: bool = False


class ShortNames:
    """Drops the namespace from the names that are unique in the cluster."""

    def __init__(self, result: Result):
        state = result.state
        keys = {item.key for item in (*state.cluster.services, *state.owners)} | set(state.storage.claims)
        self._counts = Counter(map(name_in, keys))

    def __call__(self, key: str) -> str:
        name = key.rpartition("/")[2]
        return name if self._counts[name] == 1 else key


def has_baseline(result: Result) -> bool:
    """Return True if the run has faults and shows the cluster before them, so that their effects can be told apart."""
    events = result.timeline.fault_events
    return bool(events) and all(event.time_s > SOONEST_S for event in events)
