"""The RBAC authorizer: whether a user may make a request, who may, and all that a subject may.

Source: kubernetes plugin/pkg/auth/authorizer/rbac/rbac.go and pkg/registry/rbac/validation/rule.go.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cache, cached_property

from gxsim.analysis.rbac.aggregation import aggregated
from gxsim.loader.case import only_namespaces
from gxsim.loader.objects.rbac import BOOTSTRAP_VERSION, bootstrap_policy, roles_and_bindings
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import RUNNING_KINDS, Cluster
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.rbac import (
    ACCOUNT,
    BUILT_IN,
    GROUP,
    MASTERS,
    RBAC_KINDS,
    USER,
    Binding,
    Key,
    Request,
    Role,
    Rule,
    Subject,
    subject_of_user,
)

_URLS = ""  # in place of a resource, for the rules that have URLs


@dataclass(frozen=True, slots=True)
class Grant:
    """One rule that a binding gives to one of its subjects; binding and rule have a ``source``."""

    subject: Subject
    binding: Binding
    rule: Rule

    @property
    def namespace(self) -> str:
        """Where the rule holds; empty for the whole cluster."""
        return self.binding.namespace

    @property
    def is_built_in(self) -> bool:
        """Whether every cluster has the binding, and has it for this subject."""
        return (self.binding.full_key, self.subject) in _bootstrap_subjects()

    def allows(self, request: Request) -> bool:
        return _holds_for(self.binding, request) and self.rule.allows(request)


@dataclass(frozen=True, slots=True, kw_only=True)
class Decision:
    """The answer to one request. ``grants`` allow it, one for each binding; system:masters needs none.

    A refusal is not certain where the input lacks objects that might allow the request. ``without_role`` are the
    user's bindings for it whose role does not exist.
    """

    allowed: bool
    is_certain: bool = True
    grants: tuple[Grant, ...] = ()
    without_role: tuple[Binding, ...] = ()


class Permissions:
    """The roles and bindings of a cluster, indexed by subject and by resource.

    ``roles`` have their aggregated rules. ``bindings`` begin with those of the whole cluster. ``missing`` are the RBAC
    kinds of which a snapshot may lack objects, and ``notes`` name the objects that cannot be read.
    """

    def __init__(self, objects: Iterable[Role | Binding], cluster: Cluster, notes: Iterable[Note] = ()) -> None:
        objects = list(objects)
        self._cluster = cluster
        self.is_of_snapshot = bool(cluster.exported_kinds & RUNNING_KINDS) or any(one.is_live for one in objects)
        self._only_namespaces = _only_namespaces(objects, cluster)
        self.notes = tuple(notes)
        roles = aggregated(one for one in objects if isinstance(one, Role))
        self.roles: Mapping[Key, Role] = {role.full_key: role for role in roles}
        self.bindings = sorted((one for one in objects if isinstance(one, Binding)), key=lambda one: one.full_key)
        self.missing = self.missing_in(None)
        self._by_name: dict[tuple[str, bool], list[tuple[int, Subject]]] = defaultdict(list)
        self._by_role: dict[Key, list[int]] = defaultdict(list)
        for row, binding in enumerate(self.bindings):
            self._by_role[binding.role_key].append(row)
            for subject in binding.subjects:
                self._by_name[subject.user or subject.name, subject.kind == GROUP].append((row, subject))

    def missing_in(self, namespace: str | None) -> tuple[str, ...]:
        """The kinds that a snapshot lacks for requests in *namespace*; empty: for the whole cluster, None: anywhere."""
        if not self.is_of_snapshot:
            return ()
        cluster = self._cluster
        elsewhere = bool(self._only_namespaces) and namespace not in self._only_namespaces

        def lacks(kind: str) -> bool:
            if kind.startswith("Cluster"):
                return kind not in cluster.exported_kinds
            others = cluster.partial_kinds.get(kind, ())
            is_partial = bool(others) if namespace is None else namespace in others
            return namespace != "" and (kind not in cluster.exported_kinds or elsewhere or is_partial)

        return tuple(filter(lacks, RBAC_KINDS))

    @property
    def subjects(self) -> list[Subject]:
        """All that a binding names, sorted."""
        return sorted({subject for binding in self.bindings for subject in binding.subjects})

    @cached_property
    def own_grants(self) -> Mapping[Subject, list[Grant]]:
        """The grants of the bindings that name each subject itself, and not a group that it is in."""
        grants = defaultdict[Subject, list[Grant]](list)
        for binding in self.bindings:
            for named in dict.fromkeys(binding.subjects):
                subject = subject_of_user(named.name) if named.kind == USER else named
                grants[subject] += [Grant(named, binding, rule) for rule in self.rules_of(binding)]
        return dict(sorted(grants.items()))

    def rules_of(self, binding: Binding) -> tuple[Rule, ...]:
        """The rules that *binding* gives; none where its role does not exist."""
        role = self.roles.get(binding.role_key)
        return role.rules if role else ()

    def bindings_of(self, user: str, groups: Iterable[str]) -> list[tuple[Binding, Subject]]:
        """The bindings that name *user* or one of *groups*, each with the first subject by which it does."""
        rows: dict[int, Subject] = {}
        for name in ((user, False), *((group, True) for group in groups)):
            for row, subject in self._by_name.get(name, ()):
                rows.setdefault(row, subject)
        return [(self.bindings[row], rows[row]) for row in sorted(rows)]

    def decide(self, user: str, groups: Iterable[str], request: Request) -> Decision:
        """Whether *user* may make *request*, who is in exactly these *groups*: ``Subject.groups`` has the implied."""
        groups = tuple(groups)
        bound = [pair for pair in self.bindings_of(user, groups) if _holds_for(pair[0], request)]
        grants = tuple(
            Grant(subject, binding, rule)
            for binding, subject in bound
            if (rule := _first_rule(self.rules_of(binding), request))
        )
        allowed = bool(grants) or MASTERS in groups
        return Decision(
            allowed=allowed,
            is_certain=allowed or not self.missing_in(request.namespace),
            grants=grants,
            without_role=tuple(binding for binding, _ in bound if binding.role_key not in self.roles),
        )

    def who_may(self, request: Request, *, in_any_namespace: bool = False) -> list[Grant]:
        """A grant for each subject of each binding that allows *request*; a group stands for its members.

        With *in_any_namespace* the RoleBindings of all namespaces count, whichever the request names.
        """
        return self._granting(request, lambda rules: _first_rule(rules, request), in_any_namespace)

    def who_may_some(self, request: Request, *, in_any_namespace: bool = False) -> list[Grant]:
        """The same for the bindings that allow *request* only for the objects that a rule names."""

        def limited_rule(rules: tuple[Rule, ...]) -> Rule | None:
            limited = (r for r in rules if r.resource_names and r.allows(replace(request, name=r.resource_names[0])))
            return None if _first_rule(rules, request) else next(limited, None)

        return self._granting(request, limited_rule, in_any_namespace)

    def _granting(
        self, request: Request, rule_among: Callable[[tuple[Rule, ...]], Rule | None], in_any_namespace: bool
    ) -> list[Grant]:
        patterns = (_URLS,) if request.url else request.patterns
        keys = {key for pattern in patterns for key in self._by_resource.get(pattern, ())}
        rules = {key: rule for key in keys if (rule := rule_among(self.roles[key].rules))}
        bindings = (self.bindings[row] for row in sorted(row for key in rules for row in self._by_role[key]))
        return [
            Grant(subject, binding, rules[binding.role_key])
            for binding in bindings
            if _holds_for(binding, request) or (in_any_namespace and not request.url)
            for subject in binding.subjects
        ]

    def grants(self, subject: Subject, groups: Iterable[str] | None = None) -> list[Grant]:
        """All rules that *subject* has in any namespace, also through *groups*: by default those that it implies."""
        bound = self.bindings_of(subject.user, subject.groups if groups is None else groups)
        return [
            Grant(named, binding, rule)
            for binding, named in bound
            for rule in self.rules_of(binding)
            if not (rule.urls and binding.namespace)
        ]

    def notes_on(self, grants: Iterable[Grant]) -> Iterator[Note]:
        """The notes of an answer that rests on *grants*: what cannot be read, and built-in objects that it uses."""
        yield from self.notes
        roles = {
            grant.binding.role_name
            for grant in grants
            if BUILT_IN in (grant.binding.source, self.roles[grant.binding.role_key].source)
        }
        if roles:
            subject = f"built-in role {min(roles)}" if len(roles) == 1 else f"{len(roles)} built-in roles"
            reason = f"not in the input; using the defaults of Kubernetes {BOOTSTRAP_VERSION}"
            yield Note(category=ASSUMED, subject=subject, reason=reason)

    @cached_property
    def _by_resource(self) -> Mapping[str, set[Key]]:
        """The roles with a binding by each entry of the ``resources`` of their rules."""
        roles = defaultdict(set)
        for key in self._by_role.keys() & self.roles.keys():
            for rule in self.roles[key].rules:
                for resource in (*rule.resources, *([_URLS] if rule.urls else [])):
                    roles[resource].add(key)
        return roles


def permissions_of(cluster: Cluster) -> Permissions:
    """The roles and bindings of *cluster*, read now, with the built-in ones that the input lacks.

    A snapshot that has a built-in object of a kind has all of that kind that its cluster has.
    """
    objects, notes = roles_and_bindings(cluster.access_objects)
    built_in = {one.full_key: one for one in bootstrap_policy()}
    exported = {one.kind for one in objects if one.is_live and one.full_key in built_in}
    lacking = {key: one for key, one in built_in.items() if one.kind not in exported}
    return Permissions((lacking | {one.full_key: one for one in objects}).values(), cluster, notes)


def account_of(template: PodTemplate) -> Subject:
    """The ServiceAccount under which the pods of *template* run."""
    spec = template.manifest.get("spec") or {}
    return Subject(
        ACCOUNT, spec.get("serviceAccountName") or spec.get("serviceAccount") or "default", template.namespace
    )


def _only_namespaces(objects: Iterable[Role | Binding], cluster: Cluster) -> Collection[str]:
    """The namespaces whose Roles and RoleBindings a snapshot is limited to; empty where it has those of all."""
    shown = {one.namespace for one in objects if one.is_live and one.namespace}
    if namespaces := only_namespaces(cluster):
        return namespaces if shown.issubset(namespaces) else ()
    return shown if len(shown) == 1 and "Pod" not in cluster.exported_kinds and "kube-system" not in shown else ()


def _holds_for(binding: Binding, request: Request) -> bool:
    return not binding.namespace or (binding.namespace == request.namespace and not request.url)


def _first_rule(rules: Iterable[Rule], request: Request) -> Rule | None:
    return next((rule for rule in rules if rule.allows(request)), None)


@cache
def _bootstrap_subjects() -> frozenset[tuple[Key, Subject]]:
    bindings = (one for one in bootstrap_policy() if isinstance(one, Binding))
    return frozenset((binding.full_key, subject) for binding in bindings for subject in binding.subjects)
