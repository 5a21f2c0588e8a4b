"""Render Flux Kustomizations and HelmReleases as kustomize-controller and helm-controller do.

Sources: fluxcd.io/flux/components/kustomize/kustomizations and fluxcd.io/flux/components/helm/helmreleases.
"""

import base64
import hashlib
import os
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import Document
from gxsim.loader.files.field_effects import is_decisive
from gxsim.loader.gitops.builder import SKIP_SCHEMA, Builder, RenderContext
from gxsim.loader.gitops.releases import Key, Object, Release, ReleaseKind, key_of, merge_values
from gxsim.loader.gitops.sources import (
    EXTERNAL_ARTIFACT,
    GitSource,
    find_artifact,
    is_own_repository,
    list_resources,
    open_source,
    resolve_path,
)
from gxsim.loader.gitops.substitution import list_expansions, substitute_object
from gxsim.loader.objects.unread_values import (
    VariableOrigin,
    list_variables,
    note_unread_value,
    notes_on_unread_variables,
)
from gxsim.loader.render.chart_cache import cached_chart, is_pinned
from gxsim.loader.render.checkout import Checkout
from gxsim.loader.render.kustomization import build_kustomization, scan_kustomization
from gxsim.loader.render.options import is_excluded
from gxsim.loader.render.placeholders import find_placeholders, placeholder_for, placeholder_note, repair_placeholders
from gxsim.loader.render.provenance import RenderedDocument, sources_of
from gxsim.loader.render.subcharts import CHART, read_mapping
from gxsim.loader.render.tools import kustomize_command, parse_objects, to_json
from gxsim.loader.render.unrendered import ANYWHERE, CannotRender, RemoteSource, UnrenderedCause, UnrenderedPart
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.util.nested_fields import field_at, list_at, mapping_at, text_at, walk_leaves

SOURCE_KINDS = ("GitRepository", "HelmRepository", "OCIRepository", "HelmChart", "Bucket")
BOOTSTRAP = "flux-system"  # the name of the source and Kustomization that flux bootstrap creates
_SUBSTITUTE = "kustomize.toolkit.fluxcd.io/substitute"  # label or annotation
_MAX_RELEASE_NAME = 53  # helm-controller internal/release/name.go
_CREATES_PODS = re.compile(r"\b(HelmRelease|Kustomization|Deployment|StatefulSet|DaemonSet|CronJob|Job|Pod)\b")


def referenced_objects(release: Release) -> list[Key]:
    """Return the sources, ConfigMaps and Secrets that *release* needs. Other releases may deploy them."""
    spec = release.spec
    references = [
        *(mapping_at(spec, *path) for path in (("sourceRef",), ("chartRef",), ("chart", "spec", "sourceRef"))),
        *list_at(spec, "valuesFrom"),
        *list_at(spec, "postBuild", "substituteFrom"),
    ]
    keys = (_reference_key(reference, release.namespace) for reference in references if reference)
    return [key for key in keys if key[::2] != ("GitRepository", BOOTSTRAP)]


def _reference_key(reference: Object, namespace: str) -> Key:
    return text_at(reference, "kind"), text_at(reference, "namespace") or namespace, text_at(reference, "name")


def kustomization_source(release: Release, context: RenderContext) -> GitSource:
    """Return the Git source of a Flux Kustomization. Raises CannotRender if it has another kind of source."""
    key, path = _reference_key(mapping_at(release.spec, "sourceRef"), release.namespace), text_at(release.spec, "path")
    if key[0] == EXTERNAL_ARTIFACT:
        return _artifact_source(key, path, context)
    source = context.find(key)
    if source is None and key[2] not in ("", BOOTSTRAP) and os.path.normpath(path) in (".", "/"):
        raise CannotRender(UnrenderedCause.MISSING_SOURCE, f"{key[0]} {key[2]}")  # every repository has that path
    if key[0] in ("GitRepository", ""):
        return _git_source(source, path)
    if source is None or key[2] == BOOTSTRAP:  # an artifact that CI builds from this repository
        return GitSource("", "", path)
    remote = RemoteSource(path, _revision(source), text_at(source.value, "spec", "url"))
    raise CannotRender(UnrenderedCause.UNSUPPORTED, f"manifests from a {key[0]}", remote)


