"""The interface between the scraper and the programs whose metrics are simulated."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from typing import NamedTuple

from gxsim.model.prometheus.prometheus import Prometheus
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import Signal

NONE = -1


class ScrapeEndpoint(NamedTuple):
    """The process that a scrape reaches.

    It is either a *container* of the pod with row index *pod*, or a well-known *process* (see ``model.prometheus``) on
    the node with row index *node*. A pod that runs such a process, such as the static pod of an API server, has all
    four fields. A process with neither pod nor node runs outside the cluster.

    *image* is the container's image and *target* is the parameter of a blackbox probe. *prometheus* is set if a
    Prometheus scrapes itself or one of its replicas. *host* is set if the process is known to be outside the cluster;
    it holds the IP address, or "" if that is unknown.
    """

    pod: int = NONE
    container: str = ""
    image: str = ""
    process: str = ""
    node: int = NONE
    port: int = 0
    path: str = "/metrics"
    target: str = ""
    prometheus: Prometheus | None = None
    host: str | None = None


class ExposedSeries(NamedTuple):
    """One series as a program exposes it, without the metric name and the target's labels."""

    labels: Mapping[str, str]
    signal: Signal


MetricFunction = Callable[[MonitoredRun, ScrapeEndpoint], Iterable[ExposedSeries]]


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Exporter:
    """A program whose metrics are simulated. Several exporters may serve the same endpoint.

    Attributes
    ----------
    serves
        Returns True if the program runs at an endpoint.
    metrics
        The function that yields the series of each metric, by metric name.
    answers
        Returns a signal that is 1 while the program answers scrapes. Needed only if that depends on more than
        whether its pod or node is running.
    not_simulated
        Maps a glob of metric names to the cause that gxsim does not simulate, as a noun phrase such as
        "certificate expiry". Such a metric has no series or always looks healthy.
    partly_simulated
        Maps a glob to a description of the series and labels that exist, if the real program exposes more. A rule
        that selects the others gets no verdict.
    assumptions
        Maps a glob to what the values assume beyond the input.
    with_timestamps
        Globs of the metrics whose samples carry their own timestamps.
    """

    name: str
    serves: Callable[[MonitoredRun, ScrapeEndpoint], bool]
    metrics: Mapping[str, MetricFunction]
    answers: Callable[[MonitoredRun, ScrapeEndpoint], Signal] | None = None
    not_simulated: Mapping[str, str] = field(default_factory=dict)
    partly_simulated: Mapping[str, str] = field(default_factory=dict)
    assumptions: Mapping[str, str] = field(default_factory=dict)
    with_timestamps: tuple[str, ...] = ()

    def has_timestamps(self, metric: str) -> bool:
        """Return True if the samples of *metric* carry their own timestamps."""
        return any(fnmatchcase(metric, pattern) for pattern in self.with_timestamps)

    def assumption(self, metric: str) -> str:
        """Return what the values of *metric* assume, or "" if they follow from the run alone."""
        return next((text for pattern, text in self.assumptions.items() if fnmatchcase(metric, pattern)), "")
