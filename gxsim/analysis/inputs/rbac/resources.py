"""The resources and verbs that a request can name: built-in ones, and those that the input defines or mentions."""

from collections.abc import Iterable, Iterator, Sequence
from functools import cache

from msgspec import Struct

from gxsim.kube.apiserver.kinds import KINDS
from gxsim.kube.decode.structs import Fields, decode_struct
from gxsim.loader.objects.rbac import bootstrap_policy
from gxsim.loader.scenario.targets import KINDS as TARGETS
from gxsim.model.k8s.rbac import ANY, RawObject, RbacRule, Role

# kubernetes.io/docs/reference/access-authn-authz/authorization, "Request verbs and authorization"
VERBS = (
    *("get", "list", "watch", "create", "update", "patch", "delete", "deletecollection"),
    *("impersonate", "bind", "escalate", "use", "approve", "sign", "attest", "proxy", ANY),
)
URL_VERBS = ("get", "post", "put", "patch", "delete", "head", "options", ANY)

# Resources beyond KINDS, by group, as kubectl api-resources lists them. A leading / marks cluster-scoped ones. Users,
# groups, uids, userextras and signers exist only for authorization.
_OTHERS = {
    "": "bindings /componentstatuses endpoints events podtemplates /users /groups",
    "admissionregistration.k8s.io": """/mutatingwebhookconfigurations /validatingwebhookconfigurations
        /mutatingadmissionpolicies /mutatingadmissionpolicybindings
        /validatingadmissionpolicies /validatingadmissionpolicybindings""",
    "apiextensions.k8s.io": "/customresourcedefinitions",
    "apiregistration.k8s.io": "/apiservices",
    "apps": "controllerrevisions",
    "authentication.k8s.io": "/selfsubjectreviews /tokenreviews /uids /userextras",
    "authorization.k8s.io": """localsubjectaccessreviews /selfsubjectaccessreviews /selfsubjectrulesreviews
        /subjectaccessreviews""",
    "certificates.k8s.io": "/certificatesigningrequests /signers",
    "coordination.k8s.io": "leases",
    "discovery.k8s.io": "endpointslices",
    "events.k8s.io": "events",
    "flowcontrol.apiserver.k8s.io": "/flowschemas /prioritylevelconfigurations",
    "metrics.k8s.io": "/nodes pods",
    "networking.k8s.io": "/ipaddresses /servicecidrs",
    "resource.k8s.io": "/deviceclasses resourceclaims resourceclaimtemplates /resourceslices",
    "storage.k8s.io": "/csidrivers /csinodes csistoragecapacities /volumeattachments /volumeattributesclasses",
}
_SHORT_NAMES = {  # in addition to those in TARGETS
    "certificatesigningrequests": ("csr",),
    "componentstatuses": ("cs",),
    "configmaps": ("cm",),
    "customresourcedefinitions": ("crd", "crds"),
    "endpoints": ("ep",),
    "events": ("ev",),
    "ingresses": ("ing",),
    "ipaddresses": ("ip",),
    "serviceaccounts": ("sa",),
    "volumeattributesclasses": ("vac",),
}
# Subresources that the bootstrap policy does not name (kubernetes pkg/registry/core/rest/storage_core.go).
_SUBRESOURCES = {"pods": ("ephemeralcontainers", "resize", "binding"), "nodes": ("checkpoint",)}
_COMMON_SUBRESOURCES = ("status", "scale", "finalizers")


class ApiResource(Struct, frozen=True):
    """An API resource with its alternative *names*. ``is_served`` is False if only RBAC rules mention it."""

    plural: str
    group: str = ""
    namespaced: bool = True
    names: tuple[str, ...] = ()
    is_served: bool = True

    def __str__(self) -> str:
        return f"{self.plural}.{self.group}" if self.group else self.plural


class _Names(Fields):
    plural: str
    kind: str = ""
    singular: str = ""
    short_names: list[str] | None = None


class _Definition(Fields):
    group: str
    names: _Names
    scope: str = "Namespaced"


def list_resources(objects: Iterable[RawObject], rules: Sequence[RbacRule]) -> list[ApiResource]:
    """List all resources in lookup order: built in, defined by the CRDs in *objects*, then named by *rules*.

    A rule with several API groups does not say which has the resource, so it counts only if nothing else does.
    """
    known = {
        (resource.plural, resource.group): resource
        for resource in (*_built_in_resources(), *_custom_resources(objects))
    }
    for is_certain in (True, False):
        plurals = {plural for plural, _ in known}
        for rule in (
            rule for rule in rules if (len(rule.api_groups) == 1 and ANY not in rule.api_groups) == is_certain
        ):
            for plural in (resource.partition("/")[0] for resource in rule.resources):
                if plural not in (ANY, "") and (is_certain or plural not in plurals):
                    for group in (group.strip(ANY) for group in rule.api_groups):
                        known.setdefault((plural, group), ApiResource(plural, group, True, _singular(plural), False))
    return list(known.values())


def list_subresources(plural: str, rules: Iterable[RbacRule]) -> list[str]:
    """List the possible subresources of *plural*: the built-in ones, and those that *rules* name."""
    built_in = (rule for role in bootstrap_policy() if isinstance(role, Role) for rule in role.rules)
    named = (resource.partition("/") for rule in (*built_in, *rules) for resource in rule.resources)
    parts = {part for name, _, part in named if part not in ("", ANY) and (name == plural or ANY in (name, plural))}
    return sorted({*parts, *_SUBRESOURCES.get(plural, ()), *_COMMON_SUBRESOURCES})


@cache
def _built_in_resources() -> tuple[ApiResource, ...]:
    """Return the built-in resources. Of two with the same name, that of the core group comes first."""
    kinds = [(kind.plural, kind.group, kind.namespaced, TARGETS.get(kind.name, ())) for kind in KINDS.values()]
    kinds += [
        (entry.lstrip("/"), group, entry[0] != "/", ()) for group, text in _OTHERS.items() for entry in text.split()
    ]
    return tuple(
        ApiResource(plural, group, namespaced, (*_singular(plural), *names, *_SHORT_NAMES.get(plural, ())))
        for plural, group, namespaced, names in kinds
    )


def _custom_resources(objects: Iterable[RawObject]) -> Iterator[ApiResource]:
    """Yield the resources that CRDs define. If a spec is unreadable, the plural and group come from its name."""
    for obj, _ in objects:
        if obj["kind"] != "CustomResourceDefinition" or not isinstance(obj.get("metadata"), dict):
            continue
        try:
            spec = decode_struct(_Definition, obj.get("spec"))
        except ValueError:
            plural, _, group = str(obj["metadata"].get("name")).partition(".")
            yield ApiResource(plural, group, names=_singular(plural))
        else:
            names = (spec.names.singular, spec.names.kind.lower(), *(spec.names.short_names or ()))
            yield ApiResource(spec.names.plural, spec.group, spec.scope != "Cluster", tuple(filter(None, names)))


def _singular(plural: str) -> tuple[str]:
    for end, singular in (("ies", "y"), ("sses", "ss"), ("uses", "us")):
        if plural.endswith(end):
            return (plural.removesuffix(end) + singular,)
    return (plural.removesuffix("s"),)
