"""The report of ``gxsim can-i``: the decision and the bindings behind it."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.base.fix_table import list_fixes
from gxsim.commands.traffic.can_i.can_i import CanIResult, GrantRow, NearMissRow
from gxsim.loader.files.file_names import portable_note, portable_source
from gxsim.model.base.notes import Note
from gxsim.model.k8s.rbac import ANY, BUILT_IN, MASTERS
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block, Foot
from gxsim.report.common.caveats import describe_notes, note_caveats, notes_grid
from gxsim.report.common.document import tables_document
from gxsim.report.common.input_summary import note_document
from gxsim.report.text.formatting import listed
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.util.sentences import Option, Sentence
from gxsim.util.units import counted

type RuleRow = GrantRow | NearMissRow
DECISIONS = {True: "yes", False: "no", None: "unknown"}
MAX_RESOURCES = 4  # per cell of the main table


def can_i_answer(access: CanIResult, *, is_terse: bool = False) -> Answer:
    """Report a decision, the subjects that have a permission, or the permissions of a subject.

    With *is_terse*, a decision is the bare ``yes`` or ``no`` that ``kubectl auth can-i`` prints.
    """
    notes = _notes(access)
    answer = Answer(
        verdict=access.verdict,
        blocks=list(_missing_kind_blocks(access)),
        foot=describe_notes(notes) + Foot(not_checked=list(_dangling_bindings(access))),
        details=lambda: [
            _all_rules_grid("Granting rules", "grants", access.grants.records()),
            _all_rules_grid("Near misses", "nearest", access.nearest.records()),
            notes_grid(notes),
        ],
        list_tables=lambda: access.tables,
        document=lambda: tables_document(
            "AccessResult",
            access.tables.values(),
            allowed=access.allowed,
            missing=_missing_kinds(access),
            notes=[note_document(note) for note in notes],
        ),
        case_changes=access.case.changes,
        is_namespace_filtered=True,
    )
    if access.request is None:
        return _list_permissions(access, answer)
    if access.subject is None:
        return _list_subjects(access, answer)
    if is_terse:
        return replace(answer, verdict=None, headline=DECISIONS[access.allowed])
    return _decide(access, answer)


def input_caveats(access: CanIResult) -> list[str]:
    """Return caveats on RBAC kinds that the input lacks, and on where the request may have been misinterpreted."""
    missing = _missing_kinds(access)
    return [*([missing] if missing else []), *note_caveats(_notes(access))]


def _notes(access: CanIResult) -> list[Note]:
    return [portable_note(note, access.case.file_names) for note in access.notes]


def _missing_kinds(access: CanIResult) -> str:
    """Return a sentence that names the RBAC kinds missing from the input, or "" if none is missing."""
    return f"The input lacks {listed([f'{kind}s' for kind in access.missing])}." if access.missing else ""


def _missing_kind_blocks(access: CanIResult) -> Iterator[Block]:
    if access.missing:
        why = f"{_missing_kinds(access)} They may grant more than is shown here."
        yield Block(title="Permissions: only partly known", why=why, fixes=list_fixes(access.fixes))


def _with_checked(answer: Answer, sentence: str) -> Answer:
    return replace(answer, foot=replace(answer.foot, checked=[sentence]))


def _with_more(answer: Answer, option: Option, content: str) -> Answer:
    return replace(answer, foot=replace(answer.foot, more=[Sentence("Add ", option, f" for {content}.")]))


def _dangling_bindings(access: CanIResult) -> Iterator[str]:
    """Yield a caveat for each binding whose Role or ClusterRole is not in the input, unless the request is allowed."""
    for binding in () if access.allowed else access.without_role:
        source = portable_source(binding.source, access.case.file_names)
        yield f"{binding} ({source}) refers to {binding.role}, which is not in the input and so grants nothing here."


def _decide(access: CanIResult, answer: Answer) -> Answer:
    """Return *answer* with the verdict on the request, and the rules that allow it or come closest."""
    request = _format_request(access, "in all namespaces")
    answer = replace(answer, status=DECISIONS[access.allowed].upper())
    if access.allowed:
        grants = access.grants.records()
        if not grants:
            answer = _with_checked(answer, f"The API server allows {MASTERS} everything without a binding.")
        return replace(answer, headline=f"{access.subject} can {request}.", table=_rules_grid(grants))
    misses = access.nearest.records()
    answer = replace(answer, table=_rules_grid(misses))
    if access.allowed is None:
        return replace(answer, headline=f"Nothing in the input allows {access.subject} to {request}.")
    if misses:
        answer = _with_checked(answer, "No rule allows this request. The table shows the closest rules.")
    else:
        answer = _with_checked(answer, "No rule allows this request or comes close to it.")
        more = Sentence("Use ", Option("--list"), " in place of the request for all rules of this subject.")
        answer = replace(answer, foot=replace(answer.foot, more=[more]))
    return replace(answer, headline=f"{access.subject} cannot {request}.")


def _list_subjects(access: CanIResult, answer: Answer) -> Answer:
    """Return *answer* with the RBAC subjects that can make the request."""
    grants = sorted(access.grants.records(), key=lambda grant: grant.built_in)
    subjects = {(grant.subject_kind, grant.subject) for grant in grants}
    custom = [grant for grant in grants if not grant.built_in]
    built_in = subjects - {(grant.subject_kind, grant.subject) for grant in custom}
    limited = [grant for grant in access.nearest.records() if not grant.built_in]
    count = counted(len(subjects), "subject")
    request = _format_request(access, "in at least one namespace")
    shown: list[RuleRow] = [*(custom or grants), *limited]
    rows = (row(_subject(grant), _scope(grant), _workloads(grant), _binding(grant)) for grant in shown)
    columns = (Heading("Subject"), Heading("Scope"), Heading("Used by"), Heading("Binding"))
    if custom and built_in:
        answer = _with_more(answer, Option("-v"), f"{counted(len(built_in), 'subject')} with built-in bindings")
    return replace(
        answer,
        headline=f"At least {count} can {request}." if access.missing else f"{count} can {request}.",
        table=Grid(name="grants", title="Subjects", columns=columns, rows=tuple(dict.fromkeys(rows))),
    )


def _list_permissions(access: CanIResult, answer: Answer) -> Answer:
    """Return *answer* with the RBAC rules of the subject, except built-in ones."""
    if MASTERS in access.groups:
        return replace(answer, headline=f"{access.subject} can do everything, as a member of {MASTERS}.")
    custom = [grant for grant in access.grants.records() if not grant.built_in]
    scope = f" in {access.namespace}" if access.namespace else ""
    at_least = "at least " if access.missing else ""
    if built_in := len(access.grants) - len(custom):
        answer = _with_more(answer, Option("-v"), counted(built_in, "built-in rule"))
    return replace(
        answer,
        headline=f"{access.subject} has {at_least}{counted(len(custom), 'rule')}{scope}.",
        table=_rules_grid(custom),
    )


def _format_request(access: CanIResult, without_namespace: str) -> str:
    """Format the request as in ``get pods in shop``. *without_namespace* ends it if no namespace was given."""
    request = access.request
    assert request is not None
    resource = f"{request.resource}.{request.group}" if request.group else request.resource
    if resource == ANY:
        resource += " of the core group"
    words = [request.verb, "/".join(filter(None, (request.url or resource, request.subresource)))]
    if request.name:
        words.append(f"named {request.name}")
    if access.is_namespaced:
        words.append(f"in {access.namespace}" if access.namespace else without_namespace)
    return " ".join(words)


def _rules_grid(grants: Sequence[RuleRow]) -> Grid:
    """Tabulate the RBAC rules *grants* with their bindings.

    For rules that almost allow the request, the first column says in what they differ from it.
    """
    titles = ["Scope", "Verbs", "Resources", "Binding", "Rule defined at"]
    if grants and isinstance(grants[0], NearMissRow):
        titles.insert(0, "Differs in")
    rows = []
    for grant in grants:
        differs = [grant.differs] if isinstance(grant, NearMissRow) else []
        resources = listed(grant.resources.items, MAX_RESOURCES)
        rows.append(row(*differs, _scope(grant), grant.verbs, resources, _binding(grant), grant.rule_source))
    return Grid(name="grants", title="Rules", columns=tuple(map(Heading, titles)), rows=tuple(rows))


def _all_rules_grid(title: str, name: str, grants: Sequence[RuleRow]) -> Grid:
    """Tabulate the RBAC rules *grants* in full, with subject and role. *name* is the result table they come from."""
    rows = tuple(
        row(_subject(grant), _scope(grant), f"{grant.verbs} on {grant.resources}", grant.role, _binding(grant))
        for grant in grants
    )
    columns = tuple(map(Heading, ("Subject", "Scope", "Rule", "Role", "Binding")))
    return Grid(name=name, title=title, columns=columns, rows=rows)


def _subject(grant: RuleRow) -> str:
    return f"{grant.subject_kind} {grant.subject}"


def _scope(grant: RuleRow) -> str:
    """Format where an RBAC rule applies: its namespace or "cluster", and its resourceNames if it has any."""
    scope = grant.namespace or "cluster"
    return f"{scope} (only {grant.names})" if grant.names else scope


def _workloads(grant: RuleRow) -> str:
    """Name the workloads that run as the subject of *grant*, without its namespace, or return a dash if none does."""
    namespace = grant.subject.partition("/")[0]
    names = [name.removeprefix(f"{namespace}/") for name in grant.workloads.items]
    return listed(names, 2) if names else "–"


def _binding(grant: RuleRow) -> str:
    """Return the bare name of the binding behind *grant*, with where it is defined unless it is built in."""
    name = grant.binding.partition(" ")[2].rpartition("/")[2]
    return name if grant.binding_source == BUILT_IN else f"{name} ({grant.binding_source})"