def has_foreign_source(release: Release, context: RenderContext) -> bool:
    """Return True if the source of the Kustomization *release* is known to be another Git repository."""
    try:
        git = kustomization_source(release, context)
    except CannotRender:
        return False
    return bool(release.checkout.remotes) and not is_own_repository(git, release.checkout)


def _artifact_source(key: Key, path: str, context: RenderContext) -> GitSource:
    """Return the Git source that *path* of the ExternalArtifact *key* is copied from. Raises CannotRender."""
    artifact = find_artifact(key, context.objects.values())
    if artifact is None:
        raise CannotRender(UnrenderedCause.MISSING_SOURCE, f"ArtifactGenerator for {key[0]} {key[2]}")
    source, source_path = artifact.locate(path) or (("", "", ""), "")
    if source[0] != "GitRepository":
        raise CannotRender(UnrenderedCause.UNSUPPORTED, "an artifact that is no plain copy of Git folders")
    return _git_source(context.find(source), source_path)


def _git_source(repository: Document | None, path: str) -> GitSource:
    """Return *path* in a GitRepository. One that is undefined or bootstraps the cluster is the user's repository."""
    if repository is None or key_of(repository)[2] == BOOTSTRAP:
        return GitSource("", "", path)
    reference = mapping_at(repository.value, "spec", "ref")
    is_tag = any(reference.get(name) for name in ("commit", "semver", "tag"))
    return GitSource(text_at(repository.value, "spec", "url"), _revision(repository), path, is_tag)


def _revision(source: Document) -> str:
    """Return the revision of a GitRepository or OCIRepository. The fields are in order of precedence."""
    names = ("digest", "commit", "name", "semver", "tag", "branch")
    return next(filter(None, (text_at(source.value, "spec", "ref", name) for name in names)), "")


def _find_source(builder: Builder, reference: Object, namespace: str) -> Document | None:
    key = _reference_key(reference, namespace)
    if key[0] == EXTERNAL_ARTIFACT:
        artifact = find_artifact(key, builder.context.objects.values())
        builder.source_paths = artifact.copied_paths if artifact else [ANYWHERE]
        if artifact:
            builder.used.append(artifact.generator)
            builder.inputs.append(artifact.copies)
    source = builder.context.find(key)
    if source:
        builder.used.append(source)
        builder.inputs.append([field_at(source.value, "spec", name) for name in ("url", "ref", "chart", "version")])
    return source


def _set_cluster(builder: Builder) -> None:
    """Send the output to another cluster if the release has a ``kubeConfig``."""
    references = (text_at(builder.release.spec, "kubeConfig", kind, "name") for kind in ("secretRef", "configMapRef"))
    builder.cluster = next(filter(None, references), builder.cluster)


# ---- Kustomization --------------------------------------------------------------------------------------------------


def render_kustomization(builder: Builder) -> None:
    """Build the path of a Flux Kustomization and substitute its variables."""
    release, spec = builder.release, builder.release.spec
    _set_cluster(builder)
    builder.namespace = text_at(spec, "targetNamespace")
    _find_source(builder, mapping_at(spec, "sourceRef"), release.namespace)
    variables = _read_variables(builder)
    builder.secret_values.update(variables.secrets.values())
    git = kustomization_source(release, builder.context)
    source = open_source(git, release.checkout)
    folder = resolve_path(source, git.path, release)
    if is_excluded(folder):
        return
    content = builder.kustomization_content(folder, source)
    if content is None:
        content = {"resources": [os.path.relpath(path, folder) for path in list_resources(folder)]}
    documents = builder.build_kustomization(folder, source, _with_overrides(content, spec, folder))
    documents = [document.with_value(_with_common_metadata(document.value, spec)) for document in documents]
    if variables.values or variables.unavailable or text_at(spec, "postBuild", "substituteStrategy") == "Always":
        written, documents = documents, [variables.substitute(document) for document in documents]
        for document, substituted in zip(written, documents, strict=True):
            if variables.secrets:
                builder.secret_values.update(list_expansions(repr(document.value), variables.secrets))
            if variables.guessed and _is_substituted(document):
                builder.notes += notes_on_unread_variables(document, variables.guessed)
                builder.context.guessed_variables[key_of(substituted)] = _find_passed_on(document, variables.guessed)
                builder.context.placeholders[key_of(substituted)] = variables.list_placeholders(document)
    builder.undefined_variables = variables.undefined
    builder.documents += documents
    builder.notes += [placeholder_note(f"${{{name}}}", text, "--set-var") for name, text in variables.assumed.items()]


