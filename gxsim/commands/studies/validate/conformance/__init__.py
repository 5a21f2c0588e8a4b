"""``gxsim validate``: replay recordings of real components against gxsim, and count the checks that agree.

Start with ``validate`` in this file. A recording is recognized by its content, not by its name. Each module of
``kubernetes`` and ``components`` declares a ``FAMILY`` of recordings, using the types in ``base``.
"""

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Annotated, Any

from msgspec import Struct, field

from gxsim.analysis.base.result import CommandResult, tables_by_name
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.commands.studies.validate.backtest.compare import are_snapshots
from gxsim.commands.studies.validate.conformance.base.record import ConformanceCheck, RecordingFamily, RecordingFormat
from gxsim.commands.studies.validate.conformance.components import (
    alertmanager,
    alerts,
    databases,
    elections,
    etcd_events,
    etcd_failover,
    etcd_outages,
    etcd_writes,
    fabric_ordering,
    fabric_performance,
    fault_trees,
    load_balancing,
    pools,
    raft_partitions,
    rate_limit,
)
from gxsim.commands.studies.validate.conformance.kubernetes import (
    admission_sequences,
    api_validation,
    connectivity,
    defaulting,
    failures,
    network_policy,
    pod_security,
    rbac,
    scheduler,
)
from gxsim.errors import GxsimError, ScenarioError
from gxsim.loader.files.csv_tables import read_table
from gxsim.loader.files.fields import as_list
from gxsim.loader.files.files import read_text_file
from gxsim.loader.files.in_memory import expand_home
from gxsim.model.base.table import AnyTable, Row, TableSchema
from gxsim.util.csv_table import normalise_name

