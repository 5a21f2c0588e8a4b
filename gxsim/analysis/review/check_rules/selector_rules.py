"""Run all selector checks, and check the selectors of Services and PDBs.

The ``ineffective_*`` modules check affinity, network policies and monitoring.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cache

from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.rbac.pod_groups import Place
from gxsim.analysis.review.base.inspection import Inspection
from gxsim.analysis.review.base.label_index import NAME_LABELS, Member, selector_text
from gxsim.analysis.review.check_rules.ineffective_affinity import placement_verdicts
from gxsim.analysis.review.check_rules.ineffective_policies import policy_verdicts
from gxsim.analysis.review.check_rules.selections import (
    LEFTOVER,
    OUTAGE,
    UNPROTECTED,
    Selections,
    Verdicts,
    missed_port,
)
from gxsim.analysis.review.findings import ALERT, SELECTOR, TOPOLOGY, Finding, name_of
from gxsim.loader.files.monitoring_files import is_of_operator
from gxsim.model.base.notes import Note
from gxsim.model.k8s.cluster import CONFIGURING_KINDS, PodDisruptionBudget, Service
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.target_ports import undeclared_ports
from gxsim.util.units import listed

NAMES = (SELECTOR, TOPOLOGY, ALERT)
MOST_NAMED = 3


def selector_findings(inspection: Inspection) -> list[Finding]:
    """Report selectors that match nothing or too much, most damaging first."""
    findings = (result for result in inspection.once(_verdicts) if isinstance(result, Finding))
    return sorted(findings, key=lambda finding: (-finding.weight, NAMES.index(finding.rule), finding.object))


def selector_notes(inspection: Inspection) -> list[Note]:
    """List the selectors that match nothing in the input but may match objects outside it."""
    return [result for result in inspection.once(_verdicts) if isinstance(result, Note)]


def _verdicts(inspection: Inspection) -> list[Finding | Note]:
    checker = inspection.once(Selections)
    checks = (_of_services, _of_budgets, placement_verdicts, policy_verdicts, _of_monitoring)
    return [*dict.fromkeys(result for run_check in checks for result in run_check(checker))]


def _of_monitoring(checker: Selections) -> Verdicts:
    if _may_have_rules(checker.inspection):
        from gxsim.analysis.review.check_rules.ineffective_alerts import (
            monitoring_verdicts,  # start-up time: many clusters have no monitoring
        )

        yield from monitoring_verdicts(checker)


def _may_have_rules(inspection: Inspection) -> bool:
    """Return True if the input has a monitor, a Prometheus file, or a ConfigMap or Secret that may hold rules."""
    documents = inspection.documents.values()
    if inspection.case.monitoring_files or any(map(is_of_operator, documents)):
        return True
    holders = (document.value for document in documents if document.kind in CONFIGURING_KINDS)
    return any("expr" in str(holder.get(field)) for holder in holders for field in ("data", "stringData"))


# ---- Services ----


def _of_services(checker: Selections) -> Verdicts:
    """Check the selector and ports of each Service.

    Those owned by an operator are skipped, as it creates their pods.
    """
    for service in checker.cluster.services:
        if service.selector is None or service.type == "ExternalName" or service.owner:
            continue
        place = Place(("Service", service.namespace, service.name), ("spec", "selector"))
        scope = [service.namespace]
        if miss := checker.missed(place.key, service.selector, scope, checker.pods.named(place.key)):
            is_broken = miss.is_mistake or (service.called_ports and checker.shows_all(scope))
            weight = OUTAGE if is_broken else LEFTOVER
            result = checker.idle(place, "Service", miss, "it has no endpoints", weight)
            yield replace(result, effect=Verdict.PERMANENT_OUTAGE) if isinstance(result, Finding) else result
        else:
            members = [*checker.pods.selected(service.selector, scope)]
            yield from _missed_ports(checker, service, members)
            yield from _undeclared_ports(checker, service, members)
            yield from _strangers(checker, place, service, members)


def _missed_ports(checker: Selections, service: Service, members: Sequence[Member]) -> Verdicts:
    """Report named targetPorts that no selected pod declares."""
    for index, port in enumerate(service.ports):
        if isinstance(port.target_port, str) and (missed := missed_port(members, port.target_port, port.protocol)):
            place = Place(("Service", service.namespace, service.name), ("spec", "ports", index, "targetPort"))
            what = f"targetPort {port.target_port} matches no container port"
            if doubt := checker.why_more_ports(members):
                yield checker.unknown(place, what, doubt)
            else:
                weight = LEFTOVER if service.headless else OUTAGE
                details = f" ({missed}): port {port.port} has no endpoints"
                finding = checker.finding(place, what, details, weight, fix=_target_port_fix(service))
                yield replace(finding, effect=Verdict.PERMANENT_OUTAGE)


def _undeclared_ports(checker: Selections, service: Service, members: Sequence[Member]) -> Iterator[Finding]:
    """Warn of numeric targetPorts that no selected pod declares."""
    templates = [member.template for member in members if member.template]
    if len(templates) == len(members) and not checker.why_more_ports(members):
        for undeclared in undeclared_ports(service, templates):
            place = Place(
                ("Service", service.namespace, service.name), ("spec", "ports", undeclared.position, "targetPort")
            )
            effect = f". Requests to port {undeclared.port.port} fail unless the pods listen on the undeclared port"
            finding = checker.finding(
                place, f"the Service {undeclared.what}", effect, LEFTOVER, fix=_target_port_fix(service)
            )
            yield replace(finding, problem="targetPort is not a container port")


def _target_port_fix(service: Service) -> str:
    return f"Set the targetPort of Service {service.key} to a port that its pods declare"


def _strangers(checker: Selections, place: Place, service: Service, members: Sequence[Member]) -> Iterator[Finding]:
    """Report a Service that also selects pods of an unrelated application. Headless Services may do so on purpose."""
    endpoints = {member.key: member for member in members if member.template and service.reaches(member.template)}
    if service.headless or len(endpoints) < 2:
        return
    targets = [port.target_port for port in service.ports]
    serving = [
        member for member in endpoints.values() if member.template and any(map(member.template.container_with, targets))
    ]
    what = "Service selects unrelated workloads"
    keys, programs = {member.key for member in serving}, {_program(member.template) for member in serving}
    others = (member for member in endpoints.values() if serving and member.key not in keys)
    if portless := [
        member for member in others if _program(member.template) not in programs or member.key[0] in ("Job", "CronJob")
    ]:
        effect = f"requests for {_names(serving)} also go to {_names(portless)}, whose pods declare none of its ports"
        is_running = any(checker.pods.pods.get(member.key) for member in portless)
        weight = OUTAGE if is_running and not _are_related([serving[0], portless[0]], by_name=False) else LEFTOVER
        yield checker.finding(place, what, f" ({selector_text(service.selector)}): {effect}", weight)
    elif any(port.is_for_users for port in service.ports) and not _are_related([*endpoints.values()]):
        effect = f"requests are balanced across {_names(endpoints.values())}, which run different images"
        yield checker.finding(place, what, f" ({selector_text(service.selector)}): {effect}", LEFTOVER)


def _program(template: PodTemplate | None) -> str:
    """Return the image name of the first container, without registry, tag and digest."""
    image = template.containers[0].image if template and template.containers else ""
    return image.partition("@")[0].rpartition("/")[2].partition(":")[0]


def _are_related(members: Sequence[Member], *, by_name: bool = True) -> bool:
    """Return True if all *members* run the same image or, if *by_name*, share an application name label."""
    names = [{member.labels.get(label, "") for member in members} for label in NAME_LABELS if by_name]
    return any(
        len(values) == 1 and "" not in values for values in [{_program(member.template) for member in members}, *names]
    )


def _names(members: Iterable[Member]) -> str:
    return listed([*dict.fromkeys(member.key[2] for member in members)], MOST_NAMED)


# ---- PDBs ----


def _of_budgets(checker: Selections) -> Verdicts:
    """Report PDBs that select no pod, or the pods of unrelated workloads."""
    pdbs = checker.cluster.disruption_budgets

    @cache
    def selected_by(pdb: PodDisruptionBudget) -> list[Member]:
        return [*checker.pods.selected(pdb.selector, [pdb.namespace])]

    covered = {member.key for pdb in pdbs for member in selected_by(pdb)}
    for pdb in (pdb for pdb in pdbs if not pdb.owner):
        place = Place(("PodDisruptionBudget", pdb.namespace, pdb.name), ("spec", "selector"))
        if miss := checker.missed(place.key, pdb.selector, [pdb.namespace], checker.pods.named(place.key)):
            meant = miss.near.member.key if miss.near and miss.is_mistake else None
            if meant and meant not in covered and checker.pods.pods.get(meant):
                effect, weight = f"a drain may evict all pods of {name_of(meant)} at once", UNPROTECTED
            else:
                effect, weight = "it protects nothing", LEFTOVER
            yield checker.idle(place, "PDB", miss, effect, weight)
        elif len({member.key for member in selected_by(pdb)}) > 1 and not _are_related(selected_by(pdb)):
            names, what = _names(selected_by(pdb)), "PDB selects unrelated workloads"
            effect = f"it counts the pods of {names} together"
            yield checker.finding(place, what, f" ({selector_text(pdb.selector)}): {effect}", LEFTOVER)