def _find_passed_on(document: Document, guessed: Mapping[str, VariableOrigin]) -> dict[str, VariableOrigin]:
    """Return the variables that a Kustomization, ConfigMap or Secret defines from one of the *guessed* ones."""
    passed_on = {}
    for path in (("spec", "postBuild", "substitute"), ("data",), ("stringData",)):
        for name, value in mapping_at(document.value, *path).items():
            for used in list_variables(str(value)):
                if used in guessed:
                    passed_on[name] = guessed[used]
    return passed_on


def _with_overrides(content: Object, spec: Object, folder: Path) -> dict[str, Any]:
    """Edit a kustomization in *folder* as Flux does. Source: fluxcd/pkg kustomize/kustomize_generator.go."""
    fields = {"targetNamespace": "namespace", "namePrefix": "namePrefix", "nameSuffix": "nameSuffix"}
    edited = dict(content) | {name: text_at(spec, given) for given, name in fields.items() if spec.get(given)}
    components = [
        component
        for component in list_at(spec, "components")
        if not spec.get("ignoreMissingComponents") or os.path.isdir(folder / str(component))
    ]
    for name, added in (("patches", _inline_patches(spec)), ("components", components)):
        if added:
            edited[name] = [*list_at(content, name), *added]
    if images := list_at(spec, "images"):
        by_name = {text_at(image, "name"): image for image in (*list_at(content, "images"), *images)}
        edited["images"] = [*by_name.values()]
    return edited


def _inline_patches(spec: Object) -> list[dict[str, Any]]:
    """Return the ``patches`` of *spec*, and those in the fields that the beta APIs had."""
    patches = [
        {name: value for name, value in mapping_at(patch).items() if name in ("patch", "target")}
        for patch in list_at(spec, "patches")
    ]
    patches += [{"patch": to_json(patch).decode()} for patch in list_at(spec, "patchesStrategicMerge")]
    for patch in list_at(spec, "patchesJson6902"):
        patches.append({"patch": to_json(list_at(patch, "patch")).decode(), "target": mapping_at(patch, "target")})
    return patches


def _with_common_metadata(value: dict[str, Any], spec: Object) -> dict[str, Any]:
    common = mapping_at(spec, "commonMetadata")
    return merge_values(value, {"metadata": common}) if common else value


@dataclass(slots=True)
class _Variables:
    """The variables of a Kustomization. If some of their sources are ``unavailable``, others are ``assumed``.

    Otherwise they are ``undefined``, each with the first object that uses it. ``unread`` has the sources that are
    absent or encrypted, with the names that they define if those are known. ``guessed`` says of each variable that got
    a default or a placeholder, here or in a parent, where its value may be. ``secrets`` are those from a Secret.
    """

    values: dict[str, str] = field(default_factory=dict)
    secrets: dict[str, str] = field(default_factory=dict)
    unavailable: bool = False
    assumed: dict[str, str] = field(default_factory=dict)
    undefined: dict[str, Document] = field(default_factory=dict)
    sources: list[Document] = field(default_factory=list)
    unread: dict[str, set[str] | None] = field(default_factory=dict)
    guessed: dict[str, VariableOrigin] = field(default_factory=dict)

    def lookup(self, document: Document, name: str, has_default: bool) -> str:
        for source, names in self.unread.items() if name not in self.values else ():
            if names is None or name in names or not has_default:
                self.guessed.setdefault(name, VariableOrigin(name, f"which may be in the absent or encrypted {source}"))
        if name in self.values or has_default:
            return self.values.get(name, "")
        if not self.unavailable:
            self.undefined.setdefault(name, document)
            return ""
        return self.assumed.setdefault(name, placeholder_for(name, name.lower().replace("_", "-").strip("-")))

    def define(self, values: Mapping[str, str], guessed: Mapping[str, VariableOrigin]) -> None:
        """Add *values*, which override earlier ones. Those in *guessed* rest on a guess of a parent."""
        self.values |= values
        for name in values:
            self.guessed.pop(name, None)
        self.guessed |= guessed

    def list_placeholders(self, document: Document) -> list[str]:
        """List the values that were made up, here or in a parent, for the variables of *document*."""
        names = list_variables(str(document.value)) if self.guessed else ()
        texts = (self.assumed.get(name) or self.values.get(name) for name in names if name in self.guessed)
        return list(filter(None, texts))

    def substitute(self, document: Document) -> Document:
        if not _is_substituted(document):
            return document
        value = substitute_object(document.value, partial(self.lookup, document))
        if value is not document.value:
            placeholders = find_placeholders(value, self.list_placeholders(document))
            substituted = (path for path in placeholders if "${" in str(field_at(document.value, *path)))
            value = repair_placeholders(value, {path: placeholders[path] for path in substituted})
        if value is document.value or not isinstance(document, RenderedDocument):
            return document.with_value(value)
        indices = [index for source in self.sources for index in sources_of(source)]
        return RenderedDocument(value, document.base, (*indices, *document.sources), document.names, document.producer)


