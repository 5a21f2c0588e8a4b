"""Annotate each workload with what its settings reveal, because a snapshot drops ConfigMaps and Secrets."""

import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any, Literal

from msgspec.json import decode, encode

from gxsim.kube.apiserver.admission_context import object_namespace
from gxsim.kube.datastores.catalog import SAVED_ROLE, find_dataless_role
from gxsim.kube.datastores.data_directory import DATA_COVERED, find_coverage
from gxsim.kube.datastores.deciding_values import list_store_settings
from gxsim.kube.datastores.settings import Origin, SavedSettings, read_settings
from gxsim.kube.decode.pods import decode_pod
from gxsim.loader.objects.objects import READ_ERRORS, WORKLOADS, index_configurations, parse_service, parse_workload
from gxsim.model.catalogue.datastores import DATASTORES
from gxsim.model.catalogue.software import Datastore
from gxsim.model.catalogue.store_settings import FAILOVER
from gxsim.model.k8s.cluster import Configurations, Service
from gxsim.model.k8s.pod import SAVED_DEPENDENCIES, SAVED_STORE_SETTINGS, PodTemplate
from gxsim.simulation.dependencies.cluster_dns_names import find_intended_services
from gxsim.simulation.dependencies.references import WRONG, Reference, ReferenceFinder, SavedReferences

Object = dict[str, Any]

_STORES = [entry for entry in DATASTORES if isinstance(entry, Datastore)]
SETTING_NAMES = frozenset(
    {FAILOVER.name, DATA_COVERED, SAVED_ROLE, *(setting.name for store in _STORES for setting in store.all_settings)}
)


def annotate_dependencies(objects: Sequence[Object], *, complete: bool) -> list[Object]:
    """Annotate workloads and bare pods with the Services that only their ConfigMaps and Secrets name.

    Datastores also get their deciding values.
    With *complete*, record every Service that they name, because all their settings will be dropped.
    """
    services, configurations = list(_services(objects)), index_configurations(objects)
    if not complete and not configurations:
        return list(objects)
    full, bare = ReferenceFinder(services, configurations), ReferenceFinder(services, {})
    without_secrets = {key: {} if key[0] == "Secret" else obj for key, obj in configurations.items()}
    present = {
        (obj["kind"], object_namespace(obj), obj["metadata"]["name"]) for obj in objects if obj["kind"] in WORKLOADS
    }
    result = []
    for obj in objects:
        template = _template(obj, present)
        if template is None:
            result.append(obj)
            continue
        name = obj["metadata"]["name"]
        references = list(_select_references(full.find(template, name), services))
        if not complete:
            references = _difference(references, bare.find(replace(template, saved_needs="{}"), name))
        saved = SavedReferences(tuple(references), complete)
        annotations = {}
        if references or complete:
            annotations[SAVED_DEPENDENCIES] = encode(saved).decode()
        if values := encode_store_settings(template, configurations, without_secrets, complete=complete):
            annotations[SAVED_STORE_SETTINGS] = values
        result.append(with_metadata(obj, annotations=annotations) if annotations else obj)
    return result


def _select_references(references: Sequence[Reference], services: Sequence[Service]) -> Iterator[Reference]:
    """Yield the *references* to Services, and those that seem to mean one of *services*. Other hosts are not saved."""
    for reference in references:
        if reference.namespace or reference.resembles:
            yield reference
        elif intended := find_intended_services(reference.name, services):
            yield replace(reference, resembles=intended)


def _difference(references: Sequence[Reference], visible: Sequence[Reference]) -> list[Reference]:
    """Return the dependencies to save so that *references* can be recovered from a snapshot.

    *visible* holds those that can still be inferred from the snapshot. The result adds the missing ones, and marks
    wrongly inferred ones as ``WRONG``.
    """
    named = {(reference.namespace, reference.name) for reference in references}
    wrong = (
        reference for reference in visible if reference.namespace and (reference.namespace, reference.name) not in named
    )
    return [
        *(reference for reference in references if reference not in visible),
        *(replace(reference, kind=WRONG) for reference in wrong),
    ]


