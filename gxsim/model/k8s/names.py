"""Format and split ``namespace/name`` keys. They are plain strings, as in tables and client-go's caches."""


class NamespacedName:
    """Mixin that derives ``key`` from an object's namespace and name."""

    __slots__ = ()
    namespace: str
    name: str

    @property
    def key(self) -> str:
        """The ``namespace/name``, or just the name of a cluster-scoped object."""
        return f"{self.namespace}/{self.name}" if self.namespace else self.name


def split_key(key: str) -> tuple[str, str]:
    """Return the namespace and name in *key*. The namespace is empty for a cluster-scoped object."""
    namespace, slash, name = key.partition("/")
    return (namespace, name) if slash else ("", key)


def name_in(key: str) -> str:
    """Return *key* without its namespace."""
    return split_key(key)[1]


def namespace_in(key: str) -> str:
    """Return the namespace in ``shop/web`` or ``Deployment shop/web``; empty for a cluster-scoped object."""
    return split_key(key)[0].rpartition(" ")[2]


def is_in_namespace(key: str, namespace: str) -> bool:
    """Return True if *key* names *namespace* or an object in it. An empty *namespace* selects everything."""
    return namespace in ("", key) or namespace == namespace_in(key)
