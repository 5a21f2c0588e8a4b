"""Find out, without rendering, which files of the repository a release deploys."""

import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import Document
from gxsim.loader.gitops import argo, flux
from gxsim.loader.gitops.application_sets import render_application_set
from gxsim.loader.gitops.builder import Builder, RenderContext
from gxsim.loader.gitops.releases import Release, ReleaseKind
from gxsim.loader.gitops.sources import EXTERNAL_ARTIFACT, GitSource, is_working_tree
from gxsim.loader.render.checkout import Checkout, find_checkout
from gxsim.loader.render.unrendered import CannotRender
from gxsim.util.nested_fields import field_at, list_at, text_at

CLUSTERS = "clusters"  # fluxcd.io/flux/guides/repository-structure


def find_repository(folder: Path, releases: Sequence[Document]) -> Checkout:
    """Return the repository in which the paths of *releases*, which are in *folder*, start.

    That is the Git repository, or a copy of a repository within it. Without Git, the root may be the working directory
    or the folder above ``clusters``. The outermost candidate in which most paths exist wins.
    """
    git, start = find_checkout(folder), Path(os.path.abspath(folder))
    ancestors = [start, *start.parents]
    limits = [Path(os.path.abspath(git.root))] if git else [start, Path.cwd()]
    limits += [] if git else [path.parent for path in ancestors if path.name == CLUSTERS][:1]
    candidates = ancestors[: 1 + max(ancestors.index(limit) for limit in limits if limit in ancestors)]
    paths = {os.path.normpath(path).lstrip("/") for document in releases for path in _written_paths(document)}
    paths = {path for path in paths if not path.startswith(".")}
    counts = {root: sum(os.path.exists(root / path) for path in paths) for root in reversed(candidates)}
    root = max(counts, key=counts.__getitem__) if git or any(counts.values()) else start
    return Checkout(root if folder.is_absolute() else Path(os.path.relpath(root)), git.clone if git else None)


def _written_paths(document: Document) -> Iterator[str]:
    """Yield the paths in a release, up to their first wildcard or variable."""
    spec = field_at(document.value, "spec")
    if text_at(spec, "sourceRef", "kind") == EXTERNAL_ARTIFACT:  # its path is not one of the repository
        return iter(())
    paths = [text_at(spec, "path"), text_at(spec, "chart", "spec", "chart")]
    paths += [text_at(source, "path") for source in (field_at(spec, "source"), *list_at(spec, "sources"))]
    paths.append(text_at(spec, "template", "spec", "source", "path"))
    for generator in list_at(spec, "generators"):
        paths += [
            text_at(entry, "path") for name in ("directories", "files") for entry in list_at(generator, "git", name)
        ]
    return (re.sub(r"[^/]*[*?\[{$].*", "", path) for path in paths)


def target_folders(release: Release, context: RenderContext) -> list[Path]:
    """Return the folders of the working tree that *release* renders. A variable in a path matches any name."""
    folders = list[Path]()
    for source in _git_sources(release, context):
        if is_working_tree(source, release.checkout):
            glob = os.path.normpath(re.sub(r"\$\{[^}]*\}", "*", source.path).lstrip("/"))
            with suppress(ValueError, OSError):  # reported when it is rendered
                matches = sorted(release.checkout.root.glob(glob)) if "*" in glob else [release.checkout.root / glob]
                folders += [path for path in matches if release.checkout.contains(path) and path.is_dir()]
    return [Path(os.path.normpath(folder)) for folder in folders]


def _git_sources(release: Release, context: RenderContext) -> list[GitSource]:
    if release.kind is ReleaseKind.APPLICATION_SET:
        builder = Builder(release, context, release.cluster)
        with suppress(CannotRender, ScenarioError):
            render_application_set(builder)
        applications = (replace(release, document=document) for document in builder.documents)
        return [source for application in applications for source in argo.local_paths(application.spec)]
    return [*argo.local_paths(release.spec), *flux.local_paths(release, context)]
