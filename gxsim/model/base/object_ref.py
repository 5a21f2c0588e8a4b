"""A typed reference to a Kubernetes object, which modules exchange instead of its name as text."""

from dataclasses import dataclass

from gxsim.model.base.table import TypedCell


@dataclass(frozen=True, slots=True, order=True)
class ObjectRef(TypedCell):
    """The identity of an object. ``namespace`` is empty for a cluster-scoped one.

    In a table it is published as ``namespace/name``, or as ``name`` without a namespace.
    """

    kind: str
    namespace: str
    name: str

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}" if self.namespace else self.name

    @property
    def with_kind(self) -> str:
        """The reference as messages print it, such as ``Deployment shop/web``."""
        return f"{self.kind} {self}"


@dataclass(frozen=True, slots=True, order=True)
class KindAndName(TypedCell):
    """A table cell that publishes *ref* with its kind, such as ``Deployment shop/web``."""

    ref: ObjectRef

    @classmethod
    def of(cls, key: tuple[str, str, str]) -> KindAndName:
        """Return the cell for the object with this (kind, namespace, name)."""
        return cls(ObjectRef(*key))

    @property
    def key(self) -> tuple[str, str, str]:
        """The (kind, namespace, name) of the object."""
        return self.ref.kind, self.ref.namespace, self.ref.name

    def __str__(self) -> str:
        return self.ref.with_kind


CLUSTER = ObjectRef("Cluster", "", "cluster")  # for what concerns no single object