def _is_substituted(document: Document) -> bool:
    metadata = mapping_at(document.value, "metadata")
    return "disabled" not in (text_at(metadata, name, _SUBSTITUTE) for name in ("labels", "annotations"))


def _read_variables(builder: Builder) -> _Variables:
    """Collect the ``postBuild`` variables. The user's own fill in for those that the repository lacks."""
    release, variables, guesses = builder.release, _Variables(), builder.context.guessed_variables
    for reference in list_at(release.spec, "postBuild", "substituteFrom"):
        key = _reference_key(reference, release.namespace)
        holder = builder.context.find(key)
        data = _read_data(holder)
        if data is None:  # An optional source may exist in the cluster, too.
            variables.unread[f"{key[0]} {key[2]}"] = _list_encrypted_names(holder)
        variables.define(data or {}, guesses.get(key_of(holder), {}) if holder else {})
        variables.sources += [holder] if holder and data else []
        if data and key[0] == "Secret":
            variables.secrets |= {name: text.replace("\n", "") for name, text in data.items()}
        variables.unavailable |= data is None and (holder is not None or not field_at(reference, "optional"))
    inline = mapping_at(release.spec, "postBuild", "substitute")
    variables.define({name: text_at(inline, name) for name in inline}, guesses.get(release.key, {}))
    variables.values = {name: text.replace("\n", "") for name, text in variables.values.items()}
    builder.inputs.append(dict(variables.values))
    if variables.values or variables.unavailable:
        variables.values = {**builder.context.variables, **variables.values}
    return variables


def _list_encrypted_names(holder: Document | None) -> set[str] | None:
    """Return the keys of a Secret that SOPS has encrypted, which stay readable. Return None for any other *holder*."""
    if holder is None or "sops" not in holder.value:
        return None
    return {*mapping_at(holder.value, "data"), *mapping_at(holder.value, "stringData")}


def _read_data(holder: Document | None) -> dict[str, str] | None:
    """Return the data of a ConfigMap or Secret, or None if it is missing, encrypted or stripped from a snapshot."""
    if holder is None or "sops" in holder.value:
        return None
    data = {name: text_at(holder.value, "data", name) for name in mapping_at(holder.value, "data")}
    if holder.kind == "Secret":
        try:
            data = {name: base64.b64decode(text).decode() for name, text in data.items()}
        except ValueError:
            return None
        data |= {name: text_at(holder.value, "stringData", name) for name in mapping_at(holder.value, "stringData")}
    return None if holder.is_live and not any(data.values()) else data


# ---- HelmRelease ----------------------------------------------------------------------------------------------------


