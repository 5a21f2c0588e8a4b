"""Find the Services and external hosts that a pod template refers to, and the kind of each reference."""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

import msgspec
from msgspec import Struct

from gxsim.kube.datastores.container_settings import (
    ContainerSettings,
    SettingsReader,
    expand_shell_variables,
    objects_in,
)
from gxsim.model.catalogue.lookup import find_container_software
from gxsim.model.k8s.cluster import Configurations, Service
from gxsim.model.k8s.pod import SAVED_DEPENDENCIES, PodTemplate
from gxsim.simulation.dependencies.host_names import HostMention, extract_hosts, normalize_setting_name
from gxsim.util.sharing import TrackedTable

ANSWER, START, DEGRADES, TELEMETRY, WRONG = "answer", "start", "degrades", "telemetry", "none"
COMMAND = "command"

# OTLP (opentelemetry.io/docs/specs/otlp), Zipkin, and Jaeger's agent and collector (jaegertracing.io/docs, "APIs"),
# StatsD and Datadog's traces (docs.datadoghq.com/agent/configuration/network).
TELEMETRY_PORTS = frozenset({4317, 4318, 9411, 6831, 6832, 14250, 14268, 8125, 8126})
_TELEMETRY_SETTING = re.compile(
    r"(?:^|_)(?:OTEL|OTLP|OPENTELEMETRY|ZIPKIN|JAEGER|TRACING|TRACES?|(?:DOG)?STATSD|SENTRY|APM|PUSHGATEWAY|DD_AGENT)_"
    r"|^_*EVENTS_ADDR_$"  # Flux's controllers post only notifications there (fluxcd/pkg runtime/events/recorder.go)
)
# An entry in the routing table of a proxy, such as BACKEND_URL_frontend. The proxy still serves its other backends.
_NAMED_BACKEND = re.compile(r"(?:^|_)(?:BACKEND|UPSTREAM)_(?:URL|HOST|ADDR)_\w")
GOSSIP_SEED = "GOSSIP_BOOTSTRAP_"  # a Fabric peer uses it to discover peers, and serves without it (core.yaml)

_API = ("default", "kubernetes")

_SERVICE_VARIABLE = re.compile(r"\$[({]?([A-Z0-9_]{1,63})_SERVICE_HOST\b")  # pkg/kubelet/envvars/envvars.go
_SWITCH = re.compile(r"(?:(ENABLE|DISABLE|USE)_(\w+)|(\w+)_(ENABLE|DISABLE)D?)")
_TRUTH = {"true": True, "1": True, "yes": True, "on": True, "false": False, "0": False, "no": False, "off": False}

_LOOP = re.compile(r"\b(?:until|while)\s(.{1,1000}?)[;\n]\s*do\b(.{0,2000}?)\bdone\b", re.DOTALL)
_LOOP_EXIT = re.compile(r"\bbreak\b|\bexit 0")
_WAITER = re.compile(r"\b(?:wait-for[\w.-]*|wait4x|dockerize)\s[^\n;&]*")
_LOOKUP = re.compile(r"\b(?:nslookup|dig|getent)\s")
# A script that may succeed despite a failure.
_TOLERATES_FAILURE = re.compile(r"\|\||\bdone\b|\bfi\b|;\s*(?:true|exit 0)\b")
# a script that writes configuration for other containers
_WRITES = re.compile(r"\b(?:envsubst|sed|tee|cp|gomplate|confd)\s|>\s*(?!/dev/)[/$\"]")
_POD = re.compile(r".+-\d+")  # a StatefulSet pod name

_STORES = "db|database|mongo|mongodb|mysql|mariadb|postgres|postgresql|redis|valkey|memcached|cache|rabbitmq"
_STORE_NAME = re.compile(rf"(.+)-(?:{_STORES})|(?:{_STORES})-(.+)")
_APP_SUFFIX = re.compile(r"-(?:service|svc|server|api|app)$")


@dataclass(frozen=True, slots=True)
class Reference:
    """A reference to a Service or, if *namespace* is empty, to a host that matches no Service.

    *setting* is the variable or file that contains it. *guess* is True if it rests only on similar names. References in
    the same *group* are alternatives. *pods* are the specific pods that it names. *name_only* marks a wait for a DNS
    name that resolves even without endpoints. *port* is the Service port that it names, or 0. If it is in a file,
    *listed_services* counts the Services which that file names. *resembles* are the Services that an unmatched cluster
    DNS name may mean. Only a snapshot sets it, because pseudonyms do not show which names are similar.

    Snapshots store these fields by name.
    """

    namespace: str
    name: str
    kind: str
    why: str
    setting: str = ""
    guess: bool = False
    group: str = ""
    pods: tuple[str, ...] = ()
    name_only: bool = False
    port: int = 0
    listed_services: int = field(default=0, compare=False)
    resembles: tuple[str, ...] = field(default=(), compare=False)


