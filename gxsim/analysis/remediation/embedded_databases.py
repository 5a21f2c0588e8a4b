"""Tell from a pod's image and settings that it keeps its data in an embedded database."""

from collections.abc import Iterator

from gxsim.analysis.remediation.fixes import Objection, ObjectionCode
from gxsim.kube.datastores.container_settings import ContainerSettings, SettingsReader
from gxsim.model.catalogue.embedded_databases import (
    EMBEDDED_DEFAULTS,
    EMBEDDED_SETTINGS,
    SHARED_DATABASE,
    EmbeddedDefault,
)
from gxsim.model.catalogue.lookup import find_container_software, has_image_pattern
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.pod import PodTemplate


def list_database_objections(cluster: Cluster, template: PodTemplate) -> Iterator[Objection]:
    """Yield objections if a second pod of *template* would not share the database, or must not share it."""
    reader, spec = SettingsReader(cluster.configurations), template.manifest.get("spec") or {}
    for container, fields in zip(template.containers, spec.get("containers") or (), strict=False):
        if find_container_software(container):  # a known sidecar may keep its own position in SQLite
            continue
        known = next((entry for entry in EMBEDDED_DEFAULTS if has_image_pattern(container.image, entry.images)), None)
        if known and known.runs_alone:
            yield Objection(ObjectionCode.SINGLE_OPERATOR, known.name)
        if objection := _check_settings(known, reader.read(fields, spec, template.namespace)):
            yield objection


def _check_settings(known: EmbeddedDefault | None, settings: ContainerSettings) -> Objection | None:
    if known and known.development_command in settings.command.split():
        return Objection(ObjectionCode.DEVELOPMENT_MODE, f"{known.name} with {known.development_command}")
    lines = [settings.command, *(f"{name}={value}" for name, value in settings.variables.items() if value)]
    for database, pattern in EMBEDDED_SETTINGS.items():
        if any(map(pattern.search, lines)):
            return Objection(ObjectionCode.EMBEDDED_DATABASE, database)
    if known is None or any(not missing.is_one_key for missing in settings.missing):
        return None  # a ConfigMap or Secret that the input lacks may name the database
    has_shared_database = any(map(SHARED_DATABASE.search, [*lines, *settings.unresolved, *settings.files.values()]))
    return None if has_shared_database else Objection(ObjectionCode.EMBEDDED_DATABASE, known.database)
