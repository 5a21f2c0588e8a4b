"""Define the RBAC permissions that allow privilege escalation, and find which of them a subject holds.

Source: kubernetes.io/docs/concepts/security/rbac-good-practices, "Least privilege" and "Privilege escalation risks".
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable
from dataclasses import replace
from functools import cache, lru_cache
from typing import NamedTuple

from gxsim.analysis.inputs.rbac.authorizer import Grant
from gxsim.analysis.inputs.rbac.pod_groups import SYSTEM_NAMESPACE
from gxsim.loader.files.documents import Document
from gxsim.loader.files.live_releases import has_apply_marks
from gxsim.loader.objects.rbac import bootstrap_policy
from gxsim.loader.source_locations import ObjectField
from gxsim.model.catalogue.openshift import ADMIN_BINDING_BY_OC, OPENSHIFT_PREFIX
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
    AccessRequest,
    Key,
    RbacRule,
    RbacSubject,
)
from gxsim.util.units import listed

RBAC, CERTIFICATES, ADMISSION = "rbac.authorization.k8s.io", "certificates.k8s.io", "admissionregistration.k8s.io"
CREATE, CHANGE, READ = ("create",), ("update", "patch"), ("get", "list", "watch")
CONNECT = ("create", "get")  # a WebSocket connection starts with GET
CLIENT_SIGNERS = ("kubernetes.io/kube-apiserver-client", "kubernetes.io/*")
# Name prefixes of the bindings, users and groups of Kubernetes and its distributions.
SYSTEM_NAME_PREFIXES = ("system:", "kubeadm:", "eks:", "k3s-", "rke2-", "kube-apiserver", "gce:", "aks-")
SYSTEM_ADMIN_PREFIXES = ("helm-kube-system-",)  # the Jobs that install the charts of K3s and RKE2 are cluster-admin


class RbacAction(NamedTuple):
    """Any of *verbs* on a *resource*. If it *is_cluster_scoped*, a RoleBinding cannot allow it."""

    verbs: tuple[str, ...]
    group: str
    resource: str
    is_cluster_scoped: bool = False


class Privilege(NamedTuple):
    """A risky capability that any of *actions* gives. *words* describe it after "can"."""

    name: str
    words: str
    actions: tuple[RbacAction, ...]


class HeldPrivilege(NamedTuple):
    """A *privilege* that a subject holds through a *grant*."""

    privilege: Privilege
    grant: Grant


# By kind, the workloads whose pod template is mutable. That of a Job is not (validatePodTemplateUpdate in kubernetes
# pkg/apis/batch/validation).
UPDATE_WORKLOAD = {
    "Deployment": RbacAction(CHANGE, "apps", "deployments"),
    "StatefulSet": RbacAction(CHANGE, "apps", "statefulsets"),
    "DaemonSet": RbacAction(CHANGE, "apps", "daemonsets"),
    "ReplicaSet": RbacAction(CHANGE, "apps", "replicasets"),
    "ReplicationController": RbacAction(CHANGE, "", "replicationcontrollers"),
    "CronJob": RbacAction(CHANGE, "batch", "cronjobs"),
}
_CREATED = (RbacAction(CREATE, "", "pods"), RbacAction(CREATE, "batch", "jobs"))
MUTATE = RbacAction(CREATE + CHANGE, ADMISSION, "mutatingwebhookconfigurations", True)
AS_USER, AS_GROUP = (RbacAction(("impersonate",), "", resource, True) for resource in ("users", "groups"))
AS_ACCOUNT = RbacAction(("impersonate",), "", "serviceaccounts")
# Keyed by RBAC kind.
CREATE_RBAC, CHANGE_RBAC = (
    {kind: RbacAction(verbs, RBAC, f"{kind.lower()}s", kind.startswith("Cluster")) for kind in RBAC_KINDS}
    for verbs in (CREATE, CHANGE)
)
ESCALATE_ROLES = {kind: CREATE_RBAC[kind]._replace(verbs=("escalate",)) for kind in ROLE_KINDS}
BIND_ROLES = {kind: RbacAction(("bind",), RBAC, f"{kind.lower()}s") for kind in ROLE_KINDS}
# Actions that lead somewhere only in combination with a privilege.
CREATE_SECRETS, CREATE_PVCS = RbacAction(CREATE, "", "secrets"), RbacAction(CREATE, "", "persistentvolumeclaims")
CREATE_ACCOUNTS = RbacAction(CREATE, "", "serviceaccounts")
DELETE_SECRETS = RbacAction(("delete",), "", "secrets")
# The data of a ControllerRevision is immutable (ValidateControllerRevisionUpdate), but another one can replace it: a
# StatefulSet creates pods from the revision that its status names (ApplyRevision, newVersionedStatefulSetPod).
CREATE_REVISIONS, DELETE_REVISIONS = (
    RbacAction((verb,), "apps", "controllerrevisions") for verb in ("create", "delete")
)
NAME_REVISION = RbacAction(CHANGE, "apps", "statefulsets/status")
SEE_SECRETS = RbacAction((*READ, "patch"), "", "secrets")  # the response to a patch is the whole object
REQUEST_CERTIFICATES = RbacAction(CREATE, CERTIFICATES, "certificatesigningrequests", True)
SIGN_FOR_CLIENTS = RbacAction(("approve",), CERTIFICATES, "signers", True)

EVERYTHING = Privilege("everything", "do everything", (RbacAction((ANY,), ANY, ANY),))
ESCALATE = Privilege("escalate", "escalate roles", tuple(ESCALATE_ROLES.values()))
BIND = Privilege("bind", "bind roles beyond its own", tuple(BIND_ROLES.values()))
IMPERSONATE = Privilege("impersonate", "impersonate others", (AS_USER, AS_GROUP, AS_ACCOUNT))
APPROVE = Privilege(
    "certificates",
    "approve client certificates",
    (RbacAction(CHANGE, CERTIFICATES, "certificatesigningrequests/approval", True),),
)
TOKENS = Privilege("tokens", "create ServiceAccount tokens", (RbacAction(CREATE, "", "serviceaccounts/token"),))
NODE_PROXY = Privilege("nodes/proxy", "run commands through kubelets", (RbacAction(CONNECT, "", "nodes/proxy", True),))
CREATE_PODS = Privilege(
    "create-pods",
    "create pods or workloads",
    (*_CREATED, *(action._replace(verbs=CREATE) for action in UPDATE_WORKLOAD.values())),
)
CHANGE_PODS = Privilege("change-workloads", "change workloads", tuple(UPDATE_WORKLOAD.values()))
EXEC = Privilege(
    "exec",
    "exec into or change pods",
    (
        *(RbacAction(CONNECT, "", resource) for resource in ("pods/exec", "pods/attach")),
        *(
            RbacAction(CHANGE, "", resource) for resource in ("pods/ephemeralcontainers", "pods")
        ),  # can change the image
    ),
)
SECRETS = Privilege("secrets", "read Secrets", (RbacAction(READ, "", "secrets"),))
WEBHOOKS = Privilege(
    "webhooks", "change admission webhooks", (MUTATE, MUTATE._replace(resource="validatingwebhookconfigurations"))
)
VOLUMES = Privilege("volumes", "create PersistentVolumes", (RbacAction(CREATE, "", "persistentvolumes", True),))
LABELS = Privilege("namespaces", "relabel namespaces", (RbacAction(CHANGE, "", "namespaces"),))
WILDCARD = Privilege("wildcard", "use a wildcard", ())
# Worst first.
PRIVILEGES = (
    *(EVERYTHING, ESCALATE, BIND, IMPERSONATE, APPROVE, TOKENS, NODE_PROXY, CREATE_PODS, CHANGE_PODS, EXEC, SECRETS),
    *(WEBHOOKS, VOLUMES, LABELS, WILDCARD),
)
_ACTIONS = (
    *(action for privilege in PRIVILEGES for action in privilege.actions),
    *(*CREATE_RBAC.values(), *CHANGE_RBAC.values()),
    *(CREATE_SECRETS, DELETE_SECRETS, SEE_SECRETS, CREATE_PVCS, REQUEST_CERTIFICATES, SIGN_FOR_CLIENTS),
    *(CREATE_ACCOUNTS, CREATE_REVISIONS, DELETE_REVISIONS, NAME_REVISION),
)


class GrantIndex:
    """The *grants* of one subject, indexed by the actions that they allow."""

    def __init__(self, grants: Iterable[Grant]):
        self.grants = list(grants)
        self._by_action = defaultdict[RbacAction, list[Grant]](list)
        for grant in self.grants:
            applied = (action for action in _named_creations(grant.rule) if self._may_apply(grant, action))
            for action in dict.fromkeys((*_allowed_actions(grant.rule), *applied)):
                if not action.is_cluster_scoped or is_cluster_wide(grant):
                    self._by_action[action].append(grant)
        self._unlimited_ids = {id(grant) for grant in self.allowing(*EVERYTHING.actions)}

    def _may_apply(self, grant: Grant, action: RbacAction) -> bool:
        """Return True if an object that *grant* names can be created by server-side apply, which is a patch by name.

        Source: kubernetes.io/docs/reference/access-authn-authz/rbac, "Referring to resources".
        """
        request = AccessRequest(verb="patch", group=action.group, resource=action.resource)
        patches = [replace(request, name=name) for name in grant.rule.resource_names]
        in_scope = (other for other in self.grants if not grant.namespace or other.namespace in ("", grant.namespace))
        return any(other.rule.allows(patch) for other in in_scope for patch in patches)

    def allowing(self, *actions: RbacAction) -> list[Grant]:
        """List the grants that allow any of *actions*, at least for some resourceNames."""
        return [*{id(grant): grant for action in actions for grant in self._by_action.get(action, ())}.values()]

    def allows_everything(self, grant: Grant) -> bool:
        """Return True if *grant*, which is one of these, allows every request in its scope."""
        return id(grant) in self._unlimited_ids

    def drop_redundant(self, find_sources: Callable[[Grant], Collection[Hashable]]) -> None:
        """Stop listing a grant for an action if earlier grants allow the same, whichever binding is removed.

        *find_sources* returns the bindings on which a grant depends.
        """
        for action, grants in self._by_action.items():
            alternatives, needed = Alternatives(), []
            for grant in grants:
                scope = grant.namespace, is_cluster_wide(grant), grant.rule.resource_names
                if alternatives.add((scope, self.allows_everything(grant)), find_sources(grant)):
                    needed.append(grant)
            self._by_action[action] = needed

    def approvals(self) -> list[tuple[Grant, ...]]:
        """List the pairs of grants that together allow approving a client certificate."""
        return [grants for _, grants in combine_grants(self.allowing(*APPROVE.actions), self.signers())]

    def signers(self) -> list[Grant]:
        """List the grants that allow approval for the client certificate signer."""
        return [grant for grant in self.allowing(SIGN_FOR_CLIENTS) if covers(grant, CLIENT_SIGNERS)]

    def privileges(self) -> list[HeldPrivilege]:
        """List the subject's privileges, worst first, omitting those implied by full access in the same scope.

        Reading Secrets by resourceName is recommended practice, and does not count.
        """
        everywhere = {grant.namespace for grant in self.allowing(*EVERYTHING.actions)}
        holdings = []
        for privilege in PRIVILEGES:
            if privilege is WILDCARD:
                grants = [grant for grant in self.grants if _has_wildcard(grant.rule)]
            else:
                grants = self.allowing(*privilege.actions)
            for grant in grants:
                is_implied = privilege is not EVERYTHING and not everywhere.isdisjoint(("", grant.namespace))
                is_named_secret = privilege is SECRETS and grant.rule.resource_names
                lacks_signer = privilege is APPROVE and not self.signers()
                if not (is_implied or is_named_secret or lacks_signer):
                    holdings.append(HeldPrivilege(privilege, grant))
        return holdings


class CombinedGrants:
    """The grants of several subjects whose credentials one caller has. Each request is made as one of them.

    Only grants for which *is_kept* returns True count.
    """

    def __init__(self, holders: Iterable[GrantIndex], is_kept: Callable[[Grant], bool]):
        self._holders, self._is_kept = list(holders), is_kept

    def allowing(self, *actions: RbacAction) -> list[Grant]:
        """List the grants that allow any of *actions* to any of the subjects."""
        return [grant for holder in self._holders for grant in holder.allowing(*actions) if self._is_kept(grant)]

    def approvals(self) -> list[tuple[Grant, ...]]:
        """List the pairs of grants that allow a single subject to approve a client certificate."""
        return [grants for holder in self._holders for grants in holder.approvals() if all(map(self._is_kept, grants))]


def combine_grants(*choices: Iterable[Grant]) -> list[tuple[str, tuple[Grant, ...]]]:
    """List each combination of one grant per choice that applies in a common namespace, with that namespace.

    The namespace is empty if all the grants are cluster-wide.
    """
    combinations: list[tuple[str, tuple[Grant, ...]]] = [("", ())]
    for choice in map(list, choices):
        applying_in = {"": choice}  # by namespace, so that each filters a choice only once
        extended = []
        for namespace, grants in combinations:
            if namespace not in applying_in:
                applying_in[namespace] = [grant for grant in choice if grant.namespace in ("", namespace)]
            for grant in applying_in[namespace]:
                extended.append((namespace or grant.namespace, (*grants, grant)))
        combinations = extended
    return combinations


def covers(grant: Grant, names: Iterable[str]) -> bool:
    """Return True if the resourceNames of *grant* allow at least one of *names*."""
    return not grant.rule.resource_names or not set(grant.rule.resource_names).isdisjoint(names)


def common_names(grants: Iterable[Grant]) -> set[str] | None:
    """Return the resourceNames that all *grants* allow, or None if none is restricted by name."""
    names = [set(grant.rule.resource_names) for grant in grants if grant.rule.resource_names]
    return set.intersection(*names) if names else None


def is_cluster_wide(grant: Grant) -> bool:
    """Return True if *grant* also applies to cluster-scoped objects."""
    return grant.binding.kind == "ClusterRoleBinding"


@lru_cache(maxsize=4096)
def _named_creations(rule: RbacRule) -> tuple[RbacAction, ...]:
    """Return the create actions that *rule* allows only for its resourceNames."""
    creations = (action for action in _ACTIONS if action.verbs == CREATE and "/" not in action.resource)
    return tuple(
        action
        for action in (creations if rule.resource_names else ())
        if rule.allows(
            AccessRequest(verb="create", group=action.group, resource=action.resource, name=rule.resource_names[0])
        )
    )


@lru_cache(maxsize=4096)
def _allowed_actions(rule: RbacRule) -> tuple[RbacAction, ...]:
    """Return the actions that *rule* allows. A POST has no name, so a rule with resourceNames cannot allow it."""
    name = next(iter(rule.resource_names), "")

    def allows(verb: str, action: RbacAction) -> bool:
        resource, _, subresource = action.resource.partition("/")
        asked = "" if verb in ("create", ANY) and not subresource else name
        return rule.allows(
            AccessRequest(verb=verb, group=action.group, resource=resource, subresource=subresource, name=asked)
        )

    return tuple(action for action in _ACTIONS if any(allows(verb, action) for verb in action.verbs))


def _has_wildcard(rule: RbacRule) -> bool:
    return bool(rule.resources) and ANY in (*rule.verbs, *rule.api_groups, *rule.resources)


def describe_scope(holdings: Iterable[HeldPrivilege]) -> str:
    """Describe the combined scope of *holdings* of one privilege, such as ``in shop (only web)``."""
    holdings = list(holdings)
    privilege, grants = holdings[0].privilege, [holding.grant for holding in holdings]
    grants = [grant for grant in grants if not grant.namespace and not grant.rule.resource_names] or grants
    namespaces = sorted({grant.namespace for grant in grants})
    is_named = all(grant.rule.resource_names for grant in grants)
    names = sorted({name for grant in grants for name in grant.rule.resource_names})
    is_cluster_scoped = all(action.is_cluster_scoped for action in privilege.actions)
    if namespaces[0]:
        where = f"in {listed(namespaces)}"
    elif is_cluster_scoped or privilege in (LABELS, IMPERSONATE, BIND, ESCALATE):
        where = ""
    else:
        where = "in all namespaces"
    return " ".join(filter(None, (where, f"(only {listed(names, 3)})" if is_named else "")))


def describe_privilege(holdings: Iterable[HeldPrivilege]) -> str:
    """Describe *holdings* of one privilege as a predicate, such as ``can read Secrets in shop``."""
    holdings = list(holdings)
    privilege, scope = holdings[0].privilege, describe_scope(holdings)
    if privilege is EVERYTHING and not all(holding.grant.namespace for holding in holdings):
        return "is cluster-admin"
    if privilege is WILDCARD:
        return f"has a wildcard {scope or 'in all namespaces'}: {holdings[0].grant.rule}"
    return f"can {privilege.words} {scope}".rstrip()


def grant_fields(grant: Grant) -> tuple[ObjectField, ...]:
    """Return the location of the rule of *grant* (unless its role is built in), then of the subject in its binding."""
    binding = grant.binding
    role = (*binding.role_key[:2], grant.rule.role or binding.role_name)
    subject = ObjectField(binding.full_key, ("subjects", binding.subjects.index(grant.subject)))
    return (subject,) if role in _built_in() else (ObjectField(role, ("rules", grant.rule.index)), subject)


@cache
def _built_in() -> frozenset[Key]:
    return frozenset(obj.full_key for obj in bootstrap_policy())


def is_broad(subject: RbacSubject) -> bool:
    """Return True if *subject* stands for arbitrary callers: anonymous, authenticated or all ServiceAccounts.

    The group of all ServiceAccounts in one namespace counts too.
    """
    if subject.kind != GROUP:
        return subject.user == ANONYMOUS
    return subject.name in (AUTHENTICATED, UNAUTHENTICATED, ACCOUNTS) or subject.name.startswith(f"{ACCOUNTS}:")


def makes_account_admin(grant: Grant) -> bool:
    """Return True if *grant* makes a ServiceAccount cluster-admin."""
    is_service_account = grant.subject.kind == ACCOUNT or grant.subject.name.startswith(ACCOUNT_PREFIX)
    return is_service_account and is_cluster_wide(grant) and EVERYTHING.actions[0] in _allowed_actions(grant.rule)


def is_shipped(grant: Grant) -> bool:
    """Return True if Kubernetes or its distribution creates *grant* for one of its components, judging by names."""
    subject = grant.subject
    is_system_subject = subject.namespace == SYSTEM_NAMESPACE or (
        not subject.namespace and subject.name.startswith(SYSTEM_NAME_PREFIXES)
    )
    prefixes = SYSTEM_ADMIN_PREFIXES if makes_account_admin(grant) else SYSTEM_NAME_PREFIXES
    return (
        is_system_subject and not is_broad(subject) and grant.binding.name.startswith(prefixes)
    ) or grant.is_built_in


def is_openshift_grant(grant: Grant, binding: Document) -> bool:
    """Return True if OpenShift creates and restores *grant*, which is in *binding*, for one of its ServiceAccounts."""
    if not (grant.subject.namespace.startswith(OPENSHIFT_PREFIX) and binding.is_live):
        return False
    return not (has_apply_marks(binding.value) or ADMIN_BINDING_BY_OC.fullmatch(grant.binding.name))


class Alternatives:
    """Decide, in the order of the search, which ways to each outcome an escalation path or its fix can need.

    Steps of several requests try every combination of grants, so a subject that can add itself to hundreds of bindings
    has millions of equivalent steps. A search takes the first way that remains, and a fix removes one subject from one
    binding. A later way therefore matters only if some fix removes all earlier ways, but not this one.
    """

    def __init__(self) -> None:
        self._shared_sources: dict[Hashable, set[Hashable]] = {}  # by outcome: what all its needed ways depend on

    def add(self, outcome: Hashable, sources: Collection[Hashable]) -> bool:
        """Record a way to *outcome* that depends on all of *sources*, and return True if it is needed."""
        shared = self._shared_sources.get(outcome)
        if shared is None:
            self._shared_sources[outcome] = set(sources)
            return True
        if shared.issubset(sources):
            return False
        shared.intersection_update(sources)
        return True
