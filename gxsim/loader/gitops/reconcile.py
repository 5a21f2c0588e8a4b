"""Follow releases until nothing new appears, as the controllers of Flux and Argo CD would."""

import os
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context
from dataclasses import dataclass, field, replace
from pathlib import Path

from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.documents import Document
from gxsim.loader.files.field_effects import Conflict
from gxsim.loader.files.live_releases import find_source_path
from gxsim.loader.gitops import flux
from gxsim.loader.gitops.application_sets import MAX_APPLICATIONS, render_application_set
from gxsim.loader.gitops.argo import render_application
from gxsim.loader.gitops.builder import Builder, RenderContext
from gxsim.loader.gitops.reach import as_pattern, reach_of, written_paths
from gxsim.loader.gitops.releases import IN_CLUSTER, Key, Object, Release, ReleaseKind, key_of, release_kind
from gxsim.loader.gitops.sources import included_files
from gxsim.loader.gitops.targets import target_folders
from gxsim.loader.objects.duplicates import note_conflict, note_override
from gxsim.loader.render.chart_cache import is_pinned
from gxsim.loader.render.checkout import UnsafeInput
from gxsim.loader.render.options import current_render_options, is_excluded
from gxsim.loader.render.provenance import RenderedDocument, anchor
from gxsim.loader.render.tools import digest_of
from gxsim.loader.render.unrendered import (
    ANYWHERE,
    CannotRender,
    Unrendered,
    UnrenderedCause,
    UnrenderedPart,
    identify_object,
    may_hide,
)
from gxsim.model.base.notes import LOCAL_ACTIONS, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.origin import DeployTool, IgnoredField, OwningRelease
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS
from gxsim.util.nested_fields import field_at, find_differences, list_at, mapping_at, text_at

MAX_DEPTH = 16
MAX_THREADS = 8
# These fields of a release say when and how its output is applied, but not what the output is.
_APPLY_SETTINGS = frozenset(
    {"interval", "retryInterval", "timeout", "dependsOn", "wait", "healthChecks", "healthCheckExprs", "prune"}
    | {"deletionPolicy", "maxHistory", "driftDetection", "rollback", "test", "uninstall"}
    | {"syncPolicy", "ignoreDifferences", "revisionHistoryLimit", "info"}
)
# A release that manages itself often differs in these from the copy that bootstraps it.
_SOURCE_SETTINGS = frozenset({"project", "repoURL", "targetRevision", "version"})
_RENDERERS: dict[ReleaseKind, Callable[[Builder], None]] = {
    ReleaseKind.KUSTOMIZATION: flux.render_kustomization,
    ReleaseKind.HELM_RELEASE: flux.render_helm_release,
    ReleaseKind.RESOURCE_SET: flux.render_resource_set,
    ReleaseKind.APPLICATION: render_application,
    ReleaseKind.APPLICATION_SET: render_application_set,
}
_FINALIZER = "resources-finalizer.argocd.argoproj.io"


