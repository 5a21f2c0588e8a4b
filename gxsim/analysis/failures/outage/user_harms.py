"""Rank what one failure does to users and their data. Headlines and charts lead with ``find_user_harms``."""

import math
from bisect import bisect
from collections.abc import Collection, Iterable, Iterator, Sequence
from enum import Enum, auto

from msgspec import Struct

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, FailedConnections, FailedRequests
from gxsim.analysis.failures.outage.impact import Impact, is_route
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.entry_nodes import active_populations
from gxsim.simulation.dependencies.graph import CHANNEL, ENTRY, PATH

DOWNTIME_CLASSES_S = (120.0, 900.0, math.inf)  # about a failover, a rescheduled pod, and a repair
MIN_SIMILAR_RATIO = 0.9  # of two downtimes that count as equally long
MIN_WHOLE_SHARE = 0.995  # counts as all requests
PERMANENT_S = 1e9  # stands for inf where a share weighs it


class HarmKind(Enum):
    """A kind of harm that users notice."""

    DATA = auto()  # a store loses data
    REQUESTS = auto()  # request paths are down, or simulated requests fail
    LOCKOUT = auto()  # populations lose their entry point
    ERRORS = auto()  # some new connections of populations fail
    HOSTS = auto()  # hosts, routes or LoadBalancer Services are down
    LEDGER = auto()  # channels commit no writes


class UserHarm(Struct, frozen=True):
    """The *impacts* of one *kind*, which hit a *share* of all requests; None if that is unknown."""

    kind: HarmKind
    impacts: tuple[Impact, ...]
    share: float | None = None

    @property
    def downtime_s(self) -> float:
        """The longest downtime: inf if it is permanent, and the simulated part if its end is unknown."""
        return max(map(longest_downtime_s, self.impacts))

    @property
    def is_total(self) -> bool:
        """True if it hits all requests."""
        return self.share is not None and self.share >= MIN_WHOLE_SHARE

    @property
    def causes(self) -> set[str]:
        """The names of the Services, workloads and quorums whose outage causes it."""
        refs = (ref for impact in self.impacts for ref in (impact.dependency, impact.origin) if ref)
        return {str(ref) for ref in refs if ref.kind != ENTRY}

    @property
    def rank(self) -> tuple[float, ...]:
        """A key that is larger for a worse harm: lost data, a longer class of downtime, then more failed requests."""
        return (
            self.kind is HarmKind.DATA,
            bisect(DOWNTIME_CLASSES_S, self.downtime_s),
            self.kind is not HarmKind.LEDGER,
            _weigh(self),
            len(self.impacts),
        )


def find_user_harms(impacts: Iterable[Impact], model: Model) -> list[UserHarm]:
    """Return the certain harms among the *impacts* of one failure, worst first. Omit those that another implies."""
    caused = [impact for impact in impacts if not impact.is_preexisting]
    lost = tuple(impact for impact in caused if impact.verdict is Verdict.DATA_LOSS)
    channels = tuple(filter(_stops_writes, caused))
    harms = [UserHarm(HarmKind.DATA, lost), *_find_request_harms(caused, model), UserHarm(HarmKind.LEDGER, channels)]
    return sorted((harm for harm in harms if harm.impacts), key=lambda harm: harm.rank, reverse=True)


def has_modelled_outage(harms: Iterable[UserHarm]) -> bool:
    """Return True if *harms* include an outage of the Model's requests, populations or ledgers."""
    return any(harm.kind in (HarmKind.REQUESTS, HarmKind.LOCKOUT, HarmKind.LEDGER) for harm in harms)


def list_entry_points(impacts: Iterable[Impact]) -> list[Impact]:
    """Return the entry points among *impacts*. A LoadBalancer Service is left out if a host stands for it."""
    entry_points = [impact for impact in impacts if impact.is_entry_point]
    behind_hosts = {impact.dependency for impact in entry_points if is_route(impact)}
    return [impact for impact in entry_points if impact.object not in behind_hosts]


