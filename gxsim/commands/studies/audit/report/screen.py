"""Report of ``gxsim audit``: documented statements checked against the model and the recorded cluster."""

import copy
from collections import Counter
from collections.abc import Iterator, Sequence
from textwrap import shorten

from gxsim.analysis.base.fix_table import list_fixes, select_fixes
from gxsim.commands.failures.run.report.screen import about_run
from gxsim.commands.studies.audit.audit import Audit
from gxsim.commands.studies.audit.fixes import find_worst_verdict, sort_claims
from gxsim.commands.studies.audit.judging import CONTRADICTED, DEPENDS, HOLDS
from gxsim.commands.studies.audit.record import NOT_RECORDED
from gxsim.commands.studies.audit.tables import ASSERTIONS, CLAIMS, AssertionRow, ClaimRow, summarize_values
from gxsim.model.base.notes import ABOUT_SIMULATION
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block, Foot, NextStep
from gxsim.report.common.document import tables_document
from gxsim.report.text.formatting import plural
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, headings, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.util.grouping import group_by
from gxsim.util.sentences import Option, Sentence, gxsim_command
from gxsim.util.units import counted

TONES: dict[str, Tone] = {CONTRADICTED: "bad", DEPENDS: "warn", HOLDS: "good"}
VERDICT_WORDS = {DEPENDS: "not verified"}  # as in the headline
VALUE_WIDTH = 26
MAX_DETAILED = 5  # statements for which -v lists every value
RECORDS_BELOW = 140  # in a narrower terminal, evidence and commands do not fit as columns


def audit_answer(result: Audit, arguments: Sequence[str | Option] | None = None) -> Answer:
    """Report the documented statements that are contradicted or cannot be verified.

    *arguments* are the CLI arguments that repeat this audit, without ``-f``. They go into the suggested next command;
    None suggests no command.
    """
    claims = sort_claims(result.claims)
    counts = Counter(map(find_worst_verdict, claims))
    problems = [claim for claim in claims if find_worst_verdict(claim) != HOLDS]
    next_step = None
    if arguments is not None and problems and len(claims) > 1:
        command = gxsim_command("audit", *arguments, Option("--only", problems[0].id), Option("-v"))
        next_step = NextStep("See all evidence on the first statement", command)
    pairs = [Sentence("Add ", Option("-v"), " for the inconsistent statements.")] if len(result.contradictions) else []
    return Answer(
        verdict=result.verdict,
        status="MISMATCH" if counts[CONTRADICTED] else "",
        headline=_headline(counts),
        table=_claims_table(result, problems or claims),
        blocks=[_claim_block(result, claim) for claim in problems[:1]],
        foot=Foot(
            checked=list(_describe_checks(result, claims)),
            assumed=list(_list_assumptions(result)),
            more=pairs,
            next_step=next_step,
        ),
        details=lambda: [
            draw_table(result.contradictions, "Inconsistent statements", "first", "second", "why"),
            _evidence_grid(result, claims),
            _record_grid(result, claims),
        ],
        list_tables=lambda: result.tables,
        document=lambda: tables_document("AuditResult", result.tables.values(), passed=not result.fails),
        main_table=CLAIMS.name,
        beginning=result.beginning,
        about={topic for run in result.runs for topic in about_run(run)},
    )


def _headline(counts: Counter[str]) -> str:
    statements, contradicted, undecided = counted(counts.total(), "statement"), counts[CONTRADICTED], counts[DEPENDS]
    if contradicted:
        rest = f"; {undecided} more cannot be verified" if undecided else ""
        return f"{contradicted} of {statements} {plural(contradicted, 'is', 'are')} contradicted{rest}."
    if undecided == counts.total() == 1:
        return "The statement cannot be verified from this input."
    if undecided:
        return f"{undecided} of {statements} cannot be verified from this input; none is contradicted."
    return plural(counts.total(), "The statement holds.", f"All {statements} hold.")


def _claims_table(result: Audit, claims: Sequence[ClaimRow]) -> Grid:
    """Tabulate the verdict on each statement in *claims*, with the documented and the actual values that decide it.

    If the recorded cluster contradicts a statement, its values replace the model's and are marked with an asterisk.
    """
    assertions = group_by(result.assertions.records(), lambda assertion: assertion.id)
    rows = []
    for claim in claims:
        verdict, parts = find_worst_verdict(claim), assertions[claim.id]
        if _is_decided_by_record(claim):
            parts = [copy.replace(part, verdict=part.record_verdict, value=part.record_value) for part in parts]
        deciding = [part for part in parts if part.verdict == verdict]
        stated, actual = (_cut(text) for text in summarize_values(deciding))
        actual = f"{actual}*" if _is_decided_by_record(claim) else actual
        rows.append(row(claim.id, Cell(VERDICT_WORDS.get(verdict, verdict), TONES[verdict]), stated, actual))
    is_marked = any(map(_is_decided_by_record, claims))
    columns = (
        *headings(CLAIMS, "id", "verdict", "stated"),
        Heading("Found (* in the recorded cluster)" if is_marked else "Found"),
    )
    return Grid(name=CLAIMS.name, title="Statements", columns=columns, rows=tuple(rows))


