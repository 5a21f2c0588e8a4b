"""Tell from a pod's image and settings that it keeps its data in an embedded database."""

from gxsim.analysis.remediation.fixes import Objection, ObjectionCode
from gxsim.kube.datastores.container_settings import ContainerSettings, SettingsReader
from gxsim.model.catalogue.embedded_databases import EMBEDDED_DEFAULTS, EMBEDDED_SETTINGS, SHARED_DATABASE
from gxsim.model.catalogue.lookup import find_container_software, has_image_pattern
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.pod import PodTemplate


def check_embedded_database(cluster: Cluster, template: PodTemplate) -> Objection | None:
    """Return an objection if a second pod of *template* would have a database or sessions of its own."""
    reader, spec = SettingsReader(cluster.configurations), template.manifest.get("spec") or {}
    for container, fields in zip(template.containers, spec.get("containers") or (), strict=False):
        if find_container_software(container):  # a known sidecar may keep its own position in SQLite
            continue
        if objection := _check_container(container.image, reader.read(fields, spec, template.namespace)):
            return objection
    return None


def _check_container(image: str, settings: ContainerSettings) -> Objection | None:
    known = next((entry for entry in EMBEDDED_DEFAULTS if has_image_pattern(image, entry.images)), None)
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
