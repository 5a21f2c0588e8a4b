"""Check the RBAC authorizer against a kube-apiserver's recorded answers to SubjectAccessReviews."""

from collections.abc import Iterator
from typing import Any

from msgspec import Struct, field

from gxsim.analysis.inputs.rbac.authorizer import AuthorizationDecision, Grant, Permissions, load_permissions
from gxsim.commands.studies.validate.conformance.base.record import (
    ConformanceCheck,
    DecodableObject,
    RecordingFamily,
    RecordingFormat,
)
from gxsim.loader.apply.manifests import build_cluster
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.rbac import parse_roles_and_bindings
from gxsim.model.k8s.rbac import AccessRequest, Role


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
    def request(self) -> AccessRequest:
        if path := self.non_resource_attributes:
            return AccessRequest(verb=path.verb, url=path.path)
        return AccessRequest(**{name: getattr(self.resource_attributes, name) for name in _Resource.__struct_fields__})


class _Review(Struct, rename="camel"):
    spec: _Spec
    allowed: bool
    reason: str = ""
    fork_affected: Any = None


class _RbacRecording(Struct, rename="camel"):
    objects: list[DecodableObject]
    reviews: list[_Review]
    aggregated_rules: dict[str, list[dict[str, Any]] | None] = field(default_factory=dict)


def _replay(recording: _RbacRecording) -> Iterator[ConformanceCheck]:
    """Yield a check for each review that a Kubernetes fork does not affect, and for each aggregated ClusterRole."""
    permissions = load_permissions(build_cluster(Document(dict(obj), "objects") for obj in recording.objects))
    for index, review in enumerate(recording.reviews):
        if not review.fork_affected:
            decision = permissions.decide(review.spec.user, review.spec.groups or (), review.spec.request)
            detail = _describe_mismatch(review, decision)
            yield ConformanceCheck(f"review {index}", not detail, detail)
    for name, rules in recording.aggregated_rules.items():
        detail = _describe_rule_mismatch(permissions, name, rules)
        yield ConformanceCheck(f"rules of {name}", not detail, detail)


def _describe_mismatch(review: _Review, decision: AuthorizationDecision) -> str:
    """Describe how *decision* differs from the recorded *review*, or return "".

    The server names any one of the bindings that allow a request, so that binding only has to be among gxsim's.
    """
    if decision.allowed != review.allowed:
        recorded = "allowed" if review.allowed else "refused"
        return f"{review.spec.user} was {recorded} {review.spec.request}; gxsim disagrees"
    if review.allowed:
        is_named = any(review.reason.startswith(_reason_prefix(grant)) for grant in decision.grants)
        is_openshift_binding = '"system:openshift:' in review.reason
        return "" if is_named or is_openshift_binding or not review.reason else f"gxsim does not find: {review.reason}"
    if ("not found" in review.reason) != bool(decision.without_role):
        return f"recorded {review.reason!r}; gxsim finds {len(decision.without_role)} bindings without a role"
    return ""


def _reason_prefix(grant: Grant) -> str:
    """Return the start of the server's reason for *grant* (kubernetes pkg/registry/rbac/validation/rule.go)."""
    binding = grant.binding
    name = f"{binding.name}/{binding.namespace}" if binding.namespace else binding.name
    return f'RBAC: allowed by {binding.kind} "{name}" of {binding.role_kind} "{binding.role_name}" to '


def _describe_rule_mismatch(permissions: Permissions, name: str, rules: list[dict[str, Any]] | None) -> str:
    """List the rules of the ClusterRole *name* that only gxsim or only the recording has, or return ""."""
    written = {"kind": "ClusterRole", "metadata": {"name": name}, "rules": rules}
    read, notes = parse_roles_and_bindings([(written, Document(written, "aggregatedRules"))])
    role = permissions.roles.get(("ClusterRole", "", name))
    if notes or role is None:
        return notes[0].reason if notes else "there is no such role"
    recorded = {rule for obj in read if isinstance(obj, Role) for rule in obj.rules}
    return "; ".join(sorted(map(str, recorded ^ set(role.rules))))


_FORM = RecordingFormat.mapping(_RbacRecording, _replay, "objects", "reviews")
FAMILY = RecordingFamily(name="rbac", bound=1.0, forms=(_FORM,))
