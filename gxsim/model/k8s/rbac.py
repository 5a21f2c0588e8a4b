"""RBAC roles, bindings and the requests that they authorise (rbac.authorization.k8s.io/v1)."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Protocol

from gxsim.model.k8s.names import NamespacedName
from gxsim.model.k8s.selectors import LabelSelector

ROLE_KINDS = ("ClusterRole", "Role")
BINDING_KINDS = ("ClusterRoleBinding", "RoleBinding")
RBAC_KINDS = (*ROLE_KINDS, *BINDING_KINDS)
ACCOUNT, USER, GROUP = "ServiceAccount", "User", "Group"
ANY = "*"
BUILT_IN = "built in"  # the source of the API server's bootstrap objects
# Source: k8s.io/apiserver pkg/authentication/user/user.go and pkg/authentication/serviceaccount/util.go.
MASTERS = "system:masters"
AUTHENTICATED = "system:authenticated"
UNAUTHENTICATED = "system:unauthenticated"
ANONYMOUS = "system:anonymous"
ACCOUNTS = "system:serviceaccounts"
ACCOUNT_PREFIX = "system:serviceaccount:"
NODES = "system:nodes"
NODE_PREFIX = "system:node:"

Key = tuple[str, str, str]  # kind, namespace and name


class SourceLocator(Protocol):
    """Locates an object and its fields in a file."""

    @property
    def source(self) -> str:
        """The ``file:line`` of the object."""

    def at(self, path: Sequence[str | int]) -> str:
        """Return the ``file:line`` of the field at *path*."""


RawObject = tuple[Mapping[str, Any], SourceLocator]  # an unparsed API object with its location


@dataclass(frozen=True, slots=True, kw_only=True)
class AccessRequest:
    """A request to the API server: a ``verb`` on a resource, or on a non-resource ``url``.

    An empty ``namespace`` means all namespaces, or a cluster-scoped resource.
    """

    verb: str
    resource: str = ""
    group: str = ""
    subresource: str = ""
    name: str = ""
    namespace: str = ""
    url: str = ""

    @property
    def full_resource(self) -> str:
        """The resource as written in rules, such as ``pods`` or ``pods/log``."""
        return f"{self.resource}/{self.subresource}" if self.subresource else self.resource

    @property
    def patterns(self) -> tuple[str, ...]:
        """The ``resources`` entries that match this request. ``pods/*`` is not one of them."""
        return (self.full_resource, ANY, *([f"{ANY}/{self.subresource}"] if self.subresource else []))


@dataclass(frozen=True, slots=True, kw_only=True)
class RbacRule:
    """One rule of a role. Rules with the same text are equal.

    It is defined as ``rules[index]`` of ``role``, which may differ from the role that aggregates it.
    """

    verbs: tuple[str, ...] = ()
    api_groups: tuple[str, ...] = ()
    resources: tuple[str, ...] = ()
    resource_names: tuple[str, ...] = ()
    urls: tuple[str, ...] = ()
    role: str = field(default="", compare=False)
    index: int = field(default=0, compare=False)
    lines: SourceLocator | None = field(default=None, compare=False, repr=False)

    @property
    def source(self) -> str:
        """The ``file:line`` of the rule, looked up on demand."""
        return self.lines.at(("rules", self.index)) if self.lines else BUILT_IN

    def allows(self, request: AccessRequest) -> bool:
        """Return True if the rule matches *request*, ignoring the namespace.

        Source: kubernetes pkg/apis/rbac/v1/evaluation_helpers.go.
        """
        if request.verb not in self.verbs and ANY not in self.verbs:
            return False
        if request.url:
            return any(
                request.url.startswith(url.rstrip(ANY)) if url.endswith(ANY) else url == request.url
                for url in self.urls
            )
        return (
            (request.group in self.api_groups or ANY in self.api_groups)
            and any(pattern in self.resources for pattern in request.patterns)
            and (not self.resource_names or request.name in self.resource_names)
        )

    @property
    def targets(self) -> Sequence[str]:
        """The rule's URLs, or its resources in the form ``deployments.apps/scale``."""
        groups = [f".{group}" if group else "" for group in self.api_groups]
        parts = [resource.partition("/") for resource in self.resources]
        return self.urls or [f"{name}{group}{slash}{part}" for group in groups for name, slash, part in parts]

    def __str__(self) -> str:
        """Format the rule as in ``get, list on deployments.apps named web``."""
        names = f" named {', '.join(self.resource_names)}" if self.resource_names else ""
        return f"{', '.join(self.verbs)} on {', '.join(self.targets)}{names}"


@dataclass(frozen=True, slots=True, order=True)
class RbacSubject(NamespacedName):
    """A User, Group or ServiceAccount. Only a ServiceAccount has a namespace."""

    kind: str
    name: str
    namespace: str = ""

    @property
    def user(self) -> str:
        """The user name that it authenticates as, or "" for a group."""
        if self.kind == ACCOUNT:
            return f"{ACCOUNT_PREFIX}{self.namespace}:{self.name}"
        return self.name if self.kind == USER else ""

    @property
    def groups(self) -> tuple[str, ...]:
        """The groups implied by its name. For a group, these are itself and those that all its members are in.

        Source: WithImpersonation in k8s.io/apiserver pkg/endpoints/filters/impersonation.go.
        """
        if self.kind == GROUP:
            accounts = (ACCOUNTS,) if self.name.startswith(f"{ACCOUNTS}:") else ()
            implied = () if self.name in (AUTHENTICATED, UNAUTHENTICATED) else (AUTHENTICATED,)
            return (self.name, *accounts, *implied)
        if namespace := parse_user_name(self.user).namespace:
            return (ACCOUNTS, f"{ACCOUNTS}:{namespace}", AUTHENTICATED)
        return (UNAUTHENTICATED if self.name == ANONYMOUS else AUTHENTICATED,)

    def __str__(self) -> str:
        return f"{self.kind} {self.key}"


def parse_user_name(user: str) -> RbacSubject:
    """Return the ServiceAccount that authenticates as *user*, or else the User with that name."""
    namespace, _, name = user.removeprefix(ACCOUNT_PREFIX).partition(":")
    if user.startswith(ACCOUNT_PREFIX) and namespace and name and ":" not in name:
        return RbacSubject(ACCOUNT, name, namespace)
    return RbacSubject(USER, user)


@dataclass(frozen=True, slots=True, kw_only=True)
class RbacObject(NamespacedName):
    """The common fields of roles and bindings. ``is_live`` is True if an API server returned the object."""

    kind: str
    name: str
    namespace: str = ""
    is_live: bool = field(default=False, compare=False)
    source: str = field(default=BUILT_IN, compare=False)

    @property
    def full_key(self) -> Key:
        return self.kind, self.namespace, self.name

    def __str__(self) -> str:
        return f"{self.kind} {self.key}"


@dataclass(frozen=True, slots=True, kw_only=True)
class Role(RbacObject):
    """A Role or ClusterRole. ``aggregates`` selects the ClusterRoles whose rules replace its own."""

    rules: tuple[RbacRule, ...] = ()
    labels: Mapping[str, str] = field(default_factory=dict, hash=False)
    aggregates: tuple[LabelSelector, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Binding(RbacObject):
    """A RoleBinding, which applies in its namespace, or a ClusterRoleBinding, which applies everywhere."""

    role_kind: str
    role_name: str
    subjects: tuple[RbacSubject, ...] = ()

    @property
    def role_key(self) -> Key:
        return self.role_kind, self.namespace if self.role_kind == "Role" else "", self.role_name

    @property
    def role(self) -> str:
        """The role's kind and name, such as ``ClusterRole view``."""
        return f"{self.role_kind} {self.role_name}"
