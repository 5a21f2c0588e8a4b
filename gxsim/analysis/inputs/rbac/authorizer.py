"""The RBAC authorizer, with ClusterRole aggregation and a search for near misses of a denied request.

Sources: kubernetes plugin/pkg/auth/authorizer/rbac/rbac.go, pkg/registry/rbac/validation/rule.go and
pkg/controller/clusterroleaggregation/clusterroleaggregation_controller.go.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from functools import cache, cached_property

from msgspec import Struct

from gxsim.loader.case import partial_snapshot_namespaces
from gxsim.loader.objects.rbac import BOOTSTRAP_VERSION, bootstrap_policy, parse_roles_and_bindings
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import RUNNING_KINDS, Cluster
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.rbac import (
    ACCOUNT,
    ANY,
    BUILT_IN,
    GROUP,
    MASTERS,
    RBAC_KINDS,
    USER,
    AccessRequest,
    Binding,
    Key,
    RbacRule,
    RbacSubject,
    Role,
    parse_user_name,
)


def aggregate_roles(roles: Iterable[Role]) -> list[Role]:
    """Return *roles* with each aggregated ClusterRole given the rules of all roles that it selects, transitively.

    Its own rules stay only if it gains none, because the controller then applies nothing. Roles that select each other
    keep all their rules, which is the most that any order of reconciliation can leave.
    """
    roles = list(roles)
    by_name = {role.name: role for role in sorted(roles, key=lambda role: role.name) if role.kind == "ClusterRole"}
    selected = {
        name: [
            other.name
            for selector in role.aggregates
            for other in by_name.values()
            if other is not role and selector.matches(other.labels)
        ]
        for name, role in by_name.items()
        if role.aggregates
    }
    reached = {name: _transitive_selection(name, selected) for name in selected}
    replaced = {
        name for name, others in reached.items() if name not in others and any(by_name[other].rules for other in others)
    }

    def settled(role: Role) -> Role:
        sources = [by_name[name] for name in (*reached[role.name], role.name) if name not in replaced]
        return replace(role, rules=tuple(dict.fromkeys(rule for source in sources for rule in source.rules)))

    return [settled(role) if role.kind == "ClusterRole" and role.aggregates else role for role in roles]


def _transitive_selection(name: str, selected: Mapping[str, list[str]]) -> dict[str, None]:
    """Return the ClusterRoles that *name* aggregates, directly or transitively, in the controller's order.

    *selected* maps each aggregating role to the names of the roles that its selectors match.
    """
    reached: dict[str, None] = {}
    waiting = selected[name][::-1]
    while waiting:
        if (other := waiting.pop()) not in reached:
            reached[other] = None
            waiting += selected.get(other, [])[::-1]
    return reached


_URLS = ""  # index key for the rules with non-resource URLs


class Grant(Struct, frozen=True):
    """One rule that a binding gives to one of its subjects."""

    subject: RbacSubject
    binding: Binding
    rule: RbacRule

    @property
    def namespace(self) -> str:
        """The namespace in which the rule applies; empty if it is cluster-wide."""
        return self.binding.namespace

    @property
    def is_built_in(self) -> bool:
        """Whether every cluster has this binding for this subject."""
        return (self.binding.full_key, self.subject) in _bootstrap_subjects()

    @property
    def has_built_in_role(self) -> bool:
        """True if the bound role is a Kubernetes default, such as cluster-admin."""
        return any(role.full_key == self.binding.role_key for role in bootstrap_policy())

    def allows(self, request: AccessRequest) -> bool:
        return _is_in_scope(self.binding, request) and self.rule.allows(request)


class AuthorizationDecision(Struct, frozen=True, kw_only=True):
    """The authorizer's answer to one request.

    ``grants`` allow it, one per binding; system:masters needs none. A denial is uncertain if the input may lack objects
    that allow the request. ``without_role`` are the user's applicable bindings whose role does not exist.
    """

    allowed: bool
    is_certain: bool = True
    grants: tuple[Grant, ...] = ()
    without_role: tuple[Binding, ...] = ()


class Permissions:
    """The roles and bindings of a cluster, indexed by subject and by resource.

    ``roles`` include their aggregated rules. ``bindings`` start with the cluster-wide ones. ``missing`` are the RBAC
    kinds that a snapshot may not fully contain, and ``notes`` name unreadable objects.
    """

    def __init__(self, objects: Iterable[Role | Binding], cluster: Cluster, notes: Iterable[Note] = ()) -> None:
        objects = list(objects)
        self._cluster = cluster
        self.is_of_snapshot = bool(cluster.exported_kinds & RUNNING_KINDS) or any(obj.is_live for obj in objects)
        self._only_namespaces = _only_namespaces(objects, cluster)
        self.notes = tuple(notes)
        roles = aggregate_roles(obj for obj in objects if isinstance(obj, Role))
        self.roles: Mapping[Key, Role] = {role.full_key: role for role in roles}
        self.bindings = sorted((obj for obj in objects if isinstance(obj, Binding)), key=lambda obj: obj.full_key)
        self.missing = self.missing_in(None)
        self._by_name: dict[tuple[str, bool], list[tuple[int, RbacSubject]]] = defaultdict(list)
        self._by_role: dict[Key, list[int]] = defaultdict(list)
        for row, binding in enumerate(self.bindings):
            self._by_role[binding.role_key].append(row)
            for subject in binding.subjects:
                self._by_name[subject.user or subject.name, subject.kind == GROUP].append((row, subject))

    def missing_in(self, namespace: str | None) -> tuple[str, ...]:
        """Return the RBAC kinds that a snapshot lacks for requests in *namespace*.

        An empty string means cluster-scoped requests, and None means any namespace. Manifests are assumed to be
        complete.
        """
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
    def subjects(self) -> list[RbacSubject]:
        """The subjects that any binding names, sorted."""
        return sorted({subject for binding in self.bindings for subject in binding.subjects})

    @cached_property
    def direct_grants(self) -> Mapping[RbacSubject, list[Grant]]:
        """The grants of each subject from bindings that name it directly, rather than through a group."""
        grants = defaultdict[RbacSubject, list[Grant]](list)
        for binding in self.bindings:
            for named in dict.fromkeys(binding.subjects):
                subject = parse_user_name(named.name) if named.kind == USER else named
                grants[subject] += [Grant(named, binding, rule) for rule in self.bound_rules(binding)]
        return dict(sorted(grants.items()))

    def bound_rules(self, binding: Binding) -> tuple[RbacRule, ...]:
        """Return the rules of the role of *binding*, or () if the role does not exist."""
        role = self.roles.get(binding.role_key)
        return role.rules if role else ()

    def find_bindings(self, user: str, groups: Iterable[str]) -> list[tuple[Binding, RbacSubject]]:
        """List the bindings that name *user* or one of *groups*, each with the first subject that matches."""
        rows: dict[int, RbacSubject] = {}
        for name in ((user, False), *((group, True) for group in groups)):
            for row, subject in self._by_name.get(name, ()):
                rows.setdefault(row, subject)
        return [(self.bindings[row], rows[row]) for row in sorted(rows)]

    def decide(self, user: str, groups: Iterable[str], request: AccessRequest) -> AuthorizationDecision:
        """Authorize *request* for a *user* in exactly these *groups*. ``Subject.groups`` has the implied ones."""
        groups = tuple(groups)
        bound = [pair for pair in self.find_bindings(user, groups) if _is_in_scope(pair[0], request)]
        grants = tuple(
            Grant(subject, binding, rule)
            for binding, subject in bound
            if (rule := _first_rule(self.bound_rules(binding), request))
        )
        allowed = bool(grants) or MASTERS in groups
        return AuthorizationDecision(
            allowed=allowed,
            is_certain=allowed or not self.missing_in(request.namespace),
            grants=grants,
            without_role=tuple(binding for binding, _ in bound if binding.role_key not in self.roles),
        )

    def who_may(self, request: AccessRequest, *, in_any_namespace: bool = False) -> list[Grant]:
        """List a grant for each subject of each binding that allows *request*. Groups are not expanded.

        With *in_any_namespace*, the RoleBindings of all namespaces count, whatever the request's namespace.
        """
        return self._granting(request, lambda rules: _first_rule(rules, request), in_any_namespace)

    def who_may_by_name(self, request: AccessRequest, *, in_any_namespace: bool = False) -> list[Grant]:
        """List the grants that allow *request* only for specific resourceNames, and not as it is asked.

        *in_any_namespace* works as in ``who_may``.
        """

        def limited_rule(rules: tuple[RbacRule, ...]) -> RbacRule | None:
            limited = (r for r in rules if r.resource_names and r.allows(replace(request, name=r.resource_names[0])))
            return None if _first_rule(rules, request) else next(limited, None)

        return self._granting(request, limited_rule, in_any_namespace)

    def _granting(
        self,
        request: AccessRequest,
        rule_among: Callable[[tuple[RbacRule, ...]], RbacRule | None],
        in_any_namespace: bool,
    ) -> list[Grant]:
        """List a grant for each subject of each binding in scope for *request* whose role has a matching rule.

        *rule_among* takes a role's rules and returns the matching one, or None.
        """
        patterns = (_URLS,) if request.url else request.patterns
        keys = {key for pattern in patterns for key in self._by_resource.get(pattern, ())}
        rules = {key: rule for key in keys if (rule := rule_among(self.roles[key].rules))}
        bindings = (self.bindings[row] for row in sorted(row for key in rules for row in self._by_role[key]))
        return [
            Grant(subject, binding, rules[binding.role_key])
            for binding in bindings
            if _is_in_scope(binding, request) or (in_any_namespace and not request.url)
            for subject in binding.subjects
        ]

    def grants(self, subject: RbacSubject, groups: Iterable[str] | None = None) -> list[Grant]:
        """List the grants of *subject* in any namespace, including those of *groups* (default: its implied ones)."""
        bound = self.find_bindings(subject.user, subject.groups if groups is None else groups)
        return [
            Grant(named, binding, rule)
            for binding, named in bound
            for rule in self.bound_rules(binding)
            if not (rule.urls and binding.namespace)
        ]

    def notes_on(self, grants: Iterable[Grant]) -> Iterator[Note]:
        """Yield notes on unreadable RBAC objects, and on the built-in roles that *grants* rely on."""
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
        """The keys of the bound roles, indexed by each ``resources`` entry of their rules."""
        roles = defaultdict(set)
        for key in self._by_role.keys() & self.roles.keys():
            for rule in self.roles[key].rules:
                for resource in (*rule.resources, *([_URLS] if rule.urls else [])):
                    roles[resource].add(key)
        return roles


def load_permissions(cluster: Cluster) -> Permissions:
    """Read the roles and bindings of *cluster*, adding the built-in ones that the input lacks.

    If a snapshot has any built-in object of a kind, it is assumed to have all of that kind.
    """
    objects, notes = parse_roles_and_bindings(cluster.access_objects)
    built_in = {obj.full_key: obj for obj in bootstrap_policy()}
    exported = {obj.kind for obj in objects if obj.is_live and obj.full_key in built_in}
    lacking = {key: obj for key, obj in built_in.items() if obj.kind not in exported}
    return Permissions((lacking | {obj.full_key: obj for obj in objects}).values(), cluster, notes)


def service_account_for(template: PodTemplate) -> RbacSubject:
    """Return the ServiceAccount that the pods of *template* use."""
    spec = template.manifest.get("spec") or {}
    return RbacSubject(
        ACCOUNT, spec.get("serviceAccountName") or spec.get("serviceAccount") or "default", template.namespace
    )


def _only_namespaces(objects: Iterable[Role | Binding], cluster: Cluster) -> Collection[str]:
    """Return the namespaces to which a snapshot's Roles and RoleBindings are limited; empty if it covers all."""
    shown = {obj.namespace for obj in objects if obj.is_live and obj.namespace}
    if namespaces := partial_snapshot_namespaces(cluster):
        return namespaces if shown.issubset(namespaces) else ()
    return shown if len(shown) == 1 and "Pod" not in cluster.exported_kinds and "kube-system" not in shown else ()