def _services(objects: Sequence[Object]) -> Iterator[Service]:
    """Yield the Services among *objects*, skipping invalid ones."""
    for obj in objects:
        if obj["kind"] == "Service" and obj.get("apiVersion") == "v1":
            with suppress(*READ_ERRORS):  # the loader reports it
                yield parse_service(_in_namespace(obj))


def _template(obj: Object, present: set[tuple[str, str, str]]) -> PodTemplate | None:
    """Return the pod template of a workload or pod, or None if it is invalid or its controller is *present*."""
    if obj["kind"] not in (*WORKLOADS, "Pod"):
        return None
    with suppress(*READ_ERRORS):
        owners = obj["metadata"].get("ownerReferences") or ()
        if not any((owner.get("kind"), object_namespace(obj), owner.get("name")) in present for owner in owners):
            return (decode_pod if obj["kind"] == "Pod" else parse_workload)(_in_namespace(obj)).template
    return None


def _in_namespace(obj: Object) -> Mapping[str, Any]:
    """Return *obj* with its namespace set explicitly."""
    return {**obj, "metadata": {**obj["metadata"], "namespace": object_namespace(obj)}}


def with_metadata(obj: Object, **added: Mapping[str, str]) -> Object:
    """Return a copy of *obj* with further ``labels`` or ``annotations``."""
    metadata = dict(obj["metadata"])
    for field, entries in added.items():
        metadata[field] = {**(metadata.get(field) or {}), **entries}
    return {**obj, "metadata": metadata}


# ---- the deciding values of datastores


def encode_store_settings(
    template: PodTemplate, configurations: Configurations, without_secrets: Configurations, *, complete: bool
) -> str:
    """Return the annotation for *template*; empty if it is no datastore, or if its pod spec shows all its settings.

    Only numbers and the words ``default`` and ``unreadable`` are saved. A value that a Secret decides is unreadable.
    *without_secrets* is *configurations* with no data in any Secret. With *complete*, the pod spec will be reduced too.
    """
    settings, coverage = list_store_settings(template), find_coverage(template, configurations)
    role = find_dataless_role(template) if complete else None
    if not (settings or coverage or role):
        return ""
    actual = read_settings(settings, template, configurations)
    public = read_settings(settings, template, without_secrets)
    is_visible = actual == public == read_settings(settings, template, {}) and coverage == find_coverage(template, {})
    if is_visible and not complete:
        return ""
    values: dict[str, float | Literal["default", "unreadable"]] = {}
    if role:
        values[SAVED_ROLE] = float(role.can_replicate)
    if coverage and coverage == find_coverage(template, without_secrets):
        values[DATA_COVERED] = float(coverage.is_covered)
    for name, (number, origin) in public.items():
        if origin is Origin.UNREADABLE or public[name] != actual[name]:
            values[name] = "unreadable"
        elif origin is Origin.DEFAULT or number is None or math.isinf(number):
            values[name] = "default"
        else:
            values[name] = number
    return encode(SavedSettings(values, complete)).decode()


def anonymise_saved_settings(text: Any) -> str:
    """Keep only the catalogue's settings in a saved annotation."""
    saved = decode(text, type=SavedSettings)
    values: Mapping[str, Any] = {name: value for name, value in saved.values.items() if name in SETTING_NAMES}
    return encode(SavedSettings(values, saved.complete)).decode()


def anonymise_declaration(text: Any) -> str:
    """Keep only the entries of a ``gxsim/store`` annotation that give a known setting a number or a switch."""
    kept = []
    for entry in str(text).split(","):
        name, _, word = (part.strip() for part in entry.partition("="))
        if name in SETTING_NAMES and (word in ("true", "false", "yes", "no", "on", "off") or word[:1].isdecimal()):
            kept.append(f"{name}={word}")
    return ", ".join(kept)
