"""Find output that renders, but that Flux or Argo CD would not apply.

Each check adds to the ``rejections`` of a builder. ``diff`` reports those that a change introduces.
"""

import os
import re
from collections.abc import Iterable, Iterator, Sequence
from fnmatch import fnmatchcase
from pathlib import Path

from gxsim.kube.apiserver.kinds import lookup_kind
from gxsim.loader.files.default_namespace import in_namespace
from gxsim.loader.files.documents import describe_document
from gxsim.loader.files.live_releases import application_sources
from gxsim.loader.gitops.builder import Builder, RenderContext
from gxsim.loader.gitops.releases import Key, ReleaseKind, key_of, reject, release_kind
from gxsim.loader.render.kustomization import KustomizationTree
from gxsim.loader.render.unrendered import UnrenderedCause, mask_urls
from gxsim.model.base.origin import Rejection
from gxsim.util.graph_search import reachable
from gxsim.util.nested_fields import list_at, text_at

_STRICT_SINCE = (1, 9)  # StrictPostBuildSubstitutions in kustomize-controller internal/features/features.go
_DEFAULT_PROJECT = "default"  # the AppProject of an Application that names none
_STRICT_FLAG = re.compile(r"StrictPostBuildSubstitutions=(true|false)")
_CONTROLLER_VERSION = re.compile(r"kustomize-controller:v(\d+)\.(\d+)")


def add_rejections(builders: Sequence[Builder], all_builders: Sequence[Builder], context: RenderContext) -> None:
    """Check each of *builders* against the releases of all clusters and the objects in *context*."""
    for builder in builders:
        for tree in builder.unbuilt:
            builder.rejections += _build_errors(builder, tree)
        if builder.release.kind is ReleaseKind.KUSTOMIZATION:
            builder.rejections += [*_undefined_variables(builder, context), *_missing_namespaces(builder)]
        if builder.release.kind is ReleaseKind.APPLICATION:
            builder.rejections += _project_violations(builder, context)
        builder.rejections += _broken_dependencies(builder, all_builders)


def _build_errors(builder: Builder, tree: KustomizationTree) -> Iterator[Rejection]:
    """Yield the errors with which kustomize would end, had it been run on *tree*."""
    root, seen = builder.release.checkout.root, set[tuple[str, Key]]()
    for name in (Path(os.path.relpath(path, root)).as_posix() for path in tree.repeated):
        yield reject(builder.release.document, ("repeated", name), f"{name} is listed twice", f"List {name} once")
    may_be_ignored = any((folder / ".sourceignore").exists() for folder in (root, tree.folder))
    for document in (document for file in tree.manifests for document in builder.context.files.read(file)):
        subject, identity = describe_document(document), (text_at(document.value, "apiVersion"), key_of(document))
        if not (document.kind and key_of(document)[2]) and document.kind not in ("Kustomization", "Component"):
            name = Path(os.path.relpath(document.file, root)).as_posix()
            problem, fix = f"a document in {name} has no kind or name", "Complete the manifest, or move the file"
            yield reject(document, ("incomplete", name), problem, fix, is_certain=not may_be_ignored)
        elif identity in seen:
            yield reject(
                document, ("duplicate", subject), f"{subject} is defined twice", f"Keep one definition of {subject}"
            )
        seen.add(identity)


# ---- Flux -----------------------------------------------------------------------------------------------------------


def _undefined_variables(builder: Builder, context: RenderContext) -> Iterator[Rejection]:
    """Yield each variable without a value or default. A parent outside the input might define it."""
    references = list_at(builder.release.spec, "postBuild", "substituteFrom")
    has_all_sources = all(
        context.find((text_at(source, "kind"), builder.release.namespace, text_at(source, "name")))
        for source in references
    )
    for name, document in builder.undefined_variables.items():
        is_strict = _has_strict_substitution(context)
        outcome = "is rejected" if is_strict else "becomes empty, and is rejected from kustomize-controller 1.9 on"
        yield reject(
            document,
            ("variable", name, key_of(document)[0]),
            f"the undefined variable ${{{name}}} in {describe_document(document)} {outcome}",
            f"Define {name} under postBuild, give it a default, or write $${{{name}}}",
            is_certain=is_strict and has_all_sources and bool(builder.release.parents),
        )


def _has_strict_substitution(context: RenderContext) -> bool:
    """Return False if the kustomize-controller in the input accepts undefined variables."""
    controller = context.find(("Deployment", "", "kustomize-controller"))
    containers = str(list_at(controller.value, "spec", "template", "spec", "containers")) if controller else ""
    if flag := _STRICT_FLAG.search(containers):
        return flag[1] == "true"
    version = _CONTROLLER_VERSION.search(containers)
    return version is None or (int(version[1]), int(version[2])) >= _STRICT_SINCE


def _missing_namespaces(builder: Builder) -> Iterator[Rejection]:
    """Yield the first object without a namespace. Unlike kubectl, kustomize-controller has no default for it."""
    if any(gap.cause is UnrenderedCause.MISSING_TOOL for gap in builder.gaps):
        return
    for document in builder.documents:
        is_known_kind = document.identity and (release_kind(document) or lookup_kind(document.value))
        if is_known_kind and in_namespace(document.value, "any") is not document.value:
            yield reject(
                document,
                ("namespace", builder.release.name),
                f"{describe_document(document)} has no namespace",
                "Set metadata.namespace, or targetNamespace in the Kustomization",
                is_certain=bool(builder.release.parents),
            )
            return


