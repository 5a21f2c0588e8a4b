"""Find the risky permissions that a subject gains through a change, or through manifests that a Scenario applies."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import groupby, product

from gxsim.analysis.inputs.rbac.authorizer import Grant, Permissions, load_permissions
from gxsim.analysis.inputs.rbac.privileges import EVERYTHING, WILDCARD, GrantIndex, HeldPrivilege, describe_privilege
from gxsim.loader.scenario_apply import IGNORED_RBAC_REASON
from gxsim.model.base.notes import Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.rbac import AccessRequest, RbacObject
from gxsim.util.units import listed

NO_PATHS = "a run does not check privilege escalation; use gxsim diff"


def find_new_privileges(before: Iterable[Grant], after: Iterable[Grant]) -> list[HeldPrivilege]:
    """List the risky permissions that the grants *after* a change give and those *before* it did not, worst first."""
    known = GrantIndex(before).privileges()
    return [holding for holding in GrantIndex(after).privileges() if not _was_held(holding, known)]


def _was_held(holding: HeldPrivilege, known: Iterable[HeldPrivilege]) -> bool:
    """Return True if the privileges in *known* already cover *holding*, including its namespace and resourceNames."""
    wanted = holding.grant
    same = (other for other in known if other.privilege in (holding.privilege, EVERYTHING))
    rules = [other.grant.rule for other in same if other.grant.namespace in ("", wanted.namespace)]
    if holding.privilege is WILDCARD:
        return all(any(rule.allows(request) for rule in rules) for request in expand_requests(wanted))
    names = {name for rule in rules for name in rule.resource_names}
    is_named = bool(wanted.rule.resource_names) and names.issuperset(wanted.rule.resource_names)
    return is_named or any(not rule.resource_names for rule in rules)


def expand_requests(grant: Grant) -> Iterator[AccessRequest]:
    """Yield every request that the rule of *grant* lists. A wildcard is kept, so only another wildcard allows it."""
    rule = grant.rule
    yield from (AccessRequest(verb=verb, url=url) for verb, url in product(rule.verbs, rule.urls))
    for verb, group, full, name in product(rule.verbs, rule.api_groups, rule.resources, rule.resource_names or [""]):
        resource, _, subresource = full.partition("/")
        yield AccessRequest(
            verb=verb, group=group, resource=resource, subresource=subresource, name=name, namespace=grant.namespace
        )


def describe_applied_privileges(cluster: Cluster, notes: Sequence[Note]) -> tuple[Note, ...]:
    """Rewrite the *notes* on roles and bindings that a Scenario applies, to say which privileges they add."""
    objects, before = cluster.access_objects, load_permissions(cluster)
    added = defaultdict[tuple[str, str], list[str]](list)
    for applied in (later.access_objects for later in cluster.later_manifests.values() if later.access_objects):
        objects += applied
        after = load_permissions(replace(cluster, access_objects=objects))
        for cause, sentence in _added_privileges(before, after):
            for subject in {str(cause), f"{cause.kind} {cause.name}"}:  # the manifest may lack a namespace
                added[cause.source, subject].append(sentence)
        before = after
    return tuple(
        replace(note, reason=f"{listed(added[note.source, note.subject], 3)}; {NO_PATHS}")
        if note.reason == IGNORED_RBAC_REASON and (note.source, note.subject) in added
        else note
        for note in notes
    )


def _added_privileges(before: Permissions, after: Permissions) -> Iterator[tuple[RbacObject, str]]:
    """Yield (the responsible binding or role, a sentence) for each new privilege."""
    bound = {(binding.full_key, binding.role_key, named) for binding in before.bindings for named in binding.subjects}

    def cause(holding: HeldPrivilege) -> RbacObject:
        grant, binding = holding.grant, holding.grant.binding
        role = after.roles.get((*binding.role_key[:2], grant.rule.role)) or after.roles[binding.role_key]
        return role if (binding.full_key, binding.role_key, grant.subject) in bound else binding

    for subject, grants in after.direct_grants.items():
        holdings = (
            find_new_privileges(before.grants(subject), grants) if grants != before.direct_grants.get(subject) else []
        )
        for (obj, _), same in groupby(holdings, key=lambda holding: (cause(holding), holding.privilege)):
            yield obj, f"{subject} {describe_privilege(same)}"
