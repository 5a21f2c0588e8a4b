"""Check the RBAC authorizer against a kube-apiserver's recorded answers to SubjectAccessReviews."""

from collections.abc import Iterator
from typing import Any

from msgspec import Struct, field

from gxsim.analysis.conformance.base.record import Check, Family, Form, ReadObject, has
from gxsim.analysis.rbac.authorizer import Decision, Grant, Permissions, permissions_of
from gxsim.loader.apply.manifests import cluster_of
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.rbac import roles_and_bindings
from gxsim.model.k8s.rbac import Request, Role


class _Resource(Struct):
    verb: str = ""
    resource: str = ""
    group: str = ""
    subresource: str = ""
    name: str = ""
    namespace: str = ""


class _Path(Struct):
    verb: str = ""
    path: str = ""


class _Spec(Struct, rename="camel"):
    user: str = ""
    groups: list[str] | None = None
    resource_attributes: _Resource = field(default_factory=_Resource)
    non_resource_attributes: _Path | None = None

    @property
    def request(self) -> Request:
        if path := self.non_resource_attributes:
            return Request(verb=path.verb, url=path.path)
        return Request(**{name: getattr(self.resource_attributes, name) for name in _Resource.__struct_fields__})


class _Review(Struct, rename="camel"):
    spec: _Spec
    allowed: bool
    reason: str = ""
    fork_affected: Any = None


class _Recording(Struct, rename="camel"):
    objects: list[ReadObject]
    reviews: list[_Review]
    aggregated_rules: dict[str, list[dict[str, Any]] | None] = field(default_factory=dict)


def _replay(recording: _Recording) -> Iterator[Check]:
    """Yield a check for each review that a Kubernetes fork does not affect, and for each aggregated ClusterRole."""
    permissions = permissions_of(cluster_of(Document(dict(obj), "objects") for obj in recording.objects))
    for index, review in enumerate(recording.reviews):
        if not review.fork_affected:
            decision = permissions.decide(review.spec.user, review.spec.groups or (), review.spec.request)
            detail = _difference(review, decision)
            yield Check(name=f"review {index}", agreed=not detail, detail=detail)
    for name, rules in recording.aggregated_rules.items():
        detail = _other_rules(permissions, name, rules)
        yield Check(name=f"rules of {name}", agreed=not detail, detail=detail)


def _difference(review: _Review, decision: Decision) -> str:
    """Describe how *decision* differs from the recorded *review*, or return "".

    The server names any one of the bindings that allow a request, so that binding only has to be among gxsim's.
    """
    if decision.allowed != review.allowed:
        recorded = "allowed" if review.allowed else "refused"
        return f"{review.spec.user} was {recorded} {review.spec.request}; gxsim disagrees"
    if review.allowed:
        is_named = any(review.reason.startswith(_reason(grant)) for grant in decision.grants)
        is_openshift_binding = '"system:openshift:' in review.reason
        return "" if is_named or is_openshift_binding or not review.reason else f"gxsim does not find: {review.reason}"
    if ("not found" in review.reason) != bool(decision.without_role):
        return f"recorded {review.reason!r}; gxsim finds {len(decision.without_role)} bindings without a role"
    return ""


def _reason(grant: Grant) -> str:
    """Return the start of the server's reason for *grant* (kubernetes pkg/registry/rbac/validation/rule.go)."""
    binding = grant.binding
    name = f"{binding.name}/{binding.namespace}" if binding.namespace else binding.name
    return f'RBAC: allowed by {binding.kind} "{name}" of {binding.role_kind} "{binding.role_name}" to '


def _other_rules(permissions: Permissions, name: str, rules: list[dict[str, Any]] | None) -> str:
    """List the rules of the ClusterRole *name* that only gxsim or only the recording has, or return ""."""
    written = {"kind": "ClusterRole", "metadata": {"name": name}, "rules": rules}
    read, notes = roles_and_bindings([(written, Document(written, "aggregatedRules"))])
    role = permissions.roles.get(("ClusterRole", "", name))
    if notes or role is None:
        return notes[0].reason if notes else "there is no such role"
    recorded = {rule for obj in read if isinstance(obj, Role) for rule in obj.rules}
    return "; ".join(sorted(map(str, recorded ^ set(role.rules))))


FAMILY = Family(
    name="rbac", bound=1.0, forms=(Form(lambda document: has(document, "objects", "reviews"), _Recording, _replay),)
)