def _dependencies(builder: Builder) -> list[Key]:
    kind, namespace, _ = builder.release.key
    entries = list_at(builder.release.spec, "dependsOn") if kind in ("Kustomization", "HelmRelease") else []
    return [(kind, text_at(entry, "namespace") or namespace, text_at(entry, "name")) for entry in entries]


def _find_builder(key: Key, builders: Iterable[Builder]) -> Builder | None:
    named = (builder for builder in builders if builder.release.key[::2] == key[::2])
    return next((builder for builder in named if len({builder.release.namespace, key[1]} - {""}) < 2), None)


def _broken_dependencies(builder: Builder, builders: Sequence[Builder]) -> Iterator[Rejection]:
    """Yield each entry of ``dependsOn`` that never becomes ready, because it is missing or part of a cycle."""
    release = builder.release
    for number, key in enumerate(_dependencies(builder)):
        name, path = "/".join(filter(None, key[1:])), ("spec", "dependsOn", number)
        if _find_builder(key, builders):
            if _depends_on(key, builder, builders):
                problem = f"it waits for {key[0]} {name}, which in turn waits for it"
                yield reject(release.document, ("cycle", release.name, name), problem, "Break the cycle", path=path)
            continue
        is_complete = not any(map(_may_hide_releases, builders))
        yield reject(
            release.document,
            ("dependsOn", release.name, name),
            f"it waits for {key[0]} {name}, which is not deployed",
            f"Deploy {name}, or correct dependsOn",
            path=path,
            is_certain=is_complete and (_is_bootstrapped(builder) or not _is_declared_elsewhere(key, builder)),
        )


def _depends_on(start: Key, target: Builder, builders: Sequence[Builder]) -> bool:
    def list_dependencies(key: Key) -> list[Key]:
        return _dependencies(builder) if (builder := _find_builder(key, builders)) else []

    return any(_find_builder(key, builders) is target for key in reachable([start], list_dependencies))


def _may_hide_releases(builder: Builder) -> bool:
    is_missing = builder.is_skipped or (builder.gaps and not builder.documents)
    return bool(is_missing) and builder.release.kind is not ReleaseKind.HELM_RELEASE


def _is_bootstrapped(builder: Builder) -> bool:
    """Return True if the input starts at the Kustomization of ``flux bootstrap``, and so is the whole cluster."""
    return any(release.name == "flux-system" for release in (*builder.release.parents[:1], builder.release))


def _is_declared_elsewhere(key: Key, builder: Builder) -> bool:
    """Return True if any file of the repository declares a release with the kind and name in *key*."""
    documents = builder.context.files.search_flux_files(builder.release.checkout, os.fsencode(key[2]))
    return any(release_kind(document) and key_of(document)[::2] == key[::2] for document in documents)


# ---- Argo CD --------------------------------------------------------------------------------------------------------


def _project_violations(builder: Builder, context: RenderContext) -> Iterator[Rejection]:
    """Yield what the AppProject of an Application does not permit. Source: argo-cd docs/user-guide/projects.md.

    A project or a project-scoped repository may also be created outside the input.
    """
    release, name = builder.release, text_at(builder.release.spec, "project") or _DEFAULT_PROJECT
    project = context.find(("AppProject", "", name))
    if project is None:
        if name != "default" and any(kind == "AppProject" for kind, _, _ in context.objects):
            problem = f"its project {name} is not in the input"
            fix = f"Create the AppProject {name}, or correct the name"
            yield reject(release.document, ("project", name), problem, fix, path=("spec", "project"), is_certain=False)
        return
    namespaces = [text_at(entry, "namespace") for entry in list_at(project.value, "spec", "destinations")]
    if builder.namespace and not _is_permitted(builder.namespace, namespaces):
        problem = f"its project {name} does not permit the namespace {builder.namespace}"
        fix = f"Add the namespace to the destinations of the AppProject {name}"
        yield reject(
            release.document,
            ("destination", name, builder.namespace),
            problem,
            fix,
            path=("spec", "destination"),
            is_certain=bool(namespaces),
        )
    repositories = [_normalize_url(str(url)) for url in list_at(project.value, "spec", "sourceRepos")]
    for url in (text_at(source, "repoURL") for source in application_sources(release.spec)):
        if not _is_permitted(_normalize_url(url), repositories):
            problem = f"its project {name} does not permit the repository {mask_urls(url)}"
            fix = f"Add the repository to the sourceRepos of the AppProject {name}"
            yield reject(release.document, ("source", name, url), problem, fix, is_certain=False)


def _normalize_url(url: str) -> str:
    return url.lower().rstrip("/").removesuffix(".git")


def _is_permitted(name: str, patterns: Sequence[str]) -> bool:
    """Return True if a pattern allows *name*, and none that starts with ``!`` denies it."""
    denied = [pattern[1:] for pattern in patterns if pattern.startswith("!")]
    is_allowed = bool(denied) or any(fnmatchcase(name, pattern) for pattern in patterns)
    return is_allowed and not any(fnmatchcase(name, pattern) for pattern in denied)
