"""The tree of calls that one request makes: as a Model writes it (``Call``), and as gxsim reads it (``PathCall``)."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.model.base.fields import spec

USER = -1  # the caller of a path's first step
NO_GROUP = -1
MAX_VISITS = 1000  # per request
MAX_VISIT_S = 86_400.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Call:
    """A call to a `step`, with the calls that this step makes in turn, or a group of `parallel` calls."""

    step: str = spec("", doc="Called step, as namespace/service or the name of an edge", names="Service or edge")
    service_time_s: float | None = spec(
        None, doc="Mean time of this visit, without its calls. Defaults to the station's", gt=0, le=MAX_VISIT_S
    )
    cpu_time_s: float | None = spec(
        None, doc="Mean CPU time of this visit. Defaults to the station's", gt=0, le=MAX_VISIT_S
    )
    cpu_weight: float = spec(1.0, doc="Factor on the station's CPU time per visit, for this visit", gt=0, le=1e9)
    delay_s: float = spec(
        0.0, doc="Time that the caller waits in addition to the visit, such as for transit", ge=0, le=MAX_VISIT_S
    )
    calls: tuple[Call, ...] = spec((), doc="Calls that the step makes, one after another. A cache hit skips them")
    repeats: int = spec(
        1, doc="Number of such calls: one after another, or all at once inside `parallel`", ge=1, le=MAX_VISITS
    )
    probability: float = spec(1.0, doc="Probability that the call, or each of its repeats, is made", gt=0, le=1)
    awaited: bool = spec(
        True, doc="Whether the caller waits for the response. If not, the call adds load but no latency or errors"
    )
    parallel: tuple[Call, ...] = spec((), doc="Calls that are made at the same time. Use it instead of `step`")
    wait_for: int = spec(0, doc="Number of `parallel` responses to wait for. 0 waits for all", ge=0)

    def __post_init__(self) -> None:
        if bool(self.step) == bool(self.parallel):
            raise ValueError("expected either step or parallel; give each its own entry under calls")
        if self.parallel:
            self._check_group()
        elif self.wait_for:
            raise ValueError("waitFor: requires parallel; remove it")

    @property
    def is_unconditional(self) -> bool:
        """True if the call is made exactly once, and awaited."""
        return self.repeats == 1 and self.probability == 1 and self.awaited

    def _check_group(self) -> None:
        has_times = self.service_time_s or self.cpu_time_s or self.delay_s or self.cpu_weight != 1
        if self.calls or has_times or not self.is_unconditional:
            raise ValueError("parallel: can only be combined with waitFor; move the other fields into its calls")
        for member in self.parallel:
            if member.parallel:
                raise ValueError("parallel: each entry needs a step; merge the two lists")
            if not member.awaited:
                raise ValueError(f"parallel: {member.step} is not awaited; move it before this group")
            if self.wait_for and member.probability < 1:
                raise ValueError(f"waitFor: cannot be combined with the probability of {member.step}; remove one")
        count = sum(member.repeats for member in self.parallel)
        if self.wait_for > count:
            raise ValueError(f"waitFor: {self.wait_for} exceeds the {count} calls; use at most {count}")


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class CallSamples:
    """One call in each of the traces of its path. Arrays are (traces,), and 0 where the call is not made.

    ``active_s`` is the part of ``service_s`` in which the pod may compute. ``response_s`` is how long the caller waits
    if nothing queues: the delay, the service time and the downstream calls.
    """

    is_made: NDArray[np.bool_]
    delay_s: NDArray[np.float64]
    service_s: NDArray[np.float64]
    active_s: NDArray[np.float64]
    response_s: NDArray[np.float64]


class PathCall(NamedTuple):
    """One node of a call tree. A tree is a sequence in which each call follows its caller and its earlier siblings.

    Attributes
    ----------
    caller
        The position of the call on whose behalf this one is made, or ``USER``.
    group, wait_for
        Siblings with the same group are called in parallel. The caller waits for so many of them, or for all if 0.
    bounds_hits
        A cache hit skips the rest of the nearest enclosing call that has this flag, which may be the cache's own.
    service_time_s, cpu_time_s
        The mean times of this visit, if they are not those of the station.
    samples
        What traces recorded. A request draws one trace for all its calls. The other fields then hold the means.
    """

    step: str
    caller: int
    group: int = NO_GROUP
    wait_for: int = 0
    repeats: int = 1
    probability: float = 1.0
    awaited: bool = True
    bounds_hits: bool = False
    service_time_s: float | None = None
    cpu_time_s: float | None = None
    cpu_weight: float = 1.0
    delay_s: float = 0.0
    samples: CallSamples | None = None

    @property
    def is_parallel(self) -> bool:
        return self.group != NO_GROUP


def flatten_tree(root: Call) -> tuple[PathCall, ...]:
    """List the calls from *root* on, depth first. Raise ValueError if a request can make too many."""
    calls, counts = list[PathCall](), list[int]()

    def add(call: Call, caller: int, group: int, wait_for: int) -> None:
        counts.append(call.repeats * (1 if caller == USER else counts[caller]))
        if sum(counts) > MAX_VISITS:
            raise ValueError(f"tree: a request makes more than {MAX_VISITS:,} calls; use fewer calls or repeats")
        position = len(calls)
        calls.append(
            PathCall(
                step=call.step,
                caller=caller,
                group=group,
                wait_for=wait_for,
                repeats=call.repeats,
                probability=call.probability,
                awaited=call.awaited,
                bounds_hits=True,
                service_time_s=call.service_time_s,
                cpu_time_s=call.cpu_time_s,
                cpu_weight=call.cpu_weight,
                delay_s=call.delay_s,
            )
        )
        for entry in call.calls:
            entry_group = len(calls) if entry.parallel else NO_GROUP
            for member in entry.parallel or (entry,):
                add(member, position, entry_group, entry.wait_for)

    add(root, USER, NO_GROUP, 0)
    return tuple(calls)


def list_stages(calls: Sequence[PathCall], caller: int) -> list[list[int]]:
    """List the positions of the calls that *caller* makes, in order. Parallel calls share one inner list."""
    stages: list[list[int]] = []
    for position, call in enumerate(calls):
        if call.caller != caller:
            continue
        if call.is_parallel and stages and calls[stages[-1][0]].group == call.group:
            stages[-1].append(position)
        else:
            stages.append([position])
    return stages


def call_stack(calls: Sequence[PathCall], position: int) -> list[int]:
    """List *position*, that of its caller, and so on up to the first call."""
    stack = []
    while position != USER:
        stack.append(position)
        position = calls[position].caller
    return stack


def is_awaited_by_user(calls: Sequence[PathCall], position: int) -> bool:
    """Return True if the call at *position* and all that lead to it are awaited."""
    return all(calls[enclosing].awaited for enclosing in call_stack(calls, position))


def count_calls(calls: Sequence[PathCall], hit_ratios: Sequence[float]) -> list[float]:
    """Return how often a request makes each of *calls*, on average without failures. Each has one of *hit_ratios*."""
    continues = [1 - ratio for ratio in hit_ratios]  # the probability that no hit within a call skips what follows it
    for position, call in reversed(list(enumerate(calls))):
        if call.bounds_hits:
            continues[position] = 1.0
        else:
            continues[call.caller] *= continues[position] ** call.repeats
    counts, calling = [], {USER: 1.0}
    for position, call in enumerate(calls):
        repeats = sum(continues[position] ** earlier for earlier in range(call.repeats))
        counts.append(calling[call.caller] * call.probability * repeats)
        calling[position] = counts[-1] * (1 - hit_ratios[position])
        calling[call.caller] *= continues[position] ** call.repeats
    return counts
