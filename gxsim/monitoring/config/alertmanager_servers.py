"""Find the Alertmanagers of an input and their routing, from operator objects, other workloads and files."""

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
from gxsim.monitoring.config.monitoring_objects import MonitoringObjects, StoredFile
from gxsim.monitoring.config.monitoring_programs import (
    ALERTMANAGER_SIGNS,
    ALWAYS_RUNS,
    Program,
    configuration_file,
    pods_of_operator,
    programs_of,
)
from gxsim.monitoring.config.operator_fields import check_keys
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
_PATH = "/etc/alertmanager/alertmanager.yml"  # The default in the image's command.
_KEY = "alertmanager.yaml"  # In the Secret of an operator-managed Alertmanager.
_STRATEGIES = ("onnamespace", "onnamespaceexceptforalertmanagernamespace", "none")
_REFUSED = "a new Alertmanager fails to start with this configuration, and a running one keeps its previous routes"


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class AlertmanagerServer:
    """An Alertmanager in the input.

    *program* is None if the input lacks its pods, and *routing* is None if its configuration is missing or invalid.
    *owner* is its operator object. *why_unrouted* explains why its configuration is rejected.
    """

    subject: str
    namespace: str = ""
    program: Program | None = None
    routing: Routing | None = None
    owner: Document | None = None
    why_unrouted: str = ""


class _Translated(NamedTuple):
    """An AlertmanagerConfig that the operator accepts, and the alertmanager.yml *fields* generated from it."""

    config: Document
    fields: Object


class _RefusedError(Exception):
    """The whole configuration is rejected because of *error* in *subject*."""

    def __init__(self, subject: str, error: ScenarioError):
        self.subject, self.error = subject, error