def find_population_share(names: Collection[str], model: Model) -> float | None:
    """Return the share of all requests that the populations *names* send; None unless every population has a rate."""
    rates = {population.name: population.rate for population in active_populations(model)}
    if not (rates and all(rates.values())):
        return None
    return sum(rate for name, rate in rates.items() if name in names) / sum(rates.values())


def longest_downtime_s(impact: Impact) -> float:
    """Return the upper end of the downtime of *impact*. It is inf only if the impact is certainly permanent."""
    if impact.is_permanent:
        return math.inf
    return max(filter(math.isfinite, impact.downtimes_s), default=impact.observed_s)


def _stops_writes(impact: Impact) -> bool:
    is_stalled = impact.effect is Effect.STALLS and impact.verdict.is_error
    return impact.object.kind == CHANNEL and (impact.is_down or is_stalled)


def _find_request_harms(impacts: Sequence[Impact], model: Model) -> Iterator[UserHarm]:
    """Yield the harms to requests. Simulated requests take the place of what the dependency graph shows."""
    for impact in impacts:
        if isinstance(impact.payload, FailedRequests) and impact.payload.is_measured:
            yield UserHarm(HarmKind.REQUESTS, (impact,), impact.payload.failed_percent / 100)
            return

    down = [impact for impact in impacts if impact.is_felt]
    paths = [impact for impact in down if impact.object.kind == PATH]
    entries = [impact for impact in down if impact.object.kind == ENTRY]
    if paths:
        requests = _find_worst_paths(paths, model)
        yield requests
        if requests.is_total:
            entries = _select_outlasting(entries, requests.impacts)
    if entries:
        yield UserHarm(HarmKind.LOCKOUT, tuple(entries), find_population_share({item.name for item in entries}, model))

    errors = (impact for impact in impacts if impact.effect is Effect.CONNECTIONS_FAIL and impact.is_certain)
    if of_users := _select_outlasting((impact for impact in errors if impact.object.kind == ENTRY), paths):
        harm = _find_worst_errors(of_users, model)
        if not _select_outlasting(entries, harm.impacts):
            yield harm
    yield UserHarm(HarmKind.HOSTS, tuple(_select_outlasting(list_entry_points(down), paths)))


def _find_worst_paths(paths: Sequence[Impact], model: Model) -> UserHarm:
    """Return the share and the downtime that together account for the most failed requests."""
    candidates = []
    for downtime_s in sorted(set(map(longest_downtime_s, paths))):
        failing = [path for path in paths if longest_downtime_s(path) >= MIN_SIMILAR_RATIO * downtime_s]
        recovering = tuple(path for path in failing if longest_downtime_s(path) <= downtime_s)
        names = {path.name for path in failing}
        share = sum(path.share for path in model.paths if path.name in names)
        candidates.append(UserHarm(HarmKind.REQUESTS, recovering, share))
    return max(candidates, key=_weigh)


def _find_worst_errors(errors: Sequence[Impact], model: Model) -> UserHarm:
    """Return the harm of the populations whose *errors* last longest."""
    longest_s = max(map(longest_downtime_s, errors))
    worst = tuple(impact for impact in errors if longest_downtime_s(impact) >= MIN_SIMILAR_RATIO * longest_s)
    peak = max(impact.payload_as(FailedConnections).outside_pauses.peak for impact in worst)
    share = find_population_share({impact.name for impact in worst}, model)
    return UserHarm(HarmKind.ERRORS, worst, None if share is None else peak * share)


def _select_outlasting(impacts: Iterable[Impact], others: Sequence[Impact]) -> list[Impact]:
    """Select the *impacts* that last clearly longer than all *others*."""
    longest_s = max(map(longest_downtime_s, others), default=-math.inf)
    return [impact for impact in impacts if MIN_SIMILAR_RATIO * longest_downtime_s(impact) > longest_s]


def _weigh(harm: UserHarm) -> float:
    """Return the length of a total outage that fails as many requests. An unknown share counts as all."""
    return (1.0 if harm.share is None else harm.share) * min(harm.downtime_s, PERMANENT_S)
