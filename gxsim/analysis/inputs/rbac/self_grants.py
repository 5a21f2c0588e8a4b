"""Find the permissions that a subject can grant itself with ``bind`` and ``escalate``, transitively.

The roleRef of a binding is immutable, so an existing binding can only give the role that it already has. Source:
kubernetes.io/docs/reference/access-authn-authz/rbac, "Privilege escalation prevention and bootstrapping".
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from typing import NamedTuple

from gxsim.analysis.inputs.rbac import privileges
from gxsim.analysis.inputs.rbac.authorizer import Grant, Permissions
from gxsim.analysis.inputs.rbac.privileges import GrantIndex, combine_grants, common_names, covers, is_cluster_wide
from gxsim.model.k8s.rbac import ANY, BINDING_KINDS, ROLE_KINDS, Binding, Key, RbacRule, RbacSubject

CLUSTER_ROLE, ROLE = ROLE_KINDS
CLUSTER_BINDING, BINDING = BINDING_KINDS
ADMIN_ROLE = (CLUSTER_ROLE, "", "cluster-admin")
ALL_RULES = (RbacRule(verbs=(ANY,), api_groups=(ANY,), resources=(ANY,)),)
MAX_WAYS = 2  # per outcome; a second way shows that removing the first is not enough


class BindingScope(NamedTuple):
    """Where a binding of *kind* applies. A RoleBinding without a *namespace* stands for one in any namespace."""

    kind: str
    namespace: str

    def __str__(self) -> str:
        return "" if self.kind == CLUSTER_BINDING else f" in {self.namespace or 'any namespace'}"


Outcome = tuple[BindingScope, tuple[RbacRule, ...]]


class GrantSource(NamedTuple):
    """An existing *binding*, and the *subject* in it through which a grant applies. A fix can remove that subject."""

    binding: Key
    subject: RbacSubject


class SelfGrant(NamedTuple):
    """The *rules* that a subject can grant itself in a *scope* by using *grants*. *words* describe how."""

    scope: BindingScope
    rules: tuple[RbacRule, ...]
    words: str
    grants: tuple[Grant, ...]


class SelfGrantClosure:
    """The grants that *subject* has, plus those that it can give itself. ``holder`` contains both."""

    def __init__(self, subject: RbacSubject, permissions: Permissions):
        """Collect the grants of *subject*, then add those that it can give itself until no new ones appear."""
        self._subject, self._permissions = subject, permissions
        self._by_binding: dict[Binding, SelfGrant] = {}
        self._traces: dict[Binding, tuple[list[str], list[Grant]]] = {}  # many grants share a synthetic binding
        self._sources: dict[Key, set[GrantSource]] = {}  # by synthetic binding
        self.holder = self._index(permissions.grants(subject))
        known = set[Outcome]()
        while self_grants := self._new_self_grants(known):
            known.update((self_grant.scope, self_grant.rules) for self_grant in self_grants)
            self.holder = self._index(
                [*self.holder.grants, *(grant for self_grant in self_grants for grant in self._as_grants(self_grant))]
            )

    def trace(self, grants: Iterable[Grant]) -> tuple[list[str], list[Grant]]:
        """Describe, in order, how the subject gives itself *grants*, and return the existing grants that this takes.

        A grant that it already has needs no step and is returned as it is.
        """
        words, needed = list[str](), list[Grant]()
        for grant in grants:
            self_grant = self._by_binding.get(grant.binding)
            if self_grant is None:
                needed.append(grant)
                continue
            if grant.binding not in self._traces:
                self._traces[grant.binding] = self.trace(self_grant.grants)
            earlier, real_grants = self._traces[grant.binding]
            words += [*earlier, self_grant.words]
            needed += real_grants
        return [*dict.fromkeys(words)], [*dict.fromkeys(needed)]

    def find_sources(self, *grants: Grant) -> set[GrantSource]:
        """Return the existing bindings on which *grants* depend."""
        sources = set[GrantSource]()
        for grant in grants:
            source = GrantSource(grant.binding.full_key, grant.subject)
            sources.update(self._sources.get(source.binding, [source]))
        return sources

    def _index(self, grants: Iterable[Grant]) -> GrantIndex:
        index = GrantIndex(grants)
        index.drop_redundant(self.find_sources)
        return index

    def _as_grants(self, self_grant: SelfGrant) -> list[Grant]:
        """Turn *self_grant* into grants through a synthetic binding, whose name no real object can have."""
        kind, namespace = self_grant.scope
        binding = Binding(kind=kind, namespace=namespace, name=f"/{len(self._by_binding)}", role_kind="", role_name="")
        self._by_binding[binding] = self_grant
        self._sources[binding.full_key] = self.find_sources(*self_grant.grants)
        return [Grant(self._subject, binding, rule) for rule in self_grant.rules]

    def _new_self_grants(self, known: Collection[Outcome]) -> list[SelfGrant]:
        """Return up to MAX_WAYS ways for the subject to grant itself each (scope, rules) pair not in *known*."""
        ways = defaultdict[Outcome, list[SelfGrant]](list)
        for self_grant in self._candidate_self_grants():
            if (outcome := (self_grant.scope, self_grant.rules)) not in known and len(ways[outcome]) < MAX_WAYS:
                ways[outcome].append(self_grant)
        return [self_grant for self_grants in ways.values() for self_grant in self_grants]

    def _candidate_self_grants(self) -> Iterator[SelfGrant]:
        """Yield every way in which the subject can grant itself rules with the verbs ``bind`` and ``escalate``."""
        for kind in ROLE_KINDS:
            for bind in self._may(privileges.BIND_ROLES[kind]):
                yield from self._by_new_binding(kind, bind)
                yield from self._by_existing_binding(kind, bind)
            for escalate in self._may(privileges.ESCALATE_ROLES[kind]):
                yield from self._by_own_role(kind, escalate)
                yield from self._by_other_role(kind, escalate)

    def _may(self, action: privileges.RbacAction) -> list[Grant]:
        """List the subject's grants that allow *action*.

        Grants that allow everything are skipped, because they leave nothing to gain.
        """
        return [grant for grant in self.holder.allowing(action) if not self.holder.allows_everything(grant)]

    def _new_bindings(self, kind: str, needed: Iterable[Grant]) -> Iterator[tuple[BindingScope, Grant]]:
        """Yield the scopes in which the subject can bind a role of *kind* while the *needed* grants apply.

        Each comes with the grant that allows creating the binding.
        """
        choices = [[grant] for grant in needed]
        for namespace, grants in combine_grants(self._may(privileges.CREATE_RBAC[BINDING]), *choices):
            yield BindingScope(BINDING, namespace), grants[0]
        if kind == CLUSTER_ROLE and all(is_cluster_wide(grant) for (grant,) in choices):
            for grant in self._may(privileges.CREATE_RBAC[CLUSTER_BINDING]):
                yield BindingScope(CLUSTER_BINDING, ""), grant

    def _roles(self, kind: str, namespace: str, grants: Iterable[Grant]) -> list[Key]:
        """List the roles of *kind* that can be bound in *namespace* (empty for any) and that all *grants* cover by
        name.
        """
        names = common_names(grants)
        keys = (key for key in self._permissions.roles if key[0] == kind and (names is None or key[2] in names))
        return [key for key in keys if not namespace or key[1] in ("", namespace)]

    def _by_new_binding(self, kind: str, bind: Grant) -> Iterator[SelfGrant]:
        """Yield the roles that the subject can bind to itself by creating a binding.

        *bind* is its grant of the verb ``bind`` on *kind*, which is Role or ClusterRole.
        """
        for scope, create in self._new_bindings(kind, [bind]):
            keys = self._roles(kind, scope.namespace, [bind])
            for key in [ADMIN_ROLE] if ADMIN_ROLE in keys else keys:
                role, role_scope = self._permissions.roles[key], BindingScope(scope.kind, key[1] or scope.namespace)
                yield SelfGrant(
                    role_scope, role.rules, f"can bind {kind} {role.name} to itself{role_scope}", (bind, create)
                )

    def _by_existing_binding(self, kind: str, bind: Grant) -> Iterator[SelfGrant]:
        """Yield the roles that the subject can gain by adding itself to an existing binding.

        *bind* is its grant of the verb ``bind`` on *kind*, which is Role or ClusterRole.
        """
        for binding_kind in BINDING_KINDS:
            for change in self._may(privileges.CHANGE_RBAC[binding_kind]):
                for binding in self._permissions.bindings:
                    is_named = covers(change, [binding.name]) and covers(bind, [binding.role_name])
                    has_kinds = (binding.kind, binding.role_kind) == (binding_kind, kind)
                    if is_named and has_kinds and _all_apply_in(binding.namespace, (bind, change)):
                        scope = BindingScope(binding.kind, binding.namespace)
                        rules = self._permissions.bound_rules(binding)
                        yield SelfGrant(scope, rules, f"can add itself to {binding}", (bind, change))

    def _by_own_role(self, kind: str, escalate: Grant) -> Iterator[SelfGrant]:
        """Yield ways to gain all permissions by editing or creating a role that is already bound to the subject.

        *escalate* is its grant of the verb ``escalate`` on *kind*, which is Role or ClusterRole.
        """
        for binding, _ in self._permissions.find_bindings(self._subject.user, self._subject.groups):
            actions = privileges.CHANGE_RBAC if binding.role_key in self._permissions.roles else privileges.CREATE_RBAC
            for write in self._may(actions[kind]) if binding.role_kind == kind else ():
                grants = escalate, write
                if _all_apply_in(binding.role_key[1], grants) and all(
                    covers(grant, [binding.role_name]) for grant in grants
                ):
                    scope = BindingScope(binding.kind, binding.namespace)
                    yield SelfGrant(scope, ALL_RULES, f"can add any permission to its {binding.role}", grants)

    def _by_other_role(self, kind: str, escalate: Grant) -> Iterator[SelfGrant]:
        """Yield ways to gain all permissions by writing a role and binding it.

        Binding needs the verb ``bind``, unless the role is empty at the time.
        """
        creates, changes = (self._may(actions[kind]) for actions in (privileges.CREATE_RBAC, privileges.CHANGE_RBAC))
        bind_or_change = [*self._may(privileges.BIND_ROLES[kind]), *changes]
        for _, grants in combine_grants([escalate], creates, bind_or_change):
            for scope, create in self._new_bindings(kind, grants) if common_names(grants) != set() else ():
                words = f"can create a {kind} with every permission and bind it to itself{scope}"
                yield SelfGrant(scope, ALL_RULES, words, (*grants, create))
        for _, grants in combine_grants([escalate], changes):
            for scope, create in self._new_bindings(kind, grants):
                for _, namespace, name in self._roles(kind, scope.namespace, grants)[: 1 if kind != ROLE else None]:
                    role_scope = BindingScope(scope.kind, namespace or scope.namespace)
                    words = f"can empty {kind} {name}, bind it to itself{role_scope} and add any permission"
                    yield SelfGrant(role_scope, ALL_RULES, words, (*grants, create))


def _all_apply_in(namespace: str, grants: Iterable[Grant]) -> bool:
    """Return True if all *grants* apply to an object in *namespace*, which is empty for a cluster-scoped object."""
    return all(grant.namespace in ("", namespace) if namespace else is_cluster_wide(grant) for grant in grants)
