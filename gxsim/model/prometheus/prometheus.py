"""A Prometheus server: its scrape jobs, its alerting and recording rules, and its Alertmanagers.

Names and defaults follow the pages configuration/ and recording_rules/ under
https://prometheus.io/docs/prometheus/latest/configuration/. Prometheus Operator objects are represented by the
configuration that the operator generates from them.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from gxsim.model.base.notes import Note
from gxsim.model.k8s.selectors import LabelSelector
from gxsim.model.prometheus.alertmanager import Routing


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class PrometheusRule:
    """An alerting or recording rule. ``name`` is the alert or recorded series, and ``source`` its ``file:line``."""

    name: str
    expr: str
    is_alert: bool = True
    for_s: float = 0.0
    keep_firing_for_s: float = 0.0
    labels: Mapping[str, str] = field(default_factory=dict)
    annotations: Mapping[str, str] = field(default_factory=dict)
    source: str = ""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class RuleGroup:
    """Rules that are evaluated in order every ``interval_s``, or at the global interval if that is None.

    ``namespace`` is that of the containing object, or "" for a file.
    """

    name: str
    rules: tuple[PrometheusRule, ...]
    interval_s: float | None = None
    query_offset_s: float = 0.0
    limit: int = 0
    namespace: str = ""
    source: str = ""


KUBELET, API_SERVER, ETCD = "kubelet", "kube-apiserver", "etcd"
SCHEDULER, CONTROLLER_MANAGER, KUBE_PROXY = "kube-scheduler", "kube-controller-manager", "kube-proxy"
NODE_EXPORTER, KUBE_STATE_METRICS = "node-exporter", "kube-state-metrics"
COREDNS, PROMETHEUS, ALERTMANAGER = "coredns", "prometheus", "alertmanager"


class WorkloadName(NamedTuple):
    """The workload whose pods run a program."""

    kind: str
    namespace: str
    name: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Relabeling:
    """An entry of ``relabel_configs``. ``action`` is in lower case."""

    action: str = "replace"
    source_labels: tuple[str, ...] = ()
    separator: str = ";"
    regex: str = "(.*)"
    target_label: str = ""
    replacement: str = "$1"
    modulus: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class Discovery:
    """An entry of ``static_configs`` (role ``static``) or ``kubernetes_sd_configs``. Empty ``namespaces`` means all.

    The role ``process`` is gxsim's own, for a ``process`` such as the kubelet whose pods or endpoints the input lacks.
    Its targets are the nodes that run it, with ``__address__``, ``__meta_kubernetes_node_name`` and ``labels``. With
    ``targets``, they are always-running pods with those names.

    ``with_node`` is ``attach_metadata.node``. Pods discovered ``as_endpoints`` are dropped once they terminate, as in a
    Service's Endpoints. Only targets that ``selectors`` keep are listed.
    """

    role: str
    namespaces: tuple[str, ...] = ()
    targets: tuple[str, ...] = ()
    labels: Mapping[str, str] = field(default_factory=dict)
    process: str = ""
    with_node: bool = False
    as_endpoints: bool = False
    selectors: tuple[Relabeling, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class ScrapeConfig:
    """An entry of ``scrape_configs`` or ``alerting.alertmanagers``. A ``sample_limit`` of 0 means no limit.

    ``unsupported_setting`` names a setting that gives it other targets than gxsim finds. ``path_prefix``,
    ``api_version`` and ``alert_relabelings`` apply only to Alertmanager entries.
    """

    job_name: str
    discoveries: tuple[Discovery, ...]
    interval_s: float = 60.0
    timeout_s: float = 10.0
    metrics_path: str = "/metrics"
    scheme: str = "http"
    params: Mapping[str, str] = field(default_factory=dict)
    honor_labels: bool = False
    honor_timestamps: bool = True
    track_timestamps_staleness: bool = False
    relabelings: tuple[Relabeling, ...] = ()
    metric_relabelings: tuple[Relabeling, ...] = ()
    sample_limit: int = 0
    unsupported_setting: str = ""
    path_prefix: str = ""
    api_version: str = "v2"
    alert_relabelings: tuple[Relabeling, ...] = ()
    source: str = ""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Alertmanager:
    """An Alertmanager, as seen from one Prometheus.

    Attributes
    ----------
    routing
        None if the configuration is missing or unusable. In the latter case, ``why_unrouted`` has the reason.
    workload
        None if the input lacks its pods. It is then assumed to be always up.
    targets
        How Prometheus discovers it. None means through the pods of ``workload``.
    why_unreached, may_be_reached
        Why no alert arrives, and whether one still might because the input lacks what decides it.
    why_refused
        Why it is discovered but accepts no alerts.
    alert_relabelings
        Applied after those of Prometheus.
    """

    routing: Routing | None
    workload: WorkloadName | None = None
    targets: ScrapeConfig | None = None
    why_unreached: str = ""
    may_be_reached: bool = False
    why_refused: str = ""
    why_unrouted: str = ""
    alert_relabelings: tuple[Relabeling, ...] = ()

    @property
    def why_without_alerts(self) -> str:
        """The reason why it never receives an alert, or "" if it can."""
        return self.why_unreached or self.why_refused


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Prometheus:
    """A Prometheus server.

    Attributes
    ----------
    version
        The major version, 2 or 3.
    workload
        None if the input lacks its pods. It is then assumed to be always up and to reach every target.
    keeps_data
        True if its samples are on a volume that outlives the pod.
    outage_tolerance_s, grace_period_s
        The ``--rules.alert.for-*`` flags.
    has_all_jobs
        False if some scrape jobs are assumed.
    service_jobs
        The ``job`` label values that its ServiceMonitors take from Services.
    alertmanagers
        Empty if its alerts are sent nowhere.
    """

    name: str = "prometheus"
    version: int = 3
    workload: WorkloadName | None = None
    is_scaled_to_zero: bool = False
    keeps_data: bool = True
    evaluation_interval_s: float = 60.0
    lookback_s: float = 300.0
    outage_tolerance_s: float = 3600.0
    grace_period_s: float = 600.0
    external_labels: Mapping[str, str] = field(default_factory=dict)
    jobs: tuple[ScrapeConfig, ...] = ()
    has_all_jobs: bool = False
    service_jobs: frozenset[str] = frozenset()
    groups: tuple[RuleGroup, ...] = ()
    alert_relabelings: tuple[Relabeling, ...] = ()
    alertmanagers: tuple[Alertmanager, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class UnplacedPods:
    """The ``replicas`` of a ``process`` that the operator runs for ``subject``, on unknown nodes."""

    subject: str
    process: str
    replicas: int
    node_selector: Mapping[str, str]


class IdleObject(NamedTuple):
    """A monitoring object that does nothing, and why. ``key`` is its kind, namespace and name."""

    key: tuple[str, str, str]
    effect: str
    reason: str
    source: str


class MonitorSelection(NamedTuple):
    """The selector of the monitor ``key``. Empty ``namespaces`` means all. ``ports`` are those of a PodMonitor."""

    key: tuple[str, str, str]
    selector: LabelSelector
    namespaces: tuple[str, ...]
    ports: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class MonitoringSetup:
    """All Prometheus servers of an input, with notes on what is assumed, unknown or ignored.

    ``overruled`` are the Case's notes that list an object as left out although monitoring reads it. ``exports`` maps
    each file that would complete the input to the command that writes it. ``monitors`` are the active monitors that
    select pods or Services. ``idle`` objects are not selected, or name a missing port.
    """

    prometheuses: tuple[Prometheus, ...]
    notes: tuple[Note, ...] = ()
    overruled: tuple[Note, ...] = ()
    unplaced: tuple[UnplacedPods, ...] = ()
    exports: Mapping[str, str] = field(default_factory=dict)
    monitors: tuple[MonitorSelection, ...] = ()
    idle: tuple[IdleObject, ...] = ()
