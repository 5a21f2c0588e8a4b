"""The rules of ``check`` on selectors that do nothing, and those among them on Services and disruption budgets."""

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
    """What selects nothing or too much, the most damage first."""
    findings = (one for one in inspection.once(_verdicts) if isinstance(one, Finding))
    return sorted(findings, key=lambda one: (-one.weight, NAMES.index(one.rule), one.object))


def selector_notes(inspection: Inspection) -> list[Note]:
    """The selectors that match nothing in the input, and may match what it lacks."""
    return [one for one in inspection.once(_verdicts) if isinstance(one, Note)]


def _verdicts(inspection: Inspection) -> list[Finding | Note]:
    selections = inspection.once(Selections)
    parts = (_of_services, _of_budgets, placement_verdicts, policy_verdicts, _of_monitoring)
    return [*dict.fromkeys(verdict for part in parts for verdict in part(selections))]


def _of_monitoring(selections: Selections) -> Verdicts:
    if _may_have_rules(selections.inspection):
        from gxsim.analysis.review.check_rules.ineffective_alerts import (
            monitoring_verdicts,  # start-up time: many clusters have no monitoring
        )

        yield from monitoring_verdicts(selections)


def _may_have_rules(inspection: Inspection) -> bool:
    """Whether the input has a monitor, a file of Prometheus, or a ConfigMap or Secret that may hold rules."""
    documents = inspection.documents.values()
    if inspection.case.monitoring_files or any(map(is_of_operator, documents)):
        return True
    holders = (one.value for one in documents if one.kind in CONFIGURING_KINDS)
    return any("expr" in str(holder.get(field)) for holder in holders for field in ("data", "stringData"))


# ---- Services -------------------------------------------------------------------------------------------------------


def _of_services(selections: Selections) -> Verdicts:
    """An operator's own Services are left out: it knows when it makes their pods."""
    for service in selections.cluster.services:
        if service.selector is None or service.type == "ExternalName" or service.owner:
            continue
        place = Place(("Service", service.namespace, service.name), ("spec", "selector"))
        scope = [service.namespace]
        if miss := selections.missed(place.key, service.selector, scope, selections.pods.named(place.key)):
            is_broken = miss.is_mistake or (service.called_ports and selections.shows_all(scope))
            weight = OUTAGE if is_broken else LEFTOVER
            result = selections.idle(place, "Service", miss, "it has no endpoints", weight)
            yield replace(result, effect=Verdict.PERMANENT_OUTAGE) if isinstance(result, Finding) else result
        else:
            members = [*selections.pods.selected(service.selector, scope)]
            yield from _missed_ports(selections, service, members)
            yield from _undeclared_ports(selections, service, members)
            yield from _strangers(selections, place, service, members)


def _missed_ports(selections: Selections, service: Service, members: Sequence[Member]) -> Verdicts:
    for index, port in enumerate(service.ports):
        if isinstance(port.target_port, str) and (missed := missed_port(members, port.target_port, port.protocol)):
            place = Place(("Service", service.namespace, service.name), ("spec", "ports", index, "targetPort"))
            what = f"targetPort {port.target_port} matches no container port"
            if doubt := selections.why_more_ports(members):
                yield selections.unknown(place, what, doubt)
            else:
                weight = LEFTOVER if service.headless else OUTAGE
                details = f" ({missed}): port {port.port} has no endpoints"
                finding = selections.finding(place, what, details, weight, fix=_target_port_fix(service))
                yield replace(finding, effect=Verdict.PERMANENT_OUTAGE)


def _undeclared_ports(selections: Selections, service: Service, members: Sequence[Member]) -> Iterator[Finding]:
    templates = [member.template for member in members if member.template]
    if len(templates) == len(members) and not selections.why_more_ports(members):
        for one in undeclared_ports(service, templates):
            place = Place(("Service", service.namespace, service.name), ("spec", "ports", one.position, "targetPort"))
            effect = f". Requests to port {one.port.port} fail unless the pods listen on the undeclared port"
            finding = selections.finding(
                place, f"the Service {one.what}", effect, LEFTOVER, fix=_target_port_fix(service)
            )
            yield replace(finding, problem="targetPort is not a container port")


