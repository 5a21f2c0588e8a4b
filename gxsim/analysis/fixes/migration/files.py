"""Build the files of a stage, each with the command that applies it, and chain the stages of a migration."""

import shlex
from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
from typing import Any, NamedTuple

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.patch import API_VERSIONS
from gxsim.analysis.base.stage import MigrationStage, StageFile, StageFileRole
from gxsim.kube.apiserver.kinds import lookup_kind
from gxsim.loader.files.documents import Document
from gxsim.loader.scenario.field_paths import parse_field_path, with_field
from gxsim.loader.scenario.strategic_patch import DELETE, DIRECTIVE
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.remedies import API_VERSIONS as RESOURCE_VERSIONS
from gxsim.model.k8s.cluster import Cluster
from gxsim.util.nested_fields import list_at, text_at

Object = dict[str, Any]
PREVIEW_USAGE = "Do not apply this file to the cluster. gxsim reads it in place of what you install."


class StageDraft(NamedTuple):
    """A stage with its *kind*, such as ``install``, before it has a name."""

    kind: str
    text: str
    files: Sequence[StageFile]
    assumes: Sequence[str] = ()


class Migration(NamedTuple):
    """The *drafts* of the stages, and the keys of the *workloads* that they add.

    *conditions* are the clauses that the fix must state. A plan lacks a migration that is *unwritten*, for that reason.
    """

    drafts: Sequence[StageDraft]
    workloads: tuple[str, ...] = ()
    conditions: tuple[str, ...] = ()
    unwritten: str = ""


class InputObjects:
    """The *documents* from which *cluster* was built."""

    def __init__(self, cluster: Cluster, documents: Sequence[Document]):
        self.cluster, self._documents = cluster, documents

    def find(self, ref: ObjectRef) -> Document | None:
        """Return the last document of *ref*."""
        return self.by_ref.get(ref)

    def find_api_version(self, resource: str) -> str:
        """Return a version in which the kind *resource*, such as ``Volume.longhorn.io``, is served, or "" if unknown.

        The kinds of one group need not share their versions, so those of other kinds are the last resort.
        """
        kind, _, group = resource.partition(".")
        versions = {}
        for value in (document.outline for document in self._documents if document.identity):
            for header in (*list_at(value, "metadata", "ownerReferences"), value):
                if (version := text_at(header, "apiVersion")).startswith(f"{group}/"):
                    versions[text_at(header, "kind").partition(".")[0]] = version
        return versions.get(kind) or RESOURCE_VERSIONS.get(resource) or next(iter(versions.values()), "")

    def name_release(self, ref: ObjectRef) -> str:
        """Name the release that deploys *ref*, or return ""."""
        document = self.find(ref)
        release = document and (document.origin_at().release or document.helm_release)
        return release.label if release else ""

    @cached_property
    def by_ref(self) -> Mapping[ObjectRef, Document]:
        documents = (document for document in self._documents if document.kind != "Pod")
        return {ObjectRef(*document.identity[1:]): document for document in documents if document.identity}


def chain_stages(
    drafts: Iterable[StageDraft], target: ObjectRef, cluster: Cluster, option: Change
) -> tuple[MigrationStage, ...]:
    """Name the *drafts* that have files after *target*, and let each need the one before it."""
    namesakes = (item for item in cluster.workloads if item.name == target.name and item.namespace != target.namespace)
    stem = f"{target.namespace}-{target.name}" if any(namesakes) else target.name
    stages = list[MigrationStage]()
    for draft in (draft for draft in drafts if draft.files):
        stage = MigrationStage(
            name=f"{stem}-{draft.kind}".replace(".", "-"),
            needs=(stages[-1].name,) if stages else (),
            text=draft.text,
            assumes=tuple(f"for {target}, {clause}" for clause in draft.assumes),
            files=tuple(draft.files),
            part_of=option,
        )
        stages.append(stage)
    return tuple(stages)


def build_header(ref: ObjectRef, api_version: str = "") -> Object:
    """Return the fields that identify *ref*. A custom resource needs its *api_version*."""
    version = api_version or API_VERSIONS.get(ref.kind, "apps/v1")
    return {"apiVersion": version, "kind": ref.kind, "metadata": {"name": ref.name, "namespace": ref.namespace}}


def nest_values(values: Mapping[str, Any]) -> Object:
    """Return the *values* below the keys of their dotted paths."""
    document = Document({}, "")
    for path, value in values.items():
        document = with_field(document, parse_field_path(path), value)
    return dict(document.value)


def build_objects_file(name: str, objects: Sequence[Object]) -> list[StageFile]:
    """Return the file *name* with whole *objects*, unless there are none."""
    return [StageFile(name, StageFileRole.OBJECTS, tuple(objects), (f"kubectl apply -f {name}",))] if objects else []


def build_preview_file(objects: Sequence[Object]) -> list[StageFile]:
    return [StageFile("preview.yaml", StageFileRole.PREVIEW, tuple(objects), (PREVIEW_USAGE,))] if objects else []


def build_patch_file(patch: Object, name: str = "") -> StageFile:
    """Return the file with *patch*, which starts with the fields of ``build_header``."""
    kind, metadata = patch["kind"].lower(), patch["metadata"]
    name, options = name or f"{kind}-{metadata['name']}.yaml", []
    if lookup_kind(patch) is None:  # A custom resource takes no strategic patch.
        kind, options = f"{kind}.{patch['apiVersion'].partition('/')[0]}", ["--type=merge"]
    words = ["kubectl", "-n", metadata["namespace"], "patch", kind, metadata["name"], "--patch-file", name, *options]
    return StageFile(name, StageFileRole.PATCH, (patch,), (shlex.join(words),))


def build_deletions_file(refs: Sequence[ObjectRef]) -> StageFile:
    deletions = tuple(build_header(ref) | {DIRECTIVE: DELETE} for ref in refs)
    return StageFile("delete.yaml", StageFileRole.DELETIONS, deletions, ("kubectl delete -f delete.yaml",))
