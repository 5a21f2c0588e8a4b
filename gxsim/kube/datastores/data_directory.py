"""Decide whether a persistent volume covers the directory in which a datastore keeps its data.

A wrong answer would report data loss, so anything that is computed, relative or unread leaves the question open.
"""

import re
from dataclasses import replace
from pathlib import PurePosixPath
from posixpath import basename
from typing import NamedTuple

from gxsim.kube.datastores.catalog import identify_datastore, keeps_data
from gxsim.kube.datastores.container_settings import ContainerSettings, Object, SettingsReader, objects_in
from gxsim.kube.datastores.replication import PROGRAMS
from gxsim.kube.datastores.setting_syntax import UNRESOLVED, find_words, is_variable_of, resolve_text, strip_comments
from gxsim.kube.datastores.settings import Origin, load_saved, read_number, read_settings
from gxsim.model.catalogue.lookup import find_container_software
from gxsim.model.catalogue.store_rules import DataDirectory, ImageLayout, Setting
from gxsim.model.k8s.cluster import Configurations
from gxsim.model.k8s.pod import Container, PodTemplate

DATA_COVERED = "dataCovered"  # the name under which a snapshot saves the answer
ENTRY_POINT = "docker-entrypoint.sh"
OFFICIAL_PREFIXES = ("", "docker.io/")  # of Docker's official images, as is any that ends in "library/"
TEMPORARY_SOURCES = frozenset({"emptyDir", "configMap", "secret", "projected", "downwardAPI"})


class DirectoryCoverage(NamedTuple):
    """The data *directory* of a store, and whether a volume covers it. The path is "" if a snapshot has dropped it.

    ``image_volume`` is a VOLUME of the image that lies between the two. containerd mounts a temporary directory there
    unless the pod mounts that exact path (volumeMounts in its CRI server), so the data is not covered. CRI-O mounts
    nothing by default (addImageVolumes, with ImageVolumesMkdir), but containerd is assumed.

    ``rejected_mount`` is the path of a mount because of which the image does not start at all.
    """

    is_covered: bool
    directory: str = ""
    image_volume: str = ""
    rejected_mount: str = ""


def find_coverage(template: PodTemplate, configurations: Configurations) -> DirectoryCoverage | None:
    """Return whether a volume covers the data of the store in *template*, or None if that is unknown."""
    datastore, saved = identify_datastore(template), load_saved(template)
    if not datastore.data_directories or template.managed or not keeps_data(template):
        return None
    coverage = None if saved.complete else _read_coverage(template, configurations)
    if coverage is None and DATA_COVERED in saved.values:
        return DirectoryCoverage(bool(saved.values[DATA_COVERED]))
    return coverage


def find_data_version(template: PodTemplate) -> int | None:
    """Return the major version of an official image in *template* whose data no other major version can read."""
    program, _ = _find_server(template)
    directories = identify_datastore(template).data_directories
    for known in directories:
        if program and known.is_tied_to_major and _list_image_layouts(known, program):
            return _read_major(program)
    return None


def _find_server(template: PodTemplate) -> tuple[Container | None, Object]:
    """Return the container that runs the datastore of *template*, and its manifest."""
    manifests = objects_in((template.manifest.get("spec") or {}).get("containers"))
    for program, container in zip(template.containers, manifests, strict=False):
        if find_container_software(program) is identify_datastore(template):
            return program, container
    return None, {}


def _read_coverage(template: PodTemplate, configurations: Configurations) -> DirectoryCoverage | None:
    """Return the first directory that is not covered, or else the answer for the main one."""
    program, container = _find_server(template)
    if program is None or not container.get("volumeMounts"):  # Some exports drop the mounts.
        return None
    server = _ServerFiles(template, configurations, program, container)
    coverages = [server.judge(known) for known in identify_datastore(template).data_directories]
    return next((coverage for coverage in coverages if coverage and not coverage.is_covered), coverages[0])


