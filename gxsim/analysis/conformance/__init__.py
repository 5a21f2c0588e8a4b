"""Recordings of real components replayed against gxsim; a recording is known by its content, not by its name."""

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any

from gxsim.analysis.backtest.compare import are_snapshots
from gxsim.analysis.conformance.base.record import Check, Family, Form
from gxsim.analysis.conformance.components import (
    alertmanager,
    alerts,
    databases,
    elections,
    etcd_events,
    etcd_failover,
    etcd_outages,
    etcd_writes,
    fabric,
    fabric_performance,
    fault_trees,
    load_balancing,
    pools,
    raft_partitions,
    rate_limit,
)
from gxsim.analysis.conformance.kubernetes import (
    api_validation,
    connectivity,
    defaulting,
    failures,
    limit_range,
    network_policy,
    pod_security,
    quota,
    rbac,
    scheduler,
)
from gxsim.analysis.core.result import Answer, by_name
from gxsim.errors import GxsimError, ScenarioError
from gxsim.loader.files.csv_tables import read_table
from gxsim.loader.files.fields import items_of
from gxsim.loader.files.files import text_of
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.util.csv_table import normalise_name

FAMILIES: tuple[Family, ...] = (
    scheduler.FAMILY,
    failures.FAMILY,
    quota.FAMILY,
    limit_range.FAMILY,
    defaulting.FAMILY,
    api_validation.FAMILY,
    rbac.FAMILY,
    network_policy.FAMILY,
    connectivity.FAMILY,
    pod_security.FAMILY,
    elections.FAMILY,
    raft_partitions.FAMILY,
    etcd_failover.FAMILY,
    etcd_outages.FAMILY,
    etcd_events.FAMILY,
    etcd_writes.FAMILY,
    fabric.FAMILY,
    fabric_performance.FAMILY,
    databases.FAMILY,
    rate_limit.FAMILY,
    load_balancing.FAMILY,
    pools.FAMILY,
    alerts.FAMILY,
    alertmanager.FAMILY,
    fault_trees.FAMILY,
)
_SUFFIXES = (".json", ".json.gz", ".jsonl", ".jsonl.gz", ".csv", ".csv.gz", ".xml")
_SHOWN = 20  # disagreements kept per family; the first are the ones to look at


@dataclass(frozen=True, slots=True, kw_only=True)
class Disagreement:
    """A check that failed: in which recording, which one, and what differed."""

    recording: str
    check: str
    detail: str


@dataclass(frozen=True, slots=True, kw_only=True)
class FamilyAgreement:
    """How well gxsim agrees with one family; ``worst`` starts with the recordings that disagree most."""

    name: str
    bound: float
    recordings: int
    checks: int
    agreed: int
    worst: tuple[Disagreement, ...] = ()
    groups: Mapping[str, tuple[int, int]] = field(default_factory=dict)  # scenario: checks that agree, and checks

    @property
    def share(self) -> float:
        """Share of checks that agree; 1 when there are none."""
        return self.agreed / self.checks if self.checks else 1.0

    @property
    def good(self) -> bool:
        return self.agreed >= self.bound * self.checks


