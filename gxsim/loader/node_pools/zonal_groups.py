"""Find the node groups that differ only by zone, and name the pool that they form.

kOps creates one instance group for each zone, and AWS advises the same for pods with EBS volumes. Pods move freely
between such groups, so measuring each alone would find that none survives the failure of its zone.
"""

import re
from collections import Counter
from collections.abc import Collection, Hashable, Sequence
from typing import NamedTuple

from gxsim.util.grouping import group_by

SEPARATORS = "-_."


class ZonalGroup(NamedTuple):
    """A node group whose nodes are all in one ``zone``.

    Groups with equal ``admits`` take the same pods. Those with equal ``machines`` have the same kinds of node.
    """

    name: str
    zone: str
    admits: Hashable
    machines: Hashable


def merge_zonal_groups(groups: Sequence[ZonalGroup], taken: Collection[str]) -> dict[str, str]:
    """Return the name of the joint pool of each of the *groups* that has one. It is none of the names in *taken*.

    Groups that take the same pods form a pool if their names differ only by zone, as ``nodes-1a`` and ``nodes-1b`` do.
    That pool is ``nodes``. Groups with unrelated names must have equal machines too, and their names are joined by +.
    """
    stem_counts = Counter(strip_zone(group.name, group.zone) for group in groups)
    namesakes = group_by(groups, lambda group: (strip_zone(group.name, group.zone), group.admits))
    pool_names: dict[str, str] = {}
    for (stem, _), members in namesakes.items():
        if _has_one_per_zone(members):
            is_unambiguous = stem and stem not in taken and stem_counts[stem] == len(members)
            name = stem if is_unambiguous else _join_names(members)
            pool_names |= {group.name: name for group in members}

    others = (group for group in groups if group.name not in pool_names)
    lookalikes = group_by(others, lambda group: (group.admits, group.machines))
    for members in filter(_has_one_per_zone, lookalikes.values()):
        pool_names |= {group.name: _join_names(members) for group in members}
    return pool_names


def can_be_part_of(pool_name: str, group_name: str, zone: str) -> bool:
    """Return True if ``merge_zonal_groups`` could give *pool_name* to a pool with this group in *zone*."""
    return pool_name == strip_zone(group_name, zone) or group_name in pool_name.split("+")


def strip_zone(name: str, zone: str) -> str:
    """Remove the longest ending of *zone* that ends a word of *name*, as in ``ng-1a`` for ``eu-west-1a``."""
    for start in range(len(zone)):
        if match := re.fullmatch(rf"(.*){re.escape(zone[start:])}([{SEPARATORS}].*)?", name):
            return (match[1].rstrip(SEPARATORS) + (match[2] or "")).strip(SEPARATORS)
    return name


def _has_one_per_zone(groups: Sequence[ZonalGroup]) -> bool:
    """Return True for several groups in different zones. Two in one zone exist for some other reason."""
    return len(groups) > 1 and len({group.zone for group in groups}) == len(groups)


def _join_names(groups: Sequence[ZonalGroup]) -> str:
    return "+".join(sorted(group.name for group in groups))