@dataclass(slots=True)
class Reconciler:
    """Renders releases and those that they deploy, each once. ``builders`` hold the output in order.

    ``rendered_files`` are the absolute paths of the files that they read.
    """

    context: RenderContext
    builders: dict[tuple[str, Key], Builder] = field(default_factory=dict)
    rendered_files: set[Path] = field(default_factory=set)

    def run(self, given: Sequence[Release]) -> None:
        """Render the *given* releases and their descendants. Raises UnsafeInput.

        A given release that another one deploys waits for that one, which may patch it or substitute its variables.
        """
        pending, waiting = self._split_roots(given)
        while pending or waiting:
            if not pending:
                pending, waiting = waiting[:1], waiting[1:]
            ready = self._select_ready(pending)
            pending = [release for release in pending if not any(release is other for other in ready)]
            for builder in self._render_all(ready):
                pending += self._add(builder)
            waiting = [release for release in waiting if not self.has_read(release.document.file)]

    def has_read(self, file: str) -> bool:
        """Return True if a release has read *file*."""
        return Path(os.path.abspath(file)) in self.rendered_files

    def _split_roots(self, given: Sequence[Release]) -> tuple[list[Release], list[Release]]:
        """Return the releases that no other deploys, and the others."""
        deployers = dict[Path, list[Release]]()
        for release in given if len(given) > 1 else ():
            for folder in target_folders(release, self.context):
                for file in included_files(folder, release.checkout):
                    deployers.setdefault(file, []).append(release)
        roots, others = list[Release](), list[Release]()
        for release in given:
            owners = deployers.get(Path(os.path.abspath(release.document.file)), [])
            is_root = not owners or any(owner is release for owner in owners)
            (roots if is_root else others).append(release)
        return roots, others

    def _select_ready(self, pending: Sequence[Release]) -> list[Release]:
        """Return the releases whose references exist. If there are none, HelmReleases go last."""
        ready = [release for release in pending if all(map(self.context.find, flux.referenced_objects(release)))]
        ready = ready or [release for release in pending if release.kind is not ReleaseKind.HELM_RELEASE] or [*pending]
        for release in ready:
            self._find_sources_elsewhere(release)
        return ready

    def _find_sources_elsewhere(self, release: Release) -> None:
        """Look in the whole repository for the sources that the input lacks, and use each if it is unambiguous."""
        for key in flux.referenced_objects(release):
            if key[0] in flux.SOURCE_KINDS and not self.context.find(key):
                matches = [
                    document
                    for document in self.context.files.search_flux_files(release.checkout, b"source.toolkit.fluxcd.io/")
                    if key_of(document) in (key, (key[0], "", key[2]))
                ]
                if matches and all(match.value.get("spec") == matches[0].value.get("spec") for match in matches):
                    self.context.objects[key] = matches[0]

    def _render_all(self, releases: Iterable[Release]) -> list[Builder]:
        """Render those of *releases* that are new, in parallel, because each waits for a process."""
        builders = list[Builder]()
        for release in releases:
            if is_excluded(Path(release.document.file)):
                continue
            first = self.builders.get((release.cluster, release.key))
            if first is None:
                builders.append(Builder(release, self.context, release.cluster))
                self.builders[release.cluster, release.key] = builders[-1]
            elif first.release.document.source != release.document.source and first.release.spec != release.spec:
                first.notes.append(_note_redeclaration(release, first.release))
            if len(self.builders) > MAX_APPLICATIONS:
                raise UnsafeInput(release.document.source, f"the input has more than {MAX_APPLICATIONS} releases")
        with ThreadPoolExecutor(min(MAX_THREADS, os.cpu_count() or 1)) as pool:
            try:
                for future in [pool.submit(copy_context().run, _render, builder) for builder in builders]:
                    future.result()
            finally:
                pool.shutdown(cancel_futures=True)
        return builders

    def _add(self, builder: Builder) -> list[Release]:
        """Register the output of *builder*, and return the releases in it."""
        release, children = builder.release, list[Release]()
        self.rendered_files.update(Path(os.path.abspath(file)) for file in builder.files)
        for document in builder.documents:
            self.context.objects[key_of(document)] = document
            if release_kind(document):
                child = Release(at_own_line(document), release.checkout, (*release.parents, release), builder.cluster)
                _check_nesting(child, builder)
                children.append(child)
        return children


def _note_redeclaration(dropped: Release, used: Release) -> Note:
    """Note that a release is declared twice with different specs. That is a gap if their output may differ."""
    for path in find_differences(dropped.spec, used.spec):
        if path[0] not in _APPLY_SETTINGS and path[-1] not in _SOURCE_SETTINGS:
            conflict = Conflict(("spec", *path), LOCAL_ACTIONS)
            note = note_conflict(dropped.document, used.document, conflict)
            return replace(note, objects=(ObjectRef(used.key[0], "", used.name),))  # It may deploy to any namespace.
    return note_override(dropped.document, used.document)


def at_own_line(document: Document) -> Document:
    """Locate a release that a chart made at the line of the values that names it."""
    if isinstance(document, RenderedDocument) and not document.base.kind:
        return document.anchored_at_name()
    return document


def _render(builder: Builder) -> None:
    try:
        _RENDERERS[builder.release.kind](builder)
    except CannotRender as error:
        builder.gaps.append(error.gap)
    except UnsafeInput:
        raise
    except ScenarioError as error:
        where, problem = str(error.args[0]), str(error.args[1])  # the rest advises options that do not apply here
        is_located = where.rpartition(":")[2].isdecimal() or not os.path.isdir(where)
        builder.gaps.append(
            UnrenderedPart(UnrenderedCause.RENDER_FAILED, f"{where}: {problem}" if is_located else problem)
        )
    skip, key = current_render_options().skip, builder.release.key
    builder.documents = [document for document in builder.documents if not may_hide(skip, key, document.value)]


