"""The advice of ``gxsim quorum``."""

import math
from collections.abc import Iterator

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.fixes.advice.adviser import propose_for_impact
from gxsim.analysis.questions.scenario.quorum_tables import CONSENSUS_GROUPS, QUORUM_DOMAINS, ConsensusGroupRow
from gxsim.commands.failures.quorum.result import QuorumAnswer
from gxsim.util.units import counted, listed, plural

MIN_REDUNDANT_MEMBERS = 3
DENIED_LINKS, SLOW_WRITES = "denied links", "slow writes"  # the subjects of the fixes that are not for one group


def find_fixes(result: QuorumAnswer) -> Iterator[Fix]:
    """Yield fixes for denied connections, members that are down, groups that depend on one domain, and slow disks."""
    is_denied = bool(result.select_impacts(Effect.DENIED))
    if is_denied:
        yield Fix(Label.TO_DO, "Allow traffic between the members in the NetworkPolicies.", (DENIED_LINKS,))
    for group in CONSENSUS_GROUPS.read(result.tables):
        name = group.group
        down = result.list_down_members(name)
        if down and not is_denied:  # a member that is cut off counts as down, but needs no repair
            members = f"{plural(len(down), 'member', 'members')} {listed(down, 3)}"
            yield Fix(Label.TO_DO, f"Bring back {members} of {name}.", (name,))
        elif group.up == group.members and (action := _add_tolerance(result, group)):
            yield Fix(Label.TO_DO, action, (name,))
    for slow in result.select_impacts(Effect.SLOW_WRITES):
        yield Fix(Label.TO_DO, f"{propose_for_impact(slow)}.", (SLOW_WRITES,))


def _add_tolerance(result: QuorumAnswer, group: ConsensusGroupRow) -> str:
    """Say how *group* can survive the failure of any one domain, or return "" if it does."""
    name, spare = group.group, group.tolerates_members
    if group.members < MIN_REDUNDANT_MEMBERS:
        return f"Grow {name} to {MIN_REDUNDANT_MEMBERS} members on separate nodes."
    if not spare:
        return f"Add a member to {name}, which needs all that it has."
    smallest = next((domain for domain in QUORUM_DOMAINS.read(result.tables) if domain.group == name), None)
    if smallest is None:
        return ""
    domains = counted(math.ceil(group.members / spare), smallest.domain_kind)
    return f"Spread the members of {name} over {domains}, with at most {spare} in each."
