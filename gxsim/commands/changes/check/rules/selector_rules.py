"""Run all selector checks, and check the selectors of Services, PDBs and network policies.

The ``ineffective_*`` modules check affinity and monitoring.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cache, partial
from itertools import product

from gxsim.analysis.base.state.selector_index import NAME_LABELS, LabelledObject, Namespaces, format_selector
from gxsim.analysis.base.state.service_clients import ServiceClients
from gxsim.analysis.base.state.service_status import ServiceStatus
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.cluster_network import policy_key
from gxsim.commands.changes.check.rules.ineffective_affinity import check_placement_rules
from gxsim.commands.changes.check.rules.selector_checker import (
    HARMLESS,
    OUTAGE,
    UNPROTECTED,
    SelectorChecker,
    SelectorMiss,
    SelectorResult,
    SelectorResults,
    describe_missing_port,
)
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.findings import ALERT, SELECTOR, TOPOLOGY, FieldPath, Finding, Key, qualified_name
from gxsim.loader.files.monitoring_files import is_operator_object
from gxsim.loader.objects.network_policies import PEERS
from gxsim.loader.source_locations import ObjectField
from gxsim.model.base.notes import Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import CONFIGURING_KINDS, PodDisruptionBudget, Service
from gxsim.model.k8s.network_policy import (
    ACCEPT,
    CNI_TIER,
    INGRESS,
    NAMESPACED,
    NetworkPolicy,
    PodSelection,
    PolicyPort,
    PolicyRule,
)
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.target_ports import find_undeclared_ports
from gxsim.simulation.dependencies.graph import DNS, service_vertex
from gxsim.util.units import listed
lazy from gxsim.commands.changes.check.rules.ineffective_alerts import check_monitoring

NAMES = (SELECTOR, TOPOLOGY, ALERT)
MAX_NAMED = 3
EVERY_POD = PodSelection()
Targets = tuple[PodSelection, ...]  # the destinations of a rule: the subject for ingress, the peers for egress
MissedName = Callable[[Targets, PolicyPort], tuple[str, str]]


def selector_findings(inspection: Inspection) -> list[Finding]:
    """Report selectors that match nothing or too much, most damaging first."""
    findings = (result for result in inspection.cached(_check_all_selectors) if isinstance(result, Finding))
    return sorted(findings, key=lambda finding: (-finding.weight, NAMES.index(finding.rule), finding.object))


def selector_notes(inspection: Inspection) -> list[Note]:
    """List the selectors that match nothing in the input but may match objects outside it."""
    return [result for result in inspection.cached(_check_all_selectors) if isinstance(result, Note)]


def _check_all_selectors(inspection: Inspection) -> list[Finding | Note]:
    checker = inspection.cached(SelectorChecker)
    checks = [_check_services, _check_pdbs, check_placement_rules, check_network_policies]
    if _may_have_rules(inspection):
        checks.append(check_monitoring)
    return [*dict.fromkeys(result for run_check in checks for result in run_check(checker))]


def _may_have_rules(inspection: Inspection) -> bool:
    """Return True if the input has a monitor, a Prometheus file, or a ConfigMap or Secret that may hold rules."""
    documents = inspection.documents.values()
    if inspection.case.monitoring_files or any(map(is_operator_object, documents)):
        return True
    holders = (document.value for document in documents if document.kind in CONFIGURING_KINDS)
    return any("expr" in str(holder.get(field)) for holder in holders for field in ("data", "stringData"))


# ---- Services ----


def _check_services(checker: SelectorChecker) -> SelectorResults:
    """Check the selector and ports of each Service.

    Those owned by an operator are skipped unless they are down, as it creates their pods. So are planned ones.
    """
    clients = ServiceClients(checker.inspection.case, checker.inspection.state)
    for service in checker.cluster.services:
        status = checker.inspection.service_statuses[service.key]
        if status is ServiceStatus.PLANNED:
            continue
        is_down = status is ServiceStatus.DOWN
        if service.selector is None or (service.owner and not is_down):
            continue
        place = ObjectField(("Service", service.namespace, service.name), ("spec", "selector"))
        scope = [service.namespace]
        if miss := checker.find_pod_miss(place.key, service.selector, scope, checker.pods.with_same_name(place.key)):
            if clients.belongs_to_reported_outage(service):  # which says why it has no pods
                continue
            if not is_down and clients.is_leftover(service):
                result = checker.report_unmatched(place, "Service", miss, "nothing in the input uses it")
                yield _offer_deletion(checker, place, result)
                continue
            if is_down and clients.is_exported(service):  # Whatever should create its pods has not done so.
                miss = miss._replace(doubt="")
            weight = OUTAGE if is_down or miss.is_mistake else HARMLESS
            result = checker.report_unmatched(place, "Service", miss, "it has no endpoints", weight)
            yield _as_outage(checker, service, result, is_down=is_down) if isinstance(result, Finding) else result
        else:
            members = [*checker.pods.selected(service.selector, scope)]
            yield from _check_named_target_ports(checker, service, members)
            yield from _check_numeric_target_ports(checker, service, members)
            yield from _check_unrelated_endpoints(checker, place, service, members)


def _as_outage(checker: SelectorChecker, service: Service, finding: Finding, *, is_down: bool) -> Finding:
    """Complete the *finding* that *service* selects no pod. One that is down is in use, and must not be deleted."""
    finding = replace(finding, effect=Verdict.PERMANENT_OUTAGE)
    if not is_down:
        return finding
    fix = finding.fix or f"Correct the selector of Service {service.key}, or deploy the pods that it selects"
    if DNS in checker.inspection.single_points.graph.direct_dependents(service_vertex(service.key)):
        summary = f"cluster DNS is down: Service {service.key} selects no pod"
        finding = replace(finding, summary=summary, victims="Every lookup of a Service name")
    return replace(finding, fix=fix)


def _offer_deletion(checker: SelectorChecker, place: ObjectField, result: SelectorResult) -> SelectorResult:
    """Offer to delete the Service or PDB at *place*, which selects nothing, if the input shows all possible users."""
    if isinstance(result, Note) or not checker.inspection.possible_users.are_all_shown(ObjectRef(*place.key)):
        return result
    fix = f"Delete {place.key[0]} {result.object} if it is left over, or else correct its selector"
    return replace(result, fix=fix)


def _check_named_target_ports(
    checker: SelectorChecker, service: Service, members: Sequence[LabelledObject]
) -> SelectorResults:
    """Report named targetPorts that no selected pod declares."""
    for index, port in enumerate(service.ports):
        if not isinstance(port.target_port, str):
            continue
        if missed := describe_missing_port(members, port.target_port, port.protocol):
            place = ObjectField(service_vertex(service.key), ("spec", "ports", index, "targetPort"))
            what = f"targetPort {port.target_port} matches no container port"
            if doubt := checker.explain_injected_ports(members):
                yield checker.inconclusive_note(place, what, doubt)
            else:
                weight = HARMLESS if service.headless else OUTAGE
                details = f" ({missed}): port {port.port} has no endpoints"
                finding = checker.finding(place, what, details, weight, fix=_target_port_fix(service))
                yield replace(finding, effect=Verdict.PERMANENT_OUTAGE)


def _check_numeric_target_ports(
    checker: SelectorChecker, service: Service, members: Sequence[LabelledObject]
) -> Iterator[Finding]:
    """Warn of numeric targetPorts that no selected pod declares."""
    templates = [member.template for member in members if member.template]
    if len(templates) == len(members) and not checker.explain_injected_ports(members):
        for undeclared in find_undeclared_ports(service, templates):
            place = ObjectField(service_vertex(service.key), ("spec", "ports", undeclared.position, "targetPort"))
            what = f"the Service {undeclared.problem}"
            effect = f". Requests to port {undeclared.port.port} fail unless the pods listen on the undeclared port"
            finding = checker.finding(place, what, effect, HARMLESS, fix=_target_port_fix(service))
            yield replace(finding, problem="targetPort is not a container port")


def _target_port_fix(service: Service) -> str:
    return f"Set the targetPort of Service {service.key} to a port that its pods declare"


def _check_unrelated_endpoints(
    checker: SelectorChecker, place: ObjectField, service: Service, members: Sequence[LabelledObject]
) -> Iterator[Finding]:
    """Report a Service that also selects pods of an unrelated application. Headless Services may do so on purpose."""
    endpoints = {member.key: member for member in members if member.template and service.reaches(member.template)}
    if service.headless or len(endpoints) < 2:
        return
    targets = [port.target_port for port in service.ports]
    serving = []
    for member in endpoints.values():
        if member.template and any(map(member.template.container_with_port, targets)):
            serving.append(member)
    what = "Service selects unrelated workloads"
    keys, programs = {member.key for member in serving}, {_image_name(member.template) for member in serving}
    others = (member for member in endpoints.values() if serving and member.key not in keys)
    jobs = {key for key in endpoints if key[0] in ("Job", "CronJob")}
    portless = [member for member in others if _image_name(member.template) not in programs or member.key in jobs]
    if portless:
        effect = f"requests for {_names(serving)} also go to {_names(portless)}, whose pods declare none of its ports"
        is_running = any(checker.pods.pods.get(member.key) for member in portless)
        weight = OUTAGE if is_running and not _are_related([serving[0], portless[0]], by_name=False) else HARMLESS
        yield checker.finding(place, what, f" ({format_selector(service.selector)}): {effect}", weight)
    elif any(port.is_user_facing for port in service.ports) and not _are_related([*endpoints.values()]):
        effect = f"requests are balanced across {_names(endpoints.values())}, which run different images"
        yield checker.finding(place, what, f" ({format_selector(service.selector)}): {effect}", HARMLESS)


def _image_name(template: PodTemplate | None) -> str:
    """Return the image name of the first container, without registry, tag and digest."""
    image = template.containers[0].image if template and template.containers else ""
    return image.partition("@")[0].rpartition("/")[2].partition(":")[0]


def _are_related(members: Sequence[LabelledObject], *, by_name: bool = True) -> bool:
    """Return True if all *members* run the same image or, if *by_name*, share an application name label."""
    names = [{member.labels.get(label, "") for member in members} for label in NAME_LABELS if by_name]
    images = {_image_name(member.template) for member in members}
    return any(len(values) == 1 and "" not in values for values in [images, *names])


def _names(members: Iterable[LabelledObject]) -> str:
    return listed([*dict.fromkeys(member.key[2] for member in members)], MAX_NAMED)


# ---- PDBs ----


def _check_pdbs(checker: SelectorChecker) -> SelectorResults:
    """Report PDBs that select no pod, or the pods of unrelated workloads."""
    pdbs = checker.cluster.disruption_budgets

    @cache
    def selected_by(pdb: PodDisruptionBudget) -> list[LabelledObject]:
        return [*checker.pods.selected(pdb.selector, [pdb.namespace])]

    covered = {member.key for pdb in pdbs for member in selected_by(pdb)}
    for pdb in (pdb for pdb in pdbs if not pdb.owner):
        place = ObjectField(("PodDisruptionBudget", pdb.namespace, pdb.name), ("spec", "selector"))
        likely = checker.pods.with_same_name(place.key)
        if miss := checker.find_pod_miss(place.key, pdb.selector, [pdb.namespace], likely):
            meant = miss.near.member.key if miss.near and miss.is_mistake else None
            if meant and meant not in covered and checker.pods.pods.get(meant):
                effect, weight = f"a drain may evict all pods of {qualified_name(meant)} at once", UNPROTECTED
            else:
                effect, weight = "it protects nothing", HARMLESS
            result = checker.report_unmatched(place, "PDB", miss, effect, weight)
            yield result if miss.is_mistake else _offer_deletion(checker, place, result)
        elif len({member.key for member in selected_by(pdb)}) > 1 and not _are_related(selected_by(pdb)):
            names, what = _names(selected_by(pdb)), "PDB selects unrelated workloads"
            effect = f"it counts the pods of {names} together"
            yield checker.finding(place, what, f" ({format_selector(pdb.selector)}): {effect}", HARMLESS)


def check_network_policies(checker: SelectorChecker) -> SelectorResults:
    """Check the selectors and named ports of all modelled policies.

    A policy for all pods of a namespace is never reported as unmatched, because it may precede the pods.
    """
    policies = [policy for policy in checker.cluster.network_policies if policy.tier != CNI_TIER]
    missed_name = cache(partial(_find_missing_port, checker))
    for policy in policies:
        key = policy_key(policy)
        place = ObjectField(key, ("spec", "podSelector" if policy.tier == NAMESPACED else "subject"))
        if unmatched := _find_miss(checker, key, policy.subject, checker.pods.with_same_name(key)):
            meant = unmatched[1].near if unmatched[1].is_mistake else None
            effect = f"it does not apply to {qualified_name(meant.member.key)}" if meant else "it has no effect"
            yield _unmatched_result(checker, place, policy.kind, unmatched, effect, UNPROTECTED if meant else HARMLESS)
            continue
        for side in PEERS:
            for index, rule in enumerate(policy.rules(side) or ()):
                yield from _check_peers(checker, policy, rule, ("spec", side, index, PEERS[side]))
                targets = (policy.subject,) if side == INGRESS else rule.peers.pods if rule.peers else (EVERY_POD,)
                ports = ObjectField(key, ("spec", side, index, "ports"))
                yield from _check_named_ports(checker, ports, rule, targets=targets, missed_name=missed_name)
    yield from _check_allow_all(checker, [policy for policy in policies if policy.tier == NAMESPACED])


def _namespaces(checker: SelectorChecker, selection: PodSelection) -> Namespaces:
    return [selection.namespace] if selection.namespace else checker.select_namespaces(selection.namespaces)


def _find_miss(
    checker: SelectorChecker, key: Key, selection: PodSelection, likely: Sequence[LabelledObject] = ()
) -> tuple[str, SelectorMiss] | None:
    """Return ("namespace" or "pod", details) for the part of *selection* that matches nothing, or else None.

    *key* is the policy, and *likely* are the pods that it was probably meant to select.
    """
    if not selection.namespace and (miss := checker.find_namespace_miss(selection.namespaces)):
        return "namespace", miss
    if not selection.pods.requirements:
        return None
    miss = checker.find_pod_miss(key, selection.pods, _namespaces(checker, selection), likely)
    return ("pod", miss) if miss else None


def _unmatched_result(
    checker: SelectorChecker,
    place: ObjectField,
    subject: str,
    unmatched: tuple[str, SelectorMiss],
    effect: str,
    weight: float,
) -> SelectorResult:
    """Build the finding or note on a selector that matches nothing. *unmatched* is a result of ``_find_miss``."""
    noun, miss = unmatched
    if noun == "pod":
        return checker.report_unmatched(place, subject, miss, effect, weight)
    if miss.doubt:
        return checker.inconclusive_note(place, f"{miss} matches no namespace of the input", miss.doubt)
    return checker.finding(place, f"{subject} selects no namespace", f" ({miss}): {effect}", weight)


def _check_peers(checker: SelectorChecker, policy: NetworkPolicy, rule: PolicyRule, path: FieldPath) -> SelectorResults:
    """Check each pod peer of *rule*, whose list of peers is at *path* in the policy."""
    key, peers = policy_key(policy), rule.peers.pods if rule.peers else ()
    written = checker.inspection.read_field(key, *path) or ()
    without_pods = ("ipBlock", "networks", "nodes", "domainNames")
    positions = [index for index, entry in enumerate(written) if not any(map(entry.get, without_pods))]
    for number, peer in enumerate(peers):
        place = ObjectField(key, (*path, *positions[number : number + 1]))
        if unmatched := _find_miss(checker, key, peer):
            meant = unmatched[1].near if unmatched[1].is_mistake else None
            verb = "allow" if rule.action == ACCEPT else "apply to"
            effect = f"this peer does not {verb} any connection"
            if meant:
                effect = f"it does not {verb} {qualified_name(meant.member.key)}"
            weight = (OUTAGE if rule.action == ACCEPT else UNPROTECTED) if meant else HARMLESS
            if peer.namespace and (open_namespace := _find_split_peer(checker, peer, peers)):
                effect = (
                    f"the previous peer allows every pod in {open_namespace}. Remove the dash to combine both selectors"
                )
                unmatched, weight = (unmatched[0], unmatched[1]._replace(doubt="")), UNPROTECTED
            yield _unmatched_result(checker, place, f"a peer of {rule.path}", unmatched, effect, weight)
        elif peer == EVERY_POD and (others := [other for other in peers if other.pods.requirements]):
            what = f"a peer of {rule.path} selects every pod in the cluster"
            details = f" (namespaceSelector: {{}}): the peer {format_selector(others[0].pods)} has no effect"
            yield checker.finding(place, what, details, HARMLESS)


def _find_split_peer(checker: SelectorChecker, peer: PodSelection, peers: Sequence[PodSelection]) -> str:
    """Detect a stray dash that splits a namespaceSelector and a podSelector into two peers.

    Returns the namespace that the previous peer selects as a whole and that has the pods of *peer*, or an empty string.
    """
    position = peers.index(peer)
    if not position or (previous := peers[position - 1]).namespace or previous.pods.requirements:
        return ""
    return next((member.key[1] for member in checker.pods.selected(peer.pods, _namespaces(checker, previous))), "")


def _check_named_ports(
    checker: SelectorChecker, place: ObjectField, rule: PolicyRule, *, targets: Targets, missed_name: MissedName
) -> SelectorResults:
    """Report the named ports of *rule*, listed at *place*, that none of its *targets* declares.

    *missed_name* looks up one port and returns what ``_find_missing_port`` does.
    """
    for index, port in enumerate(rule.ports):
        missed, doubt = missed_name(targets, port) if port.name else ("", "")
        port_place = ObjectField(place.key, (*place.path, index))
        what = f"no target of {rule.path} has a port named {port.name}"
        if doubt:
            yield checker.inconclusive_note(port_place, what, doubt)
        elif missed:
            weight = OUTAGE if all(target.pods.requirements for target in targets) else HARMLESS
            fix = f"Correct the port name in {place.key[0]} {qualified_name(place.key)}"
            yield checker.finding(port_place, what, f" ({missed}): the rule matches no traffic", weight, fix=fix)


def _find_missing_port(checker: SelectorChecker, targets: Targets, port: PolicyPort) -> tuple[str, str]:
    """Return the port names that *targets* have instead of *port*, and why they might still have it.

    Both strings are empty if a target has the port.
    """
    scopes = {target: _namespaces(checker, target) for target in targets}
    members = [member for target, scope in scopes.items() for member in checker.pods.selected(target.pods, scope)]
    if not (missed := describe_missing_port(members, port.name, port.protocol)):
        return "", ""
    is_shown = all(target.namespace or checker.has_all_pods(scope) for target, scope in scopes.items())
    return missed, checker.explain_injected_ports(members) if is_shown else "the input may lack the pods"


def _check_allow_all(checker: SelectorChecker, policies: Sequence[NetworkPolicy]) -> Iterator[Finding]:
    """Warn of allow-all rules for a whole namespace that override restrictive policies in it."""
    restricting: Mapping[tuple[str, str], list[str]] = defaultdict(list)
    for policy, direction in product(policies, PEERS):
        if policy.restricts(direction):
            restricting[policy.namespace, direction].append(policy.name)
    for policy, direction in product((policy for policy in policies if not policy.subject.pods.requirements), PEERS):
        for index, rule in enumerate(policy.rules(direction) or ()):
            if rule.peers is None and not rule.ports and (others := restricting[policy.namespace, direction]):
                what = f"{rule.path} allows all traffic in the namespace"
                details = f", which overrides {listed(others, 3)}"
                fix = f"Restrict or delete {rule.path} of {policy.title}"
                place = ObjectField(policy_key(policy), ("spec", direction, index))
                yield checker.finding(place, what, details, HARMLESS, fix=fix)
