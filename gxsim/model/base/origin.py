"""The place where an object is defined, and the release that owns it. Start with ``Document.origin_at``."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum
from typing import Any

from gxsim.model.base.object_ref import ObjectRef

FieldPath = tuple[str | int, ...]


class DeployTool(Enum):
    """The tool that applies the objects of a release, and so decides which annotations count."""

    FLUX = "Flux"
    HELM = "Helm"
    ARGO_CD = "Argo CD"


@dataclass(frozen=True, slots=True, kw_only=True)
class Rejection:
    """A reason for which the controller does not apply a release. Rejections with the same ``key`` are equal.

    It ``is_certain`` unless it depends on the controller's version, or on objects outside the input.
    """

    key: tuple[str, ...]
    problem: str = field(compare=False)
    fix: str = field(compare=False)
    file: str = field(compare=False)
    line: int = field(compare=False)
    is_certain: bool = field(default=True, compare=False)


@dataclass(frozen=True, slots=True)
class IgnoredField:
    """A field that a release sets only when it creates an object. An empty namespace or name matches all."""

    objects: ObjectRef
    path: tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class OwningRelease:
    """A Kustomization, HelmRelease, Application or ApplicationSet, with its policy for the objects that it deploys.

    Of the release of a live object, which may be a plain Helm release, only ``ref``, ``tool`` and ``chart`` are known.

    Attributes
    ----------
    ref, tool
        The release, and what applies its objects.
    chart
        The name and version of its chart, if a live object shows them.
    file, line, metadata
        Where it is declared, and the metadata of that manifest.
    source_path
        The values file or folder in Git that configures it, if it names one.
    cluster
        The name of the cluster that gets its objects.
    parent
        The release that deploys this one, if any.
    installation
        The settings whose change uninstalls the release first, such as the name of a Helm release.
    prunes
        Whether an object that leaves its output is deleted.
    deletes_objects
        Whether its objects are deleted together with it.
    forces
        Whether an object is recreated if an immutable field changes.
    ignored_fields
        The fields that it does not update.
    rejections
        Why the controller would not apply its output.
    """

    ref: ObjectRef
    tool: DeployTool
    chart: str = field(default="", compare=False)
    file: str = field(default="", compare=False)
    line: int = field(default=1, compare=False)
    metadata: Mapping[str, Any] = field(default_factory=dict, compare=False, repr=False)
    source_path: str = field(default="", compare=False)
    cluster: str = field(default="", compare=False)
    parent: OwningRelease | None = None
    installation: tuple[str, ...] = ()
    prunes: bool = True
    deletes_objects: bool = True
    forces: bool = False
    ignored_fields: tuple[IgnoredField, ...] = ()
    rejections: tuple[Rejection, ...] = ()

    @property
    def label(self) -> str:
        """The release as messages name it, such as ``Helm release shop/web (chart web-1.4.0)``."""
        return f"{self.ref.with_kind} (chart {self.chart})" if self.chart else self.ref.with_kind

    def is_same(self, other: OwningRelease) -> bool:
        """Return True if *other* is a version of this release. A manifest may leave its namespace to the tool."""
        namespaces = {self.ref.namespace, other.ref.namespace} - {""}
        return (self.ref.kind, self.ref.name) == (other.ref.kind, other.ref.name) and len(namespaces) < 2


class SourceKind(Enum):
    """The kind of file of an `Origin`, which determines how the object can be changed."""

    SNAPSHOT = "snapshot"  # a live object: change it in the cluster
    MANIFEST = "manifest"  # the object or a patch for it: edit the field
    TEMPLATE = "template"  # values, a template or a release that generates it: change a value, or add a patch


@dataclass(frozen=True, slots=True, kw_only=True)
class Origin:
    """The ``file`` and ``line`` that define an object or one of its fields, and the ``release`` that owns it.

    ``path`` is the field within that file's document. It differs from the object's in a values file or a patch.
    """

    file: str
    line: int
    path: FieldPath
    kind: SourceKind
    release: OwningRelease | None = None