def render_helm_release(builder: Builder) -> None:
    """Render the chart of a HelmRelease with its values, and apply its kustomize post-renderers."""
    release, spec = builder.release, builder.release.spec
    _set_cluster(builder)
    builder.namespace = text_at(spec, "targetNamespace") or release.namespace
    builder.creates_namespace = bool(field_at(spec, "install", "createNamespace"))
    values, settings, holders, placeholders = _read_values(builder)
    if any(field_at(spec, action, "disableSchemaValidation") for action in ("install", "upgrade")):
        settings.append(SKIP_SCHEMA)
    folder, source, value_files = _locate_chart(builder)
    storage, chart = text_at(spec, "storageNamespace") or release.namespace, folder / CHART
    chart_name = text_at(read_mapping(chart), "name") if chart.is_file() else ""
    builder.installation = (storage, builder.namespace, _release_name(release), chart_name)
    documents = builder.render_chart(
        folder,
        source,
        _release_name(release),
        values=value_files,
        uses_default_values=not value_files,  # source-controller's OverwriteChartDefaultValues
        inline_values=[values],
        settings=settings,
        value_objects=holders,
    )
    for renderer in list_at(spec, "postRenderers"):
        if others := [name for name in mapping_at(renderer) if name != "kustomize"]:
            raise CannotRender(UnrenderedCause.PLUGIN, f"post-renderer {others[0]}")
        documents = _post_render(builder, documents, mapping_at(renderer, "kustomize"))
    for key in (release.key, *map(key_of, holders)):
        placeholders += builder.context.placeholders.get(key, ())
    for document in documents:
        value = repair_placeholders(document.value, find_placeholders(document.value, placeholders))
        builder.documents.append(document.with_value(_with_common_metadata(value, spec)))


def _release_name(release: Release) -> str:
    """Source: GetReleaseName in helm-controller api/v2/helmrelease_types.go."""
    default = "-".join(filter(None, (text_at(release.spec, "targetNamespace"), release.name)))
    name = text_at(release.spec, "releaseName") or default
    return name if len(name) <= _MAX_RELEASE_NAME else f"{name[:40]}-{hashlib.sha256(name.encode()).hexdigest()[:12]}"


def _read_values(builder: Builder) -> tuple[dict[str, Any], list[str], list[Document], list[str]]:
    """Return the merged values, the ``--set`` options for each ``targetPath``, their objects, and placeholders."""
    release = builder.release
    values, settings, holders, placeholders = dict[str, Any](), list[str](), list[Document](), list[str]()
    for reference in list_at(release.spec, "valuesFrom"):
        key, target = _reference_key(reference, release.namespace), text_at(reference, "targetPath")
        holder = builder.context.find(key)
        text = (_read_data(holder) or {}).get(text_at(reference, "valuesKey") or "values.yaml")
        builder.inputs.append(holder.value if holder and text is None else text)
        is_optional = bool(field_at(reference, "optional"))
        if text is None and is_optional and _read_data(holder) is not None:
            continue
        is_skipped = is_optional and holder is None
        if text is None and key[0] != "Secret" and not is_skipped:
            raise CannotRender(UnrenderedCause.MISSING_SOURCE, f"values in {key[0]} {key[2]}")
        if text is None and (not target or is_decisive(target.split("."))):
            reason = f"rendered without the values in {key[0]} {key[2]}, which is absent or encrypted; add it with -f"
            builder.notes.append(note_unread_value(ObjectRef(*release.key), reason, release.document.source))
        if text is None and (is_skipped or not target):
            continue
        secret_values = builder.secret_values if key[0] == "Secret" and text else set[str]()
        if target:
            if text is None:
                text = placeholder_for(target)
                placeholders.append(text)
            secret_values.add(text.strip("'\"\n"))
            is_quoted = len(text) > 1 and text[0] == text[-1] and text[0] in "'\""
            settings.append(f"--set-string={target}={text[1:-1]}" if is_quoted else f"--set={target}={text}")
        else:
            assert holder
            added = next(iter(parse_objects(text or "", Path(holder.file))), {})
            secret_values.update(leaf for _, leaf in walk_leaves(added) if isinstance(leaf, str))
            values = merge_values(values, added)
            holders.append(holder)
    return merge_values(values, mapping_at(release.spec, "values")), settings, holders, placeholders