FAMILIES: tuple[RecordingFamily, ...] = (
    scheduler.FAMILY,
    failures.FAMILY,
    admission_sequences.QUOTA_FAMILY,
    admission_sequences.LIMIT_RANGE_FAMILY,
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
    fabric_ordering.FAMILY,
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
_MAX_DISAGREEMENTS = 20  # disagreements kept per family, worst recordings first


class FamilyAgreement(Struct, frozen=True, kw_only=True):
    """How well gxsim agrees with one family of recordings. ``worst`` lists the worst recordings' failures first."""

    name: str
    bound: float
    recordings: int
    checks: int
    agreed: int
    worst: tuple[DisagreementRow, ...] = ()
    groups: Mapping[str, tuple[int, int]] = field(default_factory=dict)  # (agreed, all checks) by scenario

    @property
    def share(self) -> float:
        """The fraction of checks that agree, or 1 if there are none."""
        return self.agreed / self.checks if self.checks else 1.0

    @property
    def good(self) -> bool:
        return self.agreed >= self.bound * self.checks


_FamilyName = Annotated[str, "Name of the family of recordings"]
_CheckCount = Annotated[int, "Number of checks"]
_AgreedCount = Annotated[int, "Checks that agree"]


class AgreementRow(Row, frozen=True):
    """How many checks of each family of recordings agree."""

    family: _FamilyName
    recordings: Annotated[int, "Recordings of the family"]
    checks: _CheckCount
    agreed: _AgreedCount
    bound: Annotated[float, "Required share of checks that agree, from 0 to 1"]


AGREEMENT = TableSchema.of(AgreementRow, "agreement", given_by=("gxsim validate",))


class ScenarioAgreementRow(Row, frozen=True):
    """How many checks of each scenario agree, for families that have scenarios."""

    family: _FamilyName
    scenario: Annotated[str, "Name of the scenario"]
    checks: _CheckCount
    agreed: _AgreedCount


SCENARIO_AGREEMENT = TableSchema.of(ScenarioAgreementRow, "scenarios", given_by=("gxsim validate",))


class DisagreementRow(Row, frozen=True):
    """Checks that do not agree, the worst recordings of each family first."""

    family: _FamilyName
    recording: Annotated[str, "Name of the recording"]
    check: Annotated[str, "Name of the check"]
    detail: Annotated[str, "What differs"]


DISAGREEMENTS = TableSchema.of(DisagreementRow, "disagreements", given_by=("gxsim validate",))


@dataclass(frozen=True, slots=True, kw_only=True)
class Agreement(CommandResult):
    """The result of ``gxsim.validate``. ``unrecognised`` lists the files that belong to no family."""

    families: tuple[FamilyAgreement, ...]
    unrecognised: tuple[str, ...] = ()

    def __iter__(self) -> Iterator[FamilyAgreement]:
        return iter(self.families)

    @property
    def good(self) -> bool:
        """Whether every family reaches its required share of agreeing checks. False if nothing was compared."""
        return bool(self.families) and all(family.good for family in self.families)

    @property
    def tables(self) -> Mapping[str, AnyTable]:
        """The tables ``agreement``, ``scenarios`` and ``disagreements``."""
        return tables_by_name(
            AGREEMENT.build(
                AgreementRow(family.name, family.recordings, family.checks, family.agreed, family.bound)
                for family in self.families
            ),
            SCENARIO_AGREEMENT.build(
                ScenarioAgreementRow(family=family.name, scenario=name, checks=checks, agreed=agreed)
                for family in self.families
                for name, (agreed, checks) in family.groups.items()
            ),
            DISAGREEMENTS.build(check for family in self.families for check in family.worst),
        )

    def as_dict(self) -> dict[str, Any]:
        """Return the JSON form: the number of recordings, checks and agreeing checks, and the bound of each family."""
        families = dict[str, dict[str, Any]]()
        for family in self.families:
            families[family.name] = {
                "recordings": family.recordings,
                "checks": family.checks,
                "agreed": family.agreed,
                "bound": family.bound,
            }
            if family.groups:
                families[family.name]["scenarios"] = {
                    name: {"checks": checks, "agreed": agreed} for name, (agreed, checks) in family.groups.items()
                }
        return {"families": families, "unrecognised": list(self.unrecognised)}

    @property
    def harm(self) -> Verdict:
        """AT_RISK if a family misses its required share, and UNKNOWN if nothing was compared."""
        return derive_verdict(is_at_risk=not self.good) if self.families else Verdict.UNKNOWN


def validate(paths: Path | str | Iterable[Path | str]) -> Agreement:
    """Replay recordings of real components against gxsim, and count the checks that agree.

    Recordings are recognized by their content. To compare two snapshots of a cluster, use ``compare``.

    Parameters
    ----------
    paths : str, Path or iterable of these
        Recording files, or folders to search recursively.

    Returns
    -------
    Agreement
        Has an entry in ``families`` for each family that has a recording, and the tables ``agreement``,
        ``scenarios`` and ``disagreements``. ``good`` is True if every family agrees as often as required.

    Raises
    ------
    ScenarioError
        If a path does not exist, a file is unreadable, or the files are cluster snapshots.

    Examples
    --------
    With ``rate=10r/s`` and no burst, nginx rejects a request that follows another within 100 ms:

    >>> from pathlib import Path
    >>> _ = Path("nginx.csv").write_text('''seq,config,ip,ngx_clock_ms,limit_req_status,excess_milli,delay_ms
    ... a,none,10.0.0.1,0,PASSED,0,0
    ... a,none,10.0.0.1,50,REJECTED,500,0
    ... ''')
    >>> [(family.name, family.agreed, family.checks) for family in gxsim.validate("nginx.csv").families]
    [('rate_limit', 2, 2)]
    """
    replayed: dict[str, list[tuple[str, list[ConformanceCheck]]]] = {}
    unrecognised = []
    for path in _files(as_list(expand_home(paths))):
        document = _read(path)
        family = _detect_family(document)
        if family is None:
            unrecognised.append(str(path))
        else:
            for variant in family.variants:
                replayed.setdefault(variant.name, []).append((str(path), _replay(variant, document)))
    if not replayed and are_snapshots(unrecognised):
        raise ScenarioError("validate", "these are cluster snapshots; use gxsim.compare(BEFORE, AFTER)")
    variants = (variant for family in FAMILIES for variant in family.variants)
    families = (_summarize_family(family, replayed[family.name]) for family in variants if family.name in replayed)
    return Agreement(families=tuple(families), unrecognised=tuple(unrecognised))


def has_recordings(paths: Iterable[Path | str]) -> bool:
    """Return True if any file under *paths* is a recording. Raises ScenarioError like ``validate``."""
    return any(_detect_family(_read(path)) for path in _files(paths))


def _detect_family(document: Any) -> RecordingFamily | None:
    return next((family for family in FAMILIES if family.recognises(document)), None)


def _summarize_family(
    family: RecordingFamily, replayed: Sequence[tuple[str, list[ConformanceCheck]]]
) -> FamilyAgreement:
    """Summarize the checks of all *replayed* recordings of *family*, given as (path, checks)."""
    failed = [(path, [check for check in checks if not check.agreed]) for path, checks in replayed]
    failed.sort(key=lambda entry: -len(entry[1]))  # stable, so ties keep their file order
    worst = [
        DisagreementRow(family.name, path, check.name, check.detail) for path, checks in failed for check in checks
    ]
    checks = sum(len(checks) for _, checks in replayed)
    return FamilyAgreement(
        name=family.name,
        bound=family.bound,
        recordings=len(replayed),
        checks=checks,
        agreed=checks - len(worst),
        worst=tuple(worst[:_MAX_DISAGREEMENTS]),
        groups=_count_by_scenario([check for _, checks in replayed for check in checks]),
    )


def _count_by_scenario(checks: Sequence[ConformanceCheck]) -> dict[str, tuple[int, int]]:
    """Count (agreed, all checks) by the scenario letter that starts a check's name, as in ``a/...``."""
    groups: dict[str, tuple[int, int]] = {}
    for check in checks:
        letter, slash, _ = check.name.partition("/")
        if slash and len(letter) == 1:
            agreed, count = groups.get(letter, (0, 0))
            groups[letter] = (agreed + check.agreed, count + 1)
    return dict(sorted(groups.items()))


def _replay(family: RecordingFamily, document: Any) -> list[ConformanceCheck]:
    """Replay one recording. If gxsim cannot replay it at all, return a single failed check."""
    try:
        return family.replay(document)
    except GxsimError as error:
        return [ConformanceCheck("replay", False, str(error))]


def _files(paths: Iterable[Path | str]) -> Iterator[Path]:
    """Yield each of *paths* that is a file, and the candidate recordings in each folder."""
    for path in map(Path, paths):
        if not path.exists():
            raise ScenarioError(
                str(path), "no such file or folder; expected recordings (.json or .csv, optionally .gz)"
            )
        yield from [path] if path.is_file() else sorted(_recordings_in(path))


def _recordings_in(folder: Path) -> Iterator[Path]:
    """Yield the files below *folder* that may be recordings, and the folders that form one recording each."""
    if connectivity.is_case(folder):
        yield folder
        return
    for path in folder.iterdir():
        if path.is_dir() and not path.is_symlink():
            yield from _recordings_in(path)
        elif path.is_file() and path.name.lower().endswith(_SUFFIXES):
            yield path


def _find_form(header: Sequence[str]) -> RecordingFormat | None:
    """Return the recording format whose columns match the CSV *header*, or None."""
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
    """Parse a recording: JSON to its value, JSON Lines and CSV to rows, XML to a fault tree. Otherwise return None."""
    if path.is_dir():
        return path  # a case of ``connectivity``
    if not path.name.lower().endswith(_SUFFIXES):
        return None
    suffixes = path.name.lower().split(".")
    if suffixes[-1] == "xml":
        return fault_trees.read_open_psa(path)
    if "csv" in suffixes:
        return _read_csv(path)
    text = read_text_file(path)
    try:
        return [json.loads(line) for line in text.splitlines()] if "jsonl" in suffixes else json.loads(text)
    except (ValueError, RecursionError) as error:
        raise ScenarioError(str(path), f"not a readable recording: {error}") from error
