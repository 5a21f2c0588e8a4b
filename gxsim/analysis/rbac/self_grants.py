"""The roles that a subject can give itself with ``bind`` and ``escalate``, and those that these let it give itself.

Source: kubernetes.io/docs/reference/access-authn-authz/rbac, "Privilege escalation prevention and bootstrapping".
The role of a binding cannot be changed, so that an existing binding gives only the role that it has.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from typing import NamedTuple

from gxsim.analysis.rbac import privileges as powers
from gxsim.analysis.rbac.authorizer import Grant, Permissions
from gxsim.analysis.rbac.privileges import Holder, common_names, covers, holds_for_cluster, together
from gxsim.model.k8s.rbac import ANY, BINDING_KINDS, ROLE_KINDS, Binding, Key, Rule, Subject

CLUSTER_ROLE, ROLE = ROLE_KINDS
CLUSTER_BINDING, BINDING = BINDING_KINDS
ADMIN_ROLE = (CLUSTER_ROLE, "", "cluster-admin")
ALL_RULES = (Rule(verbs=(ANY,), api_groups=(ANY,), resources=(ANY,)),)
MOST_WAYS = 2  # to the same rules in one scope; the second shows that to cut the first is not enough


class Scope(NamedTuple):
    """Where a binding of *kind* holds; a RoleBinding without a *namespace* stands for one in each."""

    kind: str
    namespace: str

    def __str__(self) -> str:
        return "" if self.kind == CLUSTER_BINDING else f" in {self.namespace or 'any namespace'}"


Outcome = tuple[Scope, tuple[Rule, ...]]


class Gain(NamedTuple):
    """The *rules* that *grants* let a subject give itself in a *scope*; *words* say how, after the subject."""

    scope: Scope
    rules: tuple[Rule, ...]
    words: str
    grants: tuple[Grant, ...]


class SelfGrants:
    """What *subject* has in *permissions* and can give itself: the ``holder`` has both."""

    def __init__(self, subject: Subject, permissions: Permissions):
        self._subject, self._permissions = subject, permissions
        self._gains: dict[Binding, Gain] = {}
        self.holder = Holder(permissions.grants(subject))
        known = set[Outcome]()
        while gains := self._new_gains(known):
            known.update((gain.scope, gain.rules) for gain in gains)
            self.holder = Holder([*self.holder.grants, *(grant for gain in gains for grant in self._granted(gain))])

    def origin_of(self, grants: Iterable[Grant]) -> tuple[list[str], list[Grant]]:
        """What the subject does first to have *grants*, in order, and the grants of the input that all this needs."""
        words, needed = list[str](), list[Grant]()
        for grant in grants:
            gain = self._gains.get(grant.binding)
            earlier, own = self.origin_of(gain.grants) if gain else ([], [grant])
            words += [*earlier, gain.words] if gain else []
            needed += own
        return [*dict.fromkeys(words)], [*dict.fromkeys(needed)]

    def _granted(self, gain: Gain) -> list[Grant]:
        """The grants of *gain*, by a binding that is made up for it, under a name that no object can have."""
        kind, namespace = gain.scope
        binding = Binding(kind=kind, namespace=namespace, name=f"/{len(self._gains)}", role_kind="", role_name="")
        self._gains[binding] = gain
        return [Grant(self._subject, binding, rule) for rule in gain.rules]

    def _new_gains(self, known: Collection[Outcome]) -> list[Gain]:
        """The first ways to each outcome that is not *known*."""
        ways = defaultdict[Outcome, list[Gain]](list)
        for gain in self._next_gains():
            if (outcome := (gain.scope, gain.rules)) not in known and len(ways[outcome]) < MOST_WAYS:
                ways[outcome].append(gain)
        return [gain for gains in ways.values() for gain in gains]

    def _next_gains(self) -> Iterator[Gain]:
        for kind in ROLE_KINDS:
            for bind in self._may(powers.BIND_ROLES[kind]):
                yield from self._by_new_binding(kind, bind)
                yield from self._by_existing_binding(kind, bind)
            for escalate in self._may(powers.ESCALATE_ROLES[kind]):
                yield from self._by_own_role(kind, escalate)
                yield from self._by_other_role(kind, escalate)

    def _may(self, action: powers.Action) -> list[Grant]:
        """The grants that allow *action*, but for those that allow everything: nothing is gained where they hold."""
        everything = self.holder.may(*powers.EVERYTHING.actions)
        return [grant for grant in self.holder.may(action) if grant not in everything]

    def _new_bindings(self, kind: str, needed: Iterable[Grant]) -> Iterator[tuple[Scope, Grant]]:
        """Where a new binding to a role of *kind* can be made while the *needed* grants hold, and by which grant."""
        choices = [[grant] for grant in needed]
        for namespace, grants in together(self._may(powers.CREATE_RBAC[BINDING]), *choices):
            yield Scope(BINDING, namespace), grants[0]
        if kind == CLUSTER_ROLE and all(holds_for_cluster(grant) for (grant,) in choices):
            for grant in self._may(powers.CREATE_RBAC[CLUSTER_BINDING]):
                yield Scope(CLUSTER_BINDING, ""), grant

    def _roles(self, kind: str, namespace: str, grants: Iterable[Grant]) -> list[Key]:
        """The roles of *kind* that can be bound in *namespace*, which is empty for any, and that *grants* hold for."""
        names = common_names(grants)
        keys = (key for key in self._permissions.roles if key[0] == kind and (names is None or key[2] in names))
        return [key for key in keys if not namespace or key[1] in ("", namespace)]

    def _by_new_binding(self, kind: str, bind: Grant) -> Iterator[Gain]:
        for scope, create in self._new_bindings(kind, [bind]):
            keys = self._roles(kind, scope.namespace, [bind])
            for key in [ADMIN_ROLE] if ADMIN_ROLE in keys else keys:
                role, own = self._permissions.roles[key], Scope(scope.kind, key[1] or scope.namespace)
                yield Gain(own, role.rules, f"can bind {kind} {role.name} to itself{own}", (bind, create))

    def _by_existing_binding(self, kind: str, bind: Grant) -> Iterator[Gain]:
        for binding_kind in BINDING_KINDS:
            for change in self._may(powers.CHANGE_RBAC[binding_kind]):
                for binding in self._permissions.bindings:
                    is_named = covers(change, [binding.name]) and covers(bind, [binding.role_name])
                    is_of_kinds = (binding.kind, binding.role_kind) == (binding_kind, kind)
                    if is_named and is_of_kinds and _hold_in(binding.namespace, (bind, change)):
                        scope, rules = Scope(binding.kind, binding.namespace), self._permissions.rules_of(binding)
                        yield Gain(scope, rules, f"can add itself to {binding}", (bind, change))

    def _by_own_role(self, kind: str, escalate: Grant) -> Iterator[Gain]:
        """All rules, in a role that is bound to the subject: changed, or created where it does not exist."""
        for binding, _ in self._permissions.bindings_of(self._subject.user, self._subject.groups):
            actions = powers.CHANGE_RBAC if binding.role_key in self._permissions.roles else powers.CREATE_RBAC
            for write in self._may(actions[kind]) if binding.role_kind == kind else ():
                grants = escalate, write
                if _hold_in(binding.role_key[1], grants) and all(covers(one, [binding.role_name]) for one in grants):
                    scope = Scope(binding.kind, binding.namespace)
                    yield Gain(scope, ALL_RULES, f"can add any permission to its {binding.role}", grants)

    def _by_other_role(self, kind: str, escalate: Grant) -> Iterator[Gain]:
        """All rules, in a role that the subject binds: with ``bind``, or while the role is empty, which needs none."""
        creates, changes = (self._may(actions[kind]) for actions in (powers.CREATE_RBAC, powers.CHANGE_RBAC))
        seconds = [*self._may(powers.BIND_ROLES[kind]), *changes]
        for _, grants in together([escalate], creates, seconds):
            for scope, create in self._new_bindings(kind, grants) if common_names(grants) != set() else ():
                words = f"can create a {kind} with every permission and bind it to itself{scope}"
                yield Gain(scope, ALL_RULES, words, (*grants, create))
        for _, grants in together([escalate], changes):
            for scope, create in self._new_bindings(kind, grants):
                for _, namespace, name in self._roles(kind, scope.namespace, grants)[: 1 if kind != ROLE else None]:
                    own = Scope(scope.kind, namespace or scope.namespace)
                    words = f"can empty {kind} {name}, bind it to itself{own} and add any permission"
                    yield Gain(own, ALL_RULES, words, (*grants, create))


def _hold_in(namespace: str, grants: Iterable[Grant]) -> bool:
    """Whether all *grants* hold for an object of *namespace*, which is empty for one of the cluster."""
    return all(grant.namespace in ("", namespace) if namespace else holds_for_cluster(grant) for grant in grants)
