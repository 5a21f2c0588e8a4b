"""Replication and projection lag, for probes that fail only once their data is too old.

A dependency with ``olderThan`` is unmet only after that age is reached, and is met again as soon as its target is back.
The time to catch up is not modelled.
"""

import math
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from msgspec import Struct

from gxsim.kube.state.records import TOLERANCE_S
from gxsim.model.base.table import SOONEST_S
from gxsim.simulation.dependencies.graph import CHANNEL, PATH, Dependency, Vertex
from gxsim.simulation.dependencies.propagation import FAILS, PropagatedStates

EVERY_POD = -1  # stands for all pods, including future ones, when the target itself is down


class PipelineStages(NamedTuple):
    """Which stages of a ledger work: commands are *written*, the channel *commits*, and the projector *projects*."""

    written: bool
    commits: bool
    projects: bool


class ProjectionState(NamedTuple):
    """When a projection last saved an event (None while events flow), and whether commands or blocks are queued."""

    saved_s: float | None
    has_commands: bool = False
    has_blocks: bool = False

    def advance(self, stages: PipelineStages, now: float) -> ProjectionState:
        """Return the projection's state from *now* on, given which *stages* of the ledger work.

        If queued commands or blocks can reach the projector, it saves an event at *now*, even if an earlier stage is
        down.
        """
        has_commands = self.has_commands or stages.written
        has_blocks = self.has_blocks or (has_commands and stages.commits)
        is_saved = has_blocks and stages.projects
        if all(stages):
            saved_s = None
        else:
            saved_s = now if is_saved or self.saved_s is None else self.saved_s
        return ProjectionState(saved_s, has_commands and not stages.commits, has_blocks and not stages.projects)


def pipeline_stages(dependencies: Sequence[Dependency], states: PropagatedStates, time_s: float) -> PipelineStages:
    """Return whether commands are written, committed and projected at *time_s*.

    *dependencies* are the outgoing edges of one ledger's projection.
    """
    projection = dependencies[0].source
    targets = [(d.target.kind, states.overall(d.target).at(time_s) != FAILS) for d in dependencies]
    paths = [works for kind, works in targets if kind == PATH]
    return PipelineStages(
        written=bool(states.intrinsic(projection).at(time_s) != FAILS) and (any(paths) or not paths),
        commits=all(works for kind, works in targets if kind == CHANNEL),
        projects=all(works for kind, works in targets if kind not in (PATH, CHANNEL)),
    )


class Lag(NamedTuple):
    """A period in which *pod* (or ``EVERY_POD``) receives no updates from the target of a dependency."""

    dependency: Dependency
    pod: int
    since_s: float
    until_s: float = math.inf

    @property
    def limit_s(self) -> float:
        """The time at which the probe starts to fail if the lag continues."""
        return self.since_s + (self.dependency.older_than_s or 0.0)


class Lags(Struct):
    """State record of the ``ongoing`` and ``ended`` lags of a run.

    For each projection, ``projections`` holds its state before the latest update, the time of that update, and its
    state since.
    """

    ongoing: dict[tuple[Dependency, int], Lag] = {}
    ended: list[Lag] = []
    projections: dict[Vertex, tuple[ProjectionState, float, ProjectionState]] = {}

    def update_projection(self, vertex: Vertex, stages: PipelineStages, now: float, *, age_s: float) -> float | None:
        """Update the projection *vertex* and return when it last saved an event; None while events flow.

        *stages* says which stages of its ledger work from *now* on. If called several times at one instant, the last
        *stages* win. *age_s* is the age of its newest event at time 0.
        """
        first = ProjectionState(-age_s)
        before, instant_s, since = self.projections.get(vertex, (first, now, first))
        before = since if now > max(instant_s, SOONEST_S) else before  # a fault at 0 leaves no time for an event
        self.projections[vertex] = before, now, before.advance(stages, now)
        return self.projections[vertex][2].saved_s

    def record(self, dependency: Dependency, pod: int, since_s: float | None, now: float) -> None:
        """Record that *pod* has lagged behind the target of *dependency* since *since_s*. None ends the lag."""
        lag = self.ongoing.get((dependency, pod))
        if lag and lag.since_s != since_s:
            del self.ongoing[dependency, pod]
            if now > max(lag.since_s, SOONEST_S):
                self.ended.append(lag._replace(until_s=now))
        if since_s is not None:
            self.ongoing[dependency, pod] = Lag(dependency, pod, since_s)

    def since_s(self, dependency: Dependency, pod: int, now: float) -> float:
        """Return when *pod* started to lag behind the target of *dependency*; *now* if it does not lag."""
        return min((lag.since_s for lag in self._ongoing_for(dependency, pod)), default=now)

    def is_too_old(self, dependency: Dependency, pod: int, now: float) -> bool:
        """Return True if the lag of *pod* behind the target of *dependency* has reached its limit."""
        return any(lag.limit_s <= now + TOLERANCE_S for lag in self._ongoing_for(dependency, pod))

    def over_limit(self, now: float) -> list[Lag]:
        """Return the ongoing lags that have reached their limits."""
        return [lag for lag in self.ongoing.values() if lag.limit_s <= now + TOLERANCE_S]

    def was_too_old(self, dependency: Dependency, time_s: float) -> bool:
        """Return True if any lag of *dependency* was at or past its limit at *time_s*."""
        lags = (lag for lag in (*self.ended, *self.ongoing.values()) if lag.dependency == dependency)
        return any(lag.limit_s - TOLERANCE_S <= time_s <= lag.until_s for lag in lags)

    def next_limit_s(self, after_s: float) -> float:
        """Return the first time after *after_s* at which a lag reaches its limit; inf if none does."""
        limits_s = (lag.limit_s for lag in self.ongoing.values())
        return min((limit_s for limit_s in limits_s if limit_s > after_s + TOLERANCE_S), default=math.inf)

    def _ongoing_for(self, dependency: Dependency, pod: int) -> Iterator[Lag]:
        return (self.ongoing[key] for key in ((dependency, EVERY_POD), (dependency, pod)) if key in self.ongoing)
