"""Decide whether a persistent volume covers the directory in which a datastore keeps its data.

A wrong answer would report data loss, so anything that is computed, relative or unread leaves the question open.
"""

import re
from pathlib import PurePosixPath
from posixpath import basename
from typing import NamedTuple

from gxsim.kube.datastores.catalog import identify_datastore, keeps_data
from gxsim.kube.datastores.container_settings import ContainerSettings, Object, SettingsReader, objects_in
from gxsim.kube.datastores.replication import PROGRAMS
from gxsim.kube.datastores.setting_syntax import UNRESOLVED, find_words, is_variable_of, resolve_text, strip_comments
from gxsim.kube.datastores.settings import Origin, load_saved, read_settings
from gxsim.model.catalogue.lookup import find_container_software
from gxsim.model.catalogue.store_rules import DataDirectory
from gxsim.model.k8s.cluster import Configurations
from gxsim.model.k8s.pod import Container, PodTemplate

DATA_COVERED = "dataCovered"  # the name under which a snapshot saves the answer
OFFICIAL_PREFIXES = ("", "docker.io/")  # of Docker's official images, as is any that ends in "library/"
TEMPORARY_SOURCES = frozenset({"emptyDir", "configMap", "secret", "projected", "downwardAPI"})


class Coverage(NamedTuple):
    """The data *directory* of a store, and whether a volume covers it. The path is "" if a snapshot has dropped it.

    ``image_volume`` is a VOLUME of the image that lies between the two. containerd mounts a temporary directory there
    unless the pod mounts that exact path (volumeMounts in its CRI server). CRI-O mounts nothing by default
    (addImageVolumes, with ImageVolumesMkdir). The loss is thus not certain, and the directory counts as covered.
    """

    is_covered: bool
    directory: str = ""
    image_volume: str = ""


def find_coverage(template: PodTemplate, configurations: Configurations) -> Coverage | None:
    """Return whether a volume covers the data of the store in *template*, or None if that is unknown."""
    datastore, saved = identify_datastore(template), load_saved(template)
    if datastore.data_directory is None or template.managed or not keeps_data(template):
        return None
    coverage = None if saved.complete else _read_coverage(datastore.data_directory, template, configurations)
    if coverage is None and DATA_COVERED in saved.values:
        return Coverage(bool(saved.values[DATA_COVERED]))
    return coverage


def _read_coverage(known: DataDirectory, template: PodTemplate, configurations: Configurations) -> Coverage | None:
    """Where several directories are candidates, one that is covered is enough."""
    spec = template.manifest.get("spec") or {}
    containers = zip(template.containers, objects_in(spec.get("containers")), strict=False)
    runs_store = (pair for pair in containers if find_container_software(pair[0]) is identify_datastore(template))
    program, container = next(runs_store, (None, {}))
    if program is None or not container.get("volumeMounts"):  # Some exports drop the mounts.
        return None
    settings = SettingsReader(configurations).read(container, spec, template.namespace)
    candidates = configured = _find_configured(known, settings)
    if not candidates and program.image_name in known.images and _is_stock(program, container, settings):
        is_unset = read_settings([known.setting], template, configurations)[known.setting.name].origin is Origin.DEFAULT
        candidates = list(known.defaults) if is_unset else []
    are_absolute = all(path.startswith("/") and "$" not in path for path in candidates)
    if not (candidates and are_absolute) or "ln -s" in settings.script:
        return None
    stray = [[path for path in paths.split(",") if not _is_covered(path, container, spec)] for paths in candidates]
    if all(stray):
        return Coverage(False, stray[0][0])
    return Coverage(True, image_volume=_find_image_volume(known, program, container, configured))


def _find_image_volume(known: DataDirectory, program: Container, container: Object, configured: list[str]) -> str:
    """Return the image's VOLUME if it holds the data, and the container mounts nothing at or below it."""
    volume = known.image_volume
    if not (volume and _is_official(program) and re.search(known.volume_images, program.image)):
        return ""
    is_mounted = any(mount.is_relative_to(volume) for mount in _read_mounts(container))
    holds_data = all(PurePosixPath(path).is_relative_to(volume) for path in configured)
    return volume if holds_data and not is_mounted else ""


def _find_configured(known: DataDirectory, settings: ContainerSettings) -> list[str]:
    """List the directories that a container's variables, command or files name. Files in the command come first."""
    setting = known.setting
    paths = [value for name, value in settings.variables.items() if is_variable_of(setting, name)]
    paths += [UNRESOLVED for name in settings.unresolved if is_variable_of(setting, name)]
    in_command = find_words(setting, resolve_text(strip_comments(settings.script), settings.variables))
    if in_command and not _runs_program(settings):
        in_command += known.defaults  # A script may use the same word for a variable of its own.
    named = [text for (_, key), text in settings.files.items() if key in settings.command]
    for text in named or settings.files.values():
        paths += find_words(setting, resolve_text(strip_comments(text), settings.variables))
    return [*in_command, *paths]


def _runs_program(settings: ContainerSettings) -> bool:
    """Return True if a container starts the server itself, rather than a script or a client."""
    return not settings.words or settings.words[0].startswith("-") or basename(settings.words[0]) in PROGRAMS


def _is_stock(program: Container, container: Object, settings: ContainerSettings) -> bool:
    """Return True if an official image runs without a script, a path or a working directory that may move its data."""
    has_path = bool(container.get("workingDir")) or any("/" in word for word in settings.words)
    return _is_official(program) and _runs_program(settings) and not has_path


def _is_official(program: Container) -> bool:
    prefix = program.image.partition("@")[0].rpartition(program.image_name)[0]
    return prefix in OFFICIAL_PREFIXES or prefix.endswith("library/")


def _read_mounts(container: Object) -> dict[PurePosixPath, object]:
    """Return the name of the volume at each mount path."""
    return {PurePosixPath(str(m.get("mountPath"))): m.get("name") for m in objects_in(container.get("volumeMounts"))}


def _is_covered(path: str, container: Object, spec: Object) -> bool:
    """Return True if the mount that holds *path*, or one below it, may outlive the pod."""
    temporary = {volume.get("name") for volume in objects_in(spec.get("volumes")) if TEMPORARY_SOURCES & volume.keys()}
    directory = PurePosixPath(path)
    mounts = _read_mounts(container)
    relevant = [mount for mount in mounts if mount.is_relative_to(directory)]
    relevant += [parent for parent in directory.parents if parent in mounts and directory not in mounts][:1]
    return any(mounts[mount] not in temporary for mount in relevant)
