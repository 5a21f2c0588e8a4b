"""The blocks of ``gxsim quorum``: one for each consensus group that is down, lacks members or is at risk."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from gxsim.analysis.base.fix_table import list_fixes, select_fixes
from gxsim.analysis.outage.effects import Effect
from gxsim.analysis.scenario.quorum_tables import QUORUM_DOMAINS
from gxsim.commands.failures.quorum.fixes import DENIED_LINKS, SLOW_WRITES
from gxsim.commands.failures.quorum.result import QuorumAnswer
from gxsim.report.common.block import Block
from gxsim.report.failures.effects import describe_effect
from gxsim.report.failures.quorum_risks import name_domains
from gxsim.report.text.formatting import counted, listed, plural
from gxsim.util.sentences import NamedNode, Sentence, as_sentence

Group = Mapping[str, Any]


def list_blocks(result: QuorumAnswer, groups: Sequence[Group]) -> Iterator[Block]:
    """Yield the blocks of *result*. *groups* are the rows of its groups at their worst moment, weakest first."""
    fixes = list_fixes(result.fixes)
    if denied := result.select_impacts(Effect.DENIED):
        yield Block(
            title="Members: cut off from each other",
            why=f"NetworkPolicies deny {counted(len(denied), 'connection')} between members.",
            fixes=select_fixes(fixes, [DENIED_LINKS]),
            tone="bad",
        )
    for group in groups:
        name = group["group"]
        group_fixes = select_fixes(fixes, [name])
        impacts = [impact for impact in result.impacts if impact.name == name]
        if group_fixes or any(impact.verdict.is_error for impact in impacts if impact.effect is not Effect.SLOW_WRITES):
            outcome, why = _describe_weakness(result, group)
            is_error = any(impact.verdict.is_error for impact in impacts)
            yield Block(title=f"{name}: {outcome}", why=why, fixes=group_fixes, tone="bad" if is_error else "warn")
    for slow in result.select_impacts(Effect.SLOW_WRITES)[:1]:
        why = f"{describe_effect(slow).clause}."
        yield Block(title=f"{slow.name}: writes are slow", why=why, fixes=select_fixes(fixes, [SLOW_WRITES]))


def _describe_weakness(result: QuorumAnswer, group: Group) -> tuple[str, str]:
    """Return what happens to *group*, and why."""
    name, members, is_by_fault = group["group"], group["members"], bool(group.get("time_s"))
    if missing := members - group["up"]:
        down = list(group["down"]) if is_by_fault else result.list_down_members(name)
        when = " at the worst moment" if is_by_fault else ""
        why = f"{listed(down, 3) if down else counted(missing, 'member')} {plural(missing, 'is', 'are')} down{when}."
        if group["tolerates_nodes"] < 0:
            return "has no quorum", f"{why} That leaves {group['up']} of {counted(members, 'member')}."
        if group["tolerates_nodes"] == 0:
            why += " One more node failure can stop the group."
        return f"{missing} of {counted(members, 'member')} {plural(missing, 'is', 'are')} down", why
    if any(impact.name == name for impact in result.select_impacts(Effect.DOWN)):
        return "has no quorum", "Its members run, but they have no stable leader that reaches a majority."
    risks = [risk for risk in result.select_impacts(Effect.QUORUM_AT_RISK) if risk.name == name]
    outcome = f"loses quorum if {name_domains(risks) if risks else 'one member'} fails"
    domain = next((domain for domain in result.tables[QUORUM_DOMAINS.name].rows() if domain["group"] == name), None)
    if domain is None or not group["tolerates_members"]:
        return outcome, as_sentence(f"it has {counted(members, 'member')}, and none to spare")
    place = NamedNode(domain["domain"]) if domain["domain_kind"] == "node" else domain["domain"]
    share = f"{members - domain['up']} of its {members} members depend on {domain['domain_kind']} "
    return outcome, Sentence(share, place, f", and it needs {domain['needed']} to be up.")