FAMILY = Column("family", str, "Name of the family of recordings")
CHECKS = Column("checks", int, "Number of checks")
AGREED = Column("agreed", int, "Checks that agree")
AGREEMENT = TableSchema(
    "agreement",
    "How many checks of each family of recordings agree",
    (
        FAMILY,
        Column("recordings", int, "Recordings of the family"),
        CHECKS,
        AGREED,
        Column("bound", float, "Required share of checks that agree, from 0 to 1"),
    ),
    given_by=("gxsim validate",),
)
SCENARIO_AGREEMENT = TableSchema(
    "scenarios",
    "How many checks of each scenario agree, for families that have scenarios",
    (FAMILY, Column("scenario", str, "Name of the scenario"), CHECKS, AGREED),
    given_by=("gxsim validate",),
)
DISAGREEMENTS = TableSchema(
    "disagreements",
    "Checks that do not agree, the worst recordings of each family first",
    (
        FAMILY,
        Column("recording", str, "Name of the recording"),
        Column("check", str, "Name of the check"),
        Column("detail", str, "What differs"),
    ),
    given_by=("gxsim validate",),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Agreement(Answer):
    """What a validation found; files that no family knows are listed."""

    families: tuple[FamilyAgreement, ...]
    unrecognised: tuple[str, ...] = ()

    def __iter__(self) -> Iterator[FamilyAgreement]:
        return iter(self.families)

    @property
    def good(self) -> bool:
        """Whether each family agrees as much as its bound says; False where nothing was compared."""
        return bool(self.families) and all(family.good for family in self.families)

    @property
    def tables(self) -> Mapping[str, Table]:
        """``agreement`` of each family, of the scenarios within some, and the ``disagreements`` to look at first."""
        names = [column.name for column in AGREEMENT.columns[1:]]
        return by_name(
            AGREEMENT.table({"family": f.name, **{name: getattr(f, name) for name in names}} for f in self.families),
            SCENARIO_AGREEMENT.table(
                {"family": f.name, "scenario": name, "checks": checks, "agreed": agreed}
                for f in self.families
                for name, (agreed, checks) in f.groups.items()
            ),
            DISAGREEMENTS.table({"family": f.name, **asdict(check)} for f in self.families for check in f.worst),
        )

    def as_dict(self) -> dict[str, Any]:
        """The machine-readable form: per family its recordings, checks, agreed checks and bound."""
        return {
            "families": {
                f.name: {"recordings": f.recordings, "checks": f.checks, "agreed": f.agreed, "bound": f.bound}
                | ({"scenarios": {k: {"checks": n, "agreed": a} for k, (a, n) in f.groups.items()}} if f.groups else {})
                for f in self.families
            },
            "unrecognised": list(self.unrecognised),
        }


def validate(paths: Path | str | Iterable[Path | str]) -> Agreement:
    """How well gxsim agrees with every recording under *paths* (files, or folders with all below them).

    Families without a recording are left out. Raises ScenarioError for a path that is not there, a broken file, and for
    snapshots of a cluster, which ``gxsim.compare`` takes.
    """
    replayed: dict[str, list[tuple[str, list[Check]]]] = {}
    unrecognised = []
    for path in _files(items_of(paths)):
        document = _read(path)
        family = _family_of(document)
        if family is None:
            unrecognised.append(str(path))
        else:
            for reading in _readings(family):
                replayed.setdefault(reading.name, []).append((str(path), _replay(reading, document)))
    if not replayed and are_snapshots(unrecognised):
        raise ScenarioError("validate", "these are cluster snapshots; use gxsim.compare(BEFORE, AFTER)")
    readings = (reading for family in FAMILIES for reading in _readings(family))
    families = (_agreement(f, replayed[f.name]) for f in readings if f.name in replayed)
    return Agreement(families=tuple(families), unrecognised=tuple(unrecognised))


def holds_recordings(paths: Iterable[Path | str]) -> bool:
    """Whether any file under *paths* is a recording; raises ScenarioError as ``validate`` does."""
    return any(_family_of(_read(path)) for path in _files(paths))


def _family_of(document: Any) -> Family | None:
    return next((family for family in FAMILIES if family.recognises(document)), None)


def _readings(family: Family) -> tuple[Family, ...]:
    """The family and what is reported beside it."""
    return (family,) if family.beside is None else (family, family.beside)


def _agreement(family: Family, replayed: Sequence[tuple[str, list[Check]]]) -> FamilyAgreement:
    failed = [(path, [c for c in checks if not c.agreed]) for path, checks in replayed]
    failed.sort(key=lambda item: -len(item[1]))  # stable: files that disagree equally stay in order
    worst = [Disagreement(recording=path, check=c.name, detail=c.detail) for path, checks in failed for c in checks]
    checks = sum(len(checks) for _, checks in replayed)
    return FamilyAgreement(
        name=family.name,
        bound=family.bound,
        recordings=len(replayed),
        checks=checks,
        agreed=checks - len(worst),
        worst=tuple(worst[:_SHOWN]),
        groups=_groups([check for _, checks in replayed for check in checks]),
    )


def _groups(checks: Sequence[Check]) -> dict[str, tuple[int, int]]:
    """Agreed and all checks by the scenario letter that a check's name begins with (``a/...``)."""
    groups: dict[str, tuple[int, int]] = {}
    for check in checks:
        letter, slash, _ = check.name.partition("/")
        if slash and len(letter) == 1:
            agreed, count = groups.get(letter, (0, 0))
            groups[letter] = (agreed + check.agreed, count + 1)
    return dict(sorted(groups.items()))


def _replay(family: Family, document: Any) -> list[Check]:
    """The checks of one recording; one that gxsim cannot replay at all is one check that failed."""
    try:
        return list(family.replay(document))
    except GxsimError as error:
        return [Check(name="replay", agreed=False, detail=str(error))]


def _files(paths: Iterable[Path | str]) -> Iterator[Path]:
    for path in map(Path, paths):
        if not path.exists():
            raise ScenarioError(
                str(path), "no such file or folder; expected recordings (.json or .csv, optionally .gz)"
            )
        yield from [path] if path.is_file() else sorted(_recordings_in(path))


def _recordings_in(folder: Path) -> Iterator[Path]:
    """The files below *folder* that may be recordings, and the folders that are one each."""
    if connectivity.is_case(folder):
        yield folder
        return
    for path in folder.iterdir():
        if path.is_dir() and not path.is_symlink():
            yield from _recordings_in(path)
        elif path.is_file() and path.name.lower().endswith(_SUFFIXES):
            yield path


def _find_form(header: Sequence[str]) -> Form | None:
    table = [dict.fromkeys(map(normalise_name, header), "")]
    return next((form for family in FAMILIES for form in family.forms if form.recognises(table)), None)


def _read_csv(path: Path) -> list[dict[str, str]]:
    """Read the rows of a recording, with its numeric columns in JSON notation."""
    table = read_table(path, is_header=lambda cells: _find_form(cells) is not None)
    if (form := _find_form(table.header)) is None:
        return []
    header = [normalise_name(name) for name in table.header]
    table = replace(table, header=header, asked=[name for name in form.numeric_columns if name in header])
    rows = table.dicts()
    for column in table.asked:
        for row, amount in zip(rows, table.amounts(column), strict=True):
            row[column] = amount
    return rows


def _read(path: Path) -> Any:
    """The parsed document: of JSON its value, of JSON lines and CSV the rows, of XML a fault tree; else None."""
    if path.is_dir():
        return connectivity.Listed(path)
    if not path.name.lower().endswith(_SUFFIXES):
        return None
    suffixes = path.name.lower().split(".")
    if suffixes[-1] == "xml":
        return fault_trees.document_of(path)
    if "csv" in suffixes:
        return _read_csv(path)
    text = text_of(path)
    try:
        return [json.loads(line) for line in text.splitlines()] if "jsonl" in suffixes else json.loads(text)
    except (ValueError, RecursionError) as error:
        raise ScenarioError(str(path), f"not a readable recording: {error}") from error