def _locate_chart(builder: Builder) -> tuple[Path, Checkout, list[Path]]:
    """Return the chart's folder, the files around it, and its ``valuesFiles``. Raises CannotRender."""
    release = builder.release
    template, namespace = mapping_at(release.spec, "chart", "spec"), release.namespace
    reference = mapping_at(release.spec, "chartRef") or mapping_at(template, "sourceRef")
    source = _find_source(builder, reference, namespace)
    if source and source.kind == "HelmChart":
        template, namespace = mapping_at(source.value, "spec"), key_of(source)[1]
        reference = mapping_at(template, "sourceRef")
        source = _find_source(builder, reference, namespace)
    kind, chart = text_at(reference, "kind"), text_at(template, "chart")
    if kind == "GitRepository":
        files = open_source(_git_source(source, chart), release.checkout)
        folder = resolve_path(files, chart, release)
    elif kind == EXTERNAL_ARTIFACT:
        git = _artifact_source(_reference_key(reference, namespace), ".", builder.context)
        files = open_source(git, release.checkout)
        folder = resolve_path(files, git.path, release)
    elif source is None:
        remote = RemoteSource(chart, text_at(template, "version")) if chart else None
        raise CannotRender(UnrenderedCause.MISSING_SOURCE, f"{kind} {text_at(reference, 'name')}".strip(), remote)
    else:
        remote = _remote_chart(source, template)
        folder = cached_chart(remote, is_plain_http=bool(field_at(source.value, "spec", "insecure")))
        files = Checkout(folder)
        if not is_pinned(remote.version):
            reason = f"the version of {remote} is not pinned, so the one in the chart cache is used"
            builder.notes.append(Note(category=ASSUMED, subject=release.label, reason=reason))
    value_files = [*_value_files(template, files, release)]
    builder.add_files(value_files, files)
    return folder, files, value_files


def _remote_chart(source: Document, template: Object) -> RemoteSource:
    url = text_at(source.value, "spec", "url")
    if source.kind == "OCIRepository":
        repository, _, chart = url.rstrip("/").rpartition("/")
        return RemoteSource(chart, _revision(source), repository)
    remote = RemoteSource(text_at(template, "chart"), text_at(template, "version"), url)
    if source.kind != "HelmRepository":
        raise CannotRender(UnrenderedCause.UNSUPPORTED, f"charts from a {source.kind}", remote)
    return remote


def _value_files(template: Object, files: Checkout, release: Release) -> Iterator[Path]:
    for name in list_at(template, "valuesFiles"):
        try:
            yield resolve_path(files, str(name), release)
        except CannotRender:
            if not template.get("ignoreMissingValuesFiles"):
                raise


def _post_render(builder: Builder, documents: Sequence[Document], renderer: Object) -> list[Document]:
    """Apply the patches and images of a post-renderer. Flux has no other kind, so no program from the input runs."""
    command = kustomize_command()
    if not command:
        builder.gaps.append(UnrenderedPart(UnrenderedCause.MISSING_TOOL, "kustomize"))
    if not command or not documents:
        return [*documents]
    with TemporaryDirectory(prefix="gxsim-") as temporary:
        folder = Path(temporary)
        (folder / "chart.yaml").write_bytes(b"".join(b"---\n%s\n" % to_json(document.value) for document in documents))
        content = {"patches": _inline_patches(renderer), "images": list_at(renderer, "images")}
        tree = scan_kustomization(folder, Checkout(folder), {"resources": ["chart.yaml"], **content})
        try:
            built = build_kustomization(tree, command, {}, {})
        except ScenarioError as error:
            raise CannotRender(UnrenderedCause.RENDER_FAILED, error.problem.replace(temporary, "")) from None
    return [documents[0].with_value(rendered.value) for rendered in built]


# ---- ResourceSet ----------------------------------------------------------------------------------------------------


def render_resource_set(builder: Builder) -> None:
    """Report a ResourceSet of the Flux Operator as unrendered if its templates may create pods."""
    spec = builder.release.spec
    kinds = [text_at(resource, "kind") for resource in list_at(spec, "resources")]
    kinds += re.findall(r"^kind: *(\S+)", text_at(spec, "resourcesTemplate"), re.MULTILINE)
    if any(_CREATES_PODS.search(kind) or "<<" in kind for kind in kinds):
        raise CannotRender(UnrenderedCause.UNSUPPORTED, "templates of a ResourceSet")


def local_paths(release: Release, context: RenderContext) -> list[GitSource]:
    """Return the Git path of a Kustomization, or of the chart of a HelmRelease."""
    if release.kind is ReleaseKind.KUSTOMIZATION:
        with suppress(CannotRender):
            return [kustomization_source(release, context)]
    template = mapping_at(release.spec, "chart", "spec")
    key = _reference_key(mapping_at(template, "sourceRef"), release.namespace)
    return [_git_source(context.find(key), text_at(template, "chart"))] if key[0] == "GitRepository" else []