def _is_decided_by_record(claim: ClaimRow) -> bool:
    """Return True if the recorded cluster contradicts *claim*, so that its value and evidence are shown."""
    return claim.record_verdict == CONTRADICTED


def _cut(text: str) -> str:
    """Shorten *text* to ``VALUE_WIDTH`` characters between words, unless that leaves half the width or less."""
    words = shorten(text, VALUE_WIDTH, placeholder="…")
    return words if len(words) > VALUE_WIDTH // 2 else text


def _claim_block(result: Audit, claim: ClaimRow) -> Block:
    verdict = find_worst_verdict(claim)
    return Block(
        title=f"Statement {claim.id}: {'is contradicted' if verdict == CONTRADICTED else 'cannot be verified'}",
        why=claim.record_evidence if _is_decided_by_record(claim) else claim.evidence,
        fixes=select_fixes(list_fixes(result.fixes), [claim.id]),
        tone=TONES[verdict],
    )


def _describe_checks(result: Audit, claims: Sequence[ClaimRow]) -> Iterator[str]:
    if len(claims) == 1 and find_worst_verdict(claims[0]) == HOLDS:
        yield claims[0].evidence
    elif len(claims) > 1 and result.record:
        by_model = [claim.verdict == CONTRADICTED for claim in claims]
        by_record = [claim.record_verdict == CONTRADICTED for claim in claims]
        both = sum(map(min, by_model, by_record, strict=True))
        if any(by_model) or any(by_record):
            record = f"the recorded cluster ({result.record}) {sum(by_record)}"
            yield f"The model contradicts {counted(sum(by_model), 'statement')}, {record}, and both {both}."
    if pairs := len(result.contradictions):
        yield f"{counted(pairs, 'pair')} of statements {plural(pairs, 'is', 'are')} inconsistent."


def _list_assumptions(result: Audit) -> Iterator[str]:
    if count := sum(note.about == ABOUT_SIMULATION for note in result.notes):
        yield Sentence(f"The simulations make {counted(count, 'assumption')}, which ", Option("-v"), " lists.")
    if result.record_note:
        yield f"About the recorded cluster: {result.record_note}"


def _label(claim: ClaimRow, assertion: AssertionRow | ClaimRow) -> str:
    """Label a row with the statement's ID, the part that *assertion* checks, and the section of the source document."""
    section = claim.section
    reference = f"§{section}" if section[:1].isdigit() else section
    part = assertion.part if isinstance(assertion, AssertionRow) else ""
    return " ".join(filter(None, (claim.id, part, f"({reference})" if reference else "")))


def _assertions(result: Audit, claims: Sequence[ClaimRow]) -> Iterator[tuple[ClaimRow, AssertionRow | ClaimRow]]:
    """Yield each statement in *claims* paired with each value that it asserts.

    With more than ``MAX_DETAILED`` statements, yield one pair per statement, whose own row stands in for its values.
    """
    if len(claims) > MAX_DETAILED:
        return ((claim, claim) for claim in claims)
    by_id = group_by(result.assertions.records(), lambda assertion: assertion.id)
    return ((claim, assertion) for claim in claims for assertion in by_id[claim.id])


def _evidence_grid(result: Audit, claims: Sequence[ClaimRow]) -> Grid:
    rows = []
    for claim, assertion in _assertions(result, claims):
        verdict = assertion.verdict
        stated = f"{assertion.stated} ({claim.says})" if claim.says else assertion.stated
        evidence = [assertion.evidence]
        if assertion.depends_on:
            evidence.append(f"Depends on {assertion.depends_on}.")
        if isinstance(assertion, AssertionRow) and assertion.read_from:
            evidence.append(f"Read from {assertion.read_from}.")
        cells = stated, assertion.value, " ".join(evidence), assertion.command
        rows.append(row(_label(claim, assertion), Cell(verdict, TONES[verdict]), *cells))
    columns = _fixed_headings("id", "verdict", "stated", "value", "evidence", "command")
    return Grid(name=ASSERTIONS.name, title="Evidence", columns=columns, rows=tuple(rows), records_below=RECORDS_BELOW)


def _record_grid(result: Audit, claims: Sequence[ClaimRow]) -> Grid:
    rows = []
    for claim, assertion in _assertions(result, claims):
        if (verdict := assertion.record_verdict) != NOT_RECORDED:
            evidence = f"{assertion.record_evidence} Source: {assertion.record_source}."
            cells = assertion.stated, assertion.record_value, evidence, assertion.record_command
            rows.append(row(_label(claim, assertion), Cell(verdict, TONES[verdict]), *cells))
    return Grid(
        name=ASSERTIONS.name,
        title="Evidence from the recorded cluster",
        columns=_fixed_headings("id", "verdict", "stated", "record_value", "record_evidence", "record_command"),
        rows=tuple(rows),
        records_below=RECORDS_BELOW,
    )


def _fixed_headings(*names: str) -> tuple[Heading, ...]:
    """Return headings for the ``ASSERTIONS`` columns *names* that are shown even if all rows have the same value."""
    return tuple(column._replace(keep_if_constant=True) for column in headings(ASSERTIONS, *names))
