"""Locate the files of a Git source: in the working tree, in the clone's history or in the cache.

A source is the user's repository if it has the name of one of the clone's remotes. Any branch then stands for the
working tree, and a tag or commit is read from the history.
"""

import os
import posixpath
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import Document
from gxsim.loader.gitops.releases import Key, Object, Release, key_of
from gxsim.loader.render.chart_cache import cached_git_tree, exported_revision
from gxsim.loader.render.checkout import Checkout
from gxsim.loader.render.folders import YAML_SUFFIXES, walk_folders
from gxsim.loader.render.kustomization import kustomization_in, scan_kustomization
from gxsim.loader.render.subcharts import CHART
from gxsim.loader.render.unrendered import CannotRender, RemoteSource, UnrenderedCause
from gxsim.util.nested_fields import list_at, mapping_at, text_at

_FIXED_REVISION = re.compile(r"refs/tags/.*|(.*[-/])?v?\d+\.\d+.*|v\d+|[0-9a-f]{7,64}")
EXTERNAL_ARTIFACT = "ExternalArtifact"
_FOLDER = re.compile(r"@([\w.-]+)/((?:[^*?\[{]*/)?)(\*\*)?")


class GitSource(NamedTuple):
    """A ``path`` in the repository at ``url``. Without a URL, it is the repository of the release."""

    url: str
    revision: str
    path: str
    is_tag: bool = False

    @property
    def remote(self) -> RemoteSource:
        return RemoteSource(self.path, self.revision, self.url)


def is_own_repository(source: GitSource, checkout: Checkout) -> bool:
    """Return True if *source* is the repository in *checkout*. Without remotes to compare, its path must exist."""
    if not source.url or checkout.remotes:
        return not source.url or checkout.is_origin(source.url)
    fixed_part = re.split(r"[*?\[{$]", source.path)[0]
    folder = os.path.normpath(fixed_part if fixed_part == source.path else os.path.dirname(fixed_part)).lstrip("/")
    return folder not in ("", ".") and os.path.exists(checkout.root / folder)


def is_working_tree(source: GitSource, checkout: Checkout) -> bool:
    """Return True if *source* is a branch of the repository in *checkout*, for which its files stand."""
    if source.is_tag or not is_own_repository(source, checkout):
        return False
    revision = source.revision
    return (
        not _FIXED_REVISION.fullmatch(revision) or revision.startswith("refs/heads/") or revision in checkout.branches
    )


def open_source(source: GitSource, checkout: Checkout) -> Checkout:
    """Return the files of *source*, given the user's *checkout*. Raises CannotRender if they are unavailable."""
    if is_working_tree(source, checkout):
        return checkout
    clone = checkout.clone if is_own_repository(source, checkout) else None
    if clone and (folder := exported_revision(clone, source.revision)):
        return Checkout(folder)
    return Checkout(cached_git_tree(source.remote))


def resolve_path(files: Checkout, path: str, release: Release) -> Path:
    """Return the existing *path* of *files*. Raises UnsafeInput if it leaves them, and CannotRender if missing."""
    resolved = files.confine(files.root / path.lstrip("/"), f"{release.document.source}: {release.label}")
    if not os.path.exists(resolved):
        raise CannotRender(UnrenderedCause.MISSING_SOURCE, f"the repository has no {path}")
    return resolved


def list_resources(folder: Path) -> Iterator[Path]:
    """Yield what Flux deploys from a *folder* without a kustomization: all YAML files and nested kustomizations.

    Source: scanManifests in fluxcd/pkg kustomize/kustomize_generator.go.
    """
    built = list[Path]()
    for inner, names in walk_folders(folder):
        if any(inner.is_relative_to(other) for other in built):
            continue
        if kustomization_in(inner):
            built.append(inner)
            yield inner
        elif CHART not in names:
            yield from (inner / name for name in names if name.endswith(YAML_SUFFIXES))


def included_files(folder: Path, checkout: Checkout) -> set[Path]:
    """Return the absolute paths of the files that a build of *folder* reads, or those found before an error."""
    files = set[Path]()
    for resource in list_resources(folder):
        files.add(resource)
        if kustomization_in(resource):
            with suppress(ScenarioError):  # reported when it is rendered
                files.update(scan_kustomization(resource, checkout).files)
    return {Path(os.path.abspath(file)) for file in files}


# ---- the Git source from which an ArtifactGenerator copies a path ---------------------------------------------------
# Source: fluxcd/source-watcher docs/spec/v1beta1/artifactgenerators.md, "Copy Operations".


class _FolderCopy(NamedTuple):
    """The folder ``source`` of ``alias`` becomes the folder ``target`` of the artifact. Both start with a slash."""

    alias: str
    source: str
    target: str


class Artifact(NamedTuple):
    """The ``copies`` with which ``generator`` builds one artifact."""

    generator: Document
    copies: list[Object]

    @property
    def copied_paths(self) -> list[str]:
        """The patterns that are copied, without their source."""
        return [text_at(copy, "from").partition("/")[2] for copy in self.copies]

    def locate(self, path: str) -> tuple[Key, str] | None:
        """Return the source and path that *path* of the artifact is a copy of.

        Return None unless whole folders are copied and keep their relative positions, so that references resolve in
        the source as they do in the artifact.
        """
        copies = [folder for copy in self.copies if (folder := _parse_folder_copy(copy))]
        if not copies or len(copies) < len(self.copies):
            return None
        path = _rooted(path)
        holder = next((copy for copy in copies if posixpath.commonpath([path, copy.target]) == copy.target), None)
        if holder is None or not all(_is_aligned(copy, holder) for copy in copies):
            return None
        sources = list_at(self.generator.value, "spec", "sources")
        source: Object = next((source for source in sources if text_at(source, "alias") == holder.alias), {})
        key = (
            text_at(source, "kind"),
            text_at(source, "namespace") or key_of(self.generator)[1],
            text_at(source, "name"),
        )
        return key, "." + _rooted(holder.source, posixpath.relpath(path, holder.target))


def find_artifact(key: Key, objects: Iterable[Document]) -> Artifact | None:
    """Return the ExternalArtifact *key*, if an ArtifactGenerator among *objects* builds it."""
    for generator in objects:
        if generator.kind == "ArtifactGenerator" and key_of(generator)[1] in (key[1], ""):
            for artifact in list_at(generator.value, "spec", "artifacts"):
                if text_at(artifact, "name") == key[2]:
                    return Artifact(generator, [*map(mapping_at, list_at(artifact, "copy"))])
    return None


def _rooted(*parts: str) -> str:
    return posixpath.normpath("/" + "/".join(parts).lstrip("/"))


def _parse_folder_copy(copy: Object) -> _FolderCopy | None:
    source, target = (_FOLDER.fullmatch(text_at(copy, name)) for name in ("from", "to"))
    if not (source and target) or copy.get("exclude") or text_at(copy, "strategy") not in ("", "Overwrite"):
        return None
    subfolder = "" if source[3] else posixpath.basename(_rooted(source[2]))
    return _FolderCopy(source[1], _rooted(source[2]), _rooted(target[2], subfolder))


def _is_aligned(copy: _FolderCopy, other: _FolderCopy) -> bool:
    offsets = posixpath.relpath(copy.source, other.source), posixpath.relpath(copy.target, other.target)
    return copy.alias == other.alias and offsets[0] == offsets[1]
