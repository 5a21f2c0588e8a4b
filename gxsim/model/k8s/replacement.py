"""The annotation with which a new store or Service names those whose place it takes."""

from dataclasses import dataclass

# On a workload, its pods, custom resource or NetworkPolicy, or on a Service: names in its namespace, between commas.
REPLACES = "gxsim/replaces"


@dataclass(frozen=True, slots=True, kw_only=True)
class StoreReplacement:
    """The workload ``new``, of ``kind``, takes the place of the workload ``old``, which may still run."""

    namespace: str
    old: str
    kind: str
    new: str

    @property
    def old_key(self) -> str:
        return f"{self.namespace}/{self.old}"

    @property
    def new_key(self) -> str:
        return f"{self.namespace}/{self.new}"

    @property
    def full_key(self) -> tuple[str, str, str]:
        """The kind, namespace and name of the new workload."""
        return self.kind, self.namespace, self.new


def split_replaced_names(annotation: object) -> list[str]:
    """Return the names in a value of ``REPLACES``, such as ``redis-master, redis-replicas``."""
    return str(annotation).replace(",", " ").split()
