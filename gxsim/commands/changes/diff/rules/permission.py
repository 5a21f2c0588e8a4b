"""Report RBAC effects of a change: new risky permissions, new escalation paths and lost permissions."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.inputs.rbac.authorizer import Grant
from gxsim.analysis.inputs.rbac.escalation import EscalationPath
from gxsim.analysis.inputs.rbac.named_objects import WorkloadObjectIndex
from gxsim.analysis.inputs.rbac.privilege_diff import expand_requests, find_new_privileges
from gxsim.analysis.inputs.rbac.privileges import GrantIndex, HeldPrivilege, describe_privilege, grant_fields
from gxsim.commands.changes.check.rules.access_rules import (
    PRIVILEGE,
    describe_subject,
    escalation_finding,
    group_by_privilege,
    implicit_grant_finding,
    is_implicit_subject,
    privilege_finding,
)
from gxsim.commands.changes.diff.rules.access_edits import PATH_KINDS
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.base.edits import differing_path
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.findings import WARNING, Finding, Key
from gxsim.loader.source_locations import ObjectField
from gxsim.model.k8s.rbac import RBAC_KINDS
from gxsim.util.nested_fields import field_at
from gxsim.util.units import listed

LOST_PERMISSION = "lost-permission"
MAX_LISTED_PERMISSIONS = 3  # groups of verbs in one message


def permission_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report the permissions and escalation paths that *change* adds, and permissions that it takes from workloads."""
    old = Inspection(change.old.placed, change.sides.old.objects)
    new = Inspection(change.new.placed, change.sides.new.objects)
    causes = {key for key in change.edits if key[0] in PATH_KINDS}
    if any(key[0] in RBAC_KINDS for key in causes):
        yield from _new_privilege_findings(change, old, new)
        yield from _lost_permissions(change, old, new)
    before = {(group.workload, group.traits, group.node_rules) for group in old.groups}
    changed = {
        group.workload
        for group in new.groups
        if (change.old_key(group.workload), group.traits, group.node_rules) not in before
    }
    changed |= {key for key, _ in _named_pods(new) - _named_pods(old)}
    if causes := causes | (changed & change.edits.keys()):
        yield from _new_token_findings(change, old, new)
        for key, path in new.escalation.paths.items():
            # created during the rollout; its CronJob is checked instead
            if key[0] == "Job" and key not in new.documents:
                continue
            if change.old_key(key) not in old.escalation.paths and (key in causes or not path.group.is_shipped):
                yield from _new_path_findings(change, path, causes)


def _named_pods(inspection: Inspection) -> set[tuple[Key, str]]:
    """Return (StatefulSet, pod name) for each StatefulSet pod that an RBAC rule lists in resourceNames."""
    rules = (rule for role in inspection.permissions.roles.values() for rule in role.rules)
    generated = WorkloadObjectIndex(
        inspection.cluster, [group for group in inspection.groups if group.workload[0] == "StatefulSet"]
    )
    names = {name for rule in rules for name in rule.resource_names}
    return {(group.workload, name) for name in names for group, _ in generated.pods("", name)}


def _new_path_findings(change: ReviewedChange, path: EscalationPath, causes: set[Key]) -> Iterator[Finding]:
    """Report *path* at the first edit that enables one of its steps. Nothing is reported if pods merely moved."""
    places = [place for step in path.steps for place in step.places]
    edited = [place for place in places if place.key in causes]
    if edited or not path.by_placement:
        finding = replace(escalation_finding(path), before="no path")
        if path.by_placement and change.has_assumed_nodes:  # real nodes may keep these pods apart
            finding = replace(finding, severity=WARNING)
        yield _located(change, finding, [*edited, *map(ObjectField, sorted(causes))])


def _new_privilege_findings(change: ReviewedChange, old: Inspection, new: Inspection) -> Iterator[Finding]:
    """Report new risky permissions, and roles that are newly bound to an implicit subject."""
    for subject, grants in new.own_grants.items():
        old_grants = old.own_grants.get(subject, [])
        if not (added := [grant for grant in grants if grant not in old_grants] if grants != old_grants else []):
            continue
        holdings = GrantIndex(grants).privileges()
        by_place = defaultdict[ObjectField, list[list[HeldPrivilege]]](list)
        for privilege_holdings in group_by_privilege(find_new_privileges(old.permissions.grants(subject), grants)):
            by_place[_edited_places(change, privilege_holdings[0].grant)[0]].append(privilege_holdings)
        for place, privileges in by_place.items():
            yield _located(change, privilege_finding(new, subject, *privileges), [place])
        others = {
            (grant.binding.role_key, grant.namespace)
            for grant in (*old_grants, *(holding.grant for holding in holdings))
        }
        for grant in {grant.binding: grant for grant in added if is_implicit_subject(subject)}.values():
            if (grant.binding.role_key, grant.namespace) not in others:
                finding = implicit_grant_finding(new, subject, grant)
                yield _located(change, finding, _edited_places(change, grant))


