"""``gxsim can-i``: whether a subject may make a request, who may make it, and everything that a subject may do.

Only the RBAC authorizer is modelled. Other authorizers, the groups that a login adds, and admission are not.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Annotated

import msgspec
from msgspec import Struct, structs

from gxsim.analysis.base.fix_table import Fix, FixRow, Label, tabulate_fixes
from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.inputs.case import Input, resolve_case
from gxsim.analysis.inputs.rbac.accounts import known_accounts, workloads_by_account
from gxsim.analysis.inputs.rbac.authorizer import (
    NAME,
    Grant,
    Permissions,
    load_permissions,
    nearest_grants,
    service_account_for,
)
from gxsim.analysis.inputs.rbac.resources import URL_VERBS, VERBS, ApiResource, list_resources, list_subresources
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.fields import as_list, nearest_name, suggest_name
from gxsim.loader.files.file_names import portable_source
from gxsim.loader.files.problems import raise_if_left_out
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.scenario.targets import ObjectTarget, match_one, matches_target
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, NO_EFFECT, NOT_MODELLED, UNKNOWN, NoGap, Note
from gxsim.model.base.table import Joined, Row, Table, TableSchema
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.rbac import (
    ACCOUNT,
    ANY,
    AUTHENTICATED,
    GROUP,
    NODE_PREFIX,
    RBAC_KINDS,
    UNAUTHENTICATED,
    AccessRequest,
    Binding,
    RbacRule,
    RbacSubject,
    parse_user_name,
)
from gxsim.util.sentences import Sentence, gxsim_command

_SubjectKind = Annotated[str, "ServiceAccount, User or Group"]
_Subject = Annotated[str, "Subject of the binding; namespace/name for a ServiceAccount", "Subject"]
_Namespace = Annotated[str, "Namespace in which the rule applies; empty if cluster-wide", "Namespace"]
_Verbs = Annotated[str, "Verbs of the rule", "Verbs"]
_Resources = Annotated[Joined, "Resources with their API groups, or non-resource URLs", "Resources"]
_Names = Annotated[str, "resourceNames of the rule; empty for all", "Names"]
_Binding = Annotated[str, "Kind and name of the binding", "Binding"]
_Role = Annotated[str, "Kind and name of its role", "Role"]
_BindingSource = Annotated[str, "File and line of the binding, or: built in", "Source"]
_RuleSource = Annotated[str, "File and line of the rule, or: built in", "Rule"]
_BuiltIn = Annotated[bool, "Whether every cluster has this binding for this subject"]
_Workloads = Annotated[Joined, "Workloads that use the ServiceAccount, or one in the group", "Workloads"]
_VERSION = re.compile(r"v\d+((alpha|beta)\d+)?(\.|$)")
_ACCOUNT_WORDS = ("sa", "serviceaccount", "serviceaccounts")
_VERB_HINTS = {  # the RBAC equivalents of kubectl commands and everyday words
    "exec": "create pods --subresource exec",
    "logs": "get pods --subresource log",
    "read": "get, list or watch",
    "describe": "get",
    **dict.fromkeys(("write", "apply", "edit"), "create, update or patch"),
}


class GrantRow(Row, frozen=True):
    """Rules that allow the request, or all rules of the subject."""

    subject_kind: _SubjectKind
    subject: _Subject
    namespace: _Namespace
    verbs: _Verbs
    resources: _Resources
    names: _Names
    binding: _Binding
    role: _Role
    binding_source: _BindingSource
    rule_source: _RuleSource
    built_in: _BuiltIn
    workloads: _Workloads


class NearMissRow(Row, frozen=True):
    """Rules that miss the request in one respect."""

    differs: Annotated[str, "What differs: verb, namespace, name, API group, subresource or account's namespace"]
    subject_kind: _SubjectKind
    subject: _Subject
    namespace: _Namespace
    verbs: _Verbs
    resources: _Resources
    names: _Names
    binding: _Binding
    role: _Role
    binding_source: _BindingSource
    rule_source: _RuleSource
    built_in: _BuiltIn
    workloads: _Workloads


GRANTS = TableSchema.of(GrantRow, "grants", given_by=("gxsim can-i",))
NEAREST = TableSchema.of(NearMissRow, "nearest", given_by=("gxsim can-i",))
TAKE_SNAPSHOT = Fix(
    Label.NEEDS, Sentence("Run ", gxsim_command("snapshot"), " with permission to list all RBAC objects.")
)


@dataclass(frozen=True, slots=True, kw_only=True)
class CanIResult(CommandResult):
    """The result of ``can_i``.

    ``allowed`` is None if the answer is unknown, or if the query lacks a subject or a request. ``request`` is None when
    listing a subject's permissions, and ``subject`` is None when listing who may make a request. ``missing`` are the
    RBAC kinds that the snapshot lacks for a complete answer. ``namespace`` is empty for all namespaces.
    ``without_role`` are the subject's bindings whose role does not exist.
    """

    grants: Table[GrantRow]
    nearest: Table[NearMissRow]
    fixes: Table[FixRow] = field(default_factory=lambda: tabulate_fixes(()))
    allowed: bool | None = None
    missing: tuple[str, ...] = ()
    request: AccessRequest | None = None
    subject: RbacSubject | None = None
    groups: tuple[str, ...] = ()
    namespace: str = ""
    is_namespaced: bool = True
    without_role: tuple[Binding, ...] = ()
    input_notes: tuple[Note, ...] = field(default=(), repr=False)
    case: Case = field(repr=False)

    @property
    def notes(self) -> tuple[Note, ...]:
        """The notes on the input and on how the arguments were interpreted."""
        return self.input_notes

    def __bool__(self) -> bool:
        """Return True if the request is allowed or, for a listing, if there is any grant."""
        return bool(self.allowed) if self.subject and self.request else bool(len(self.grants))

    @property
    def exit_code(self) -> int:
        """2 if the input lacks what would decide the request, 1 if it is denied, and otherwise 0."""
        return 2 if self.missing else int(self.allowed is False)

    @property
    def harm(self) -> Verdict | None:
        """OK if the request is allowed and BLOCKED if it is not. A listing has none, unless it is incomplete."""
        if self.request is None or self.subject is None:
            return Verdict.UNKNOWN if self.missing else None
        return derive_verdict(is_blocked=self.allowed is False, is_uncertain=self.allowed is None)


def can_i(
    paths: Input,
    verb: str = "",
    resource: str = "",
    *,
    as_user: str = "",
    as_groups: str | Sequence[str] = (),
    namespace: str = "",
    all_namespaces: bool = False,
    subresource: str | None = None,
    node_shapes: str | Sequence[str] = (),
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
) -> CanIResult:
    """Check whether RBAC allows a request, list who may make it, or list what a subject may do.

    Give a subject and a request for a yes or no, only a request for who may make it, or only a subject for all its
    rules.

    Parameters
    ----------
    paths : Case, str, Path or sequence of paths
        A snapshot or manifests. Nodes are not required.
    verb : str, optional
        The verb, such as ``get`` or ``create``.
    resource : str, optional
        The resource, as for ``kubectl auth can-i``: for example ``deploy``, ``secrets/db`` or ``/metrics``.
    as_user : str, optional
        A user, a ServiceAccount (``sa/web`` or ``shop/web``), or a workload, which stands for its ServiceAccount.
    as_groups : str or sequence of str, optional
        Groups in addition to those that the user implies.
    namespace : str, optional
        The namespace of the request. A yes or no defaults to ``default``, and listings to all namespaces.
    all_namespaces : bool, default False
        Make the request in all namespaces at once.
    subresource : str, optional
        The subresource, such as ``exec``.
    node_shapes, variables, strict : optional
        As for ``load``.

    Returns
    -------
    CanIResult
        ``allowed`` (True, False, or None if unknown), and the tables ``grants`` and ``nearest``.

    Raises
    ------
    ScenarioError
        If the input is invalid, or the verb, resource or ServiceAccount is unknown.

    Examples
    --------
    >>> gxsim.can_i("shop.yaml", "get", "secrets", as_user="deploy/web", namespace="shop").allowed
    False
    >>> gxsim.can_i("shop.yaml", "get", "/version", as_user="deploy/web").allowed
    True
    """
    groups = [str(name) for name in as_list(as_groups)]
    _check_arguments(verb, resource, has_subject=bool(as_user or groups), has_both=bool(namespace and all_namespaces))
    case = resolve_case(
        paths, LoadOptions(node_shapes, variables=variables, strict=strict), allow_unrendered=True, rolls_out=False
    )
    permissions, workloads = load_permissions(case.cluster), workloads_by_account(case.cluster)
    arguments = ArgumentResolver(case.cluster, permissions, workloads)
    members = [arguments.subject(as_user, namespace)] if as_user else []
    members += map(arguments.group, groups)
    answer = CanIResult(grants=GRANTS.build(()), nearest=NEAREST.build(()), namespace=namespace, case=case)
    if members:
        answer = replace(answer, subject=members[0], groups=_groups(members))
    if verb:
        asked = namespace or ("default" if members and not all_namespaces else "")
        request, is_namespaced = arguments.request(verb, resource, subresource, asked)
        answer = replace(answer, request=request, namespace=request.namespace, is_namespaced=is_namespaced)
    answer, grants, near = _evaluate(answer, permissions)
    rows = _GrantRows(workloads, case.file_names)
    notes = (*arguments.notes, *_namespace_notes(case, namespace), *_input_notes(answer, permissions))
    return replace(
        answer,
        grants=GRANTS.build(map(rows.row, grants)),
        nearest=NEAREST.build(
            NearMissRow(differs=difference, **structs.asdict(rows.row(grant))) for difference, grant in near
        ),
        fixes=tabulate_fixes([TAKE_SNAPSHOT] if answer.missing else []),
        input_notes=(*notes, *permissions.notes_on([*grants, *(grant for _, grant in near)])),
    )


def _check_arguments(verb: str, resource: str, *, has_subject: bool, has_both: bool) -> None:
    """Raise ScenarioError for an incomplete or contradictory query.

    A verb and a resource must come together, and may be omitted only if *has_subject*. *has_both* means that both a
    namespace and all namespaces were given.
    """
    if bool(verb) != bool(resource) or not (verb or has_subject):
        raise ScenarioError("can-i", "expected a verb and a resource, such as: get secrets")
    if has_both:
        raise ScenarioError(Argument("all_namespaces"), "contradicts ", Argument("namespace"), "; give one of them")


def _groups(members: Sequence[RbacSubject]) -> tuple[str, ...]:
    """Return the combined groups of the user and groups in *members*.

    An unauthenticated user is never also authenticated.
    """
    groups = dict.fromkeys(group for member in members for group in member.groups)
    return tuple(group for group in groups if group != AUTHENTICATED or UNAUTHENTICATED not in groups)


def _evaluate(
    question: CanIResult, permissions: Permissions
) -> tuple[CanIResult, list[Grant], list[tuple[str, Grant]]]:
    """Return *question* with its verdict, the grants that answer it, and the grants that almost allow its request.

    Each of the last is paired with the attribute in which it differs, such as the verb.
    """
    subject, request, namespace = question.subject, question.request, question.namespace
    if subject and request:
        decision = permissions.decide(subject.user, question.groups, request)
        answer = replace(
            question,
            allowed=decision.allowed if decision.is_certain else None,
            missing=() if decision.is_certain else permissions.missing_in(namespace),
            without_role=decision.without_role,
        )
        near = [] if decision.allowed else nearest_grants(permissions, subject, question.groups, request)
        return answer, list(decision.grants), near
    anywhere = question.is_namespaced and not namespace
    answer = replace(question, missing=permissions.missing_in(None if anywhere else namespace))
    if request:
        grants = permissions.who_may(request, in_any_namespace=anywhere)
        named = [] if request.name else permissions.who_may_by_name(request, in_any_namespace=anywhere)
        grants.sort(key=lambda grant: (grant.is_built_in, grant.namespace, grant.subject.kind, grant.subject.key))
        return answer, grants, [(NAME, grant) for grant in named]
    assert subject is not None
    grants = [
        grant
        for grant in permissions.grants(subject, question.groups)
        if anywhere or grant.namespace in ("", namespace)
    ]
    bound = (binding for binding, _ in permissions.find_bindings(subject.user, question.groups))
    without_role = tuple(binding for binding in bound if binding.role_key not in permissions.roles)
    return replace(answer, without_role=without_role), sorted(grants, key=lambda grant: grant.is_built_in), []


class _GrantRows:
    """Builds table rows for grants, caching what many rows share."""

    def __init__(self, workloads: Mapping[RbacSubject, Sequence[ObjectTarget]], file_names: Mapping[str, str]) -> None:
        names = defaultdict[RbacSubject, list[str]](list)
        for account, targets in workloads.items():
            for subject in (account, *(RbacSubject(GROUP, group) for group in account.groups)):
                names[subject] += [target.qualified_name for target in targets]
        self._workloads = {
            subject: Joined(tuple(sorted(subject_workloads))) for subject, subject_workloads in names.items()
        }
        self._file_names = file_names
        self._sources: dict[int, str] = {}

    def row(self, grant: Grant) -> GrantRow:
        subject, binding, rule = grant.subject, grant.binding, grant.rule
        return GrantRow(
            subject_kind=subject.kind,
            subject=subject.key,
            namespace=grant.namespace,
            verbs=", ".join(rule.verbs),
            resources=Joined(tuple(rule.targets)),
            names=", ".join(rule.resource_names),
            binding=str(binding),
            role=binding.role,
            binding_source=portable_source(binding.source, self._file_names),
            rule_source=self._source(rule),
            built_in=grant.is_built_in,
            workloads=self._workloads.get(parse_user_name(subject.user) if subject.user else subject, Joined()),
        )

    def _source(self, rule: RbacRule) -> str:
        if id(rule) not in self._sources:
            self._sources[id(rule)] = portable_source(rule.source, self._file_names)
        return self._sources[id(rule)]


def _namespace_notes(case: Case, namespace: str) -> Iterator[Note]:
    """Note a *namespace* that the input lacks, as it may be misspelt."""
    known = sorted({*case.cluster.namespaces, "default", "kube-system"})
    if namespace and namespace not in known:
        near = nearest_name(namespace, known)
        reason = "not found in the input" + (f"; did you mean {near!r}?" if near else "")
        yield Note(category=ASSUMED, subject=f"namespace {namespace}", reason=reason, first=True)


def _input_notes(answer: CanIResult, permissions: Permissions) -> Iterator[Note]:
    """Yield the input's notes that concern RBAC, and notes on what else could decide the request."""
    for note in answer.case.notes:
        if note.subject.partition(" ")[0] in (*RBAC_KINDS, ACCOUNT):
            yield replace(note, first=note.category in (LEFT_OUT, NO_EFFECT))
        elif note.category == LEFT_OUT:
            yield note
    if answer.missing:
        yield Note(
            category=UNKNOWN,
            subject="permissions",
            reason="the input lacks kinds",
            missing=answer.missing,
            no_gap=NoGap.JUDGED,
        )
    elif not permissions.is_of_snapshot:
        yield Note(category=ASSUMED, subject="bindings", reason="the cluster has only these and the built-in ones")
    if answer.subject and answer.subject.name.startswith(NODE_PREFIX) and not answer.allowed:
        reason = "it allows a kubelet what the pods of its node need"
        yield Note(
            category=NOT_MODELLED, subject="the Node authorizer", reason=reason, first=True, no_gap=NoGap.PESSIMISTIC
        )


