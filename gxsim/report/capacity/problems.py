"""The blocks and sentences that the capacity commands share. A block has its harm and a sentence for the headline."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from gxsim.analysis.base.fix_table import Fix, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.capacity_fixes import Concern
from gxsim.analysis.capacity.large_pods import PreemptionSaving
from gxsim.analysis.capacity.pending_pods import name_workload
from gxsim.analysis.capacity.sizing.limit import surviving_nodes
from gxsim.analysis.capacity.spare_replicas import RedundancySaving
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.placement.blocker_labels import list_blockers, resource_label, without_minor_shortages
from gxsim.analysis.fit.placement.reserves import ReserveCheck
from gxsim.analysis.fit.placement.unschedulable import INELIGIBLE_NODES
from gxsim.analysis.fixes.edits.demand_growth import AddedDemand
from gxsim.analysis.fixes.edits.replica_growth import ReplicaCap
from gxsim.kube.state.volume_nodes import describe_volume_topology, pinning_volumes
from gxsim.model.k8s.fit_error import Constraint
from gxsim.report.capacity.names import join_names
from gxsim.report.capacity.reserves import describe_reserve_problems
from gxsim.report.common.answer import verdict_tone
from gxsim.report.common.block import Block
from gxsim.report.common.scheduler_reasons import filter_error
from gxsim.report.text.formatting import counted, listed, plural
from gxsim.report.text.name_lists import join_first_names
from gxsim.simulation.reasons import brief_text
from gxsim.util.sentences import NamedNode, Sentence, join_sentences
from gxsim.util.units import human_bytes, human_cpu

MAX_NAMES_LENGTH = 44
VOLUME_PLACES = {Constraint.VOLUME_NODE_AFFINITY, Constraint.VOLUME_ZONE}
WAITS_FOR_NODE = "The wait lasts until a node pool has replaced or added a node."
EVEN_GAPS = "Such a pod needs a large gap on one node, but the scheduler fills all nodes evenly."


class CapacityProblem(NamedTuple):
    """A block before it gets the fixes with one of its *keys*. *lead* is its sentence for the headline, if any."""

    keys: tuple[str, ...]
    harm: Verdict
    title: str
    why: str
    lead: str = ""


def build_blocks(problems: Iterable[CapacityProblem], fixes: Sequence[Fix]) -> list[Block]:
    """Give each of *problems* its rows of *fixes*."""
    return [
        Block(
            title=problem.title,
            why=problem.why,
            fixes=select_fixes(fixes, problem.keys),
            tone=verdict_tone(problem.harm) if problem.harm > Verdict.OK else "",
        )
        for problem in problems
    ]


def name_pending(pending: PendingPods) -> str:
    """List the workloads of the *pending* pods, those with the most first."""
    workloads = Counter(name_workload(pending.state, pod) for pod in pending.pods)
    return join_names([name for name, _ in workloads.most_common()], MAX_NAMES_LENGTH)


def title_pending(pending: PendingPods) -> str:
    """Title a block on the *pending* pods: "shop/web: 2 pods stay Pending if n1 fails"."""
    count = len(pending.pods)
    subject = f"{name_pending(pending)}: {counted(count, 'pod')}"
    if not pending.lost:
        return f"{subject} {plural(count, 'is', 'are')} Pending"
    verb = "fail" if pending.nodes[1:] and not pending.zone else "fails"
    failure = NamedNode(pending.lost) if len(pending.nodes) == 1 and not pending.zone else pending.lost
    return Sentence(f"{subject} {plural(count, 'stays', 'stay')} Pending if ", failure, f" {verb}")


def explain_pending(pending: PendingPods) -> str:
    """Say why the first of the *pending* pods finds no node."""
    state, pod, reason = pending.state, pending.pods[0], pending.reason
    if not surviving_nodes(state).any():
        return "No other node is left." if pending.lost else "No node is Ready."
    subject = plural(len(pending.pods), "the pod", f"a pod of {name_workload(state, pod)}")
    error = filter_error(reason or "")
    if error is None or error.pod_violation:
        cause = error.pod_violation if error else brief_text(reason or "")
        return f"The scheduler does not place {subject}: {cause}." if cause else "The scheduler has not placed it yet."
    blocking, node = without_minor_shortages(error), "other node" if pending.lost else "node"
    lacking = [violation.names[0] for violation, _ in blocking if violation.constraint is Constraint.RESOURCE]
    rules = {violation.constraint for violation, _ in blocking} - {Constraint.RESOURCE, *INELIGIBLE_NODES}
    place = next(filter(None, map(describe_volume_topology, pinning_volumes(state, pod, with_new=True))), "")
    if place and not lacking and rules and rules <= VOLUME_PLACES:
        return f"The volume of {subject} ties it to {place}, which has no {node} that it may use."
    if not lacking or rules - (VOLUME_PLACES if place else set()):
        blockers = listed(list_blockers(blocking, all_nodes=not pending.lost))
        volume = f" Its volume is in {place}." if place and rules & VOLUME_PLACES else ""
        return f"The scheduler finds no {node} for {subject}, because of {blockers}.{volume}"
    requests = state.template_of(pod).requests
    amounts = listed([_format_request(resource, requests.get(resource, 0)) for resource in dict.fromkeys(lacking)])
    need = f"{subject[0].upper()}{subject[1:]} needs {amounts}, and no {node} that it may use has that much free."
    return f"{need} Its volume ties it to {place}." if rules else need


def _format_request(resource: str, amount: int) -> str:
    if resource == "cpu":
        return f"{human_cpu(amount)} CPU"
    if resource in ("memory", "ephemeral-storage"):
        return f"{human_bytes(amount)} of {resource_label(resource)}"
    return f"{amount} {resource}"


def list_growth_problems(added: AddedDemand | None, caps: Sequence[ReplicaCap]) -> Iterator[CapacityProblem]:
    """Yield the quotas and the HPAs that would not let the new pods run."""
    if added and added.quotas:
        quotas = join_names([*added.quotas], 50)
        yield CapacityProblem(
            (Concern.EXCEEDED_QUOTA,),
            Verdict.AT_RISK,
            f"ResourceQuota {quotas}: too low for this growth",
            "It would reject some of the new pods. The figures assume that you raise it.",
            f"Growth exceeds the {plural(len(added.quotas), 'quota', 'quotas')} {quotas}.",
        )
    if caps:
        need = next(describe_caps(caps))
        yield CapacityProblem(
            (Concern.REPLICA_CAP,),
            Verdict.AT_RISK,
            f"{join_names([str(cap.workload) for cap in caps], MAX_NAMES_LENGTH)}: the HPA allows too few replicas",
            f"{need} The figures assume that you raise maxReplicas.",
            need,
        )


def list_reserve_problems(check: ReserveCheck) -> Iterator[CapacityProblem]:
    """Yield one problem for the reserves that are missed or cannot be judged."""
    if sentences := list(describe_reserve_problems(check)):
        outcome = "is missed" if check.missed else "cannot be judged"
        reserves = [level.reserve for level in check.missed or check.unknown] or list(check.unmatched)
        title = f"Reserve {reserves[0].text}: {outcome}"
        yield CapacityProblem((Concern.RESERVE,), check.verdict, title, join_sentences(sentences), sentences[0])


def describe_added_pods(added: AddedDemand | None) -> Iterator[str]:
    """Yield a sentence that counts the pods that growth adds, if there are any."""
    if added and (pods := added.replicas + added.stand_ins):
        yield f"The growth adds {counted(pods, 'pod')} like today's."


def describe_caps(caps: Sequence[ReplicaCap]) -> Iterator[str]:
    """Yield a sentence on the HPA that is furthest from the wanted replicas, if there is one."""
    for cap in caps[:1]:
        name = join_names([str(cap.workload)], 36)
        yield f"{name} needs {cap.wanted} replicas, but its HPA allows {cap.hpa.max_replicas}."


def describe_floors(floors: Sequence[ReplicaCap]) -> Iterator[str]:
    """Yield a sentence on the first HPA that keeps more replicas than are wanted, if there is one."""
    for floor in floors[:1]:
        name, replicas = join_names([str(floor.workload)], 36), counted(floor.hpa.min_replicas, "replica")
        yield f"The HPA of {name} keeps {replicas}, not {floor.wanted}."


def describe_large_pods(saving: PreemptionSaving, nodes: float) -> str:
    """Say, for a headline, that a plan buys so many *nodes* for the workloads of *saving*."""
    names = join_names(saving.workloads, MAX_NAMES_LENGTH)
    return f"Making room for the large pods of {names} takes {_format_new_nodes(nodes)}."


def title_large_pods(saving: PreemptionSaving, nodes: float) -> str:
    """Title the block that says the same."""
    return f"{join_names(saving.workloads, MAX_NAMES_LENGTH)}: room for large pods takes {_format_new_nodes(nodes)}"


def _format_new_nodes(nodes: float) -> str:
    return f"{round(nodes, 1):g} of the new nodes"


def describe_redundancy_saving(saving: RedundancySaving) -> str:
    """Name the workloads whose spare replicas cost nodes, and how many nodes that is."""
    optional = f"{saving.planned - saving.nodes} of {counted(saving.planned, 'new node')}"
    if not saving.nodes:
        optional = plural(saving.planned, "the new node", "the new nodes")
    return (
        f"You can skip {optional} if a replica of {join_first_names(saving.workloads, 2)} may stay Pending until "
        "repair; the other replicas keep serving."
    )
