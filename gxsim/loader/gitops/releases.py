"""The objects that make Flux or Argo CD deploy others, here all called releases, and access to their fields."""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum
from typing import TYPE_CHECKING, Any

from gxsim.loader.files.documents import Document, value_at
from gxsim.model.base.origin import FieldPath, Rejection
from gxsim.util.nested_fields import mapping_at, text_at

if TYPE_CHECKING:
    from gxsim.loader.render.checkout import Checkout

Object = Mapping[str, Any]
Key = tuple[str, str, str]  # kind, namespace and name
IN_CLUSTER = "in-cluster"  # Argo CD's name for the cluster in which it runs


class ReleaseKind(Enum):
    """The API group and kind of a release."""

    KUSTOMIZATION = "kustomize.toolkit.fluxcd.io", "Kustomization"
    HELM_RELEASE = "helm.toolkit.fluxcd.io", "HelmRelease"
    RESOURCE_SET = "fluxcd.controlplane.io", "ResourceSet"
    APPLICATION = "argoproj.io", "Application"
    APPLICATION_SET = "argoproj.io", "ApplicationSet"


_KINDS = {kind.value: kind for kind in ReleaseKind}
_KIND_NAMES = frozenset(name for _, name in _KINDS)


def release_kind(document: Document) -> ReleaseKind | None:
    """Return the kind of release that *document* declares, or None. Live ones are already reconciled."""
    if document.kind not in _KIND_NAMES or document.is_live:
        return None
    return _KINDS.get((value_at(document.value, ("apiVersion",)).partition("/")[0], document.kind))


def key_of(document: Document) -> Key:
    return document.kind, text_at(document.value, "metadata", "namespace"), text_at(document.value, "metadata", "name")


@dataclass(frozen=True, slots=True)
class Release:
    """A release in the repository ``checkout``. ``parents`` deploy it, the outermost first, to ``cluster``."""

    document: Document
    checkout: Checkout
    parents: tuple[Release, ...] = ()
    cluster: str = IN_CLUSTER

    @property
    def kind(self) -> ReleaseKind:
        kind = release_kind(self.document)
        assert kind
        return kind

    @property
    def key(self) -> Key:
        return key_of(self.document)

    @property
    def namespace(self) -> str:
        return self.key[1]

    @property
    def name(self) -> str:
        return self.key[2]

    @property
    def spec(self) -> Object:
        return mapping_at(self.document.value, "spec")

    @property
    def label(self) -> str:
        return f"{self.document.kind} {'/'.join(filter(None, self.key[1:]))}"


def reject(
    document: Document, key: tuple[str, ...], problem: str, fix: str, *, path: FieldPath = (), is_certain: bool = True
) -> Rejection:
    """Return the rejection that the field at *path* of *document* causes."""
    file, line = document.file_and_line(path)
    return Rejection(key=key, problem=problem, fix=fix, file=file, line=line, is_certain=is_certain)


def merge_values(base: Object, override: Object) -> dict[str, Any]:
    """Merge nested mappings as Helm merges values. Anything else in *override* replaces its counterpart."""
    merged = dict(base)
    for key, value in override.items():
        is_nested = isinstance(value, Mapping) and isinstance(merged.get(key), Mapping)
        merged[key] = merge_values(merged[key], value) if is_nested else value
    return merged
