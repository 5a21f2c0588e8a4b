"""The Services and outside hosts that a pod template names, and what it names them for."""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

import msgspec

from gxsim.model.k8s.cluster import Configurations, Service
from gxsim.model.k8s.pod import SAVED_NEEDS, PodTemplate
from gxsim.simulation.dependencies.host_names import Host, host_names, setting_words
from gxsim.simulation.dependencies.settings import Settings, SettingsReader, objects_in, with_shell_variables

ANSWER, START, DEGRADES, TELEMETRY, WRONG = "answer", "start", "degrades", "telemetry", "none"
COMMAND = "command"

# OTLP (opentelemetry.io/docs/specs/otlp), Zipkin, and Jaeger's agent and collector (jaegertracing.io/docs, "APIs"),
# StatsD and Datadog's traces (docs.datadoghq.com/agent/configuration/network).
TELEMETRY_PORTS = frozenset({4317, 4318, 9411, 6831, 6832, 14250, 14268, 8125, 8126})
_OF_TELEMETRY = re.compile(
    r"(?:^|_)(?:OTEL|OTLP|OPENTELEMETRY|ZIPKIN|JAEGER|TRACING|TRACES?|(?:DOG)?STATSD|SENTRY|APM|PUSHGATEWAY|DD_AGENT)_"
)
GOSSIP_SEED = "GOSSIP_BOOTSTRAP_"  # a Fabric peer asks it for other peers, and serves without it (core.yaml)
SCRAPERS = ("prometheus", "vmagent")  # images of programs that go on when a target is down
_API = ("default", "kubernetes")

_SERVICE_VARIABLE = re.compile(r"\$[({]?([A-Z0-9_]{1,63})_SERVICE_HOST\b")  # pkg/kubelet/envvars/envvars.go
_SWITCH = re.compile(r"(?:(ENABLE|DISABLE|USE)_(\w+)|(\w+)_(ENABLE|DISABLE)D?)")
_TRUTH = {"true": True, "1": True, "yes": True, "on": True, "false": False, "0": False, "no": False, "off": False}

_LOOP = re.compile(r"\b(?:until|while)\s(.{1,1000}?)[;\n]\s*do\b(.{0,2000}?)\bdone\b", re.DOTALL)
_LEAVES = re.compile(r"\bbreak\b|\bexit 0")
_WAITER = re.compile(r"\b(?:wait-for[\w.-]*|wait4x|dockerize)\s[^\n;&]*")
_LOOKUP = re.compile(r"\b(?:nslookup|dig|getent)\s")
_MAY_GO_ON = re.compile(r"\|\||\bdone\b|\bfi\b|;\s*(?:true|exit 0)\b")  # a script that may end well after a failure
_WRITES = re.compile(r"\b(?:envsubst|sed|tee|cp|gomplate|confd)\s|>\s*(?!/dev/)[/$\"]")  # settings for the containers
_POD = re.compile(r".+-\d+")  # of a StatefulSet

_STORES = "db|database|mongo|mongodb|mysql|mariadb|postgres|postgresql|redis|valkey|memcached|cache|rabbitmq"
_STORE_OF = re.compile(rf"(.+)-(?:{_STORES})|(?:{_STORES})-(.+)")
_PROGRAM_END = re.compile(r"-(?:service|svc|server|api|app)$")


