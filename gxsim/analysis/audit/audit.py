"""Whether what the documentation says about a cluster is true: the function behind ``gxsim audit``."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from pathlib import Path

from gxsim.analysis.audit.assertions import assertions_of
from gxsim.analysis.audit.claims_file import KIND, NO_RECORD, Claim, Claims, read_claims, with_measures_of
from gxsim.analysis.audit.contradictions import contradictions
from gxsim.analysis.audit.judging import JudgedClaim, judge
from gxsim.analysis.audit.measures.long_run import reads_rates
from gxsim.analysis.audit.record import Recorded, on_record, record_of
from gxsim.analysis.audit.scenario_notes import runs_of, scenario_notes
from gxsim.analysis.audit.subject import Subject
from gxsim.analysis.audit.tables import assertions_table, claims_table, contradictions_table
from gxsim.analysis.audit.verdicts import CONTRADICTED, DEPENDS
from gxsim.analysis.core.input_summary import Beginning
from gxsim.analysis.core.result import Answer
from gxsim.analysis.review.suite.suite import has_kind
from gxsim.analysis.scenario.result import Result
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.fields import items_of, unknown_name
from gxsim.loader.scenario.kinds import CLUSTER, bundled
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.model.base.table import Table
from gxsim.model.spec.model import FOR_AVAILABILITY
from gxsim.util.progress import SIMULATE, step
from gxsim.util.units import listed

FAIL_ON = {CONTRADICTED: (CONTRADICTED,), DEPENDS: (CONTRADICTED, DEPENDS), "never": ()}
LIST_IN_FOLDER = "claims.yaml"
Paths = str | Path | Sequence[str | Path]


@dataclass(frozen=True, slots=True, kw_only=True)
class Audit(Answer):
    """The ``claims`` of the list *name* with their verdicts, the ``assertions`` of each, and ``contradictions``.

    ``beginning`` has the notes of the scenarios that statements name, too; ``runs`` has the first run of each played.
    ``record`` names the cluster as recorded, if there is one, and ``record_note`` is what the list says about it.
    """

    claims: Table
    assertions: Table
    contradictions: Table
    name: str
    fail_on: str
    case: Case
    beginning: Beginning
    runs: tuple[Result, ...] = field(default=(), repr=False)
    record: str = ""
    record_note: str = ""

    @property
    def fails(self) -> bool:
        """Whether a statement is contradicted, by the model or by the record, or what else ``fail_on`` names."""
        if self.fail_on != "never" and CONTRADICTED in self.claims.columns["record_verdict"]:
            return True
        return any(verdict in FAIL_ON[self.fail_on] for verdict in self.claims.columns["verdict"])


def audit(
    paths: Paths = (),
    *,
    claims: str | Path | None = None,
    record: Paths = (),
    only: str | Sequence[str] = (),
    fail_on: str = CONTRADICTED,
    node_shapes: str | Sequence[str] = (),
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
) -> Audit:
    """Each statement of a list held against the cluster in *paths*: it holds, is contradicted, or depends.

    The list is the file *claims*, else a file of the kind Claims among *paths*, or the claims.yaml of a folder among
    them. *only* are ids or patterns of them. *record* is the cluster as recorded, in place of the list's, or "none".
    *fail_on* is contradicted (by the model or by the record), depends (also where the model leaves it open) or never.
    The other arguments are as for ``place``. Raises ScenarioError.
    """
    if fail_on not in FAIL_ON:
        raise ScenarioError(Argument("fail_on"), f"expected one of {', '.join(FAIL_ON)}, got {fail_on!r}")
    given, shapes = items_of(paths), items_of(node_shapes)
    statements, inputs = _list_and_inputs(given, claims)
    is_replaced = bool(given) and not any(map(_list_at, given))
    selected = _selected(statements.claims, items_of(only))
    for claim in selected:
        assertions_of(claim)  # raises before anything is played
    cluster, judged = Subject(inputs, shapes, variables, strict=strict), list[JudgedClaim]()
    beginning = cluster.placed.beginning
    other = [*map(str, items_of(record))]
    files = [] if other == [NO_RECORD] else other or [*statements.record]
    recorded = record_of(Subject(files, (), variables, strict=strict), statements.record) if files else None
    records = dict[str, Recorded]()
    with step(SIMULATE, "statements") as progress:
        for claim in selected:
            progress.advance(len(judged), len(selected))
            judged.append(judge(claim, cluster))
            if recorded and (found := on_record(claim, recorded)):
                records[claim.id] = found
    options = [*(["--claims", str(claims)] if claims else []), *(word for file in other for word in ("--record", file))]
    again = Subject(given, shapes, variables).command("audit", *options)
    subjects = [*dict.fromkeys(one.subject for one in judged)]
    notes = [*(_on_other_input(judged, cluster) if is_replaced else []), *scenario_notes(cluster, subjects)]
    beginning = beginning.with_notes(notes)
    if any(map(reads_rates, subjects)):
        beginning = replace(beginning, notes=tuple(one for one in beginning.notes if one.reason != FOR_AVAILABILITY))
    return Audit(
        claims=claims_table(judged, records, again),
        assertions=assertions_table(judged, records, again),
        contradictions=contradictions_table(contradictions(judged)),
        name=statements.name,
        fail_on=fail_on,
        case=cluster.case,
        beginning=beginning,
        runs=runs_of(subjects),
        record=recorded.subject.name if recorded else "",
        record_note=statements.record_note if recorded and recorded.is_of_list else "",
    )


def _on_other_input(claims: Iterable[JudgedClaim], cluster: Subject) -> list[Note]:
    """That statements are not about *cluster*, as their scenarios name manifests."""
    ids = [one.claim.id for one in claims if one.subject.paths[:-1] != cluster.paths and one.subject is not cluster]
    reason = "their scenario has its own manifests"
    return [Note(category=NO_EFFECT, subject=f"the input, for {listed(ids, 3)}", reason=reason, first=True)] * bool(ids)


def _list_and_inputs(paths: Sequence[str | Path], other: str | Path | None) -> tuple[Claims, list[str | Path]]:
    """The list, and the files of the cluster."""
    own, inputs = list[Claims](), list[str | Path]()
    for path in paths:
        file = _list_at(path)
        own += [read_claims(file)] if file else []
        inputs += own[-1].inputs if file and (own[-1].inputs or Path(path).is_file()) else [path]
    if own[1:] or not (own or other):
        problem = f"{own[0].file} and {own[1].file} are both Claims files" if own else "the input has no Claims file"
        raise ScenarioError(Argument("claims"), f"{problem}; name one, such as ", Argument("claims", LIST_IN_FOLDER))
    taken = read_claims(other) if other else own[0]
    if not (inputs := inputs or [*taken.inputs]):
        raise ScenarioError(taken.file, "no cluster to audit; add spec.input, or pass the cluster's files")
    if own and not taken.record:
        taken = replace(taken, record=own[0].record, record_note=own[0].record_note)
    return replace(taken, claims=with_measures_of(taken.claims, own[0].claims if own else ())), inputs


def _list_at(path: str | Path) -> Path | None:
    """The list that *path* is, or that it has as a folder."""
    file = bundled() / CLUSTER if str(path) == CLUSTER and not Path(path).exists() else Path(path)
    if file.is_dir():
        return file / LIST_IN_FOLDER if (file / LIST_IN_FOLDER).is_file() else None
    return file if file.suffix in (".yaml", ".yml") and file.is_file() and has_kind(file, KIND) else None


def _selected(claims: Sequence[Claim], patterns: Iterable[str]) -> Sequence[Claim]:
    ids, selected = [claim.id for claim in claims], set[str]()
    for pattern in patterns:
        if not (matching := [one for one in ids if one == pattern or fnmatchcase(one, pattern)]):
            raise ScenarioError(Argument("only"), f"no statement has the id {pattern!r}; {unknown_name(pattern, ids)}")
        selected.update(matching)
    return [claim for claim in claims if claim.id in selected or not selected]