def _is_in_scope(binding: Binding, request: AccessRequest) -> bool:
    return not binding.namespace or (binding.namespace == request.namespace and not request.url)


def _first_rule(rules: Iterable[RbacRule], request: AccessRequest) -> RbacRule | None:
    return next((rule for rule in rules if rule.allows(request)), None)


@cache
def _bootstrap_subjects() -> frozenset[tuple[Key, RbacSubject]]:
    bindings = (obj for obj in bootstrap_policy() if isinstance(obj, Binding))
    return frozenset((binding.full_key, subject) for binding in bindings for subject in binding.subjects)


# How a grant can differ from a request, likeliest mistake first.
ACCOUNT_NAMESPACE = "account's namespace"
NAMESPACE, NAME, API_GROUP, SUBRESOURCE, VERB = "namespace", "name", "API group", "subresource", "verb"
DIFFERENCES = (ACCOUNT_NAMESPACE, NAME, API_GROUP, NAMESPACE, SUBRESOURCE, VERB)


def nearest_grants(
    permissions: Permissions, subject: RbacSubject, groups: Iterable[str], request: AccessRequest
) -> list[tuple[str, Grant]]:
    """List the grants that would allow the denied *request* if one attribute differed, such as its verb or namespace.

    Each is paired with the name of that attribute.
    """
    near = [
        (difference, grant)
        for grant in permissions.grants(subject, groups)
        if (difference := next((name for name, other in _variants(request, grant) if grant.allows(other)), ""))
    ]
    if subject.kind == ACCOUNT:
        others = (grant for grant in permissions.who_may(request) if grant.subject.kind == ACCOUNT)
        near += [(ACCOUNT_NAMESPACE, grant) for grant in others if grant.subject.name == subject.name != "default"]
    return sorted(near, key=lambda pair: DIFFERENCES.index(pair[0]))


def _variants(request: AccessRequest, grant: Grant) -> Iterator[tuple[str, AccessRequest]]:
    """Yield (attribute name, changed request) for each single change that brings *request* closer to *grant*.

    A changed request that the grant allows reveals a near miss, such as the wrong verb or namespace.
    """
    rule = grant.rule
    yield from ((VERB, replace(request, verb=verb)) for verb in rule.verbs[:1])
    if request.url:
        return
    yield NAMESPACE, replace(request, namespace=grant.namespace)
    yield from ((NAME, replace(request, name=name)) for name in rule.resource_names[:1])
    if ANY not in rule.resources:
        yield from ((API_GROUP, replace(request, group=group)) for group in rule.api_groups[:1])
    yield from (
        (SUBRESOURCE, replace(request, subresource=part)) for part in _named_subresources(rule, request.resource)
    )


def _named_subresources(rule: RbacRule, plural: str) -> list[str]:
    """List the subresources of *plural* that *rule* names. An empty string stands for the resource itself."""
    return [part for name, _, part in (resource.partition("/") for resource in rule.resources) if name == plural]