@dataclass(frozen=True, slots=True)
class Reference:
    """A Service, or with an empty *namespace* a host that is no Service of the input.

    *setting* is the variable or file that names it. *guess* says that nothing names it: the names are alike.
    Those of one *group* stand in for each other. *pods* are the only ones of a Service that it names.
    *name_only* says that it waits for a name which resolves without an endpoint, too. *port* is the port of the
    Service that it names, 0 where it names none.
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


@dataclass(frozen=True, slots=True)
class Saved:
    """What a snapshot says in place of the ConfigMaps and Secrets that it lacks; if *complete*, of all settings."""

    references: tuple[Reference, ...] = ()
    complete: bool = False


class References:
    """Finds the references of pod templates among the *services* of one cluster."""

    def __init__(self, services: Iterable[Service], configurations: Configurations):
        self._services = {(service.namespace, service.name): service for service in services}
        self._reader = SettingsReader(configurations)
        self._hosts: dict[tuple[str, str], list[Host]] = {}
        self._words: dict[str, str] = {}
        self._stores: dict[tuple[str, str], list[Service]] = defaultdict(list)
        for service in self._services.values():
            if match := _STORE_OF.fullmatch(service.name):
                self._stores[service.namespace, _PROGRAM_END.sub("", match[1] or match[2])].append(service)

    def of(self, template: PodTemplate, owner: str = "") -> list[Reference]:
        """What pods of *template* name, each once; with the name of their *owner* also what is guessed."""
        saved = _saved(template)
        lacking = self._reader.lacking
        found = [] if saved.complete else list(self._named(template))
        kept = [own for own in saved.references if (own.namespace, own.name) in self._services]
        if saved.complete:
            return kept
        if kept and self._reader.lacking > lacking:
            found = _with_saved(found, kept)
        return _each_once([*found, *self._guessed(template, owner)])

    def _named(self, template: PodTemplate) -> Iterator[Reference]:
        spec = template.manifest.get("spec") or {}
        called = set[tuple[str, str]]()  # by containers that go on running
        for group in ("containers", "initContainers"):
            for container, read in zip(objects_in(spec.get(group)), _containers(template, group), strict=False):
                settings = self._reader.settings(container, spec, template.namespace)
                if group == "initContainers" and container.get("restartPolicy") != "Always":
                    yield from self._of_init_container(settings, template, read.name, called)
                    continue
                for reference in self._of_container(settings, template):
                    called.add((reference.namespace, reference.name))
                    yield replace(reference, kind=TELEMETRY) if read.image_name in SCRAPERS else reference
                yield from self._of_probes(container, settings, template)

    def _of_init_container(
        self, settings: Settings, template: PodTemplate, container: str, called: Collection[tuple[str, str]]
    ) -> Iterator[Reference]:
        """What it waits for, and what it alone names: a migration does not end without its database.

        That is not so where it may give up, or hands the name on in a file; nor for what others have *called*, as
        containers often share all their variables.
        """
        waits = list(self._awaited(settings, template, container))
        yield from waits
        awaited = {(wait.namespace, wait.name) for wait in waits}
        hands_on, may_go_on = _WRITES.search(settings.command), waits or _MAY_GO_ON.search(settings.command)
        for reference in self._of_container(settings, template):
            key = reference.namespace, reference.name
            if reference.kind != ANSWER or key in called or hands_on or (may_go_on and key not in awaited):
                yield reference
            elif key not in awaited:
                why, group = f"{reference.why} in init container {container}", reference.group
                yield replace(reference, kind=START, why=why, group=group and f"{group} of {container}")

    def _of_probes(
        self, container: Mapping[str, Any], settings: Settings, template: PodTemplate
    ) -> Iterator[Reference]:
        """The Services that the commands of probes name."""
        for probe in ("readinessProbe", "livenessProbe", "startupProbe"):
            words = ((container.get(probe) or {}).get("exec") or {}).get("command") or ()
            command = with_shell_variables(" ".join(map(str, words)), settings.variables)
            for host in self._hosts_in(command, "", template.namespace) if command else ():
                why = f"{probe} checks {host.name}"
                yield from self._reference(host._replace(certain=False), template, probe, why)

    def _of_container(self, settings: Settings, template: PodTemplate) -> Iterator[Reference]:
        variables = settings.variables
        off = self._switched_off(variables)
        for name, value in variables.items():
            if value and not (off and self._words_of(name).startswith(off)):
                hosts = self._hosts_in(with_shell_variables(value, variables), name, template.namespace)
                verb = "is" if len(hosts) == 1 else "includes"
                yield from _as_members(
                    [own for h in hosts for own in self._reference(h, template, name, f"{name} {verb} {h.name}")]
                )
        for host in self._hosts_in(settings.command, "", template.namespace) if settings.command else ():
            why = f"{host.setting} is {host.name}" if host.setting[:2] == "--" else f"command references {host.name}"
            yield from self._reference(host, template, COMMAND, why)
        for (_, key), text in settings.files.items():
            # A file that is one word is a setting, as in a mounted Secret.
            setting = key if len(text) < 300 and len(text.split()) == 1 else ""
            for host in self._hosts_in(with_shell_variables(text, variables), setting, template.namespace):
                # Files are full of links to documentation: of other hosts only those of a cluster count.
                own = host._replace(certain=host.certain and (".svc" in host.name or bool(host.port)))
                yield from self._reference(own, template, key, f"file {key} references {host.name}")

    def _hosts_in(self, text: str, setting: str, namespace: str) -> Sequence[Host]:
        if (text, setting) not in self._hosts:
            self._hosts[text, setting] = host_names(text, setting)
        hosts = self._hosts[text, setting]
        if "_SERVICE_HOST" not in text:
            return hosts
        names = (name.lower().replace("_", "-") for name in _SERVICE_VARIABLE.findall(text))
        return [*hosts, *(Host(name, 0, setting) for name in names if (namespace, name) in self._services)]

    def _words_of(self, setting: str) -> str:
        if setting not in self._words:
            self._words[setting] = f"{setting_words(setting)}_"
        return self._words[setting]

    def _switched_off(self, variables: Mapping[str, str]) -> tuple[str, ...]:
        """How the variables of features begin that are off: ``MCP_`` beside ``MCP_ENABLED=false``."""
        features = []
        for name, value in variables.items():
            truth = _TRUTH.get(value.lower()) if len(value) < 6 else None
            match = None if truth is None else _SWITCH.fullmatch(self._words_of(name)[:-1])
            if match and truth == ((match[1] or match[4]) == "DISABLE"):
                features.append(f"{match[2] or match[3]}_")
        return tuple(features)

    def _reference(self, host: Host, template: PodTemplate, setting: str, why: str) -> Iterator[Reference]:
        """The reference that *host* is, if any."""
        service = self.service_of(host, template.namespace)
        if service is None and not host.certain:
            return
        ports = {host.port} if host.port or service is None else {port.port for port in service.ports}
        is_telemetry = not TELEMETRY_PORTS.isdisjoint(ports) or _OF_TELEMETRY.search(self._words_of(host.setting))
        kind = TELEMETRY if is_telemetry else DEGRADES if GOSSIP_SEED in self._words_of(host.setting) else ANSWER
        if service is None:
            if host.name != "kubernetes" and not host.name.startswith("kubernetes.default"):
                yield Reference("", host.name, kind, why, setting)
        elif not service.selects(template) and (service.namespace, service.name) != _API:
            # Without a cluster IP a caller names the port of the pods.
            is_routed = _has_cluster_ip(host, service)
            port = next(
                (own.port for own in service.ports if host.port == (own.port if is_routed else own.target_port)), 0
            )
            yield Reference(service.namespace, service.name, kind, why, setting, pods=_pods(host, service), port=port)

    def service_of(self, host: Host, namespace: str) -> Service | None:
        """The Service that *host* resolves to in pods of *namespace*: ``db``, ``db.shop.svc``, ``db-0.db.shop``.

        Source: kubernetes/dns docs/specification.md, and the search list of a pod's resolv.conf.
        """
        parts = host.name.split(".")
        is_full = "svc" in parts[2:4]
        parts = parts[: parts.index("svc", 2)] if is_full else parts
        service, is_pod = None, is_full or bool(_POD.fullmatch(parts[0]))
        if len(parts) == 1:
            service = self._services.get((namespace, parts[0]))
        elif len(parts) == 2:
            service = None if is_full else self._of_member(namespace, parts[1], is_pod=is_pod)
            service = self._services.get((parts[1], parts[0])) or service
        elif len(parts) == 3:
            service = self._of_member(parts[2], parts[1], is_pod=is_pod)
        if service and host.port and not host.certain and service.ports and _has_cluster_ip(host, service):
            has_port = any(host.port in (port.port, port.target_port) for port in service.ports)
            return service if has_port else None  # as an image: postgres:16
        return service

    def _of_member(self, namespace: str, name: str, *, is_pod: bool) -> Service | None:
        """The Service before whose name stands that of an endpoint; *is_pod* says that it is no outside host.

        CoreDNS answers these for a Service with a cluster IP, too: ``svc.Headless() || r.endpoint != ""`` in
        findServices of plugin/kubernetes/kubernetes.go.
        """
        service = self._services.get((namespace, name))
        return service if service and not service.external_name and (service.headless or is_pod) else None

    def _awaited(self, settings: Settings, template: PodTemplate, container: str) -> Iterator[Reference]:
        """The Services without which an init container does not end."""
        for wait in _waits(settings.command):
            for host in self._hosts_in(wait, "", template.namespace):
                service = self.service_of(host, template.namespace)
                if service is None or service.selects(template) or (service.namespace, service.name) == _API:
                    continue
                # Only the names of headless Services and of pods cease to resolve without ready endpoints.
                resolves = _has_cluster_ip(host, service) or service.publish_not_ready_addresses
                name_only, pods = resolves and bool(_LOOKUP.search(wait)), _pods(host, service)
                why = f"init container {container} waits for {'the DNS name ' if name_only else ''}{host.name}"
                yield Reference(service.namespace, service.name, START, why, COMMAND, pods=pods, name_only=name_only)

    def _guessed(self, template: PodTemplate, owner: str) -> Iterator[Reference]:
        """``orders`` needs ``orders-db``: 33 of 33 were right in the applications that were measured."""
        for service in self._stores.get((template.namespace, _PROGRAM_END.sub("", owner)), ()):
            if not service.selects(template):
                yield Reference(service.namespace, service.name, ANSWER, guess_why(service.name), guess=True)


def _pods(host: Host, service: Service) -> tuple[str, ...]:
    """The pod of *service* that *host* names; none where it names all."""
    first = host.name.partition(".")[0]
    return (first,) if first != service.name and _POD.fullmatch(first) else ()


def _has_cluster_ip(host: Host, service: Service) -> bool:
    """Whether *host* resolves to the address of *service* itself, and not to those of its pods."""
    return not service.headless and not _pods(host, service)


def guess_why(service: str) -> str:
    """The reason of a reference that is guessed."""
    return f"guessed from the name {service}"


def _as_members(references: list[Reference]) -> list[Reference]:
    """The *references* of one variable; as a group where their names differ in numbers only: ``kafka-0,kafka-1``."""
    if len({own.name for own in references}) < 2:
        return references
    alike = {(own.namespace, own.kind, re.sub(r"\d+", "", own.name)) for own in references}
    return [replace(own, group=own.setting) for own in references] if len(alike) == 1 else references


def _containers(template: PodTemplate, group: str) -> Sequence[Any]:
    return template.containers if group == "containers" else template.init_containers


def _waits(command: str) -> Iterator[str]:
    """The parts of a *command* that are repeated until they succeed; a loop that may give up and go on is none."""
    for condition, body in _LOOP.findall(command):
        if condition.strip() in ("true", ":", "[ 1 ]"):
            yield from (body,) if len(_LEAVES.findall(body)) == 1 and not re.search(r"-g[et]\b|-eq\b", body) else ()
        elif not _LEAVES.search(body) and not re.search(r"\|\||-l[et]\b", condition):
            yield condition
    yield from (wait for wait in _WAITER.findall(command) if "||" not in wait)


def _each_once(references: Sequence[Reference]) -> list[Reference]:
    """The first reference to each Service or host; one that is called stands for telemetry, and beside a wait."""
    first: dict[tuple[str, str, bool], Reference] = {}
    waits = {(own.namespace, own.name) for own in references if own.kind == START}
    for own in references:
        key = own.namespace, own.name, own.kind == START
        if own.kind == ANSWER and own.setting == COMMAND and key[:2] in waits:
            continue  # the wait itself
        if key in first and first[key].name_only != own.name_only:
            first[key] = first[key] if own.name_only else own
        elif key not in first or (first[key].kind in (TELEMETRY, DEGRADES) and own.kind == ANSWER and not own.guess):
            first[key] = own
        elif first[key].pods and not own.guess and own.kind != TELEMETRY:
            first[key] = replace(first[key], pods=tuple(dict.fromkeys(first[key].pods + own.pods)) if own.pods else ())
    return list(first.values())


# ---- what a snapshot keeps ------------------------------------------------------------------------------------------


def _saved(template: PodTemplate) -> Saved:
    text = template.saved_needs or template.annotations.get(SAVED_NEEDS)
    try:
        saved = msgspec.json.decode(text, type=Saved) if text else Saved()
    except msgspec.DecodeError:
        return Saved()  # not written by gxsim: the settings themselves tell what they can
    return (
        saved if all(own.kind in (ANSWER, START, DEGRADES, TELEMETRY, WRONG) for own in saved.references) else Saved()
    )


def _with_saved(found: Sequence[Reference], saved: Sequence[Reference]) -> list[Reference]:
    """*found* and *saved* together; a variable that a manifest sets anew holds against the snapshot."""
    wrong = {(own.namespace, own.name) for own in saved if own.kind == WRONG}
    settings = {own.setting for own in found} - {COMMAND}
    return [
        *(own for own in found if (own.namespace, own.name) not in wrong),
        *(own for own in saved if own.kind != WRONG and own.setting not in settings),
    ]
