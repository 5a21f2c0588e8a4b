"""The targets and series that one Prometheus replica has scraped during a run."""

from dataclasses import dataclass

from gxsim.model.base.notes import Note
from gxsim.model.prometheus.labels import Labels
from gxsim.model.prometheus.prometheus import Prometheus, ScrapeConfig
from gxsim.monitoring.base.exporter import Exporter
from gxsim.monitoring.base.signals import Signal
from gxsim.monitoring.promql.store import SeriesStore
from gxsim.monitoring.scrape.policy_blocks import PolicyBlock


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class ScrapeTarget:
    """A scrape target with its *labels* after relabeling.

    *listed* is 1 while discovery lists it. *up* is 1 while scrapes succeed, which requires Prometheus to be running. If
    *exporters* is empty, gxsim knows none of its metrics except ``up``. *blocks* are the NetworkPolicy denials of its
    scrapes.
    """

    job: ScrapeConfig
    labels: Labels
    listed: Signal
    up: Signal
    exporters: tuple[Exporter, ...]
    blocks: tuple[PolicyBlock, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class ScrapedReplica:
    """One Prometheus replica with its *targets* and its series, from ``-HISTORY_S`` to the horizon.

    *lifetimes_s* holds the start and end of each process, in seconds of the run. The first may start at ``-HISTORY_S``,
    and one that outlasts the run ends at infinity. *pods* holds the pod row of each process, and is empty if the input
    lacks the pods. *name* is the name of the first pod, or else of the Prometheus. Without persistent storage, each pod
    counts as a separate replica.
    """

    prometheus: Prometheus
    name: str
    store: SeriesStore
    targets: tuple[ScrapeTarget, ...]
    lifetimes_s: tuple[tuple[float, float], ...]
    pods: tuple[int, ...] = ()
    notes: tuple[Note, ...] = ()
