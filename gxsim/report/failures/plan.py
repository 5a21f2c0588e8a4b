"""The summary of a fix plan: what its patches change, before and after, and what is left to decide."""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator

from gxsim.analysis.base.fix_table import Fix
from gxsim.analysis.fit.placement.cost import summarise_cost
from gxsim.analysis.fixes.remediation.fixes import IMAGE_CONDITION, ZONE_CONDITION
from gxsim.analysis.fixes.remediation.plan import (
    TOLERATION_CAVEAT,
    OwnerPlan,
    PatchPlan,
    split_minor_steps,
)
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.second_replica import CONFIRM_FLAG, STATELESS_CONDITION
from gxsim.loader.nodes.prices import format_money
from gxsim.model.k8s.names import name_in
from gxsim.model.k8s.node_names import shorten_node_names
from gxsim.model.k8s.node_pool import find_pool
from gxsim.report.common.answer import Essential
from gxsim.report.common.locations import describe_location
from gxsim.report.common.risk import Risk, split_risks
from gxsim.report.text.formatting import counted, listed, plural
from gxsim.report.text.short_names import list_whole_names
from gxsim.util.sentences import Option, Sentence, as_sentence
from gxsim.util.units import human_bytes, human_cpu

MAX_NAMES_WIDTH = 60


def list_new_nodes(plan: PatchPlan) -> str:
    """Count the new nodes of *plan* by the existing node that they are like."""
    short_names = shorten_node_names(node.name for node in plan.case.cluster.nodes)
    counts = Counter(fix.target.name for fix in plan.fixes if fix.kind == Remedy.ADD_NODE)
    groups = [f"{counted(count, 'node')} like {short_names.get(name, name)}" for name, count in counts.items()]
    return listed(groups, len(groups))


def select_risks(risks: Iterable[Risk], keys: Collection[str]) -> list[Risk]:
    """Select the *risks* that an edit for the workloads *keys* is made for. No edit prevents lost data."""
    return [risk for risk in split_risks(risks) if not (risk.keys.isdisjoint(keys) or risk.stake.loses_data)]


def describe_patches(plan: PatchPlan) -> str:
    """Name what the patches of *plan* change."""
    keys = [*(key for setting in plan.settings for key in setting.victims), *(step.target.key for step in plan.steps)]
    if not keys:
        return "None of it is safe to apply as a patch."
    names = list(dict.fromkeys(_short_name(plan, key) for key in keys))
    return f"Safe to apply as patches: the changes for {list_whole_names(names, MAX_NAMES_WIDTH)}."


def describe_priorities(plan: PatchPlan) -> Iterator[str]:
    """Yield what matters most in *plan*: its settings, or else the patches that are not for tools or for tests."""
    major, minor = split_minor_steps(plan)
    count, others = (sum(len(step.patches) for step in steps) for steps in (major, minor))
    if plan.settings and plan.steps:
        victims = dict.fromkeys(_short_name(plan, key) for setting in plan.settings for key in setting.victims)
        yield f"Start with the plan's {counted(len(plan.settings), 'setting')}, for {listed(list(victims), 4)}."
    if plan.settings or not others:
        return
    if not count:
        yield "The patches are only for tools or for what is not production."
        return
    names = listed([_short_name(plan, step.target.key) for step in major], 4)
    yield (
        f"{count} of the {count + others} patches {plural(count, 'matters', 'matter')}: for {names}. "
        f"The {plural(others, 'other is', 'others are')} for tools or non-production."
    )


def name_owner(owner: OwnerPlan) -> str:
    """Return the title of the part of a plan for *owner*, such as ``Helm release orders-db``."""
    if owner.location:
        return describe_location(owner.location)
    return f"Namespace {owner.namespaces[0]}" if owner.namespaces else "The cluster"


def describe_owner(owner: OwnerPlan) -> str:
    """Say where the workloads of *owner* run, and how much they matter."""
    sentences, first, rating = [], owner.first, owner.rating
    if owner.location:
        sentences.append(
            f"In {plural(len(owner.namespaces), 'namespace', 'namespaces')} {listed(owner.namespaces, 3)}."
        )
    if rating.is_key and len(owner.plan.steps) + len(owner.plan.decisions) > 1:
        sentences.append(f"Start with {first.object.name}: {rating.reason}.")
    elif owner.plan.importance:
        sentences.append(as_sentence(rating.reason))
    return " ".join(sentences)


def describe_requests(plan: PatchPlan) -> str:
    """Say how much CPU and memory the new pods of *plan* request."""
    added = plan.added_requests
    if plan.settings:  # only the operator knows what its pods request
        others = f" Those for workloads add {counted(added.pods, 'pod')}." if added.pods else ""
        return f"The patches change {counted(len(plan.settings), 'setting')} of operators or charts.{others}"
    if not added.pods:
        return "The patches add no pods, CPU or memory."
    pods = counted(added.pods, "pod")
    if any(fix.kind == Remedy.MAX_REPLICAS for fix in plan.fixes):
        pods = f"up to {pods}"
    if not (added.cpu_milli or added.memory_bytes):
        return f"The patches add {pods} without CPU or memory requests."
    amounts = []
    if added.cpu_milli:
        amounts.append(f"{human_cpu(added.cpu_milli)} CPU")
    if added.memory_bytes:
        amounts.append(f"{human_bytes(added.memory_bytes)} of memory")
    return f"The patches add {pods}, which {plural(added.pods, 'requests', 'request')} {' and '.join(amounts)}."