class _ServerFiles:
    """The mounts and settings of the *container* in *template* that runs a datastore. *program* is its parsed form."""

    def __init__(self, template: PodTemplate, configurations: Configurations, program: Container, container: Object):
        self._template, self._configurations = template, configurations
        self._program, self._container = program, container
        spec = template.manifest.get("spec") or {}
        self._settings = SettingsReader(configurations).read(container, spec, template.namespace)
        volumes = objects_in(spec.get("volumes"))
        temporary = {volume.get("name") for volume in volumes if TEMPORARY_SOURCES & volume.keys()}
        self._is_persistent = {
            PurePosixPath(str(mount.get("mountPath"))): mount.get("name") not in temporary
            for mount in objects_in(container.get("volumeMounts"))
        }

    def judge(self, known: DataDirectory) -> DirectoryCoverage | None:
        """Judge one directory. Where its path or the image's version is ambiguous, one covered candidate is enough."""
        layouts = self._select_layouts(known)
        if layouts and all(self._has_rejected_mount(known, layout) for layout in layouts):
            directory = self._format_directory(layouts[0])
            return DirectoryCoverage(False, directory, rejected_mount=layouts[0].rejected_mount)
        configured = self._find_configured(known)
        if "ln -s" in self._settings.script or not all(path.startswith("/") and "$" not in path for path in configured):
            return None
        if configured:
            volumes = [layout.volume for layout in layouts] or [""]
            coverages = [self._judge_configured(paths, volume) for paths in configured for volume in volumes]
        elif layouts and self._uses_default(known, layouts[0]):
            coverages = [self._judge_path(self._format_directory(layout), layout.volume) for layout in layouts]
        else:
            return None
        return next((coverage for coverage in coverages if coverage is None or coverage.is_covered), coverages[0])

    def _select_layouts(self, known: DataDirectory) -> list[ImageLayout]:
        """Return the layout of the image, or one for each range of versions if its tag names none."""
        by_majors: dict[range, ImageLayout] = {}
        for layout in _list_image_layouts(known, self._program):
            if layout.when is None or read_number(layout.when, self._template, self._configurations):
                by_majors.setdefault(layout.majors, layout)
        return list(by_majors.values())

    def _format_directory(self, layout: ImageLayout) -> str:
        return layout.directory.format(major=_read_major(self._program) or layout.majors.start)

    def _has_rejected_mount(self, known: DataDirectory, layout: ImageLayout) -> bool:
        """Return True if the entry point of the image runs, and exits because of a mount. It reads no settings file."""
        if not layout.rejected_mount or PurePosixPath(layout.rejected_mount) not in self._is_persistent:
            return False
        if self._container.get("command") and basename(self._settings.words[0]) != ENTRY_POINT:
            return False
        values = [value for name, value in self._settings.variables.items() if name in known.setting.variables]
        if values:
            return values == [self._format_directory(layout)]
        return _runs_program(self._settings) and self._is_unset(replace(known.setting, keys=()))

    def _is_unset(self, setting: Setting) -> bool:
        return read_settings([setting], self._template, self._configurations)[setting.name].origin is Origin.DEFAULT

    def _uses_default(self, known: DataDirectory, layout: ImageLayout) -> bool:
        """Return True if no script, path, working directory or file may move the data of an official image."""
        words, generated = self._settings.words, PurePosixPath(layout.generated_file)
        if self._container.get("workingDir") or any("/" in word for word in words):
            return False
        if layout.generated_file and any(generated.is_relative_to(mount) for mount in self._is_persistent):
            return False
        return _runs_program(self._settings) and self._is_unset(known.setting)

    def _find_configured(self, known: DataDirectory) -> list[str]:
        """List the directories that the variables, command or files name. Files in the command come first."""
        setting, settings = known.setting, self._settings
        paths = [value for name, value in settings.variables.items() if is_variable_of(setting, name)]
        paths += [UNRESOLVED for name in settings.unresolved if is_variable_of(setting, name)]
        in_command = find_words(setting, resolve_text(strip_comments(settings.script), settings.variables))
        if in_command and not _runs_program(settings):  # A script may use the same word for a variable of its own.
            in_command += map(self._format_directory, known.layouts)
        named = [text for (_, key), text in settings.files.items() if key in settings.command]
        for text in named or settings.files.values():
            paths += find_words(setting, resolve_text(strip_comments(text), settings.variables))
        return [*in_command, *paths]

    def _judge_configured(self, paths: str, image_volume: str) -> DirectoryCoverage | None:
        """Judge a list of *paths* that are separated by commas. A volume below one of them leaves the question open."""
        for path in paths.split(","):
            coverage = self._judge_path(path, image_volume)
            if not coverage.is_covered:
                below = (mount for mount in self._is_persistent if mount.is_relative_to(path))
                return None if any(self._is_persistent[mount] for mount in below) else coverage
        return DirectoryCoverage(True)

    def _judge_path(self, path: str, image_volume: str) -> DirectoryCoverage:
        """Judge *path* by the innermost mount that holds it, which may be the *image_volume*."""
        directory = PurePosixPath(path)
        ancestors = [directory, *directory.parents]
        mount = next((ancestor for ancestor in ancestors if ancestor in self._is_persistent), None)
        if mount is None or not self._is_persistent[mount]:
            return DirectoryCoverage(False, path)
        if image_volume and PurePosixPath(image_volume) in ancestors[: ancestors.index(mount)]:
            return DirectoryCoverage(False, path, image_volume)
        return DirectoryCoverage(True)


def _list_image_layouts(known: DataDirectory, program: Container) -> list[ImageLayout]:
    """List the layouts that the image of *program* may have. Only official images have any."""
    major = _read_major(program)
    layouts = [layout for layout in known.layouts if program.image_name in layout.images and _is_official(program)]
    return [layout for layout in layouts if major is None or major in layout.majors]


def _read_major(program: Container) -> int | None:
    """Return the number with which the image's tag begins, or None for a tag such as ``latest``."""
    tag = basename(program.image.partition("@")[0]).partition(":")[2]
    match = re.match(r"\d{1,2}(?!\d)", tag)
    return int(match[0]) if match else None


def _runs_program(settings: ContainerSettings) -> bool:
    """Return True if a container starts the server itself, rather than a script or a client."""
    return not settings.words or settings.words[0].startswith("-") or basename(settings.words[0]) in PROGRAMS


def _is_official(program: Container) -> bool:
    prefix = program.image.partition("@")[0].rpartition(program.image_name)[0]
    return prefix in OFFICIAL_PREFIXES or prefix.endswith("library/")
