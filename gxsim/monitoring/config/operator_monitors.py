"""Translate ServiceMonitors, PodMonitors, Probes and ScrapeConfigs into the jobs that the operator generates.

Source: pkg/prometheus/promcfg.go in prometheus-operator 0.93.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.loader.files.documents import Document, describe_document
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, Note
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import LabelSelector
from gxsim.model.prometheus.prometheus import API_SERVER, KUBELET, Discovery, MonitorSelection, Relabeling, ScrapeConfig
from gxsim.monitoring.config.config_node import ConfigNode
from gxsim.monitoring.config.enforced_namespaces import enforce_on_job
from gxsim.monitoring.config.monitoring_objects import MonitoringObjects, resource_key
from gxsim.monitoring.config.operator_fields import check_key_selectors
from gxsim.monitoring.config.operator_pods import PlaceholderPod, placeholder_pods
from gxsim.monitoring.config.operator_selection import REJECTED, object_labels, parse_label_selector
from gxsim.monitoring.config.prometheus_configuration import (
    IGNORED_LIMIT_REASON,
    ROLES,
    SAMPLE_LIMIT_REASON,
    UNKNOWN_TARGETS_REASON,
    ScrapeDefaults,
    discovery_notes,
    not_modelled_note,
    parse_params,
    parse_static_config,
)
from gxsim.monitoring.config.relabelings import (
    META,
    copy_label,
    keep,
    keep_selected,
    meta_labels,
    parse_regex,
    parse_relabelings,
    sanitize_label_name,
    selector_relabelings,
    set_label,
)
from gxsim.monitoring.config.stock_jobs import (
    FIRES_WITHOUT_TARGETS,
    JOB_BY_PROCESS,
    NODE_NAME,
    explain_hidden_process,
    process_namespace,
)
from gxsim.util.units import listed

MONITOR_KINDS = ("ServiceMonitor", "PodMonitor", "Probe", "ScrapeConfig")
_DROP_FINISHED_PODS = Relabeling(action="drop", source_labels=(f"{META}pod_phase",), regex="(Failed|Succeeded)")
_POD_RELABELINGS = (
    copy_label(f"{META}namespace", "namespace"),
    copy_label(f"{META}pod_name", "pod"),
    copy_label(f"{META}pod_container_name", "container"),
)
_SERVICE_NAME = f"{META}service_name"


def endpoints_role(*specs: ConfigNode) -> str:
    """Return the ``serviceDiscoveryRole`` of the first of *specs* that sets one, or ``endpoints``."""
    roles = (spec["serviceDiscoveryRole"] for spec in specs if spec["serviceDiscoveryRole"])
    return next((role.choice(("endpoints", "endpointslice")) for role in roles), "endpoints")


def keep_port(role: str, name: str) -> Relabeling:
    """Return a relabeling that keeps the endpoints of the Service port *name*."""
    return keep(f"{META}{'endpoint' if role == 'endpoints' else role}_port_name", name)


@dataclass
class MonitorReader:
    """Builds the scrape jobs of the Prometheus whose spec is *prometheus*.

    ``service_jobs`` collects the values of the ``job`` label that come from Services.
    """

    objects: MonitoringObjects
    prometheus: ConfigNode
    defaults: ScrapeDefaults
    service_jobs: set[str] = field(default_factory=set)

    def jobs(self, monitor: Document) -> list[ScrapeConfig]:
        """Return the scrape jobs of *monitor*. If the operator rejects it, add a note and return an empty list."""
        readers = (self._service_monitor_jobs, self._pod_monitor_jobs, self._probe_jobs, self._scrape_config_jobs)
        with self.objects.errors_as_notes(describe_document(monitor), REJECTED):
            spec = ConfigNode.root(monitor)["spec"]
            check_key_selectors(self.objects, spec)
            for name in (name for name in spec.names() if name.endswith("Limit") and spec[name].value):
                reason = SAMPLE_LIMIT_REASON if name == "sampleLimit" else IGNORED_LIMIT_REASON
                self.objects.notes.append(
                    not_modelled_note(spec[name], f"{name} of {describe_document(monitor)}", reason)
                )
            jobs = readers[MONITOR_KINDS.index(monitor.kind)](monitor, spec)
            return [enforce_on_job(job, monitor, self.prometheus) for job in jobs]
        return []

    def _service_monitor_jobs(self, monitor: Document, spec: ConfigNode) -> Iterator[ScrapeConfig]:
        """Yield a job per endpoint of a ServiceMonitor.

        A monitor for a Kubernetes component whose Services have no pods targets that process directly.
        """
        selector, namespaces = _required_selector(spec), self._namespaces(monitor, spec)
        services = [
            service
            for service in self.objects.of_kind("Service")
            if (not namespaces or object_namespace(service.value) in namespaces)
            and selector.matches(object_labels(service))
        ]
        role, job_label = endpoints_role(spec, self.prometheus), spec["jobLabel"].text()
        self.service_jobs.update(
            object_labels(service).get(job_label) or object_name(service.value) for service in services
        )
        process = "" if any(map(self._has_pods, services)) else _monitored_process(monitor, selector, namespaces)
        if process:
            can_discover = self._can_discover_process(monitor, process, services)
            discoveries = [_process_discovery(process, selector, services)] if can_discover else []
            self.service_jobs.add(JOB_BY_PROCESS[process])
        else:
            discoveries = [Discovery(role=role, namespaces=namespaces)]
            discoveries += (*pod.as_endpoints(service) for pod in self._placeholder_pods for service in services)
            self._note_unmatched(monitor, services, namespaces)
            self.objects.monitors.append(MonitorSelection(resource_key(monitor), selector, namespaces))
        for index, endpoint in enumerate(spec["endpoints"].entries()):
            if process:
                filters = [copy_label(NODE_NAME, "node")] if process == KUBELET else []
            elif endpoint["port"].value:
                filters = [*keep_selected("service", selector), keep_port(role, parse_regex(endpoint["port"]))]
            else:
                filters = [*keep_selected("service", selector), *_keep_target_port(endpoint)]
            labels = [
                *_copy_labels("service", spec["targetLabels"].texts()),
                copy_label(_SERVICE_NAME, "service"),
                set_label("job", JOB_BY_PROCESS[process])
                if process and not services
                else copy_label(_SERVICE_NAME, "job"),
                *([copy_label(f"{META}service_label_{sanitize_label_name(job_label)}", "job")] if job_label else []),
            ]
            yield self._endpoint_job(monitor, index, endpoint, discoveries, [*filters, *labels])

    def _pod_monitor_jobs(self, monitor: Document, spec: ConfigNode) -> Iterator[ScrapeConfig]:
        """Yield a job per ``podMetricsEndpoints`` entry of a PodMonitor."""
        selector, job_label = _required_selector(spec), spec["jobLabel"].text()
        namespaces = self._namespaces(monitor, spec)
        ports = tuple(endpoint["port"].text() for endpoint in spec["podMetricsEndpoints"].entries())
        self.objects.monitors.append(MonitorSelection(resource_key(monitor), selector, namespaces, ports))
        discoveries = [Discovery(role="pod", namespaces=namespaces)]
        discoveries += (
            pod.as_target() for pod in self._placeholder_pods if not namespaces or pod.namespace in namespaces
        )
        labels = [
            set_label("job", f"{object_namespace(monitor.value)}/{object_name(monitor.value)}"),
            *([copy_label(f"{META}pod_label_{sanitize_label_name(job_label)}", "job")] if job_label else []),
        ]
        for index, endpoint in enumerate(spec["podMetricsEndpoints"].entries()):
            port = _keep_target_port(endpoint, ("port", "portNumber", "targetPort"))
            relabelings = [*keep_selected("pod", selector), *port, *labels]
            yield self._endpoint_job(monitor, index, endpoint, discoveries, relabelings)

    def _endpoint_job(
        self, monitor: Document, index: int, endpoint: ConfigNode, discoveries: list[Discovery], first: list[Relabeling]
    ) -> ScrapeConfig:
        """Build the scrape job for *endpoint*, which is entry *index* of a ServiceMonitor or PodMonitor.

        *first* are the relabelings that the operator generates for that kind of monitor. They run before the user's.
        """
        pod_labels = (
            *ConfigNode.root(monitor)["spec"]["podTargetLabels"].texts(),
            *self.prometheus["podTargetLabels"].texts(),
        )
        port = endpoint["port"].text() or endpoint["targetPort"].text()
        relabelings = [
            *([_DROP_FINISHED_PODS] if endpoint["filterRunning"].flag(default=True) else []),
            *_POD_RELABELINGS,
            *first,
            *_copy_labels("pod", pod_labels),
            *([set_label("endpoint", port)] if port else []),
        ]
        job = self._base_job(monitor, endpoint, relabelings, endpoint["relabelings"])
        path = endpoint["path"].text() or job.metrics_path
        spec = ConfigNode.root(monitor)["spec"]
        settings = (source["attachMetadata"]["node"] for source in (spec, *self._scrape_classes(spec["scrapeClass"])))
        with_node = next((setting.flag() for setting in settings if setting), False)
        with_metadata = tuple(replace(discovery, with_node=with_node) for discovery in discoveries)
        return replace(job, job_name=f"{job.job_name}/{index}", discoveries=with_metadata, metrics_path=path)

    def _probe_jobs(self, monitor: Document, spec: ConfigNode) -> Iterator[ScrapeConfig]:
        """Yield the job of a Probe with static targets. Ingress targets are not simulated and get a note."""
        static, prober = spec["targets"]["staticConfig"], spec["prober"]
        if not static:
            subject = f"targets.ingress of {describe_document(monitor)}"
            self.objects.notes.append(not_modelled_note(spec["targets"], subject, UNKNOWN_TARGETS_REASON))
            return
        labels = {"namespace": object_namespace(monitor.value), **static["labels"].labels()}
        params = {
            param["name"].text(): values[0] for param in spec["params"].entries() if (values := param["values"].texts())
        }
        relabelings = [
            *_job_label(spec),
            copy_label("__address__", "__param_target"),
            copy_label("__param_target", "instance"),
            set_label("__address__", prober["url"].required_text("the address of the prober")),
        ]
        yield replace(
            self._base_job(monitor, spec, relabelings, static["relabelingConfigs"]),
            discoveries=(Discovery(role="static", targets=static["static"].texts(), labels=labels),),
            metrics_path=prober["path"].text("/probe"),
            params=params | ({"module": spec["module"].text()} if spec["module"] else {}),
        )

    def _scrape_config_jobs(self, monitor: Document, spec: ConfigNode) -> Iterator[ScrapeConfig]:
        """Yield the job of a ScrapeConfig, with notes on the discovery mechanisms that are not simulated."""
        discoveries, notes = list(map(parse_static_config, spec["staticConfigs"].entries())), list[Note]()
        for entry in spec["kubernetesSDConfigs"].entries():
            own_namespace = (self.defaults.namespace,) if entry["namespaces"]["ownNamespace"].flag() else ()
            namespaces = (*entry["namespaces"]["names"].texts(), *own_namespace)
            role, with_node = entry["role"].choice(ROLES), entry["attachMetadata"]["node"].flag()
            discovery = Discovery(
                role=role, namespaces=namespaces, with_node=with_node, selectors=selector_relabelings(entry)
            )
            discoveries.append(discovery)
            notes += discovery_notes(entry, describe_document(monitor))
        for name in spec.names():
            if name.endswith("SDConfigs") and name != "kubernetesSDConfigs":
                notes.append(
                    not_modelled_note(spec[name], f"{name} of {describe_document(monitor)}", UNKNOWN_TARGETS_REASON)
                )
        self.objects.notes += notes
        job = self._base_job(monitor, spec, _job_label(spec), spec["relabelings"], interval="scrapeInterval")
        job = replace(job, unsupported_setting=notes[0].subject if notes else "")
        yield replace(job, discoveries=tuple(discoveries), metrics_path=spec["metricsPath"].text(job.metrics_path))

    def _base_job(
        self,
        monitor: Document,
        part: ConfigNode,
        first: list[Relabeling],
        custom: ConfigNode,
        *,
        interval: str = "interval",
    ) -> ScrapeConfig:
        """Build a job without targets from the fields in *part* that all monitor kinds share.

        The relabelings are *first*, then those of the scrape class, then the user's in *custom*. *interval* is the name
        of the field that holds the scrape interval.
        """
        interval_s, timeout_s = self.defaults.interval_and_timeout_s(part[interval], part["scrapeTimeout"])
        classes = self._scrape_classes(ConfigNode.root(monitor)["spec"]["scrapeClass"])
        kind = monitor.kind[0].lower() + monitor.kind[1:]
        may_honor = not self.prometheus["overrideHonorLabels"].flag()
        has_timestamps = not self.prometheus["overrideHonorTimestamps"].flag()
        return ScrapeConfig(
            job_name=f"{kind}/{object_namespace(monitor.value)}/{object_name(monitor.value)}",
            discoveries=(),
            interval_s=interval_s,
            timeout_s=timeout_s,
            scheme=part["scheme"].text("http").lower(),
            params={} if monitor.kind == "Probe" else parse_params(part["params"]),
            honor_labels=may_honor and part["honorLabels"].flag(),
            honor_timestamps=has_timestamps and part["honorTimestamps"].flag(default=True),
            track_timestamps_staleness=part["trackTimestampsStaleness"].flag(),
            relabelings=(*first, *_parse_all_relabelings(*(source["relabelings"] for source in classes), custom)),
            metric_relabelings=_parse_all_relabelings(*(source["metricRelabelings"] for source in (*classes, part))),
            sample_limit=self._sample_limit(ConfigNode.root(monitor)["spec"]),
            source=part.source,
        )

    def _sample_limit(self, spec: ConfigNode) -> int:
        """Return the sample limit of the monitor *spec* or else of its Prometheus, capped at the enforced limit."""
        limit = spec["sampleLimit"].integer(0) or self.prometheus["sampleLimit"].integer(0)
        return min(filter(None, (limit, self.prometheus["enforcedSampleLimit"].integer(0))), default=0)

    def _scrape_classes(self, name: ConfigNode) -> list[ConfigNode]:
        """Return the scrape class *name*, or else the default class, as a list that may be empty."""
        classes = self.prometheus["scrapeClasses"].entries()
        named = [entry for entry in classes if entry["name"].text() == name.text()]
        if name and self.prometheus and not named:
            raise name.error(f"its Prometheus has no scrape class {name.text()!r}")
        return named or [entry for entry in classes if entry["default"].flag()][:1]

    def _namespaces(self, monitor: Document, spec: ConfigNode) -> tuple[str, ...]:
        """Return the namespaces in which *monitor* selects Services or pods. An empty tuple means all."""
        own_namespace, selector = (object_namespace(monitor.value),), spec["namespaceSelector"]
        if self.prometheus["ignoreNamespaceSelectors"].flag():
            return own_namespace
        return () if selector["any"].flag() else selector["matchNames"].texts() or own_namespace

    def _can_discover_process(self, monitor: Document, process: str, services: Sequence[Document]) -> bool:
        """Return True if *monitor* can scrape *process* although none of its *services* has a pod. Note any doubt.

        API servers maintain their own Service, and the operator maintains that of the kubelets. A Service without a
        selector has the addresses that its owner gave it.
        """
        if process in (API_SERVER, KUBELET) or any(
            not ConfigNode.root(service)["spec"]["selector"].value for service in services
        ):
            return True
        cluster, subject = self.objects.cluster, describe_document(monitor)
        has_services = any(
            service.is_live and object_namespace(service.value) == process_namespace(process)
            for service in self.objects.of_kind("Service")
        )
        has_pods = any(pod.template.namespace == process_namespace(process) for pod in cluster.pods)
        if services:
            obstacle = f"{describe_document(services[0])} selects no pod" if has_pods else ""
        else:
            obstacle = "no Service matches its selector" if has_services else ""
        if obstacle := explain_hidden_process(process, self.objects.distribution) or obstacle:
            reason = f"it has no targets, as {obstacle}; {FIRES_WITHOUT_TARGETS}"
            self.objects.note(NO_EFFECT, subject, reason, monitor.source, first=True)
        else:
            reason = f"the input has no Service for {process}; one is assumed to exist"
            self.objects.note(ASSUMED, subject, f"{reason}, without which {FIRES_WITHOUT_TARGETS}", monitor.source)
        return not obstacle

    @cached_property
    def _placeholder_pods(self) -> Sequence[PlaceholderPod]:
        """Placeholders for the operator-managed pods that the input lacks."""
        return placeholder_pods(self.objects)

    def _has_pods(self, service: Document) -> bool:
        """Return True if *service* selects any pod template in the input."""
        known = self._services.get(f"{object_namespace(service.value)}/{object_name(service.value)}")
        return known is not None and any(map(known.selects, self._templates))

    @cached_property
    def _services(self) -> dict[str, Service]:
        return {service.key: service for service in self.objects.cluster.services}

    @cached_property
    def _templates(self) -> list[PodTemplate]:
        return self.objects.cluster.templates

    def _note_unmatched(self, monitor: Document, services: Sequence[Document], namespaces: Sequence[str]) -> None:
        """Add a note if a ServiceMonitor selects no Service or names a port that its *services* lack."""
        spec, subject = ConfigNode.root(monitor)["spec"], describe_document(monitor)
        if not services:
            where = f"in {listed(namespaces)}" if namespaces else "in the input"
            reason = f"no Service {where} matches its selector, so it has no targets"
            self.objects.note(NO_EFFECT, subject, reason, spec["selector"].source, first=True)
        names = {
            port["name"].text() for service in services for port in ConfigNode.root(service)["spec"]["ports"].entries()
        }
        for port in (endpoint["port"] for endpoint in spec["endpoints"].entries() if services):
            if port.text() and port.text() not in names:
                others = f"; expected {listed(sorted(names - {''}))}" if names - {""} else "; give the port a name"
                reason = f"no port of {describe_document(services[0])} has the name {port.text()!r}{others}"
                self.objects.note_idle(monitor, "has an endpoint without targets", reason, port.source)


def _required_selector(spec: ConfigNode) -> LabelSelector:
    if not spec["selector"]:
        raise spec.error("the field 'selector' is missing; selector: {} selects all")
    return parse_label_selector(spec["selector"])


def _monitored_process(monitor: Document, selector: LabelSelector, namespaces: Sequence[str]) -> str:
    """Return the Kubernetes component that the name or selector of a ServiceMonitor refers to, or ""."""
    names = [*requirement.values for requirement in selector.requirements] + [object_name(monitor.value)]
    for process, job in JOB_BY_PROCESS.items():
        is_named = any(f"-{name}".endswith(f"-{job}") for name in names)
        if is_named and (not namespaces or process_namespace(process) in namespaces):
            return process
    return ""


def _process_discovery(process: str, selector: LabelSelector, services: Sequence[Document]) -> Discovery:
    """Discover *process* as endpoints of the first of *services*, or of a Service that *selector* would match."""
    if services:
        name = object_name(services[0].value)
    else:
        name = "kubernetes" if "apiserver" in process else process
    implied = {term.key: term.values[0] for term in selector.requirements if term.operator == "In" and term.values}
    labels = object_labels(services[0]) if services else implied
    meta = meta_labels("service", labels)
    meta |= {f"{META}namespace": process_namespace(process), _SERVICE_NAME: name}
    return Discovery(role="process", process=process, labels=meta)


def _keep_target_port(endpoint: ConfigNode, fields: Sequence[str] = ("targetPort",)) -> list[Relabeling]:
    """Return a relabeling that keeps the container port in the first of *fields* that is set, if any is."""
    ports = [endpoint[name] for name in fields if endpoint[name].value][:1]
    return [
        keep(f"{META}pod_container_port_{'number' if isinstance(port.value, int) else 'name'}", parse_regex(port))
        for port in ports
    ]


def _copy_labels(role: str, keys: Sequence[str]) -> list[Relabeling]:
    """Return relabelings that copy the Kubernetes labels *keys* of the pod or service (*role*) to the target."""
    return [copy_label(f"{META}{role}_label_{sanitize_label_name(key)}", sanitize_label_name(key)) for key in keys]


def _job_label(spec: ConfigNode) -> list[Relabeling]:
    """Return a relabeling that sets ``job`` to the ``jobName`` of *spec*, if it has one."""
    return [set_label("job", name)] if (name := spec["jobName"].text()) else []


def _parse_all_relabelings(*parts: ConfigNode) -> tuple[Relabeling, ...]:
    return tuple(relabeling for part in parts for relabeling in parse_relabelings(part, is_operator=True))