def compare_standings(plan: PatchPlan) -> Iterator[str]:
    """Yield sentences on the applications before and after *plan*, and without targets on the nodes and zones too."""
    if not (plan.before and plan.after):
        return
    before, after = plan.before.without_users(), plan.after.without_users()
    failing, were_failing = len(after.failing_applications), len(before.failing_applications)
    outcome = f"a node failure disrupts {counted(failing, 'application')}"
    if before.has_targets:
        outcome = f"{counted(failing, 'application')} {plural(failing, 'misses its', 'miss their')} target"
    nodes = f" and {counted(len(plan.new_nodes), 'new node')}" if plan.new_nodes else ""
    text = f"With the patches{nodes}, {outcome} {_compare_with_today(failing, were_failing)}"
    were_undecided, undecided = len(before.undecided_applications), len(after.undecided_applications)
    if undecided or were_undecided:
        comparison = _compare_with_today(undecided, were_undecided)
        text += f", and {undecided} {plural(undecided, 'is', 'are')} undecided {comparison}"
    text += "."
    if after.failing_applications != plan.after.failing_applications:
        text += " Users still see an outage."
    yield text
    if before.lucky_applications or after.lucky_applications:
        lucky = f"{len(before.lucky_applications)} → {len(after.lucky_applications)}"
        yield f"Applications that meet their target only by luck: {lucky}."
    if not before.has_targets:
        zones = f", {len(before.unsafe_zones)} → {len(after.unsafe_zones)} zones" if before.zones else ""
        yield f"Single points of failure: {len(before.unsafe_nodes)} → {len(after.unsafe_nodes)} nodes{zones}."


def _compare_with_today(count: int, count_today: int) -> str:
    return "as before" if count == count_today else f"instead of {count_today}"


def plan_caveats(plan: PatchPlan) -> Iterator[str]:
    """Yield the conditions of the patches, each once."""
    by_caveat: dict[str, list[str]] = {}
    for step in plan.steps:
        for caveat in step.caveats:
            by_caveat.setdefault(caveat, []).append(_short_name(plan, step.target.key))
    for condition in (IMAGE_CONDITION, ZONE_CONDITION):
        if names := by_caveat.pop(condition, None):
            yield Essential(f"For {listed(names, 2)}, {condition}.")
    if by_caveat.pop(TOLERATION_CAVEAT, None):
        yield as_sentence(TOLERATION_CAVEAT)
    for caveat in sorted(by_caveat, key=lambda caveat: caveat != STATELESS_CONDITION):
        yield f"For {listed(by_caveat[caveat], 2)}, {caveat}."


def describe_decisions(plan: PatchPlan, planned: Collection[Fix] = ()) -> list[str]:
    """Give the fixes for the decisions of *plan*, each once. A decision without any gets its cause.

    The runbook has those that are *planned*, so they are not repeated.
    """
    names: dict[str, list[str]] = {}
    for decision in sorted(plan.decisions, key=lambda decision: decision.is_zonal):
        texts = [
            "See the steps above." if fix in planned else f"{fix.label}: {fix.text_with_note}" for fix in decision.fixes
        ]
        texts = texts or [as_sentence(decision.cause)]
        for text in texts:
            remark = " This matters only if a zone fails." if decision.is_zonal else ""
            names.setdefault(text + remark, []).append(_short_name(plan, decision.name))
    lines = [f"No patch for {listed(list(dict.fromkeys(group)), 3)}. {text}" for text, group in names.items()]
    return [*lines, *describe_optional_replicas(plan)]


def describe_optional_replicas(plan: PatchPlan) -> Iterator[str]:
    """Yield sentences on the second replicas that get a patch only on the user's word."""
    if keys := plan.optional_replicas:
        names, subject = listed([_short_name(plan, key) for key in keys], 3), "they" if keys[1:] else "it"
        yield Sentence(
            f"No patch gives {names} a second replica, because nothing shows that {subject} can run as two pods. ",
            "For each that can, add an option such as " if keys[1:] else "If it can, add ",
            Option(CONFIRM_FLAG, keys[0]),
            ".",
        )


def describe_nodes(plan: PatchPlan) -> str:
    """Say what the new nodes cost, and which node pools have to allow them."""
    cost, count = summarise_cost(plan.new_nodes), len(plan.new_nodes)
    nodes = plural(count, "The new node", f"The {count} new nodes")
    amount = cost.cost_per_month
    text = f"{nodes} {plural(count, 'has', 'have')} no known price"
    if amount is not None:
        text = f"{nodes} {plural(count, 'costs', 'cost')} {format_money(amount, cost.currency)} a month"
    pools = (find_pool(plan.case.cluster.node_pools, node) for node in plan.new_nodes)
    if names := sorted({pool.name for pool in pools if pool}):
        return f"{text}; raise the size or limit of node pool {listed(names, 2)}."
    return f"{text}."


def _short_name(plan: PatchPlan, key: str) -> str:
    """Return the *key* of a workload without its namespace, unless another namespace has the same name."""
    name = name_in(key)
    return key if any(other.name == name and other.key != key for other in plan.case.cluster.workloads) else name
