"""The permissions that give more than they say, and which of them a subject has, where, and by which rule.

Source: kubernetes.io/docs/concepts/security/rbac-good-practices, "Least privilege" and "Privilege escalation risks".
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from functools import cache, lru_cache
from itertools import product
from typing import NamedTuple

from gxsim.analysis.rbac.authorizer import Grant
from gxsim.analysis.rbac.pod_groups import SYSTEM_NAMESPACE, Place
from gxsim.loader.objects.rbac import bootstrap_policy
from gxsim.model.k8s.rbac import (
    ACCOUNT,
    ACCOUNT_PREFIX,
    ACCOUNTS,
    ANONYMOUS,
    ANY,
    AUTHENTICATED,
    GROUP,
    RBAC_KINDS,
    ROLE_KINDS,
    UNAUTHENTICATED,
    Key,
    Request,
    Rule,
    Subject,
)
from gxsim.util.units import listed

RBAC, CERTIFICATES, ADMISSION = "rbac.authorization.k8s.io", "certificates.k8s.io", "admissionregistration.k8s.io"
CREATE, CHANGE, READ = ("create",), ("update", "patch"), ("get", "list", "watch")
CONNECT = ("create", "get")  # a WebSocket begins with GET
CLIENT_SIGNERS = ("kubernetes.io/kube-apiserver-client", "kubernetes.io/*")
# The beginnings of the names of bindings, users and groups of Kubernetes and its distributions.
SHIPPED = ("system:", "kubeadm:", "eks:", "k3s-", "rke2-", "kube-apiserver", "gce:", "aks-")
SHIPPED_ADMINS = ("helm-kube-system-",)  # the Jobs that install the charts of K3s and RKE2 are cluster-admin


class Action(NamedTuple):
    """Any of *verbs* on a *resource*; a RoleBinding cannot allow what *is_of_cluster*."""

    verbs: tuple[str, ...]
    group: str
    resource: str
    is_of_cluster: bool = False


class Power(NamedTuple):
    """What a subject can do, in *words* that follow "may", if it has any of *actions*."""

    name: str
    words: str
    actions: tuple[Action, ...]


class Holding(NamedTuple):
    """A *power* that a *grant* gives."""

    power: Power
    grant: Grant


# Workloads whose template can be changed, by their kinds; that of a Job cannot (validatePodTemplateUpdate in
# kubernetes pkg/apis/batch/validation).
CHANGED = {
    "Deployment": Action(CHANGE, "apps", "deployments"),
    "StatefulSet": Action(CHANGE, "apps", "statefulsets"),
    "DaemonSet": Action(CHANGE, "apps", "daemonsets"),
    "ReplicaSet": Action(CHANGE, "apps", "replicasets"),
    "ReplicationController": Action(CHANGE, "", "replicationcontrollers"),
    "CronJob": Action(CHANGE, "batch", "cronjobs"),
}
_CREATED = (Action(CREATE, "", "pods"), Action(CREATE, "batch", "jobs"))
MUTATE = Action(CREATE + CHANGE, ADMISSION, "mutatingwebhookconfigurations", True)
AS_USER, AS_GROUP = (Action(("impersonate",), "", resource, True) for resource in ("users", "groups"))
AS_ACCOUNT = Action(("impersonate",), "", "serviceaccounts")
# By the kinds of RBAC.
CREATE_RBAC, CHANGE_RBAC = (
    {kind: Action(verbs, RBAC, f"{kind.lower()}s", kind.startswith("Cluster")) for kind in RBAC_KINDS}
    for verbs in (CREATE, CHANGE)
)
ESCALATE_ROLES = {kind: CREATE_RBAC[kind]._replace(verbs=("escalate",)) for kind in ROLE_KINDS}
BIND_ROLES = {kind: Action(("bind",), RBAC, f"{kind.lower()}s") for kind in ROLE_KINDS}
# What a power needs beside it to lead anywhere.
CREATE_SECRETS, CREATE_CLAIMS = Action(CREATE, "", "secrets"), Action(CREATE, "", "persistentvolumeclaims")
CREATE_ACCOUNTS = Action(CREATE, "", "serviceaccounts")
DELETE_SECRETS = Action(("delete",), "", "secrets")
# The data of a ControllerRevision cannot be changed (ValidateControllerRevisionUpdate), but another can take its place:
# a StatefulSet makes pods of the one that its status names (ApplyRevision, newVersionedStatefulSetPod).
CREATE_REVISIONS, DELETE_REVISIONS = (Action((verb,), "apps", "controllerrevisions") for verb in ("create", "delete"))
NAME_REVISION = Action(CHANGE, "apps", "statefulsets/status")
SEE_SECRETS = Action((*READ, "patch"), "", "secrets")  # the answer to a patch is the whole object
REQUEST_CERTIFICATES = Action(CREATE, CERTIFICATES, "certificatesigningrequests", True)
SIGN_FOR_CLIENTS = Action(("approve",), CERTIFICATES, "signers", True)

EVERYTHING = Power("everything", "do everything", (Action((ANY,), ANY, ANY),))
ESCALATE = Power("escalate", "escalate roles", tuple(ESCALATE_ROLES.values()))
BIND = Power("bind", "bind roles beyond its own", tuple(BIND_ROLES.values()))
IMPERSONATE = Power("impersonate", "impersonate others", (AS_USER, AS_GROUP, AS_ACCOUNT))
APPROVE = Power(
    "certificates",
    "approve client certificates",
    (Action(CHANGE, CERTIFICATES, "certificatesigningrequests/approval", True),),
)
TOKENS = Power("tokens", "create ServiceAccount tokens", (Action(CREATE, "", "serviceaccounts/token"),))
NODE_PROXY = Power("nodes/proxy", "run commands through kubelets", (Action(CONNECT, "", "nodes/proxy", True),))
CREATE_PODS = Power(
    "create-pods", "create pods or workloads", (*_CREATED, *(one._replace(verbs=CREATE) for one in CHANGED.values()))
)
CHANGE_PODS = Power("change-workloads", "change workloads", tuple(CHANGED.values()))
EXEC = Power(
    "exec",
    "exec into or change pods",
    (
        *(Action(CONNECT, "", resource) for resource in ("pods/exec", "pods/attach")),
        *(Action(CHANGE, "", resource) for resource in ("pods/ephemeralcontainers", "pods")),  # a pod's image
    ),
)
SECRETS = Power("secrets", "read Secrets", (Action(READ, "", "secrets"),))
WEBHOOKS = Power(
    "webhooks", "change admission webhooks", (MUTATE, MUTATE._replace(resource="validatingwebhookconfigurations"))
)
VOLUMES = Power("volumes", "create PersistentVolumes", (Action(CREATE, "", "persistentvolumes", True),))
LABELS = Power("namespaces", "relabel namespaces", (Action(CHANGE, "", "namespaces"),))
WILDCARD = Power("wildcard", "use a wildcard", ())
# The worst first.
POWERS = (
    *(EVERYTHING, ESCALATE, BIND, IMPERSONATE, APPROVE, TOKENS, NODE_PROXY, CREATE_PODS, CHANGE_PODS, EXEC, SECRETS),
    *(WEBHOOKS, VOLUMES, LABELS, WILDCARD),
)
_ACTIONS = (
    *(action for power in POWERS for action in power.actions),
    *(*CREATE_RBAC.values(), *CHANGE_RBAC.values()),
    *(CREATE_SECRETS, DELETE_SECRETS, SEE_SECRETS, CREATE_CLAIMS, REQUEST_CERTIFICATES, SIGN_FOR_CLIENTS),
    *(CREATE_ACCOUNTS, CREATE_REVISIONS, DELETE_REVISIONS, NAME_REVISION),
)


class Holder:
    """The *grants* of one subject, by the actions that they allow."""

    def __init__(self, grants: Iterable[Grant]):
        self.grants = list(grants)
        self._by_action = defaultdict[Action, list[Grant]](list)
        for grant in self.grants:
            applied = (action for action in _named_creations(grant.rule) if self._may_apply(grant, action))
            for action in dict.fromkeys((*_actions_of(grant.rule), *applied)):
                if not action.is_of_cluster or holds_for_cluster(grant):
                    self._by_action[action].append(grant)

    def _may_apply(self, grant: Grant, action: Action) -> bool:
        """Whether an object that *grant* names can be created by server-side apply, which is a patch with its name.

        Source: kubernetes.io/docs/reference/access-authn-authz/rbac, "Referring to resources".
        """
        request = Request(verb="patch", group=action.group, resource=action.resource)
        patches = [replace(request, name=name) for name in grant.rule.resource_names]
        near = (other for other in self.grants if not grant.namespace or other.namespace in ("", grant.namespace))
        return any(other.rule.allows(patch) for other in near for patch in patches)

    def may(self, *actions: Action) -> list[Grant]:
        """The grants that allow any of *actions*, for some names at least."""
        return [*{id(grant): grant for action in actions for grant in self._by_action.get(action, ())}.values()]

    def approvals(self) -> list[tuple[Grant, ...]]:
        """Each pair of grants that allows to approve a client certificate."""
        return [grants for _, grants in together(self.may(*APPROVE.actions), self.signers())]

    def signers(self) -> list[Grant]:
        """The grants that allow to approve for the signer of client certificates."""
        return [grant for grant in self.may(SIGN_FOR_CLIENTS) if covers(grant, CLIENT_SIGNERS)]

    def holdings(self) -> list[Holding]:
        """Its powers, the worst first, without those in a scope where it may do everything.

        To read Secrets by their names is what the source recommends, and no power.
        """
        everywhere = {grant.namespace for grant in self.may(*EVERYTHING.actions)}
        holdings = []
        for power in POWERS:
            grants = [one for one in self.grants if _has_wildcard(one.rule)] if power is WILDCARD else None
            for grant in self.may(*power.actions) if grants is None else grants:
                is_implied = power is not EVERYTHING and not everywhere.isdisjoint(("", grant.namespace))
                is_idle = (power is SECRETS and grant.rule.resource_names) or (power is APPROVE and not self.signers())
                holdings += [] if is_implied or is_idle else [Holding(power, grant)]
        return holdings


class Holders:
    """Several subjects whose credentials one caller has; each of its requests is made as one of them.

    Only the grants count of which *is_kept* holds.
    """

    def __init__(self, holders: Iterable[Holder], is_kept: Callable[[Grant], bool]):
        self._holders, self._is_kept = list(holders), is_kept

    def may(self, *actions: Action) -> list[Grant]:
        """The grants that allow any of *actions* to one of them."""
        return [grant for holder in self._holders for grant in holder.may(*actions) if self._is_kept(grant)]

    def approvals(self) -> list[tuple[Grant, ...]]:
        """Each pair of grants that allows one of them to approve a client certificate."""
        return [grants for holder in self._holders for grants in holder.approvals() if all(map(self._is_kept, grants))]


def together(*choices: Iterable[Grant]) -> Iterator[tuple[str, tuple[Grant, ...]]]:
    """Each way to take one grant of all *choices* that hold in one namespace, with it; empty: in all."""
    for grants in product(*choices):
        namespaces = {grant.namespace for grant in grants} - {""}
        if len(namespaces) < 2:
            yield next(iter(namespaces), ""), grants


def covers(grant: Grant, names: Iterable[str]) -> bool:
    """Whether *grant* holds for an object with one of *names*."""
    return not grant.rule.resource_names or not set(grant.rule.resource_names).isdisjoint(names)


def common_names(grants: Iterable[Grant]) -> set[str] | None:
    """The names that all *grants* hold for; None where they hold for any."""
    names = [set(grant.rule.resource_names) for grant in grants if grant.rule.resource_names]
    return set.intersection(*names) if names else None


def holds_for_cluster(grant: Grant) -> bool:
    """Whether *grant* holds for objects without a namespace, too."""
    return grant.binding.kind == "ClusterRoleBinding"


@lru_cache(maxsize=4096)
def _named_creations(rule: Rule) -> tuple[Action, ...]:
    """The actions that create an object, and that *rule* allows only for its names."""
    creations = (action for action in _ACTIONS if action.verbs == CREATE and "/" not in action.resource)
    return tuple(
        action
        for action in (creations if rule.resource_names else ())
        if rule.allows(
            Request(verb="create", group=action.group, resource=action.resource, name=rule.resource_names[0])
        )
    )


@lru_cache(maxsize=4096)
def _actions_of(rule: Rule) -> tuple[Action, ...]:
    """The actions that *rule* allows; a POST that creates an object has no name that a rule could be limited to."""
    name = next(iter(rule.resource_names), "")

    def allows(verb: str, action: Action) -> bool:
        resource, _, subresource = action.resource.partition("/")
        asked = "" if verb in ("create", ANY) and not subresource else name
        return rule.allows(
            Request(verb=verb, group=action.group, resource=resource, subresource=subresource, name=asked)
        )

    return tuple(action for action in _ACTIONS if any(allows(verb, action) for verb in action.verbs))


def _has_wildcard(rule: Rule) -> bool:
    return bool(rule.resources) and ANY in (*rule.verbs, *rule.api_groups, *rule.resources)


def scope_of(holdings: Iterable[Holding]) -> str:
    """Where *holdings* of one power hold together: ``in all namespaces``, ``in shop (only web)``."""
    holdings = list(holdings)
    power, grants = holdings[0].power, [holding.grant for holding in holdings]
    grants = [grant for grant in grants if not grant.namespace and not grant.rule.resource_names] or grants
    namespaces = sorted({grant.namespace for grant in grants})
    is_named = all(grant.rule.resource_names for grant in grants)
    names = sorted({name for grant in grants for name in grant.rule.resource_names})
    in_none = all(action.is_of_cluster for action in power.actions) or power in (LABELS, IMPERSONATE, BIND, ESCALATE)
    where = f"in {listed(namespaces)}" if namespaces[0] else "" if in_none else "in all namespaces"
    return " ".join(filter(None, (where, f"(only {listed(names, 3)})" if is_named else "")))


def phrase_of(holdings: Iterable[Holding]) -> str:
    """What *holdings* of one power allow, as it follows a subject: ``can read Secrets in shop``."""
    holdings = list(holdings)
    power, scope = holdings[0].power, scope_of(holdings)
    if power is EVERYTHING and not all(holding.grant.namespace for holding in holdings):
        return "is cluster-admin"
    if power is WILDCARD:
        return f"has a wildcard {scope or 'in all namespaces'}: {holdings[0].grant.rule}"
    return f"can {power.words} {scope}".rstrip()


def places_of(grant: Grant) -> tuple[Place, ...]:
    """The rule of *grant*, unless every cluster has it, and then the subject in its binding."""
    binding = grant.binding
    role = (*binding.role_key[:2], grant.rule.role or binding.role_name)
    subject = Place(binding.full_key, ("subjects", binding.subjects.index(grant.subject)))
    return (subject,) if role in _built_in() else (Place(role, ("rules", grant.rule.index)), subject)


@cache
def _built_in() -> frozenset[Key]:
    return frozenset(one.full_key for one in bootstrap_policy())


def is_broad(subject: Subject) -> bool:
    """Whether *subject* stands for callers that no one chose: any, all with credentials, or all accounts."""
    if subject.kind != GROUP:
        return subject.user == ANONYMOUS
    return subject.name in (AUTHENTICATED, UNAUTHENTICATED, ACCOUNTS) or subject.name.startswith(f"{ACCOUNTS}:")


def makes_account_admin(grant: Grant) -> bool:
    """Whether *grant* lets a ServiceAccount do everything in the cluster."""
    is_of_account = grant.subject.kind == ACCOUNT or grant.subject.name.startswith(ACCOUNT_PREFIX)
    return is_of_account and holds_for_cluster(grant) and EVERYTHING.actions[0] in _actions_of(grant.rule)


def is_shipped(grant: Grant) -> bool:
    """Whether Kubernetes or its distribution makes *grant* for a part of itself, as far as the names tell."""
    subject = grant.subject
    is_own = subject.namespace == SYSTEM_NAMESPACE or (not subject.namespace and subject.name.startswith(SHIPPED))
    prefixes = SHIPPED_ADMINS if makes_account_admin(grant) else SHIPPED
    return (is_own and not is_broad(subject) and grant.binding.name.startswith(prefixes)) or grant.is_built_in
