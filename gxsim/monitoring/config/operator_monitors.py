"""Translate ServiceMonitors, PodMonitors, Probes and ScrapeConfigs into the jobs that the operator generates.

Source: pkg/prometheus/promcfg.go in prometheus-operator 0.93.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

from gxsim.kube.apiserver.admission_context import name_of, namespace_of
from gxsim.loader.files.documents import Document, subject_of
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, Note
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import LabelSelector
from gxsim.model.prometheus.prometheus import API_SERVER, KUBELET, Discovery, MonitorSelection, Relabeling, ScrapeConfig
from gxsim.monitoring.config.enforced_namespaces import enforced_job
from gxsim.monitoring.config.monitoring_objects import MonitoringObjects, key_of
from gxsim.monitoring.config.operator_fields import check_keys
from gxsim.monitoring.config.operator_pods import LackingPod, lacking_pods
from gxsim.monitoring.config.operator_selection import REJECTED, labels_in, selector_of
from gxsim.monitoring.config.parts import Part
from gxsim.monitoring.config.prometheus_configuration import (
    NO_LIMIT,
    NO_TARGETS,
    ROLES,
    SOME_SAMPLES,
    ScrapeDefaults,
    not_followed,
    notes_on_discovery,
    params_of,
    static_targets,
)
from gxsim.monitoring.config.relabelings import (
    META,
    copy_label,
    keep,
    keep_selected,
    label_name,
    meta_labels,
    regex_of,
    relabelings_of,
    selecting,
    set_label,
)
from gxsim.monitoring.config.stock_jobs import (
    FIRES_WITHOUT_TARGETS,
    JOB_OF,
    NODE_NAME,
    namespace_of_process,
    why_hidden,
)
from gxsim.util.units import listed

MONITORS = ("ServiceMonitor", "PodMonitor", "Probe", "ScrapeConfig")
_NOT_ENDED = Relabeling(action="drop", source_labels=(f"{META}pod_phase",), regex="(Failed|Succeeded)")
_OF_POD = (
    copy_label(f"{META}namespace", "namespace"),
    copy_label(f"{META}pod_name", "pod"),
    copy_label(f"{META}pod_container_name", "container"),
)
_SERVICE_NAME = f"{META}service_name"


def endpoints_role(*specs: Part) -> str:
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
    prometheus: Part
    defaults: ScrapeDefaults
    service_jobs: set[str] = field(default_factory=set)

    def jobs(self, monitor: Document) -> list[ScrapeConfig]:
        """Return the jobs of *monitor*. If the operator rejects it, return none and add a note."""
        readers = (self._of_service_monitor, self._of_pod_monitor, self._of_probe, self._of_scrape_config)
        with self.objects.refusals_noted(subject_of(monitor), REJECTED):
            spec = Part.of(monitor)["spec"]
            check_keys(self.objects, spec)
            for name in (name for name in spec.names() if name.endswith("Limit") and spec[name].value):
                reason = SOME_SAMPLES if name == "sampleLimit" else NO_LIMIT
                self.objects.notes.append(not_followed(spec[name], f"{name} of {subject_of(monitor)}", reason))
            jobs = readers[MONITORS.index(monitor.kind)](monitor, spec)
            return [enforced_job(job, monitor, self.prometheus) for job in jobs]
        return []

    def _of_service_monitor(self, monitor: Document, spec: Part) -> Iterator[ScrapeConfig]:
        """Yield a job per endpoint of a ServiceMonitor.

        A monitor for a Kubernetes component whose Services have no pods targets that process directly.
        """
        selector, namespaces = _required_selector(spec), self._namespaces(monitor, spec)
        services = [
            service
            for service in self.objects.of_kind("Service")
            if (not namespaces or namespace_of(service.value) in namespaces) and selector.matches(labels_in(service))
        ]
        role, job_label = endpoints_role(spec, self.prometheus), spec["jobLabel"].text()
        self.service_jobs.update(labels_in(service).get(job_label) or name_of(service.value) for service in services)
        process = "" if any(map(self._has_pods, services)) else _process(monitor, selector, namespaces)
        if process:
            discoveries = [_of_process(process, selector, services)] if self._finds(monitor, process, services) else []
            self.service_jobs.add(JOB_OF[process])
        else:
            discoveries = [Discovery(role=role, namespaces=namespaces)]
            discoveries += (
                entry for pod in self._lacking for service in services for entry in pod.as_endpoints(service)
            )
            self._note_missed(monitor, services, namespaces)
            self.objects.monitors.append(MonitorSelection(key_of(monitor), selector, namespaces))
        for index, endpoint in enumerate(spec["endpoints"].entries()):
            if process:
                filters = [copy_label(NODE_NAME, "node")] if process == KUBELET else []
            elif endpoint["port"].value:
                filters = [*keep_selected("service", selector), keep_port(role, regex_of(endpoint["port"]))]
            else:
                filters = [*keep_selected("service", selector), *_keep_target_port(endpoint)]
            labels = [
                *_copied("service", spec["targetLabels"].texts()),
                copy_label(_SERVICE_NAME, "service"),
                set_label("job", JOB_OF[process]) if process and not services else copy_label(_SERVICE_NAME, "job"),
                *([copy_label(f"{META}service_label_{label_name(job_label)}", "job")] if job_label else []),
            ]
            yield self._of_endpoint(monitor, index, endpoint, discoveries, [*filters, *labels])

    def _of_pod_monitor(self, monitor: Document, spec: Part) -> Iterator[ScrapeConfig]:
        """Yield a job per ``podMetricsEndpoints`` entry of a PodMonitor."""
        selector, job_label = _required_selector(spec), spec["jobLabel"].text()
        namespaces = self._namespaces(monitor, spec)
        ports = tuple(endpoint["port"].text() for endpoint in spec["podMetricsEndpoints"].entries())
        self.objects.monitors.append(MonitorSelection(key_of(monitor), selector, namespaces, ports))
        discoveries = [Discovery(role="pod", namespaces=namespaces)]
        discoveries += (pod.as_target() for pod in self._lacking if not namespaces or pod.namespace in namespaces)
        labels = [
            set_label("job", f"{namespace_of(monitor.value)}/{name_of(monitor.value)}"),
            *([copy_label(f"{META}pod_label_{label_name(job_label)}", "job")] if job_label else []),
        ]
        for index, endpoint in enumerate(spec["podMetricsEndpoints"].entries()):
            port = _keep_target_port(endpoint, ("port", "portNumber", "targetPort"))
            relabelings = [*keep_selected("pod", selector), *port, *labels]
            yield self._of_endpoint(monitor, index, endpoint, discoveries, relabelings)

    def _of_endpoint(
        self, monitor: Document, index: int, endpoint: Part, discoveries: list[Discovery], first: list[Relabeling]
    ) -> ScrapeConfig:
        """Build the job for one *endpoint* of a ServiceMonitor or PodMonitor.

        *first* are the relabelings of its kind.
        """
        pod_labels = (*Part.of(monitor)["spec"]["podTargetLabels"].texts(), *self.prometheus["podTargetLabels"].texts())
        port = endpoint["port"].text() or endpoint["targetPort"].text()
        relabelings = [
            *([_NOT_ENDED] if endpoint["filterRunning"].flag(default=True) else []),
            *_OF_POD,
            *first,
            *_copied("pod", pod_labels),
            *([set_label("endpoint", port)] if port else []),
        ]
        job = self._job(monitor, endpoint, relabelings, endpoint["relabelings"])
        path = endpoint["path"].text() or job.metrics_path
        spec = Part.of(monitor)["spec"]
        settings = (source["attachMetadata"]["node"] for source in (spec, *self._scrape_classes(spec["scrapeClass"])))
        with_node = next((setting.flag() for setting in settings if setting), False)
        with_metadata = tuple(replace(discovery, with_node=with_node) for discovery in discoveries)
        return replace(job, job_name=f"{job.job_name}/{index}", discoveries=with_metadata, metrics_path=path)

    def _of_probe(self, monitor: Document, spec: Part) -> Iterator[ScrapeConfig]:
        """Yield the job of a Probe with static targets. Ingress targets are not simulated and get a note."""
        static, prober = spec["targets"]["staticConfig"], spec["prober"]
        if not static:
            subject = f"targets.ingress of {subject_of(monitor)}"
            self.objects.notes.append(not_followed(spec["targets"], subject, NO_TARGETS))
            return
        labels = {"namespace": namespace_of(monitor.value), **static["labels"].labels()}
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
            self._job(monitor, spec, relabelings, static["relabelingConfigs"]),
            discoveries=(Discovery(role="static", targets=static["static"].texts(), labels=labels),),
            metrics_path=prober["path"].text("/probe"),
            params=params | ({"module": spec["module"].text()} if spec["module"] else {}),
        )

    def _of_scrape_config(self, monitor: Document, spec: Part) -> Iterator[ScrapeConfig]:
        """Yield the job of a ScrapeConfig, with notes on the discovery mechanisms that are not simulated."""
        discoveries, notes = list(map(static_targets, spec["staticConfigs"].entries())), list[Note]()
        for entry in spec["kubernetesSDConfigs"].entries():
            own_namespace = (self.defaults.namespace,) if entry["namespaces"]["ownNamespace"].flag() else ()
            namespaces = (*entry["namespaces"]["names"].texts(), *own_namespace)
            role, with_node = entry["role"].choice(ROLES), entry["attachMetadata"]["node"].flag()
            discovery = Discovery(role=role, namespaces=namespaces, with_node=with_node, selectors=selecting(entry))
            discoveries.append(discovery)
            notes += notes_on_discovery(entry, subject_of(monitor))
        for name in spec.names():
            if name.endswith("SDConfigs") and name != "kubernetesSDConfigs":
                notes.append(not_followed(spec[name], f"{name} of {subject_of(monitor)}", NO_TARGETS))
        self.objects.notes += notes
        job = self._job(monitor, spec, _job_label(spec), spec["relabelings"], interval="scrapeInterval")
        job = replace(job, unfollowed=notes[0].subject if notes else "")
        yield replace(job, discoveries=tuple(discoveries), metrics_path=spec["metricsPath"].text(job.metrics_path))

    def _job(
        self, monitor: Document, part: Part, first: list[Relabeling], custom: Part, *, interval: str = "interval"
    ) -> ScrapeConfig:
        """Build a job without targets from the fields in *part* that all monitor kinds share.

        The relabelings are *first*, then those of the scrape class, then the user's in *custom*.
        """
        interval_s, timeout_s = self.defaults.times_s(part[interval], part["scrapeTimeout"])
        classes = self._scrape_classes(Part.of(monitor)["spec"]["scrapeClass"])
        kind = monitor.kind[0].lower() + monitor.kind[1:]
        may_honor = not self.prometheus["overrideHonorLabels"].flag()
        has_timestamps = not self.prometheus["overrideHonorTimestamps"].flag()
        return ScrapeConfig(
            job_name=f"{kind}/{namespace_of(monitor.value)}/{name_of(monitor.value)}",
            discoveries=(),
            interval_s=interval_s,
            timeout_s=timeout_s,
            scheme=part["scheme"].text("http").lower(),
            params={} if monitor.kind == "Probe" else params_of(part["params"]),
            honor_labels=may_honor and part["honorLabels"].flag(),
            honor_timestamps=has_timestamps and part["honorTimestamps"].flag(default=True),
            track_timestamps_staleness=part["trackTimestampsStaleness"].flag(),
            relabelings=(*first, *_relabelings(*(source["relabelings"] for source in classes), custom)),
            metric_relabelings=_relabelings(*(source["metricRelabelings"] for source in (*classes, part))),
            sample_limit=self._sample_limit(Part.of(monitor)["spec"]),
            source=part.source,
        )

    def _sample_limit(self, spec: Part) -> int:
        """Return the sample limit of the monitor *spec* or else of its Prometheus, capped at the enforced limit."""
        limit = spec["sampleLimit"].whole(0) or self.prometheus["sampleLimit"].whole(0)
        return min(filter(None, (limit, self.prometheus["enforcedSampleLimit"].whole(0))), default=0)

    def _scrape_classes(self, name: Part) -> list[Part]:
        """Return the scrape class *name*, or else the default class, as a list that may be empty."""
        classes = self.prometheus["scrapeClasses"].entries()
        named = [entry for entry in classes if entry["name"].text() == name.text()]
        if name and self.prometheus and not named:
            raise name.error(f"its Prometheus has no scrape class {name.text()!r}")
        return named or [entry for entry in classes if entry["default"].flag()][:1]

    def _namespaces(self, monitor: Document, spec: Part) -> tuple[str, ...]:
        """Return the namespaces in which *monitor* selects Services or pods. An empty tuple means all."""
        own_namespace, selector = (namespace_of(monitor.value),), spec["namespaceSelector"]
        if self.prometheus["ignoreNamespaceSelectors"].flag():
            return own_namespace
        return () if selector["any"].flag() else selector["matchNames"].texts() or own_namespace

    def _finds(self, monitor: Document, process: str, services: Sequence[Document]) -> bool:
        """Return True if *monitor* can scrape *process* although none of its *services* has a pod. Note any doubt.

        API servers maintain their own Service, and the operator maintains that of the kubelets. A Service without a
        selector has the addresses that its owner gave it.
        """
        if process in (API_SERVER, KUBELET) or any(
            not Part.of(service)["spec"]["selector"].value for service in services
        ):
            return True
        cluster, subject = self.objects.cluster, subject_of(monitor)
        has_services = any(
            service.is_live and namespace_of(service.value) == namespace_of_process(process)
            for service in self.objects.of_kind("Service")
        )
        has_pods = any(pod.template.namespace == namespace_of_process(process) for pod in cluster.pods)
        if services:
            obstacle = f"{subject_of(services[0])} selects no pod" if has_pods else ""
        else:
            obstacle = "no Service matches its selector" if has_services else ""
        if obstacle := why_hidden(process, self.objects.distribution) or obstacle:
            reason = f"it has no targets, as {obstacle}; {FIRES_WITHOUT_TARGETS}"
            self.objects.note(NO_EFFECT, subject, reason, monitor.source, first=True)
        else:
            reason = f"the input has no Service for {process}; one is assumed to exist"
            self.objects.note(ASSUMED, subject, f"{reason}, without which {FIRES_WITHOUT_TARGETS}", monitor.source)
        return not obstacle

    @cached_property
    def _lacking(self) -> Sequence[LackingPod]:
        """Placeholders for the operator-managed pods that the input lacks."""
        return lacking_pods(self.objects)

    def _has_pods(self, service: Document) -> bool:
        known = self._services.get(f"{namespace_of(service.value)}/{name_of(service.value)}")
        return known is not None and any(map(known.selects, self._templates))

    @cached_property
    def _services(self) -> dict[str, Service]:
        return {service.key: service for service in self.objects.cluster.services}

    @cached_property
    def _templates(self) -> list[PodTemplate]:
        return self.objects.cluster.templates

    def _note_missed(self, monitor: Document, services: Sequence[Document], namespaces: Sequence[str]) -> None:
        """Add a note if a ServiceMonitor selects no Service or names a port that its *services* lack."""
        spec, subject = Part.of(monitor)["spec"], subject_of(monitor)
        if not services:
            where = f"in {listed(namespaces)}" if namespaces else "in the input"
            reason = f"no Service {where} matches its selector, so it has no targets"
            self.objects.note(NO_EFFECT, subject, reason, spec["selector"].source, first=True)
        names = {port["name"].text() for service in services for port in Part.of(service)["spec"]["ports"].entries()}
        for port in (endpoint["port"] for endpoint in spec["endpoints"].entries() if services):
            if port.text() and port.text() not in names:
                others = f"; expected {listed(sorted(names - {''}))}" if names - {""} else "; give the port a name"
                reason = f"no port of {subject_of(services[0])} has the name {port.text()!r}{others}"
                self.objects.note_idle(monitor, "has an endpoint without targets", reason, port.source)


def _required_selector(spec: Part) -> LabelSelector:
    if not spec["selector"]:
        raise spec.error("the field 'selector' is missing; selector: {} selects all")
    return selector_of(spec["selector"])


def _process(monitor: Document, selector: LabelSelector, namespaces: Sequence[str]) -> str:
    """Return the Kubernetes component that the name or selector of a ServiceMonitor refers to, or ""."""
    names = [name_of(monitor.value), *(value for requirement in selector.requirements for value in requirement.values)]
    for process, job in JOB_OF.items():
        is_named = any(f"-{name}".endswith(f"-{job}") for name in names)
        if is_named and (not namespaces or namespace_of_process(process) in namespaces):
            return process
    return ""


def _of_process(process: str, selector: LabelSelector, services: Sequence[Document]) -> Discovery:
    """Discover *process* as endpoints of the first of *services*, or of a Service that *selector* would match."""
    if services:
        name = name_of(services[0].value)
    else:
        name = "kubernetes" if "apiserver" in process else process
    implied = {term.key: term.values[0] for term in selector.requirements if term.operator == "In" and term.values}
    labels = labels_in(services[0]) if services else implied
    meta = meta_labels("service", labels)
    meta |= {f"{META}namespace": namespace_of_process(process), _SERVICE_NAME: name}
    return Discovery(role="process", process=process, labels=meta)


def _keep_target_port(endpoint: Part, fields: Sequence[str] = ("targetPort",)) -> list[Relabeling]:
    """Return a relabeling that keeps the container port in the first of *fields* that is set, if any is."""
    ports = [endpoint[name] for name in fields if endpoint[name].value][:1]
    return [
        keep(f"{META}pod_container_port_{'number' if isinstance(port.value, int) else 'name'}", regex_of(port))
        for port in ports
    ]


def _copied(role: str, keys: Sequence[str]) -> list[Relabeling]:
    """Return relabelings that copy the Kubernetes labels *keys* of the pod or service (*role*) to the target."""
    return [copy_label(f"{META}{role}_label_{label_name(key)}", label_name(key)) for key in keys]


def _job_label(spec: Part) -> list[Relabeling]:
    """Return a relabeling that sets ``job`` to the ``jobName`` of *spec*, if it has one."""
    return [set_label("job", name)] if (name := spec["jobName"].text()) else []


def _relabelings(*parts: Part) -> tuple[Relabeling, ...]:
    return tuple(relabeling for part in parts for relabeling in relabelings_of(part, of_operator=True))