def alertmanager_servers(objects: MonitoringObjects, files: Sequence[Document]) -> list[AlertmanagerServer]:
    """Return the Alertmanagers in *objects*. The last of the plain *files* replaces their configurations.

    Raise ScenarioError if that file is invalid.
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
        objects.note(NO_EFFECT, stored.subject, "no Alertmanager in the input reads it", stored.source)
    return servers


@dataclass(frozen=True, slots=True)
class _Reader:
    """Reads Alertmanagers from *objects*.

    *override* is the configuration file that the user passed to replace theirs.
    """

    objects: MonitoringObjects
    given: Document | None

    def of_operator(self, owner: Document, program: Program | None) -> AlertmanagerServer:
        """Read the Alertmanager of the operator object *owner*, which runs as *program*."""
        server = AlertmanagerServer(
            subject=subject_of(owner), namespace=namespace_of(owner.value), program=program, owner=owner
        )
        with self.objects.refusals_noted(server.subject, REJECTED):
            return self._routed(server, lambda: self._routing_of_operator(owner))
        self.objects.used.update(self.objects.of_kind(CONFIG))
        return replace(server, why_unrouted=f"the operator rejects {server.subject}")

    def of_program(self, program: Program) -> AlertmanagerServer:
        """Read an Alertmanager that runs as *program* without the operator."""
        path = program.options.get("config.file") or _PATH
        file = None if self.given else configuration_file(self.objects, program, path, ALERTMANAGER)
        server = AlertmanagerServer(subject=program.subject, namespace=program.workload.namespace, program=program)
        return self._routed(server, lambda: self._routing(file, self._unowned_parts(program.subject)))

    def without_pods(self) -> list[AlertmanagerServer]:
        """Return an assumed Alertmanager if a configuration exists that no workload or operator object uses."""
        file = None if self.given else next(iter(self.objects.unused_files(ALERTMANAGER)), None)
        if not (file or self.given or self.objects.of_kind(CONFIG)):
            return []
        self.objects.note(ASSUMED, "Alertmanager", f"the input has none; one is {ALWAYS_RUNS}")
        server = AlertmanagerServer(subject="Alertmanager")
        return [self._routed(server, lambda: self._routing(file, self._unowned_parts("the Alertmanager")))]

    def _routed(self, server: AlertmanagerServer, read: Callable[[], Routing | None]) -> AlertmanagerServer:
        """Return *server* with the routing that *read* returns, or with the reason why it is rejected."""
        try:
            return replace(server, routing=read())
        except _RefusedError as rejected:
            with self.objects.refusals_noted(rejected.subject, _REFUSED):
                raise rejected.error from None
            reason = f"the whole configuration of Alertmanager is rejected because of an error in {rejected.subject}"
            return replace(server, why_unrouted=reason)

    def _routing_of_operator(self, owner: Document) -> Routing | None:
        """Build the routing that the operator generates for *owner*, or return None if the input lacks it."""
        spec, namespace, name = Part.of(owner)["spec"], namespace_of(owner.value), name_of(owner.value)
        secret = "Secret", namespace, spec["configSecret"].text() or f"alertmanager-{name}"
        file = self.objects.files(secret).get(_KEY)
        generated = list(self.objects.files(("Secret", namespace, f"alertmanager-{name}-generated")).values())
        self.objects.used.update(generated)
        configs = selected(self.objects, owner, CONFIG)
        root = self._root(spec["alertmanagerConfiguration"]["name"], namespace)
        strategy = spec["alertmanagerConfigMatcherStrategy"]["type"].choice(_STRATEGIES, _STRATEGIES[0])
        unconfined = {"none": {namespace_of(config.value) for config in configs}, _STRATEGIES[1]: {namespace}}.get(
            strategy, ()
        )
        parts = self._parts([config for config in configs if config is not root], unconfined)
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
        if generated_file := next((stored for stored in generated if stored.format == ALERTMANAGER), None):
            return self._routing(generated_file, ())
        if other_keys := self.objects.files(secret):
            self.objects.used.update(other_keys.values())
            reason = f"it lacks the key {_KEY}, so the operator generates a configuration that notifies no one"
            self.objects.note(NO_EFFECT, f"Secret {namespace}/{secret[2]}", reason, owner.source, first=True)
            _check_defaults(parts, ())
            return _merged_routing(default_configuration(), parts, owner.source)
        self.objects.note_lacking(secret, f"the {ALERTMANAGER}")
        return self._routing(None, parts)

    def _root(self, name: Part, namespace: str) -> Document | None:
        """Return the AlertmanagerConfig *name*, which replaces the Secret, or None if no name is set."""
        for config in self.objects.of_kind(CONFIG) if name else ():
            if (namespace_of(config.value), name_of(config.value)) == (namespace, name.text()):
                self.objects.used.add(config)
                return config
        if name:
            raise name.error(f"the input has no {CONFIG} {namespace}/{name.text()}; add it with -f")
        return None

    def _routing(self, file: StoredFile | None, parts: Sequence[_Translated]) -> Routing | None:
        """Build the routing from the override or else *file*, with the routes of *parts* in front."""
        self.objects.used.update(filter(None, [file]))
        if self.given:
            if file:
                self.objects.note(NO_EFFECT, file.subject, f"{self.given.file} is used instead", file.source)
            return self._given_routing(self.given, parts)
        if file is None:
            for part in parts:
                if _lacking_default(part, ()):
                    reason = (
                        "a receiver lacks a required field; it is assumed to be set under global, which is not in the "
                        "input"
                    )
                    self.objects.note(ASSUMED, subject_of(part.config), reason, part.config.source)
            return replace(_merged_routing(default_configuration(), parts, ""), lacks_root=True) if parts else None
        try:
            parts = () if _is_generated(file) else parts
            routing = _with_parts(file.document, parts)
            _check_receivers(file.document, parts)
        except ScenarioError as error:
            raise _RefusedError(file.subject, error) from None
        return routing

    def _given_routing(self, override: Document, parts: Sequence[_Translated]) -> Routing:
        """Build the routing from the user's file. Missing keys and URLs are assumed to have been redacted."""
        routing = _with_parts(override, parts)
        try:
            _check_receivers(override, parts)
        except ScenarioError as error:
            source, _, field = error.path.partition(": ")
            reason = (
                f"{error.problem}; it is assumed to be redacted from this copy, because Alertmanager rejects such a "
                "file"
            )
            self.objects.note(ASSUMED, field, reason, source, first=True)
        return routing

    def _unowned_parts(self, subject: str) -> list[_Translated]:
        """Translate all AlertmanagerConfigs if the input has no Alertmanager object to select them."""
        configs = [] if self.objects.of_kind("Alertmanager") else self.objects.of_kind(CONFIG)
        for config in configs:
            reason = f"the input has no Alertmanager object to select it; it is assumed to be part of {subject}"
            self.objects.note(ASSUMED, subject_of(config), reason, config.source)
        return self._parts(configs, ())

    def _parts(self, configs: Sequence[Document], unconfined: Collection[str]) -> list[_Translated]:
        """Translate the *configs* that the operator accepts.

        Those in *unconfined* namespaces get no namespace matcher.
        """
        parts = []
        for config in configs:
            with self.objects.refusals_noted(subject_of(config), REJECTED):
                namespace = namespace_of(config.value)
                part = self._translated(config, is_confined=namespace not in unconfined)
                _merged_routing(default_configuration(), [part], config.source)
                parts.append(part)
                if "route" in part.fields and namespace not in unconfined:
                    reason = (
                        f'the operator adds namespace="{namespace}" to its route, so other namespaces do not match; '
                        "alertmanagerConfigMatcherStrategy: {type: None} in the Alertmanager disables that"
                    )
                    self.objects.note(ASSUMED, subject_of(config), reason, config.source)
        return parts

    def _translated(self, config: Document, *, is_confined: bool) -> _Translated:
        """Translate *config*. Raise ScenarioError if the operator rejects it (checkAlertmanagerConfigResource)."""
        spec, fields = Part.of(config)["spec"], translated(config, is_confined=is_confined)
        check_alertmanager_config(spec)
        check_keys(self.objects, spec)
        return _Translated(config, fields)


def _is_generated(file: StoredFile) -> bool:
    """Return True if the operator generated *file*, which then already includes the AlertmanagerConfigs."""
    return name_of(file.holder.value).endswith("-generated")


def _with_parts(document: Document, parts: Sequence[_Translated]) -> Routing:
    """Parse the alertmanager.yml in *document* and merge the AlertmanagerConfigs *parts* into it."""
    routing = routing_in(Part.of(document))
    return _merged_routing(document.value, parts, document.source) if parts else routing


def _check_receivers(document: Document, parts: Sequence[_Translated]) -> None:
    """Raise an error if a receiver in *document* or *parts* lacks a required field."""
    top = replace(Part.of(document), has_secrets=True)
    check_configuration(top)
    _check_defaults(parts, names_set(top["global"]))


def _merged_routing(base: Object, parts: Sequence[_Translated], source: str) -> Routing:
    return routing_of(merged(base, [part.fields for part in parts]), source)


def _check_defaults(parts: Sequence[_Translated], defaults: Collection[str]) -> None:
    """Reject the whole configuration if one of *parts* lacks a field that the ``global`` *defaults* lack too.

    The operator does not skip such an AlertmanagerConfig.
    """
    for part in parts:
        if error := _lacking_default(part, defaults):
            raise _RefusedError(subject_of(part.config), error)


def _lacking_default(part: _Translated, defaults: Collection[str]) -> ScenarioError | None:
    return lacking_default(Part.of(part.config)["spec"]["receivers"], defaults) if "route" in part.fields else None
