"""Restrict results to one namespace. Cluster-scoped objects belong to every namespace."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from gxsim.errors import Argument, ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.fields import nearest_name
from gxsim.model.base.object_ref import KindAndName, ObjectRef
from gxsim.model.base.table import AnyTable, Row, Table
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.graph import CHANNEL, GROUP, ORGANISATION, PATH
from gxsim.util.units import listed

MAX_LISTED_NAMES = 4
NOUNS = {GROUP: "consensus group has members", PATH: "request path has a step", CHANNEL: "channel has a part"}
MODEL_KINDS = {"path": PATH, "channel": CHANNEL, "group": GROUP}  # by the column that names such an object


@dataclass(frozen=True, slots=True, kw_only=True)
class NamespaceScope:
    """The objects in ``namespace`` and the cluster-scoped ones; all objects if ``namespace`` is empty.

    A consensus group, request path or channel belongs to each namespace in which it has a part. ``parts`` holds those
    namespaces by kind and name. Objects in other namespaces are included if the namespace's requests have ``visited``
    them. If the cluster's namespaces are ``known``, a name such as ``zone/a`` counts as cluster-scoped.
    """

    namespace: str = ""
    parts: Mapping[tuple[str, str], Collection[str]] = field(default_factory=dict)
    visited: Collection[str] = ()
    known: Collection[str] = ()

    def has(self, name: str, kind: str = "") -> bool:
        """Return True if the object *name* is in scope. It is ``namespace/name`` unless *kind* is a Model object's."""
        if kind == ORGANISATION:  # named channel/name
            return self.has(name.partition("/")[0], CHANNEL)
        namespaces = self.parts[kind, name] if (kind, name) in self.parts else _namespaces([name])
        if self.known:
            namespaces = [namespace for namespace in namespaces if namespace in self.known]
        is_visited = kind not in NOUNS and name in self.visited
        return not (self.namespace and namespaces) or self.namespace in namespaces or is_visited

    def has_row(self, subjects: Mapping[str, Any]) -> bool:
        """Return True if a row is in scope, given the cells that name its *subjects*, by column."""
        cells = {column: cell for column, cell in subjects.items() if column != "kind"}
        return not cells or any(
            self._has_cell(column, cell, subjects.get("kind", "")) for column, cell in cells.items()
        )

    def _has_cell(self, column: str, cell: Any, kind: str) -> bool:
        if column == "namespace":
            return not cell or self.namespace in ("", cell)
        reference = cell.ref if isinstance(cell, KindAndName) else cell
        if isinstance(reference, ObjectRef):
            return self.has(str(reference), reference.kind)
        if column in MODEL_KINDS:
            return self.has(str(cell or ""), MODEL_KINDS[column])
        prefix, _, key = str(cell or "").rpartition(" ")  # a key may follow its kind
        if prefix and not prefix.isalpha():  # several objects, or a description
            return True
        return self.has(key, (kind or prefix) if column == "object" else "")

    def filter_table[R: Row](self, table: Table[R]) -> Table[R]:
        """Return the rows of *table* that are in scope. A deferred table is not computed for that."""
        if not self.namespace or not table.schema.subject_columns:
            return table

        def select() -> Table[R]:
            return table.select([self.has_row(subjects) for subjects in table.subjects()])

        return table.schema.deferred(select) if table.is_deferred else select()

    def filter_tables(self, tables: Mapping[str, AnyTable]) -> dict[str, AnyTable]:
        """Return *tables* with only the rows that are in scope."""
        return {name: self.filter_table(table) for name, table in tables.items()}

    def check_has_any(self, kind: str, names: Collection[str]) -> None:
        """Raise ScenarioError if *names* (of groups, paths or channels) is not empty but none is in scope."""
        if names and not any(self.has(name, kind) for name in names):
            others = sorted({*self.parts.get((kind, name), _namespaces([name])) for name in names})
            problem = f"no {NOUNS[kind]} in namespace {self.namespace!r}, only in {listed(others, MAX_LISTED_NAMES)}"
            raise ScenarioError(Argument("namespace"), problem)


def resolve_scope(case: Case, namespace: str) -> NamespaceScope:
    """Return the scope of *namespace* in *case*. Raise ScenarioError if the input has no such namespace."""
    if not namespace:
        return NamespaceScope()
    if problem := unknown_namespace(namespace, case.cluster.namespaces):
        raise ScenarioError(Argument("namespace"), problem)
    return NamespaceScope(namespace=namespace, parts=map_part_namespaces(case.model))


def is_in_scope(namespace: str, kind: str, name: str, model: Model) -> bool:
    """Return True if the object is in the scope of *namespace*. Cluster-scoped objects such as etcd always are."""
    return not namespace or NamespaceScope(namespace=namespace, parts=map_part_namespaces(model)).has(name, kind)


def unknown_namespace(namespace: str, namespaces: Collection[str]) -> str:
    """Return an error message with a suggestion if *namespace* is not in *namespaces*; otherwise ""."""
    if namespace in namespaces:
        return ""
    near = nearest_name(namespace, namespaces)
    hint = f"did you mean {near!r}?" if near else f"available: {listed(sorted(namespaces), MAX_LISTED_NAMES)}"
    return f"namespace {namespace!r} not found in the input; {hint}"


def map_part_namespaces(model: Model) -> dict[tuple[str, str], set[str]]:
    """Map the (kind, name) of each consensus group, path and channel of *model* to the namespaces that it touches."""
    parts = {
        (GROUP, group.name): {group.namespace} if group.namespace and not group.control_plane else set()
        for group in model.consensus_groups
    }
    parts |= {(PATH, path.name): _namespaces(path.steps) for path in model.paths}
    for channel in model.ledgers:
        peers = [peer for organisation_peers in channel.endorsers.values() for peer in organisation_peers]
        names = [channel.outbox, channel.submitter, channel.projector, channel.chaincode, channel.event_peer, *peers]
        names += channel.state_databases.values()
        parts[CHANNEL, channel.name] = _namespaces(names) | parts.get((GROUP, channel.orderers), set())
    return parts


def _namespaces(names: Iterable[str]) -> set[str]:
    return {name.partition("/")[0] for name in names if "/" in name}
