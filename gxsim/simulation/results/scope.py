"""What an answer for one namespace is about: its objects, and what belongs to the cluster as a whole."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from gxsim.errors import Argument, ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.fields import nearest_name
from gxsim.model.base.table import Table
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.graph import CHANNEL, GROUP, ORGANISATION, PATH
from gxsim.util.units import listed

MOST_NAMES = 4
NOUNS = {GROUP: "consensus group has members", PATH: "request path has a step", CHANNEL: "channel has a part"}
# The first of these columns that a table has says what its rows are about; each with the kind of its objects.
SUBJECTS = {"path": PATH, "channel": CHANNEL, "group": GROUP} | dict.fromkeys(
    ("object", "step", "service", "claim", "job", "cron_job", "workload"), ""
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Scope:
    """The objects of ``namespace`` and those in none; without a namespace, all.

    Consensus groups, request paths and channels count for each namespace in which they have a part: ``parts`` has
    these by kind and name. Objects of other namespaces count if they are ``visited`` by its requests.
    """

    namespace: str = ""
    parts: Mapping[tuple[str, str], Collection[str]] = field(default_factory=dict)
    visited: Collection[str] = ()

    def has(self, name: str, kind: str = "") -> bool:
        """Whether the object *name* counts; it is written ``namespace/name`` unless *kind* is one of a Model."""
        if kind == ORGANISATION:  # written channel/name
            return self.has(name.partition("/")[0], CHANNEL)
        namespaces = self.parts[kind, name] if (kind, name) in self.parts else _namespaces([name])
        is_visited = kind not in NOUNS and name in self.visited
        return not (self.namespace and namespaces) or self.namespace in namespaces or is_visited

    @property
    def others(self) -> set[str]:
        """The names of the groups, paths and channels that do not count."""
        own = {name for kind, name in self.parts if self.has(name, kind)}
        return {name for _, name in self.parts} - own

    def table(self, table: Table) -> Table:
        """*table* with the rows that count."""
        column = next((name for name in SUBJECTS if name in table.columns), None)
        if not self.namespace or column is None:
            return table

        def counts(row: Mapping[str, Any]) -> bool:
            return self.has(row[column] or "", row.get("kind", "") if column == "object" else SUBJECTS[column])

        return table.where(counts)

    def tables(self, tables: Mapping[str, Table]) -> dict[str, Table]:
        """*tables* with the rows that count."""
        return {name: self.table(table) for name, table in tables.items()}

    def check_has_any(self, kind: str, names: Collection[str]) -> None:
        """Raise ScenarioError if there are *names* of groups, paths or channels, and none counts."""
        if names and not any(self.has(name, kind) for name in names):
            others = sorted(
                {namespace for name in names for namespace in self.parts.get((kind, name), _namespaces([name]))}
            )
            problem = f"no {NOUNS[kind]} in namespace {self.namespace!r}, only in {listed(others, MOST_NAMES)}"
            raise ScenarioError(Argument("namespace"), problem)


def scope_of(case: Case, namespace: str) -> Scope:
    """What an answer about *case* for *namespace* is about; raises ScenarioError if the input has no such one."""
    if not namespace:
        return Scope()
    if problem := unknown_namespace(namespace, case.cluster.namespaces):
        raise ScenarioError(Argument("namespace"), problem)
    return Scope(namespace=namespace, parts=_parts(case.model))


def concerns(namespace: str, kind: str, name: str, model: Model) -> bool:
    """Whether an answer about *namespace* counts this object: those of no namespace, such as etcd, concern all."""
    return not namespace or Scope(namespace=namespace, parts=_parts(model)).has(name, kind)


def unknown_namespace(namespace: str, namespaces: Collection[str]) -> str:
    """That *namespace* is none of the *namespaces* of the input, and what to write instead; empty if it is one."""
    if namespace in namespaces:
        return ""
    near = nearest_name(namespace, namespaces)
    hint = f"did you mean {near!r}?" if near else f"available: {listed(sorted(namespaces), MOST_NAMES)}"
    return f"namespace {namespace!r} not found in the input; {hint}"


def _parts(model: Model) -> dict[tuple[str, str], set[str]]:
    parts = {
        (GROUP, group.name): {group.namespace} if group.namespace and not group.control_plane else set()
        for group in model.consensus_groups
    }
    parts |= {(PATH, path.name): _namespaces(path.steps) for path in model.paths}
    for channel in model.ledgers:
        peers = [peer for own in channel.endorsers.values() for peer in own]
        names = [channel.outbox, channel.submitter, channel.projector, channel.chaincode, channel.event_peer, *peers]
        names += channel.state_databases.values()
        parts[CHANNEL, channel.name] = _namespaces(names) | parts.get((GROUP, channel.orderers), set())
    return parts


def _namespaces(names: Iterable[str]) -> set[str]:
    return {name.partition("/")[0] for name in names if "/" in name}
