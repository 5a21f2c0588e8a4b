"""Check whether the documented claims about a cluster are true, for ``gxsim audit``."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any, Unpack, cast

from gxsim.analysis.base.fix_table import FixRow, tabulate_fixes
from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.fixes.edits.edits import Changes, list_changes
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.changes.review.suite.detection import has_kind
from gxsim.commands.studies.audit.assertions import parse_assertions
from gxsim.commands.studies.audit.claims_file import (
    KIND,
    NO_RECORD,
    ClaimsFile,
    DocumentedClaim,
    inherit_measure,
    read_claims,
)
from gxsim.commands.studies.audit.fixes import find_fixes
from gxsim.commands.studies.audit.judging import (
    CONTRADICTED,
    DEPENDS,
    ContradictionRow,
    JudgedClaim,
    find_contradictions,
    judge_claim,
)
from gxsim.commands.studies.audit.measures.recovery import has_used_failure_rates
from gxsim.commands.studies.audit.measures.runs import simulate_once
from gxsim.commands.studies.audit.record import RecordVerdict, judge_on_record, load_record
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.commands.studies.audit.tables import CONTRADICTIONS, AssertionRow, ClaimRow, assertions_table, claims_table
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.fields import as_list, suggest_name
from gxsim.loader.files.in_memory import File, OneOrMoreDocuments, accepts_in_memory
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.scenario.kinds import CLUSTER, bundled_folder
from gxsim.model.base.notes import ABOUT_SIMULATION, ASSUMED, NO_EFFECT, Note
from gxsim.model.base.table import Table
from gxsim.model.spec.model import FOR_AVAILABILITY
from gxsim.util.progress import SIMULATE, step
from gxsim.util.units import listed


def simulated_runs(subjects: Iterable[AuditSubject]) -> tuple[Result, ...]:
    """Return the first run of each of the *subjects* that a measure has simulated."""
    return tuple(run for subject in subjects if (run := subject.peek(simulate_once)))


def scenario_notes(cluster: AuditSubject, subjects: Iterable[AuditSubject]) -> list[Note]:
    """Return the notes that the scenarios in *subjects* add to those of *cluster*, each naming its scenarios."""
    known = {_note_key(note) for note in cluster.placed.beginning.notes}
    by_key = dict[tuple[str, ...], tuple[Note, dict[str, None]]]()
    for subject in subjects:
        for note in (note for note in _subject_notes(subject) if _note_key(note) not in known):
            by_key.setdefault(_note_key(note), (note, {}))[1][subject.case.scenario.name] = None
    return [
        replace(note, reason=f"{note.reason.rstrip('.')}; in {listed([*names], 2)}") for note, names in by_key.values()
    ]


def _subject_notes(subject: AuditSubject) -> Iterator[Note]:
    """Yield the notes on the input of *subject*, and the assumptions of its run if it was simulated."""
    yield from subject.placed.beginning.notes
    for run in simulated_runs([subject]):
        yield from run.beginning.notes if run.beginning else ()
        for line in run.assumptions:
            yield Note(category=ASSUMED, subject="simulation", reason=line.rstrip("."), about=ABOUT_SIMULATION)


def _note_key(note: Note) -> tuple[str, ...]:
    """Return a key that identifies *note*. It omits the source, because two paths may lead to one file."""
    return note.category, note.subject, note.reason, str(note.value)


FAIL_ON = {CONTRADICTED: (CONTRADICTED,), DEPENDS: (CONTRADICTED, DEPENDS), "never": ()}
DEFAULT_CLAIMS_FILE = "claims.yaml"
Paths = str | Path | Sequence[str | Path]


@dataclass(frozen=True, slots=True, kw_only=True)
class Audit(CommandResult):
    """The result of ``gxsim.audit``: the ``claims`` with their verdicts, their ``assertions``, and ``contradictions``.

    ``name`` is the name of the Claims file. ``beginning`` includes the notes of the scenarios that claims refer to, and
    ``runs`` has the first run of each. ``record`` names the recorded cluster, if any, and ``record_note`` is the Claims
    file's note on it.
    """

    claims: Table[ClaimRow]
    assertions: Table[AssertionRow]
    contradictions: Table[ContradictionRow]
    fixes: Table[FixRow]
    name: str
    fail_on: str
    case: Case
    beginning: InputSummary
    runs: tuple[Result, ...] = field(default=(), repr=False)
    record: str = ""
    record_note: str = ""

    @property
    def fails(self) -> bool:
        """Whether the model or the record contradicts a claim, or a claim has another verdict in ``fail_on``."""
        claims = self.claims.records()
        if self.fail_on != "never" and any(claim.record_verdict == CONTRADICTED for claim in claims):
            return True
        return any(claim.verdict in FAIL_ON[self.fail_on] for claim in claims)

    @property
    def harm(self) -> Verdict:
        """AT_RISK if the model or the record contradicts a claim, and UNKNOWN if one cannot be verified."""
        claims = self.claims.records()
        return derive_verdict(
            is_at_risk=any(CONTRADICTED in (claim.verdict, claim.record_verdict) for claim in claims),
            is_uncertain=any(claim.verdict == DEPENDS for claim in claims),
            has_warnings=len(self.contradictions) > 0,
        )


def audit(
    paths: OneOrMoreDocuments = (),
    *,
    claims: str | Path | Mapping[str, Any] | None = None,
    record: OneOrMoreDocuments = (),
    only: str | Sequence[str] = (),
    fail_on: str = CONTRADICTED,
    node_shapes: str | Sequence[str] = (),
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
    **changes: Unpack[Changes],
) -> Audit:
    """Test documented claims about a cluster. Each claim holds, is contradicted, or depends on missing input.

    Parameters
    ----------
    paths : str, Path or sequence of these
        The cluster's files. They may include a Claims file, or a folder with a ``claims.yaml``.
    claims : str or Path, optional
        The Claims file. Defaults to the one among *paths*.
    record : str, Path or sequence of these, optional
        A recording of the real cluster, such as a snapshot. Replaces that of the Claims file; ``"none"`` disables it.
    only : str or sequence of str, optional
        IDs or glob patterns of the claims to test.
    fail_on : {"contradicted", "depends", "never"}, default "contradicted"
        The verdicts that set ``fails``. ``"depends"`` includes contradicted claims.
    node_shapes, variables, strict
        See ``place``.
    **changes : str or sequence of str
        Changes to make first, as for ``whatif``. The *record* stays as it is.

    Returns
    -------
    Audit
        Has the tables ``claims``, ``assertions`` and ``contradictions``.

    Raises
    ------
    ScenarioError
        If the input or a claim is invalid, or there is no Claims file.

    Examples
    --------
    >>> from pathlib import Path
    >>> _ = Path("claims.yaml").write_text('''
    ... - {id: web-replicas, value: 3, measure: pods(shop/web)}
    ... - {id: cart-replicas, value: 2, measure: pods(shop/cart)}
    ... ''')
    >>> result = gxsim.audit("shop.yaml", claims="claims.yaml")
    >>> [(row["id"], row["verdict"]) for row in result.claims.rows()]
    [('web-replicas', 'holds'), ('cart-replicas', 'contradicted')]
    """
    loading = LoadOptions(node_shapes, variables=variables, strict=strict)
    return run_audit(paths, loading, changes, claims=claims, record=record, only=only, fail_on=fail_on)


@accepts_in_memory("paths", "claims", "record")
def run_audit(
    paths: OneOrMoreDocuments,
    loading: LoadOptions,
    changes: Mapping[str, Any],
    *,
    claims: str | Path | Mapping[str, Any] | None,
    record: OneOrMoreDocuments,
    only: str | Sequence[str],
    fail_on: str,
) -> Audit:
    """Answer ``audit``, which describes the arguments."""
    if fail_on not in FAIL_ON:
        raise ScenarioError(Argument("fail_on"), f"expected one of {', '.join(FAIL_ON)}, got {fail_on!r}")
    given = as_list(paths)
    claims_file, inputs = _resolve_claims_and_inputs(given, cast(File | None, claims))
    is_replaced = bool(given) and not any(map(_find_claims_file, given))
    selected = _select_claims(claims_file.claims, as_list(only))
    for claim in selected:
        parse_assertions(claim)  # report invalid claims before any simulation
    made = list_changes(changes)
    cluster, judged = AuditSubject(inputs, loading, made), list[JudgedClaim]()
    beginning = cluster.placed.summary_in("")
    record_paths = [*map(str, as_list(record))]
    files = [] if record_paths == [NO_RECORD] else record_paths or [*claims_file.record]
    recorded = load_record(AuditSubject(files, replace(loading, node_shapes=())), claims_file.record) if files else None
    records = dict[str, RecordVerdict]()
    with step(SIMULATE, "statements") as progress:
        for claim in selected:
            progress.advance(len(judged), len(selected))
            judged.append(judge_claim(claim, cluster))
            if recorded and (on_this_record := judge_on_record(claim, recorded)):
                records[claim.id] = on_this_record
    options = ["--claims", str(claims)] if claims else []
    for file in record_paths:
        options += ["--record", file]
    audit_command = AuditSubject(given, loading, made).command("audit", *options)
    subjects = [*dict.fromkeys(judged_claim.subject for judged_claim in judged)]
    notes = [*(_ignored_input_notes(judged, cluster) if is_replaced else []), *scenario_notes(cluster, subjects)]
    runs = simulated_runs(subjects)
    touches = (touch for run in runs if run.beginning for touch in run.beginning.touches)
    beginning = beginning.with_notes(notes).with_touches(touches)
    if any(map(has_used_failure_rates, subjects)):
        beginning = replace(beginning, notes=tuple(note for note in beginning.notes if note.reason != FOR_AVAILABILITY))
    judged_claims = claims_table(judged, records, audit_command)
    return Audit(
        claims=judged_claims,
        fixes=tabulate_fixes([*find_fixes(judged_claims), *list_gap_needs(beginning)]),
        assertions=assertions_table(judged, records, audit_command),
        contradictions=CONTRADICTIONS.build(find_contradictions(judged)),
        name=claims_file.name,
        fail_on=fail_on,
        case=cluster.case,
        beginning=beginning,
        runs=runs,
        record=recorded.subject.name if recorded else "",
        record_note=claims_file.record_note if recorded and recorded.matches_claims_file else "",
    )


def _ignored_input_notes(claims: Iterable[JudgedClaim], cluster: AuditSubject) -> list[Note]:
    """Return a note on the claims that ignore *cluster* because their scenario has its own manifests, if any."""
    ids = [
        judged.claim.id
        for judged in claims
        if judged.subject.paths[:-1] != cluster.paths and judged.subject is not cluster
    ]
    if not ids:
        return []
    reason = "their scenario has its own manifests"
    return [Note(category=NO_EFFECT, subject=f"the input, for {listed(ids, 3)}", reason=reason, first=True)]


def _resolve_claims_and_inputs(
    paths: Sequence[str | Path], claims_path: str | Path | None
) -> tuple[ClaimsFile, list[str | Path]]:
    """Return the claims to test and the files of the cluster.

    *claims_path* overrides the Claims file among *paths*, from which it inherits missing measures and the record.
    """
    in_paths, inputs = list[ClaimsFile](), list[str | Path]()
    for path in paths:
        if not (file := _find_claims_file(path)):
            inputs.append(path)
            continue
        in_paths.append(read_claims(file))
        # A folder whose Claims file names no input is the cluster itself.
        inputs += in_paths[-1].inputs if in_paths[-1].inputs or Path(path).is_file() else [path]
    if in_paths[1:] or not (in_paths or claims_path):
        problem = (
            f"{in_paths[0].file} and {in_paths[1].file} are both Claims files"
            if in_paths
            else "the input has no Claims file"
        )
        raise ScenarioError(
            Argument("claims"), f"{problem}; name one, such as ", Argument("claims", DEFAULT_CLAIMS_FILE)
        )
    selected = read_claims(claims_path) if claims_path else in_paths[0]
    if not (inputs := inputs or [*selected.inputs]):
        raise ScenarioError(selected.file, "no cluster to audit; add spec.input, or pass the cluster's files")
    if in_paths and not selected.record:
        selected = replace(selected, record=in_paths[0].record, record_note=in_paths[0].record_note)
    others = {claim.id: claim for claims_file in in_paths for claim in claims_file.claims}
    claims = tuple(inherit_measure(claim, others.get(claim.id)) for claim in selected.claims)
    return replace(selected, claims=claims), inputs


def _find_claims_file(path: str | Path) -> Path | None:
    """Return the Claims file that *path* is or, as a folder, contains. Return None if there is none."""
    file = bundled_folder() / CLUSTER if str(path) == CLUSTER and not Path(path).exists() else Path(path)
    if file.is_dir():
        return file / DEFAULT_CLAIMS_FILE if (file / DEFAULT_CLAIMS_FILE).is_file() else None
    return file if file.suffix in (".yaml", ".yml") and file.is_file() and has_kind(file, KIND) else None


def _select_claims(claims: Sequence[DocumentedClaim], patterns: Iterable[str]) -> Sequence[DocumentedClaim]:
    """Return the *claims* whose ID matches any of *patterns*, or all of them without patterns."""
    ids, selected = [claim.id for claim in claims], set[str]()
    for pattern in patterns:
        if not (matching := [claim_id for claim_id in ids if claim_id == pattern or fnmatchcase(claim_id, pattern)]):
            raise ScenarioError(Argument("only"), f"no statement has the id {pattern!r}; {suggest_name(pattern, ids)}")
        selected.update(matching)
    return [claim for claim in claims if claim.id in selected or not selected]