def _target_port_fix(service: Service) -> str:
    return f"Set the targetPort of Service {service.key} to a port that its pods declare"


def _strangers(selections: Selections, place: Place, service: Service, members: Sequence[Member]) -> Iterator[Finding]:
    """Endpoints that are not of the program which the Service is for; a headless one may well list several."""
    endpoints = {one.key: one for one in members if one.template and service.reaches(one.template)}
    if service.headless or len(endpoints) < 2:
        return
    targets = [port.target_port for port in service.ports]
    serving = [one for one in endpoints.values() if one.template and any(map(one.template.container_with, targets))]
    what = "Service selects unrelated workloads"
    keys, programs = {one.key for one in serving}, {_program(one.template) for one in serving}
    others = (one for one in endpoints.values() if serving and one.key not in keys)
    if deaf := [one for one in others if _program(one.template) not in programs or one.key[0] in ("Job", "CronJob")]:
        effect = f"requests for {_names(serving)} also go to {_names(deaf)}, whose pods declare none of its ports"
        is_now = any(selections.pods.pods.get(one.key) for one in deaf)
        weight = OUTAGE if is_now and not _are_related([serving[0], deaf[0]], by_name=False) else LEFTOVER
        yield selections.finding(place, what, f" ({selector_text(service.selector)}): {effect}", weight)
    elif any(port.is_for_users for port in service.ports) and not _are_related([*endpoints.values()]):
        effect = f"requests are balanced across {_names(endpoints.values())}, which run different images"
        yield selections.finding(place, what, f" ({selector_text(service.selector)}): {effect}", LEFTOVER)


def _program(template: PodTemplate | None) -> str:
    """The image of the first container, without registry, tag and digest."""
    image = template.containers[0].image if template and template.containers else ""
    return image.partition("@")[0].rpartition("/")[2].partition(":")[0]


def _are_related(members: Sequence[Member], *, by_name: bool = True) -> bool:
    """Whether all *members* run one image, or have one name in their labels, as the versions of a program do."""
    names = [{one.labels.get(label, "") for one in members} for label in NAME_LABELS if by_name]
    return any(len(own) == 1 and "" not in own for own in [{_program(one.template) for one in members}, *names])


def _names(members: Iterable[Member]) -> str:
    return listed([*dict.fromkeys(one.key[2] for one in members)], MOST_NAMED)


# ---- disruption budgets ---------------------------------------------------------------------------------------------


def _of_budgets(selections: Selections) -> Verdicts:
    budgets = selections.cluster.disruption_budgets

    @cache
    def members_of(budget: PodDisruptionBudget) -> list[Member]:
        return [*selections.pods.selected(budget.selector, [budget.namespace])]

    covered = {one.key for budget in budgets for one in members_of(budget)}
    for budget in (budget for budget in budgets if not budget.owner):
        place = Place(("PodDisruptionBudget", budget.namespace, budget.name), ("spec", "selector"))
        if miss := selections.missed(place.key, budget.selector, [budget.namespace], selections.pods.named(place.key)):
            meant = miss.near.member.key if miss.near and miss.is_mistake else None
            if meant and meant not in covered and selections.pods.pods.get(meant):
                effect, weight = f"a drain may evict all pods of {name_of(meant)} at once", UNPROTECTED
            else:
                effect, weight = "it protects nothing", LEFTOVER
            yield selections.idle(place, "PDB", miss, effect, weight)
        elif len({one.key for one in members_of(budget)}) > 1 and not _are_related(members_of(budget)):
            names, what = _names(members_of(budget)), "PDB selects unrelated workloads"
            effect = f"it counts the pods of {names} together"
            yield selections.finding(place, what, f" ({selector_text(budget.selector)}): {effect}", LEFTOVER)