def _new_token_findings(change: ReviewedChange, old: Inspection, new: Inspection) -> Iterator[Finding]:
    """Warn of workloads that newly mount the token of a ServiceAccount that already had risky permissions."""
    mounted_before = {(group.workload, group.account) for group in old.groups if group.has_token}
    for account, groups in new.account_users.items():
        for group in groups:
            if not group.has_token or (change.old_key(group.workload), account) in mounted_before:
                continue
            holdings = GrantIndex(old.own_grants.get(account, ())).privileges()
            grants = new.own_grants.get(account, ())
            kept = [*group_by_privilege(holding for holding in holdings if holding.grant in grants)]
            if kept and group.workload not in new.escalation.paths:
                privileges = listed([describe_privilege(privilege_holdings) for privilege_holdings in kept], 3)
                text = f"the token of {account}, which {privileges}"
                finding = Finding(
                    object=group.name,
                    rule=PRIVILEGE,
                    severity=WARNING,
                    after=privileges,
                    message=f"pods now mount {text}",
                    summary=f"{group.name} now mounts {text}",
                )
                yield _located(change, finding, group.token_places)


def _lost_permissions(change: ReviewedChange, old: Inspection, new: Inspection) -> Iterator[Finding]:
    """Warn of permissions lost by ServiceAccounts whose token pods mount on both sides."""
    for account, groups in new.account_users.items():
        if not (groups[0].has_token and any(group.has_token for group in old.account_users.get(account, ()))):
            continue
        grants = set(new.permissions.grants(account))
        gone = (grant for grant in old.permissions.grants(account) if grant not in grants)
        lost = [(grant, words) for grant in gone for words in _describe_lost_access(grant, grants)]
        if lost:
            texts = [*dict.fromkeys(words for _, words in lost)]
            what = "; ".join(texts[:MAX_LISTED_PERMISSIONS])
            if len(texts) > MAX_LISTED_PERMISSIONS:
                what += f"; {len(texts) - MAX_LISTED_PERMISSIONS} more"
            finding = Finding(
                object=account.key,
                rule=LOST_PERMISSION,
                severity=WARNING,
                before=what,
                after="refused",
                message=f"{describe_subject(new, account)} loses {what}",
                summary=f"{account} loses {what}",
            )
            yield _located(change, finding, _edited_places(change, lost[0][0]))


def _describe_lost_access(grant: Grant, remaining: Collection[Grant]) -> list[str]:
    """Describe the parts of *grant* that no *remaining* grant allows, such as ``list/watch on pods in shop``."""
    verbs, targets = defaultdict[str, dict[str, None]](dict), defaultdict[str, list[str]](list)
    for request in expand_requests(grant):
        if not any(other.allows(request) for other in remaining):
            verbs[request.url or f"{request.full_resource} {request.name}".rstrip()][request.verb] = None
    for target, target_verbs in verbs.items():
        targets["/".join(target_verbs)].append(target)
    where = f" in {grant.namespace}" if grant.namespace else ""
    return [f"{words} on {listed(names)}{where}" for words, names in targets.items()]


def _edited_places(change: ReviewedChange, grant: Grant) -> list[ObjectField]:
    """List the locations of *grant*, with those that the change edits first."""
    places = [*grant_fields(grant), ObjectField(grant.binding.role_key)]
    return sorted(places, key=lambda place: _is_unchanged(change, place))


def _is_unchanged(change: ReviewedChange, place: ObjectField) -> bool:
    """Return True if the field at *place* is the same on both sides."""
    old, new = change.edits.get(place.key, (None, None))
    return place.key not in change.edits or bool(
        old and new and field_at(old.value, *place.path) == field_at(new.value, *place.path)
    )


def _located(change: ReviewedChange, finding: Finding, places: Sequence[ObjectField]) -> Finding:
    """Locate *finding* at the first of *places* in an edited object, or else at the first edited role or binding."""
    others = (ObjectField(key) for key in change.edits if key[0] in RBAC_KINDS)
    place = next((place for place in (*places, *others) if place.key in change.edits), None)
    if place is None:
        return finding
    old, new = change.edits[place.key]
    document = new or old
    assert document is not None
    path = place.path
    if old and new and (not path or _is_unchanged(change, place)):
        path = differing_path(old.value, new.value)
    return replace(finding, cause=place.key, location=change.sides.locate(document, path))