class SavedReferences(Struct, frozen=True):
    """The references that a snapshot stores in place of ConfigMaps and Secrets.

    If *complete*, they cover all settings.
    """

    references: tuple[Reference, ...] = ()
    complete: bool = False


class ReferenceFinder:
    """Finds the references of pod templates to the *services* of one cluster.

    It reads the cluster only through ``tables``, so that other versions of the cluster can share the results.
    """

    def __init__(self, services: Iterable[Service], configurations: Configurations):
        by_name = {(service.namespace, service.name): service for service in services}
        stores = defaultdict[tuple[str, str], list[Service]](list)
        for service in by_name.values():
            if owner := store_owner_name(service.name):
                stores[service.namespace, owner].append(service)
        self._services, self._stores = TrackedTable(by_name), TrackedTable(stores)
        tracked_configurations = TrackedTable(configurations)
        self.tables: tuple[TrackedTable, ...] = (self._services, self._stores, tracked_configurations)
        self._reader = SettingsReader(tracked_configurations)
        self._hosts: dict[tuple[str, str], list[HostMention]] = {}
        self._words: dict[str, str] = {}

    def find(self, template: PodTemplate, owner: str = "") -> list[Reference]:
        """Return the distinct references of *template*. The name of its *owner* enables guesses from similar names."""
        saved = _load_saved(template)
        missing_before = self._reader.missing_count
        references = [] if saved.complete else list(self._scan_containers(template))
        kept = [reference for reference in saved.references if self._still_holds(reference)]
        if saved.complete:
            return kept
        if kept and self._reader.missing_count > missing_before:
            references = _merge_with_saved(references, kept)
        return _deduplicate([*references, *self._guess_from_names(template, owner)])

    def _still_holds(self, saved: Reference) -> bool:
        """Return True if the Service of the *saved* reference exists, or its mistaken name still matches none."""
        if saved.resembles:
            return self.resolve_service(HostMention(saved.name, 0, ""), "") is None
        return (saved.namespace, saved.name) in self._services

    def _scan_containers(self, template: PodTemplate) -> Iterator[Reference]:
        """Yield the references in the settings and probes of all containers of *template*."""
        spec = template.manifest.get("spec") or {}
        called = set[tuple[str, str]]()  # by long-running containers
        for group, containers in (("containers", template.containers), ("initContainers", template.init_containers)):
            for container, read in zip(objects_in(spec.get(group)), containers, strict=False):
                settings = self._reader.read(container, spec, template.namespace)
                if group == "initContainers" and container.get("restartPolicy") != "Always":
                    yield from self._scan_init_container(settings, template, read.name, called)
                    continue
                software = find_container_software(read)
                for reference in self._with_optional_backends([*self._scan_container(settings, template)]):
                    called.add((reference.namespace, reference.name))
                    yield replace(reference, kind=TELEMETRY) if software and software.is_scraper else reference
                yield from self._scan_probes(container, settings, template)

    def _with_optional_backends(self, references: list[Reference]) -> list[Reference]:
        """Return the *references* of one container. If it routes to several named backends, it outlives each."""
        calls = (reference for reference in references if reference.kind == ANSWER)
        backends = [call for call in calls if _NAMED_BACKEND.search(self._normalized_name(call.setting))]
        if len({reference.name for reference in backends}) < 2:
            return references
        return [replace(reference, kind=DEGRADES) if reference in backends else reference for reference in references]

    def _scan_init_container(
        self, settings: ContainerSettings, template: PodTemplate, container: str, called: Collection[tuple[str, str]]
    ) -> Iterator[Reference]:
        """Yield an init container's Service references, marking those that block pod start-up.

        A Service blocks start-up if the container waits for it. If the container waits for none, a required Service
        (such as a migration's database) also does, unless the script tolerates failure or writes files, or the Service
        is in *called*: the (namespace, name) of the Services that other containers call.
        Those are excluded because containers often share all their variables.
        """
        waits = list(self._scan_waits(settings, template, container))
        yield from waits
        awaited = {(wait.namespace, wait.name) for wait in waits}
        writes_files = _WRITES.search(settings.script)
        may_continue = waits or _TOLERATES_FAILURE.search(settings.script)
        for reference in self._scan_container(settings, template):
            key = reference.namespace, reference.name
            if reference.kind != ANSWER or key in called or writes_files or (may_continue and key not in awaited):
                yield reference
            elif key not in awaited:
                why, group = f"{reference.why} in init container {container}", reference.group
                yield replace(reference, kind=START, why=why, group=group and f"{group} of {container}")

    def _scan_probes(
        self, container: Mapping[str, Any], settings: ContainerSettings, template: PodTemplate
    ) -> Iterator[Reference]:
        """Yield the references to Services in the commands of exec probes."""
        for probe in ("readinessProbe", "livenessProbe", "startupProbe"):
            words = ((container.get(probe) or {}).get("exec") or {}).get("command") or ()
            command = expand_shell_variables(" ".join(map(str, words)), settings.variables)
            for host in self._hosts_in(command, "", template.namespace) if command else ():
                why = f"{probe} checks {host.name}"
                yield from self._to_reference(host._replace(certain=False), template, probe, why)

    def _scan_container(self, settings: ContainerSettings, template: PodTemplate) -> Iterator[Reference]:
        """Yield the references in a container's variables, command line and mounted files."""
        variables = settings.variables
        disabled = self._disabled_prefixes(variables)
        for name, value in variables.items():
            if value and not (disabled and self._normalized_name(name).startswith(disabled)):
                hosts = self._hosts_in(expand_shell_variables(value, variables), name, template.namespace)
                verb = "is" if len(hosts) == 1 else "includes"
                yield from _group_numbered_hosts(
                    [*self._to_reference(host, template, name, f"{name} {verb} {host.name}") for host in hosts]
                )
        for host in self._hosts_in(settings.command, "", template.namespace) if settings.command else ():
            why = f"{host.setting} is {host.name}" if host.setting[:2] == "--" else f"command references {host.name}"
            yield from self._to_reference(host, template, COMMAND, why)
        for (_, key), text in settings.files.items():
            # A file with a single word is a setting, as in a mounted Secret.
            setting = key if len(text) < 300 and len(text.split()) == 1 else ""
            hosts = self._hosts_in(expand_shell_variables(text, variables), setting, template.namespace)
            yield from self._to_file_references(hosts, template, key)

    def _to_file_references(
        self, hosts: Sequence[HostMention], template: PodTemplate, file: str
    ) -> Iterator[Reference]:
        """Yield the references to the *hosts* in one mounted *file*."""
        # Files are full of documentation links, so an unknown host needs a port or a cluster DNS name.
        mentions = [host._replace(certain=host.certain and (".svc" in host.name or bool(host.port))) for host in hosts]
        services = (self.resolve_service(host, template.namespace) for host in mentions)
        service_count = len({service.key for service in services if service})
        for host in mentions:
            for reference in self._to_reference(host, template, file, f"file {file} references {host.name}"):
                yield replace(reference, listed_services=service_count)

    def _hosts_in(self, text: str, setting: str, namespace: str) -> Sequence[HostMention]:
        """Return the hosts in *text*, including the Services named by ``*_SERVICE_HOST`` variables.

        *setting* is the name of the variable that holds the text, if any. *namespace* is the pod's.
        """
        if (text, setting) not in self._hosts:
            self._hosts[text, setting] = extract_hosts(text, setting)
        hosts = self._hosts[text, setting]
        if "_SERVICE_HOST" not in text:
            return hosts
        names = (name.lower().replace("_", "-") for name in _SERVICE_VARIABLE.findall(text))
        return [*hosts, *(HostMention(name, 0, setting) for name in names if (namespace, name) in self._services)]

    def _normalized_name(self, setting: str) -> str:
        """Return *setting* in upper snake case with a final underscore, such as ``DB_HOST_``, for prefix matching."""
        if setting not in self._words:
            self._words[setting] = f"{normalize_setting_name(setting)}_"
        return self._words[setting]

    def _disabled_prefixes(self, variables: Mapping[str, str]) -> tuple[str, ...]:
        """Return the variable prefixes of disabled features, such as ``MCP_`` for ``MCP_ENABLED=false``."""
        features = []
        for name, value in variables.items():
            truth = _TRUTH.get(value.lower()) if len(value) < 6 else None
            match = None if truth is None else _SWITCH.fullmatch(self._normalized_name(name)[:-1])
            if match and truth == ((match[1] or match[4]) == "DISABLE"):
                features.append(f"{match[2] or match[3]}_")
        return tuple(features)

    def _to_reference(self, host: HostMention, template: PodTemplate, setting: str, why: str) -> Iterator[Reference]:
        """Yield the reference from pods of *template* to *host*, with the *setting* that names it and the reason *why*.

        Yield nothing for the pod's own Service, the API server, or a name that matches no Service and may not be a
        host.
        """
        service = self.resolve_service(host, template.namespace)
        if service is None and not host.certain:
            return
        ports = {host.port} if host.port or service is None else {port.port for port in service.ports}
        words = self._normalized_name(host.setting)
        if not TELEMETRY_PORTS.isdisjoint(ports) or _TELEMETRY_SETTING.search(words):
            kind = TELEMETRY
        else:
            kind = DEGRADES if GOSSIP_SEED in words else ANSWER
        if service is None:
            if host.name != "kubernetes" and not host.name.startswith("kubernetes.default"):
                yield Reference("", host.name, kind, why, setting)
        elif not service.selects(template) and (service.namespace, service.name) != _API:
            # Without a cluster IP, a caller names the pod's port.
            is_routed = _has_cluster_ip(host, service)
            called = (p.port for p in service.ports if host.port == (p.port if is_routed else p.target_port))
            pods, port = _named_pods(host, service), next(called, 0)
            yield Reference(service.namespace, service.name, kind, why, setting, pods=pods, port=port)

    def resolve_service(self, host: HostMention, namespace: str) -> Service | None:
        """Return the Service that *host* resolves to for pods in *namespace*, or None.

        Accepted forms include ``db``, ``db.shop.svc`` and ``db-0.db.shop``. Source: kubernetes/dns
        docs/specification.md, and the search list in a pod's resolv.conf.
        """
        parts = host.name.split(".")
        is_full = "svc" in parts[2:4]
        parts = parts[: parts.index("svc", 2)] if is_full else parts
        service, is_pod = None, is_full or bool(_POD.fullmatch(parts[0]))
        if len(parts) == 1:
            service = self._services.get((namespace, parts[0]))
        elif len(parts) == 2:
            service = None if is_full else self._resolve_endpoint_service(namespace, parts[1], is_pod=is_pod)
            service = self._services.get((parts[1], parts[0])) or service
        elif len(parts) == 3:
            service = self._resolve_endpoint_service(parts[2], parts[1], is_pod=is_pod)
        if service and host.port and not host.certain and service.ports and _has_cluster_ip(host, service):
            has_port = any(host.port in (port.port, port.target_port) for port in service.ports)
            return service if has_port else None  # otherwise it is an image, such as postgres:16
        return service

    def _resolve_endpoint_service(self, namespace: str, name: str, *, is_pod: bool) -> Service | None:
        """Return the Service *name* if ``<endpoint>.<name>`` resolves, or None.

        *is_pod* says that the host is known to be a pod and not an external name. CoreDNS also answers these names for
        a Service with a cluster IP: ``svc.Headless() || r.endpoint != ""`` in findServices of
        plugin/kubernetes/kubernetes.go.
        """
        service = self._services.get((namespace, name))
        return service if service and not service.external_name and (service.headless or is_pod) else None

    def _scan_waits(self, settings: ContainerSettings, template: PodTemplate, container: str) -> Iterator[Reference]:
        """Yield the Services that an init container waits for."""
        for wait in _find_wait_commands(settings.script):
            for host in self._hosts_in(wait, "", template.namespace):
                service = self.resolve_service(host, template.namespace)
                if service is None or service.selects(template) or (service.namespace, service.name) == _API:
                    continue
                # Only the names of headless Services and pods stop resolving without ready endpoints.
                resolves = _has_cluster_ip(host, service) or service.publish_not_ready_addresses
                name_only, pods = resolves and bool(_LOOKUP.search(wait)), _named_pods(host, service)
                why = f"init container {container} waits for {'the DNS name ' if name_only else ''}{host.name}"
                yield Reference(service.namespace, service.name, START, why, COMMAND, pods=pods, name_only=name_only)

    def _guess_from_names(self, template: PodTemplate, owner: str) -> Iterator[Reference]:
        """Yield guesses such as ``orders`` needs ``orders-db``. All 33 were right in the measured applications."""
        for service in self._stores.get((template.namespace, application_name(owner)), ()):
            if not service.selects(template):
                yield Reference(service.namespace, service.name, ANSWER, format_guess_reason(service.name), guess=True)