def _check_nesting(child: Release, builder: Builder) -> None:
    """Raise UnsafeInput if *child*, which *builder* made, is nested too deeply or deploys one of its own parents.

    A release may deploy itself. Argo CD may also be installed together with the Application that leads to it.
    """
    keys = [parent.key for parent in child.parents]
    installs_argo = child.kind is ReleaseKind.APPLICATION and not all(map(release_kind, builder.documents))
    is_own_set = child.kind is ReleaseKind.APPLICATION_SET
    if child.key in keys[:-1] and not installs_argo and not is_own_set:
        chain = " → ".join(release.label for release in (*child.parents[keys.index(child.key) :], child))
        raise UnsafeInput(child.document.source, f"cycle of releases: {chain}; remove one of the references")
    if len(keys) >= MAX_DEPTH:
        raise UnsafeInput(child.document.source, f"{child.label} is nested more than {MAX_DEPTH} releases deep")


def select_cluster(builders: Sequence[Builder]) -> list[Builder]:
    """Return the *builders* of the one cluster that gets workloads, or of the user's choice. Raises ScenarioError."""
    wanted = current_render_options().destination
    kinds = (*POD_REPLACING_KINDS, "CronJob", "Rollout")
    clusters = sorted(
        {
            builder.cluster
            for builder in builders
            if any(document.kind in kinds for document in builder.documents) or _has_lost_pods(builder)
        }
    )
    known = sorted({builder.cluster for builder in builders})
    if wanted and wanted not in known:
        raise ScenarioError(Argument("destination", wanted), f"no such cluster; expected one of {', '.join(known)}")
    if not wanted and len(clusters) > 1:
        problem = f"the input deploys to {len(clusters)} clusters: {', '.join(clusters)}; pick one with "
        raise ScenarioError("", problem, Argument("destination", clusters[0]))
    chosen = wanted or next(iter(clusters), IN_CLUSTER)
    return [builder for builder in builders if builder.cluster == chosen or _has_lost_applications(builder)]


def _has_lost_applications(builder: Builder) -> bool:
    """Return True for an ApplicationSet with a gap. Its Applications could go to any cluster."""
    return bool(builder.gaps) and builder.release.kind is ReleaseKind.APPLICATION_SET


def _has_lost_pods(builder: Builder) -> bool:
    return bool(builder.gaps) and not _has_lost_applications(builder)


def describe_gaps(builder: Builder) -> list[Unrendered]:
    """Return an entry for each gap in the output of *builder*."""
    release = builder.release
    kind, namespace, name = release.key
    spec = {field: value for field, value in release.spec.items() if field not in _APPLY_SETTINGS}
    reach = reach_of(release.checkout, builder.input_files, _unexplored_paths(builder)) if builder.gaps else None
    return [
        Unrendered(
            kind=kind,
            namespace=namespace,
            name=name,
            file=release.document.file,
            line=release.document.line,
            cause=gap.cause,
            detail=gap.detail,
            remote=gap.remote,
            target_namespace=builder.namespace,
            digest=digest_of(spec, builder.inputs, gap.remote),
            rendered=frozenset(identify_object(document.value) for document in builder.documents),
            reach=reach,
        )
        for gap in dict.fromkeys(builder.gaps)
    ]


def _unexplored_paths(builder: Builder) -> list[str]:
    """Return the paths that the release of *builder* names, but whose files are not known."""
    release, checkout = builder.release, builder.release.checkout
    if builder.source_paths is not None:
        return [] if builder.scanned else [*map(as_pattern, builder.source_paths)]
    paths = written_paths(release.document.value, checkout)
    if release.kind is ReleaseKind.KUSTOMIZATION:
        if builder.scanned or all(map(_is_pinned_source, builder.gaps)):
            return []
        written = release.document.base.value if isinstance(release.document, RenderedDocument) else {}
        if "${" in text_at(written, "spec", "path"):  # the variable may have got a placeholder
            paths += written_paths(written, checkout)
        if flux.has_foreign_source(release, builder.context):
            paths = [path for path in paths if path != ANYWHERE]
        else:  # an artifact may be built from a subfolder
            paths += [f"*/{path}" for path in paths if "*" not in path and not os.path.exists(checkout.root / path)]
    known = {as_pattern(os.path.relpath(path, checkout.root)) for path in (*builder.scanned, *builder.files)}
    return [path for path in paths if path not in known]


def _is_pinned_source(gap: UnrenderedPart) -> bool:
    """Return True if *gap* is a fixed version, which no edit of the repository changes."""
    return gap.remote is not None and is_pinned(gap.remote.version)


def created_namespaces(builders: Iterable[Builder], context: RenderContext) -> list[Document]:
    """Return the namespaces that releases create for themselves, unless the input has them."""
    creators = {builder.namespace: builder.release for builder in builders if builder.creates_namespace}
    documents: list[Document] = []
    for name, release in creators.items():
        if name and not context.find(("Namespace", "", name)):
            managed = mapping_at(release.spec, "syncPolicy", "managedNamespaceMetadata")  # Argo CD, "Sync Options"
            obj = {"apiVersion": "v1", "kind": "Namespace", "metadata": {**managed, "name": name}}
            documents.append(RenderedDocument(obj, anchor(release.document)))
    return documents


