"""The Alertmanagers of an input, each with its routes: those of the operator, of other workloads, and of files."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.admission_context import name_of, namespace_of
from gxsim.loader.files.documents import Document, subject_of
from gxsim.loader.files.monitoring_files import ALERTMANAGER
from gxsim.model.base.notes import ASSUMED, NO_EFFECT
from gxsim.model.prometheus.alertmanager import Routing
from gxsim.monitoring.config.alertmanager_configuration import routing_in, routing_of
from gxsim.monitoring.config.configuration_files import configuration_file
from gxsim.monitoring.config.key_selectors import check_keys
from gxsim.monitoring.config.monitoring_objects import MonitoringObjects, StoredFile
from gxsim.monitoring.config.monitoring_programs import (
    ALERTMANAGER_SIGNS,
    ALWAYS_RUNS,
    Program,
    pods_of_operator,
    programs_of,
)
from gxsim.monitoring.config.operator_routes import Object, default_configuration, merged, translated
from gxsim.monitoring.config.operator_selection import REJECTED, note_unselected, selected
from gxsim.monitoring.config.parts import Part
from gxsim.monitoring.config.receiver_fields import (
    check_alertmanager_config,
    check_configuration,
    lacking_default,
    names_set,
)

CONFIG = "AlertmanagerConfig"
_PATH = "/etc/alertmanager/alertmanager.yml"  # in the command of its image
_KEY = "alertmanager.yaml"  # in the Secret of an Alertmanager of the operator
_STRATEGIES = ("onnamespace", "onnamespaceexceptforalertmanagernamespace", "none")
_REFUSED = "a new Alertmanager does not start with this, and a running one keeps the routes that it had before"


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class AlertmanagerServer:
    """An Alertmanager; *program* is None where the input lacks its pods, *routing* where it lacks its configuration.

    *owner* is its object of the operator. *why_unrouted* says why its configuration is refused.
    """

    subject: str
    namespace: str = ""
    program: Program | None = None
    routing: Routing | None = None
    owner: Document | None = None
    why_unrouted: str = ""


class _Translated(NamedTuple):
    """An AlertmanagerConfig that the operator accepts, and the *fields* of alertmanager.yml that it writes for it."""

    config: Document
    fields: Object


class _RefusedError(Exception):
    """The whole configuration is refused for the *error* in *subject*."""

    def __init__(self, subject: str, error: ScenarioError):
        self.subject, self.error = subject, error


def alertmanager_servers(objects: MonitoringObjects, files: Sequence[Document]) -> list[AlertmanagerServer]:
    """The Alertmanagers of *objects*; the last of the plain *files* takes the place of their configurations.

    Raises ScenarioError for such a file.
    """
    for file in files[:-1]:
        objects.note(NO_EFFECT, file.file, f"{files[-1].file} is used as the {ALERTMANAGER}", first=True)
    reader = _Reader(objects, files[-1] if files else None)
    programs, owners = programs_of(objects.cluster, ALERTMANAGER_SIGNS), objects.of_kind("Alertmanager")
    servers = [reader.of_operator(owner, pods_of_operator(objects, owner, programs)) for owner in owners]
    taken = {server.program for server in servers}
    servers += [reader.of_program(program) for program in programs if program not in taken]
    servers = servers or reader.without_pods()
    if owners:
        note_unselected(objects, owners, CONFIG)
    for stored in objects.unused_files(ALERTMANAGER):
        objects.note(NO_EFFECT, stored.subject, "no Alertmanager of the input reads it", stored.source)
    return servers


@dataclass(frozen=True, slots=True)
class _Reader:
    """Reads Alertmanagers from *objects*; *given* is the configuration that the user names in place of theirs."""

    objects: MonitoringObjects
    given: Document | None

    def of_operator(self, owner: Document, program: Program | None) -> AlertmanagerServer:
        server = AlertmanagerServer(
            subject=subject_of(owner), namespace=namespace_of(owner.value), program=program, owner=owner
        )
        with self.objects.refusals_noted(server.subject, REJECTED):
            return self._routed(server, lambda: self._routing_of_operator(owner))
        self.objects.used.update(self.objects.of_kind(CONFIG))
        return replace(server, why_unrouted=f"the operator rejects {server.subject}")

    def of_program(self, program: Program) -> AlertmanagerServer:
        path = program.options.get("config.file") or _PATH
        file = None if self.given else configuration_file(self.objects, program, path, ALERTMANAGER)
        server = AlertmanagerServer(subject=program.subject, namespace=program.workload.namespace, program=program)
        return self._routed(server, lambda: self._routing(file, self._unowned_parts(program.subject)))

    def without_pods(self) -> list[AlertmanagerServer]:
        """The Alertmanager of a configuration that no workload or object of the operator has, if there is one."""
        file = None if self.given else next(iter(self.objects.unused_files(ALERTMANAGER)), None)
        if not (file or self.given or self.objects.of_kind(CONFIG)):
            return []
        self.objects.note(ASSUMED, "Alertmanager", f"the input has none; one is {ALWAYS_RUNS}")
        server = AlertmanagerServer(subject="Alertmanager")
        return [self._routed(server, lambda: self._routing(file, self._unowned_parts("the Alertmanager")))]

    def _routed(self, server: AlertmanagerServer, read: Callable[[], Routing | None]) -> AlertmanagerServer:
        """*server* with the routes that *read* returns, or with why they are refused."""
        try:
            return replace(server, routing=read())
        except _RefusedError as refused:
            with self.objects.refusals_noted(refused.subject, _REFUSED):
                raise refused.error from None
            why = f"the whole configuration of Alertmanager is rejected because of an error in {refused.subject}"
            return replace(server, why_unrouted=why)

    def _routing_of_operator(self, owner: Document) -> Routing | None:
        spec, namespace, name = Part.of(owner)["spec"], namespace_of(owner.value), name_of(owner.value)
        secret = "Secret", namespace, spec["configSecret"].text() or f"alertmanager-{name}"
        file = self.objects.files(secret).get(_KEY)
        generated = list(self.objects.files(("Secret", namespace, f"alertmanager-{name}-generated")).values())
        self.objects.used.update(generated)
        configs = selected(self.objects, owner, CONFIG)
        root = self._root(spec["alertmanagerConfiguration"]["name"], namespace)
        strategy = spec["alertmanagerConfigMatcherStrategy"]["type"].choice(_STRATEGIES, _STRATEGIES[0])
        free = {"none": {namespace_of(one.value) for one in configs}, _STRATEGIES[1]: {namespace}}.get(strategy, ())
        parts = self._parts([config for config in configs if config is not root], free)
        if root and not self.given:
            defaults = spec["alertmanagerConfiguration"]["global"]
            check_keys(self.objects, defaults)
            try:
                base = self._translated(root, is_confined=False)
                routing_of(base.fields, root.source)
            except ScenarioError as error:
                raise _RefusedError(subject_of(root), error) from None
            _check_defaults([base, *parts], names_set(defaults))
            return _merged_routing(base.fields, parts, root.source)
        if file or self.given:
            return self._routing(file, parts)
        if whole := next((one for one in generated if one.format == ALERTMANAGER), None):
            return self._routing(whole, ())
        if others := self.objects.files(secret):
            self.objects.used.update(others.values())
            reason = f"the operator reads the key {_KEY}, which it lacks, and writes a route to no receiver"
            self.objects.note(NO_EFFECT, f"Secret {namespace}/{secret[2]}", reason, owner.source, first=True)
            _check_defaults(parts, ())
            return _merged_routing(default_configuration(), parts, owner.source)
        self.objects.note_lacking(secret, f"the {ALERTMANAGER}")
        return self._routing(None, parts)

    def _root(self, name: Part, namespace: str) -> Document | None:
        """The AlertmanagerConfig with this *name*, which takes the place of the Secret."""
        for config in self.objects.of_kind(CONFIG) if name else ():
            if (namespace_of(config.value), name_of(config.value)) == (namespace, name.text()):
                self.objects.used.add(config)
                return config
        if name:
            raise name.error(f"the input has no {CONFIG} {namespace}/{name.text()}; add it with -f")
        return None

    def _routing(self, file: StoredFile | None, parts: Sequence[_Translated]) -> Routing | None:
        """The routes of the given configuration, or else of *file*, after those of *parts*."""
        self.objects.used.update(filter(None, [file]))
        if self.given:
            if file:
                self.objects.note(NO_EFFECT, file.subject, f"{self.given.file} is used instead", file.source)
            return self._given_routing(self.given, parts)
        if file is None:
            for part in parts:
                if _lacking_default(part, ()):
                    reason = "a receiver lacks a field; it is assumed to be under global, which the input lacks"
                    self.objects.note(ASSUMED, subject_of(part.config), reason, part.config.source)
            return replace(_merged_routing(default_configuration(), parts, ""), lacks_root=True) if parts else None
        try:
            parts = () if _is_generated(file) else parts
            routing = _with_parts(file.document, parts)
            _check_receivers(file.document, parts)
        except ScenarioError as error:
            raise _RefusedError(file.subject, error) from None
        return routing

    def _given_routing(self, given: Document, parts: Sequence[_Translated]) -> Routing:
        """The routes of a file that the user names; he may have taken its keys and secret addresses out."""
        routing = _with_parts(given, parts)
        try:
            _check_receivers(given, parts)
        except ScenarioError as error:
            source, _, field = error.path.partition(": ")
            reason = (
                f"{error.problem}; it is assumed to be removed from this copy, because Alertmanager rejects such a file"
            )
            self.objects.note(ASSUMED, field, reason, source, first=True)
        return routing

    def _unowned_parts(self, subject: str) -> list[_Translated]:
        """The AlertmanagerConfigs of an input that has no Alertmanager object to select them."""
        configs = [] if self.objects.of_kind("Alertmanager") else self.objects.of_kind(CONFIG)
        for config in configs:
            reason = f"the input has no Alertmanager object that says what is selected; assumed to be part of {subject}"
            self.objects.note(ASSUMED, subject_of(config), reason, config.source)
        return self._parts(configs, ())

    def _parts(self, configs: Sequence[Document], free: Collection[str]) -> list[_Translated]:
        """Those of *configs* that the operator accepts; those in the namespaces *free* get no matcher added."""
        parts = []
        for config in configs:
            with self.objects.refusals_noted(subject_of(config), REJECTED):
                namespace = namespace_of(config.value)
                part = self._translated(config, is_confined=namespace not in free)
                _merged_routing(default_configuration(), [part], config.source)
                parts.append(part)
                if "route" in part.fields and namespace not in free:
                    reason = (
                        f'the operator adds namespace="{namespace}" to its route, so other namespaces do not match; '
                        "alertmanagerConfigMatcherStrategy: {type: None} in the Alertmanager disables that"
                    )
                    self.objects.note(ASSUMED, subject_of(config), reason, config.source)
        return parts

    def _translated(self, config: Document, *, is_confined: bool) -> _Translated:
        """Raises ScenarioError where the operator rejects *config* (checkAlertmanagerConfigResource)."""
        spec, fields = Part.of(config)["spec"], translated(config, is_confined=is_confined)
        check_alertmanager_config(spec)
        check_keys(self.objects, spec)
        return _Translated(config, fields)


def _is_generated(file: StoredFile) -> bool:
    """Whether the operator wrote *file*, so that it has the AlertmanagerConfigs in it."""
    return name_of(file.holder.value).endswith("-generated")


def _with_parts(document: Document, parts: Sequence[_Translated]) -> Routing:
    routing = routing_in(Part.of(document))
    return _merged_routing(document.value, parts, document.source) if parts else routing


def _check_receivers(document: Document, parts: Sequence[_Translated]) -> None:
    top = replace(Part.of(document), has_secrets=True)
    check_configuration(top)
    _check_defaults(parts, names_set(top["global"]))


def _merged_routing(base: Object, parts: Sequence[_Translated], source: str) -> Routing:
    return routing_of(merged(base, [part.fields for part in parts]), source)


def _check_defaults(parts: Sequence[_Translated], defaults: Collection[str]) -> None:
    """The operator does not skip an AlertmanagerConfig that lacks a field for which ``global`` could stand in."""
    for part in parts:
        if error := _lacking_default(part, defaults):
            raise _RefusedError(subject_of(part.config), error)


def _lacking_default(part: _Translated, defaults: Collection[str]) -> ScenarioError | None:
    return lacking_default(Part.of(part.config)["spec"]["receivers"], defaults) if "route" in part.fields else None