def application_name(name: str) -> str:
    """Return the *name* of a workload without a suffix such as ``-service``."""
    return _APP_SUFFIX.sub("", name)


def store_owner_name(service: str) -> str:
    """Return the application that a store such as ``orders-db`` is named after; empty for any other *service*."""
    match = _STORE_NAME.fullmatch(service)
    return application_name(match[1] or match[2]) if match else ""


def _named_pods(host: HostMention, service: Service) -> tuple[str, ...]:
    """Return the name of the pod of *service* that *host* names, as a tuple; empty if it names the whole Service."""
    first = host.name.partition(".")[0]
    return (first,) if first != service.name and _POD.fullmatch(first) else ()


def _has_cluster_ip(host: HostMention, service: Service) -> bool:
    """Return True if *host* resolves to the cluster IP of *service* rather than to pod addresses."""
    return not service.headless and not _named_pods(host, service)


def format_guess_reason(service: str) -> str:
    """Return the reason to show for a guessed reference."""
    return f"guessed from the name {service}"


def _group_numbered_hosts(references: list[Reference]) -> list[Reference]:
    """Group the *references* of one variable if their names differ only in digits, as in ``kafka-0,kafka-1``."""
    if len({reference.name for reference in references}) < 2:
        return references
    stems = {(reference.namespace, reference.kind, re.sub(r"\d+", "", reference.name)) for reference in references}
    return [replace(reference, group=reference.setting) for reference in references] if len(stems) == 1 else references