# ---- when a release deletes, recreates or leaves its objects --------------------------------------------------------
# Sources: kustomize-controller docs/spec/v1/kustomizations.md and finalizerShouldDeleteResources; helm-controller
# reconcileDelete and ReleaseTargetChanged; argo-cd docs/user-guide/sync-options.md and
# docs/operator-manual/applicationset/Application-Deletion.md.


def describe_releases(builders: Iterable[Builder]) -> list[OwningRelease]:
    """Return the release of each of *builders*, and make it the owner of their documents. Parents come first."""
    releases = dict[tuple[str, Key], OwningRelease]()
    for builder in builders:
        release, document = builder.release, builder.release.document
        parent = releases.get((release.parents[-1].cluster, release.parents[-1].key)) if release.parents else None
        owner = OwningRelease(
            ref=ObjectRef(*release.key),
            tool=DeployTool.FLUX,
            file=document.file,
            line=document.line,
            metadata=mapping_at(document.value, "metadata"),
            source_path=find_source_path(document.value),
            cluster=builder.cluster,
            parent=parent,
            rejections=tuple(dict.fromkeys(builder.rejections)),
        )
        owner = releases[release.cluster, release.key] = _with_policy(owner, builder)
        for output in builder.documents:
            output.release = owner
    return [*releases.values()]


def _with_policy(owner: OwningRelease, builder: Builder) -> OwningRelease:
    spec = builder.release.spec
    match builder.release.kind:
        case ReleaseKind.KUSTOMIZATION:
            prunes, policy = spec.get("prune") is not False, text_at(spec, "deletionPolicy") or "MirrorPrune"
            deletes = prunes if policy == "MirrorPrune" else policy != "Orphan"
            deletes_objects = deletes and not spec.get("suspend")
            return replace(owner, prunes=prunes, deletes_objects=deletes_objects, forces=bool(spec.get("force")))
        case ReleaseKind.HELM_RELEASE:
            deletes = not spec.get("suspend") and text_at(spec, "uninstall", "deletionPropagation") != "orphan"
            return replace(owner, tool=DeployTool.HELM, deletes_objects=deletes, installation=builder.installation)
        case ReleaseKind.APPLICATION:
            return _with_application_policy(owner, builder)
        case ReleaseKind.APPLICATION_SET:
            prunes = text_at(spec, "syncPolicy", "applicationsSync") not in ("create-only", "create-update")
            return replace(owner, tool=DeployTool.ARGO_CD, prunes=prunes)
    return owner


def _with_application_policy(owner: OwningRelease, builder: Builder) -> OwningRelease:
    """Add the policy of an Application. Whoever syncs one by hand is assumed to prune."""
    spec, parents = builder.release.spec, builder.release.parents
    options = {*map(str, list_at(spec, "syncPolicy", "syncOptions"))}
    automated = field_at(spec, "syncPolicy", "automated")
    is_manual = automated is None or field_at(automated, "enabled") is False
    has_finalizer = any(str(name).startswith(_FINALIZER) for name in list_at(owner.metadata, "finalizers"))
    if parents and parents[-1].kind is ReleaseKind.APPLICATION_SET:
        has_finalizer |= not field_at(parents[-1].spec, "syncPolicy", "preserveResourcesOnDeletion")
    return replace(
        owner,
        tool=DeployTool.ARGO_CD,
        prunes=(is_manual or bool(field_at(automated, "prune"))) and "Prune=false" not in options,
        deletes_objects=has_finalizer and "Delete=false" not in options,
        forces={"Replace=true", "Force=true"} <= options,
        ignored_fields=tuple(_ignored_fields(spec)) if "RespectIgnoreDifferences=true" in options else (),
    )


def _ignored_fields(spec: Object) -> Iterator[IgnoredField]:
    """Yield the JSON pointers of ``ignoreDifferences``, and those jq expressions that are plain paths."""
    for entry in list_at(spec, "ignoreDifferences"):
        objects = ObjectRef(*(text_at(entry, name) for name in ("kind", "namespace", "name")))
        for pointer in map(str, list_at(entry, "jsonPointers")):
            steps = (step.replace("~1", "/").replace("~0", "~") for step in pointer.split("/")[1:])
            yield IgnoredField(objects, tuple(steps))
        for expression in map(str, list_at(entry, "jqPathExpressions")):
            if re.fullmatch(r"(\.\w+)+", expression):
                yield IgnoredField(objects, tuple(expression.split(".")[1:]))
