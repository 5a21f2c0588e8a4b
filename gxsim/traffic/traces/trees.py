"""Merge the traces of a route into one call tree, in which each trace makes some of the calls."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

import numpy as np
from numpy.typing import NDArray

from gxsim.model.spec.call_tree import MAX_VISITS, Call, CallSamples
from gxsim.traffic.traces.visits import Visits

MAX_CALLS = MAX_VISITS // 2 - 1  # per tree; each call may get a connection pool, and the first a proxy
MAX_DEPTH = 50
DIGITS = 4  # significant digits of the means


@dataclass(slots=True, eq=False)
class _Node:
    """A call to ``step``, with its visit in each trace that makes it. The calls of one stage are parallel."""

    step: int
    is_awaited: bool = True
    depth: int = 0
    visits: dict[int, int] = field(default_factory=dict)
    stages: list[list[_Node]] = field(default_factory=list)


class CallIndex:
    """Finds the calls that a visit makes."""

    def __init__(self, visits: Visits):
        self.visits = visits
        self._order = np.lexsort((visits.offset_s, visits.stage, visits.caller))
        self._starts = np.searchsorted(visits.caller[self._order], np.arange(len(self._order) + 1))

    def list_stages(self, visit: int) -> list[list[int]]:
        """List the calls of *visit* in order, parallel ones together. Those that it does not await come first."""
        stage, stages = self.visits.stage, list[list[int]]()
        for call in self._order[self._starts[visit] : self._starts[visit + 1]].tolist():
            if stages and self.visits.is_awaited[call] and stage[call] == stage[stages[-1][0]]:
                stages[-1].append(call)
            else:
                stages.append([call])
        return stages


class MergedTree:
    """The calls of the traces that start with the visits *roots*, all at one Service.

    If it ``is_truncated``, the calls that did not fit count as time of their callers, and add no load.
    """

    def __init__(self, index: CallIndex, roots: NDArray):
        self._index, self._visits, self._trace_count = index, index.visits, len(roots)
        self._nodes = [_Node(int(index.visits.step[roots[0]]))]
        self._omitted_s = dict[int, float]()  # by calling visit
        for trace, root in enumerate(roots.tolist()):
            self._add(self._nodes[0], trace, root)

    @property
    def is_truncated(self) -> bool:
        return bool(self._omitted_s)

    @property
    def rows(self) -> list[int]:
        """All visits in the tree."""
        return [visit for node in self._nodes for visit in node.visits.values()]

    def build(self, cpu_weights_per_s: Mapping[int, float]) -> tuple[Call, list[CallSamples]]:
        """Return the tree of mean values, and the samples of its calls, depth first.

        *cpu_weights_per_s* converts the active time of a visit to each step into its CPU weight.
        """
        return self._build(self._nodes[0], self._trace_count, cpu_weights_per_s)

    def _add(self, node: _Node, trace: int, visit: int) -> None:
        """Record *visit* at *node*. Each of its stages joins the next one there that calls one of the same steps."""
        visits, position = self._visits, 0
        node.visits[trace] = visit
        for calls in self._index.list_stages(visit):
            steps, is_awaited = visits.step[calls].tolist(), bool(visits.is_awaited[calls[0]])
            match = next(_find_stages(node, position, steps, is_awaited=is_awaited), None)
            members = [] if match is None else node.stages[match]
            unused, pairs = list(members), []
            for call, step in zip(calls, steps, strict=True):
                if member := next((member for member in unused if member.step == step), None):
                    unused.remove(member)
                elif len(self._nodes) < MAX_CALLS and node.depth < MAX_DEPTH:
                    member = _Node(step, is_awaited, node.depth + 1)
                    members.append(member)
                    self._nodes.append(member)
                else:
                    self._omitted_s.setdefault(visit, 0.0)
                    continue
                pairs.append((member, call))
            if match is not None:
                position = match + 1
            elif members:
                node.stages.insert(position, members)
                position += 1
            elif is_awaited:
                self._omitted_s[visit] += (visits.offset_s[calls] + visits.response_s[calls]).max()
            for member, call in pairs:
                self._add(member, trace, call)

    def _build(self, node: _Node, callers: int, weights: Mapping[int, float]) -> tuple[Call, list[CallSamples]]:
        visits, traces, rows = self._visits, np.array(list(node.visits)), np.array(list(node.visits.values()))
        delay_s, service_s, active_s = np.zeros((3, self._trace_count))
        delay_s[traces] = visits.offset_s[rows] + visits.transit_s[rows]
        service_s[traces] = visits.service_s[rows] + [self._omitted_s.get(row, 0.0) for row in rows.tolist()]
        active_s[traces] = visits.active_s[rows]
        response_s, calls, below = delay_s + service_s, [], list[CallSamples]()
        for stage in node.stages:
            members, samples = zip(*(self._build(member, len(rows), weights) for member in stage), strict=True)
            calls.append(members[0] if len(members) == 1 else Call(parallel=members))
            below += (sample for branch in samples for sample in branch)
            if stage[0].is_awaited:
                response_s += np.max([branch[0].response_s for branch in samples], axis=0)
        call = Call(
            step=visits.steps[node.step],
            service_time_s=round_mean(service_s[traces].mean()),
            cpu_weight=round_mean(active_s[traces].mean() * weights[node.step]),
            delay_s=round_mean(round(delay_s[traces].mean(), 6)),
            calls=tuple(calls),
            probability=round_mean(len(rows) / callers),
            awaited=node.is_awaited,
        )
        recorded = CallSamples(
            is_made=service_s > 0, delay_s=delay_s, service_s=service_s, active_s=active_s, response_s=response_s
        )
        return call, [recorded, *below]


def _find_stages(node: _Node, first: int, steps: list[int], *, is_awaited: bool) -> Iterator[int]:
    """Yield the positions, from *first* on, of the stages of *node* that call one of *steps*."""
    for position in range(first, len(node.stages)):
        if any(member.step in steps and member.is_awaited == is_awaited for member in node.stages[position]):
            yield position


def round_mean(value: float) -> float:
    """Round *value* so that a written Model is readable."""
    return float(f"{value:.{DIGITS}g}")