class ArgumentResolver(Struct):
    """Resolves arguments against a cluster. ``notes`` collects the assumptions made in interpreting them.

    They are written as for kubectl. Source: Complete and resourceFor in k8s.io/kubectl pkg/cmd/auth/cani.go.
    """

    cluster: Cluster
    permissions: Permissions
    workloads: Mapping[RbacSubject, Sequence[ObjectTarget]]
    notes: list[Note] = msgspec.field(default_factory=list)

    def request(self, verb: str, text: str, subresource: str | None, namespace: str) -> tuple[AccessRequest, bool]:
        """Build the request for *verb* on *text*, a URL or ``RESOURCE[/NAME]``, and say whether it is namespaced.

        Unlike kubectl, this reads ``pods/exec`` as a subresource, and asks for a cluster-scoped resource in no
        namespace, as a real request does. Raises ScenarioError, with a suggestion, for an unknown verb, resource or
        subresource.
        """
        rules = list(dict.fromkeys(rule for role in self.permissions.roles.values() for rule in role.rules))
        if text.startswith("/"):
            if subresource:
                raise ScenarioError(Argument("subresource", subresource), "a URL has no subresources")
            return AccessRequest(
                verb=_check_verb(verb, URL_VERBS, [rule for rule in rules if rule.urls]), url=text
            ), False
        verb = _check_verb(verb, VERBS, [rule for rule in rules if not rule.urls])
        written, _, name = text.partition("/")
        resource = self._resource(written, list_resources(self.cluster.access_objects, rules))
        parts = list_subresources(resource.plural, rules)
        if subresource is None and name in parts:
            reason = f"read as subresource {name}; for an object of that name, add"
            self._assume(text, f"{reason} --subresource ''")
            name, subresource = "", name
        elif subresource and subresource not in parts and resource.is_served:
            problem = f"{resource} have no such subresource; {suggest_name(subresource, parts)}"
            raise ScenarioError(Argument("subresource", subresource), problem)
        if "/" in name and resource.plural != "signers":
            raise ScenarioError(
                text, "expected RESOURCE or RESOURCE/NAME; pass a subresource with ", Argument("subresource")
            )
        # A role is bound within a namespace, and a Namespace counts as inside itself (k8s.io/apiserver
        # pkg/endpoints/request).
        namespaced = resource.namespaced or verb == "bind"
        if not namespaced:
            namespace = name if (resource.plural, resource.group) == ("namespaces", "") else ""
        names = {"resource": resource.plural, "group": resource.group, "name": name, "namespace": namespace}
        return AccessRequest(verb=verb, subresource=subresource or "", **names), namespaced

    def _resource(self, text: str, known: Sequence[ApiResource]) -> ApiResource:
        """Resolve text such as ``deploy``, ``deployments.apps`` or ``deployments.v1.apps`` to a resource."""
        name, dot, group = text.lower().partition(".")
        group = _VERSION.sub("", group, count=1) if _VERSION.match(group) else group
        if name == ANY:
            return ApiResource(ANY, group)
        named = [resource for resource in known if name == resource.plural] + [
            resource for resource in known if name in resource.names
        ]
        if group == ANY and named:
            return ApiResource(named[0].plural, ANY, named[0].namespaced)
        matches = [resource for resource in named if not dot or resource.group == group]
        matches = matches or [resource for resource in named if resource.group.startswith(f"{group}.")]
        if served := [resource for resource in matches if resource.is_served]:
            return served[0]
        if len(groups := dict.fromkeys(matches)) > 1:
            raise ScenarioError(text, f"several groups have this resource; write {' or '.join(map(str, groups))}")
        if matches:
            return matches[0]
        if "." in group and not any(resource.is_served and resource.group == group for resource in known):
            near = nearest_name(text, [str(resource) for resource in known if resource.group])
            hint = f"; did you mean {near!r}?" if near else ""
            self._assume(text, f"a namespaced resource; not defined in the input{hint}")
            return ApiResource(name, group, is_served=False)
        by_name = {word: resource for resource in reversed(known) for word in (resource.plural, *resource.names)}
        suggestion = named[0] if named else by_name.get(nearest_name(name, by_name))
        hint = f"did you mean {str(suggestion)!r}?" if suggestion else "write custom resources as PLURAL.GROUP"
        raise ScenarioError(text, f"unknown resource; {hint}")

    def subject(self, text: str, namespace: str) -> RbacSubject:
        """Resolve *text* to a user, a ServiceAccount, or the ServiceAccount of a workload, preferring *namespace*.

        Raises ScenarioError for a ServiceAccount or workload that the input lacks, and for an ambiguous name.
        """
        bound = [parse_user_name(subject.user) for subject in self.permissions.subjects if subject.user]
        accounts = {
            *known_accounts(self.cluster),
            *self.workloads,
            *(subject for subject in bound if subject.kind == ACCOUNT),
        }
        user = parse_user_name(text)
        if user in bound or user in accounts:
            return user
        if ":" not in text and (account := self._account(text, namespace, sorted(accounts))):
            return account
        targets = [target for targets in self.workloads.values() for target in targets]
        if "/" in text and ":" not in text:
            raise_if_left_out(self.cluster.notes, text)
            names = [account.key for account in accounts] + [f"sa/{account.name}" for account in accounts]
            names += [f"{account.namespace}/sa/{account.name}" for account in accounts]
            for target in targets:
                names += [target.key, target.qualified_name, target.qualified_name.partition("/")[2]]
            hint = suggest_name(text, sorted(set(names)))
            raise ScenarioError(Argument("as_user", text), f"the input has no such ServiceAccount or workload; {hint}")
        if user.kind == ACCOUNT:
            near = nearest_name(user.key, keys := {account.key: account.user for account in sorted(accounts)})
            self._note_not_found(user, keys.get(near, ""))
        elif not text.startswith("system:"):
            names = [*(subject.name for subject in (*bound, *accounts)), *(target.name for target in targets)]
            self._note_not_found(user, nearest_name(text, sorted(set(names))))
        return user

    def group(self, name: str) -> RbacSubject:
        """Return the group *name*, adding a note if no binding names it."""
        group = RbacSubject(GROUP, name)
        bound = [subject.name for subject in self.permissions.subjects if subject.kind == GROUP]
        if name not in bound:
            self._note_not_found(group, nearest_name(name, bound))
        return group

    def _account(self, text: str, namespace: str, accounts: Sequence[RbacSubject]) -> RbacSubject | None:
        """Return the ServiceAccount that *text* names, or that of the workload or pod it names; else None."""
        words = text.split("/")
        if len(words) > 1 and words[-2].lower() in _ACCOUNT_WORDS:
            del words[-2]
        named = [account for account in accounts if words in ([account.name], [account.namespace, account.name])]
        named = [account for account in named if account.namespace == namespace] or named
        if len(named) > 1:
            ways = " or ".join(account.key for account in named[:6])
            raise ScenarioError(Argument("as_user", text), f"{len(named)} ServiceAccounts have this name; write {ways}")
        running = [(target, account) for account, targets in self.workloads.items() for target in targets]
        running = [pair for pair in running if matches_target(text, pair[0])] or self._pods(text)
        running = [pair for pair in running if pair[0].namespace == namespace] or running
        if named:
            if others := [(target, account) for target, account in running if account != named[0]]:
                reason = f"read as ServiceAccount {named[0].key}; {others[0][0].qualified_name} uses {others[0][1].key}"
                self._assume(text, reason)
            return named[0]
        target = match_one(text, dict(running), Argument("as_user", text))
        if len(running) > 1:
            ways = " or ".join(account.key for _, account in running)
            raise ScenarioError(Argument("as_user", text), f"its pods use several ServiceAccounts; write {ways}")
        return running[0][1] if target else None

    def _pods(self, text: str) -> list[tuple[ObjectTarget, RbacSubject]]:
        """List the pods that *text* names, each with its ServiceAccount."""
        pods = (pod for pod in self.cluster.pods if text.endswith(pod.name))
        named = (
            (ObjectTarget(kind="Pod", name=pod.name, namespace=pod.template.namespace), pod.template) for pod in pods
        )
        return [(target, service_account_for(template)) for target, template in named if matches_target(text, target)]

    def _note_not_found(self, subject: RbacSubject, near: str) -> None:
        """Note that the input lacks *subject*, suggesting the similar name *near* unless it is empty."""
        reason = "not found in the input" + (f"; did you mean {near!r}?" if near else "")
        self._assume(str(subject), reason)

    def _assume(self, subject: str, reason: str) -> None:
        self.notes.append(Note(category=ASSUMED, subject=subject, reason=reason, first=True))


def _check_verb(text: str, known: Collection[str], rules: Sequence[RbacRule]) -> str:
    """Return *text* if it is a *known* verb or one of *rules* names it, and otherwise raise ScenarioError."""
    verbs = list(dict.fromkeys((*known, *(verb for rule in rules for verb in rule.verbs))))
    if text not in verbs:
        hint = f"ask for {_VERB_HINTS[text]}" if text in _VERB_HINTS else suggest_name(text.lower(), verbs)
        raise ScenarioError(text, f"unknown verb; {hint}")
    return text
