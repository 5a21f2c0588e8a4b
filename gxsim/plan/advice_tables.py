"""The two tables of advice for one played future; each is worked out when it is first read."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache, cached_property
from math import inf

from gxsim.dependencies.health import Health
from gxsim.loader.case import Case
from gxsim.observe.table import Table
from gxsim.plan.advice import ADVICE, Replay, Trials, advice
from gxsim.plan.advice_changes import Change, with_changes
from gxsim.plan.loss import LOOK_S
from gxsim.plan.outages import MAJORITY, Outages, Subject
from gxsim.plan.recovery_actions import RECOVERY_ACTIONS, is_stranded, recovery_actions
from gxsim.progress import SIMULATE, step
from gxsim.state.names import is_in_namespace
from gxsim.study.play import Future, Loss, Start, play

# Each trial takes as long as the future itself. Chosen so that advice that is not asked for takes a few seconds:
MOST_PODS = 300  # of the cluster, with those that the run makes
MOST_EVENTS = 2000  # of the run
PODS_BY_TRIALS = 400  # pods of the cluster times changes that are played
FEWEST_TRIALS = 3


@dataclass(frozen=True, kw_only=True, eq=False)
class AdviceTables(Mapping[str, Table]):
    """``advice`` and ``recovery_actions`` for the *loss* that gave *health* on *case* with the changes *made*.

    Outages count from *from_s* on, in *namespace* if there is one; those named in *left_out* do not. *advise* True
    tries everything, False nothing, None what takes a few seconds.
    """

    case: Case
    made: Sequence[Change]
    loss: Loss
    health: Health
    from_s: float
    advise: bool | None
    namespace: str = ""
    left_out: Collection[str] = ()
    is_of_zones: bool = False
    is_upgrade: bool = False
    replay: Replay | None = None  # where the times of the faults depend on the cluster
    _made: dict[str, Table] = field(default_factory=dict, init=False)

    def __getitem__(self, name: str) -> Table:
        """The table *name*; raises KeyError."""
        if name not in self._made:
            make = {ADVICE.name: self._advice, RECOVERY_ACTIONS.name: self._recovery_actions}[name]
            with step(SIMULATE, "advice"):
                self._made[name] = make()
        return self._made[name]

    def __contains__(self, name: object) -> bool:
        return name in (ADVICE.name, RECOVERY_ACTIONS.name)

    def __iter__(self) -> Iterator[str]:
        return iter((ADVICE.name, RECOVERY_ACTIONS.name))

    def __len__(self) -> int:
        return 2

    @cached_property
    def _outages(self) -> Outages:
        return Outages(self.health, self.from_s)

    @cached_property
    def _subjects(self) -> list[Subject]:
        """What is down and gets advice, the worst first."""
        if self.advise is False:
            return []
        outages = self._outages
        return [
            subject
            for subject in outages.lasting_s
            if subject.name not in self.left_out
            and (is_in_namespace(subject.name, self.namespace) or (subject.kind == MAJORITY and not self.namespace))
            and outages.is_desired(subject)
            and not outages.is_implied(subject)
        ]

    @property
    def _most_trials(self) -> float:
        pods = len(self.health.timeline.state.pod_names)
        if self.advise:
            return inf
        if pods > MOST_PODS or len(self.health.timeline.events) > MOST_EVENTS:
            return 0
        return max(FEWEST_TRIALS, PODS_BY_TRIALS // pods)

    def _play(self, start: Start) -> Future:
        return next(play(start, (), [self.loss]))

    def _advice(self) -> Table:
        has_faults = self.is_upgrade or bool(self.health.timeline.fault_events)
        subjects = [subject for subject in self._subjects if has_faults and self._outages.worked_before(subject)]
        if not subjects:
            return ADVICE.table(())
        trials = Trials(
            self._outages,
            self.case,
            self.replay or self._play,
            self.made,
            is_of_zones=self.is_of_zones,
            is_upgrade=self.is_upgrade,
        )
        return advice(self._outages, subjects, trials, most_trials=self._most_trials)

    def _recovery_actions(self) -> Table:
        """Outages that are under way get their trials in a cluster of any size, and without the faults."""
        outages, start = self._outages, cache(lambda: Start(with_changes(self.case, self.made)))
        under_way = [one for one in self._subjects if not outages.worked_before(one) and is_stranded(outages, one)]
        later = [one for one in self._subjects if self._most_trials and self.loss.faults and one not in under_way]
        tables = [recovery_actions(outages, later, start, self.loss)]
        if under_way:
            quiet = Loss(faults=(), horizon_s=LOOK_S)
            tables.insert(0, recovery_actions(Outages.played(start(), quiet, 0.0), under_way, start, quiet))
        return Table.stacked(tables)
