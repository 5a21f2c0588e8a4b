"""The errors and warnings of a change as blocks, one for each cause."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from math import inf
from typing import NamedTuple

from gxsim.analysis.base.fix_table import Fix, list_fixes, select_fixes
from gxsim.analysis.failures.targets.mechanisms import MechanismFinder
from gxsim.commands.changes.diff.finding_order import FAILURE_RULES, PRICE_RULES, order_by_cause, order_findings
from gxsim.commands.changes.diff.report.changes_table import describe_downtime, name_field
from gxsim.commands.changes.diff.result import DiffResult
from gxsim.commands.changes.diff.rules.unready_pods import STALLS
from gxsim.commands.changes.review.base.edits import ChangeType, ObjectChange
from gxsim.commands.changes.review.finding_stakes import DRAIN_RULE
from gxsim.commands.changes.review.findings import Finding, Key
from gxsim.commands.changes.review.report.finding_risks import finding_risk
from gxsim.commands.changes.review.report.findings import format_headline
from gxsim.report.common.block import Block
from gxsim.report.text.formatting import approximate_duration, listed
from gxsim.util.sentences import as_sentence, join_sentences
from gxsim.util.units import counted

MAX_EFFECTS = 3  # sentences under Breaks
MAX_REPEAT_NAMES = 4
# Why an edit matters, for the rules whose messages only state the edit.
EDIT_CONSEQUENCES = {
    "replicas": "The number of pods decides how much load it carries, and whether it stays up while one is replaced.",
    "anti-affinity": "Pods that share a node or zone go down together when it fails.",
    "spread": "Pods that share a node or zone go down together when it fails.",
    "budget": "A drain evicts as many pods at once as their PDB allows, and does not wait for their replacements.",
    "priority": "When capacity is short, the scheduler and the kubelet remove pods of a lower priority first.",
    "probe": "Kubernetes relies on probes to keep traffic from a pod that does not answer, and to restart it.",
    "toleration": "Kubernetes replaces the pods of a failed node only after their tolerationSeconds.",
    "requests": "The scheduler places pods by their requests, and the kubelet enforces their limits.",
    "data-loss": "A new pod starts with empty directories, unless they are on a persistent volume.",
    "duplicate": "A cluster holds one object of each kind and name, so only one definition takes effect.",
    "removed": "Tools that prune delete what the manifests no longer have, even if something still uses it.",
    "held": "Its pods do not change or start until it is resumed or admitted.",
    "capacity": "Pods reserve what they request, and those of a failed node must fit in what is left.",
    "headroom": "Growth, surge pods and the pods of a failed node all need that free capacity.",
    "cost": "Nodes are paid for whether or not the pods use what they request.",
    "isolation": "A pod accepts and sends any traffic that no NetworkPolicy restricts.",
    "lost-permission": "The API server denies each request that no role of the ServiceAccount allows.",
}


class CauseBlock(NamedTuple):
    """A *block*, and the *findings* that it stands for. The first of these gives it its title."""

    block: Block
    findings: Sequence[Finding]


def list_cause_blocks(review: DiffResult) -> list[CauseBlock]:
    """Return a block for each cause of the errors and warnings of *review*, worst first."""
    problems = [finding for finding in order_findings(review.all_findings) if finding.needs_action]
    if not problems:
        return []
    judge, fixes = review.acceptance.judge, list_fixes(review.fixes)
    mechanisms, changes = MechanismFinder(judge), {change.key: change for change in review.object_changes}
    positions = {finding.key: position for position, finding in enumerate(problems)}
    groups = _group_by_cause(order_by_cause(problems), fixes)
    blocks = []
    for lead, *others in sorted(groups, key=lambda group: min(positions[finding.key] for finding in group)):
        risk = finding_risk(judge, with_block_texts(lead), mechanisms)
        block = Block(
            title=replace(risk, harm=_describe_replicas(lead) or risk.harm).title,
            why=join_sentences([_describe_edit(lead, changes), risk.why]),
            breaks=join_sentences([risk.breaks, *_describe_effects(lead, others)]),
            fixes=select_fixes(fixes, [lead.key]),
            place=_locate(lead, changes),
            tone=risk.tone,
        )
        blocks.append(CauseBlock(block, (lead, *others)))
    return blocks


def _group_by_cause(findings: Sequence[Finding], fixes: Sequence[Fix]) -> list[list[Finding]]:
    """Group the *findings* that share one of *fixes*, or that one edit causes in the same way."""
    shared = {subject: fix.subjects[0] for fix in reversed(fixes) for subject in fix.subjects}
    groups: list[list[Finding]] = []
    by_trait: dict[object, list[Finding]] = {}
    for finding in findings:
        traits: list[object] = [shared.get(finding.key, finding.key)]
        if finding.cause:
            sort = PRICE_RULES if finding.rule in PRICE_RULES else finding.rule
            traits.append((finding.cause, finding.path, finding.severity, sort))
        group = next((by_trait[trait] for trait in traits if trait in by_trait), [])
        if not group:
            groups.append(group)
        group.append(finding)
        by_trait = dict.fromkeys(traits, group) | by_trait
    return groups


def _describe_replicas(finding: Finding) -> str:
    """Return a phrase such as "1 replica instead of 3" if *finding* is about that field, or else ""."""
    if finding.rule != "replicas" or finding.path != ("spec", "replicas") or finding.fix:
        return ""
    return f"{counted(int(finding.after), 'replica')} instead of {finding.before}"


def _describe_edit(finding: Finding, changes: Mapping[Key, ObjectChange]) -> str:
    """Give both values of the only edited field of the object that causes *finding*, unless the finding has them."""
    change = changes.get(finding.cause) if finding.cause else None
    if change is None or len(change.fields) != 1 or finding.rule == "replicas":
        return ""
    [field] = change.fields
    name = name_field(change.key[0], field)
    return f"The change takes {name} from {field.old} to {field.new}." if field.old and field.new else ""


def _describe_effects(lead: Finding, others: Sequence[Finding]) -> list[str]:
    """Say what the *others* add to the finding *lead*, which has the same cause."""
    repeats = [other for other in others if other.rule == lead.rule and other.object != lead.object]
    effects = list(dict.fromkeys(_describe_effect(lead, other) for other in others if other not in repeats))
    if len(effects) > MAX_EFFECTS:
        effects[MAX_EFFECTS - 1 :] = [f"It causes {len(effects) - MAX_EFFECTS + 1} more findings."]
    if names := list(dict.fromkeys(other.object for other in repeats)):
        effects.insert(0, f"The same happens to {listed(names, MAX_REPEAT_NAMES)}.")
    return effects


def _describe_effect(lead: Finding, finding: Finding) -> str:
    if finding.rule == DRAIN_RULE and finding.object == lead.object and not finding.is_symptom:
        return as_sentence(finding.message)
    if finding.downtime is None:
        return format_headline(finding)
    failure, after_s = finding.downtime.failure, finding.downtime.after_s
    duration = "until repair" if after_s == inf else f"for {approximate_duration(after_s)}"
    return f"{'It' if finding.object == lead.object else finding.object} is down {duration} if {failure} fails."


def _locate(finding: Finding, changes: Mapping[Key, ObjectChange]) -> str:
    """Give the file and line to edit. A new workload survives a failure by its own settings, not by its Service's."""
    if finding.rule in FAILURE_RULES and finding.cause not in finding.workloads:
        for key in finding.workloads:
            if key in changes and changes[key].action is ChangeType.ADD:
                return str(changes[key].location)
    return str(finding.location)


def with_block_texts(finding: Finding) -> Finding:
    """Give *finding* the short title of the screen, and a reason if it has none."""
    if finding.downtime:
        finding = replace(finding, problem=describe_downtime(finding.downtime))
    if finding.problem == STALLS and finding.why:  # the reason says why the pods do not become Ready
        return replace(finding, message=STALLS)
    if finding.explanation or finding.why:
        return finding
    return replace(finding, explanation=EDIT_CONSEQUENCES.get(finding.rule, ""))