def _find_wait_commands(command: str) -> Iterator[str]:
    """Yield the parts of *command* that are retried until they succeed. A loop that can give up does not count."""
    for condition, body in _LOOP.findall(command):
        if condition.strip() in ("true", ":", "[ 1 ]"):
            yield from (body,) if len(_LOOP_EXIT.findall(body)) == 1 and not re.search(r"-g[et]\b|-eq\b", body) else ()
        elif not _LOOP_EXIT.search(body) and not re.search(r"\|\||-l[et]\b", condition):
            yield condition
    yield from (wait for wait in _WAITER.findall(command) if "||" not in wait)


def _deduplicate(references: Sequence[Reference]) -> list[Reference]:
    """Keep one start-up reference and one other reference per target. A call overrides telemetry."""
    first: dict[tuple[str, str, bool], Reference] = {}
    waits = {(reference.namespace, reference.name) for reference in references if reference.kind == START}
    for reference in references:
        key = reference.namespace, reference.name, reference.kind == START
        if reference.kind == ANSWER and reference.setting == COMMAND and key[:2] in waits:
            continue  # the wait itself
        if key in first and first[key].name_only != reference.name_only:
            first[key] = first[key] if reference.name_only else reference
        elif key not in first or (
            first[key].kind in (TELEMETRY, DEGRADES) and reference.kind == ANSWER and not reference.guess
        ):
            first[key] = reference
        elif first[key].pods and not reference.guess and reference.kind != TELEMETRY:
            pods = tuple(dict.fromkeys(first[key].pods + reference.pods)) if reference.pods else ()
            first[key] = replace(first[key], pods=pods)
        if first[key].listed_services and reference.setting not in ("", first[key].setting):
            first[key] = replace(first[key], listed_services=0)  # it does not rest on that list alone
    return list(first.values())


# ---- references stored in a snapshot --------------------------------------------------------------------------------


def _load_saved(template: PodTemplate) -> SavedReferences:
    """Decode the references that a snapshot stored in *template*; empty if there are none or they are invalid."""
    text = template.saved_needs or template.annotations.get(SAVED_DEPENDENCIES)
    try:
        saved = msgspec.json.decode(text, type=SavedReferences) if text else SavedReferences()
    except msgspec.DecodeError:
        return SavedReferences()  # not written by gxsim, so fall back to the settings
    if all(reference.kind in (ANSWER, START, DEGRADES, TELEMETRY, WRONG) for reference in saved.references):
        return saved
    return SavedReferences()


def _merge_with_saved(scanned: Sequence[Reference], saved: Sequence[Reference]) -> list[Reference]:
    """Merge the *scanned* references with the *saved* ones. A variable set in a manifest overrides the snapshot."""
    excluded = {(reference.namespace, reference.name) for reference in saved if reference.kind == WRONG}
    settings = {reference.setting for reference in scanned} - {COMMAND}
    return [
        *(reference for reference in scanned if (reference.namespace, reference.name) not in excluded),
        *(reference for reference in saved if reference.kind != WRONG and reference.setting not in settings),
    ]
