"""Sum what PVCs request, by StorageClass and by the groups of ``--by``, and compare each class with its supply."""

from collections import defaultdict
from collections.abc import Sequence
from typing import Annotated, NamedTuple

import numpy as np

from gxsim.analysis.fit.placement.grouping import NO_GROUP, Group, Grouping, GroupKind, GroupNames
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.fit.placement.storage_supply import ClassSupply, StorageSupply, SupplyRow
from gxsim.kube.state import PENDING, ClusterState
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.cluster import Claim
from gxsim.util.grouping import group_by

UNMOUNTED_GROUP = "(unmounted)"
ClassName = Annotated[str, f"Name of the StorageClass; {NO_GROUP}: the PVCs have none", "Class"]
ClaimCount = Annotated[int, "Number of PVCs", "PVCs"]
RequestedBytes = Annotated[int | None, "Storage that they request, without replicas; empty: unknown", "Requested"]


class StorageRequestRow(Row, frozen=True):
    """What PVCs request, by group and StorageClass, largest first. Each PVC counts once."""

    group: Annotated[str, f"The group of its first pod, or its own namespace; {UNMOUNTED_GROUP}: no pod uses it"]
    subgroup: Annotated[str, "The same for the second key; empty: there is none"]
    storage_class: ClassName
    claims: ClaimCount
    requests_storage_bytes: RequestedBytes


STORAGE_REQUESTS = TableSchema.of(StorageRequestRow, "storage_requests", given_by=("gxsim headroom",))


class StorageClassRow(Row, frozen=True):
    """The requests and the supply of each StorageClass in use. Classes may share their disks or pool."""

    storage_class: ClassName
    claims: ClaimCount
    requests_storage_bytes: RequestedBytes
    system: Annotated[str, "The system of its rows in storage_supply; empty: it has none"]
    supplies: Annotated[int, "Number of those disks, pools or nodes"]
    size_bytes: Annotated[int | None, "Their total size; empty: unknown"]
    scheduled_bytes: Annotated[int | None, "Total size of the replicas or volumes on them; empty: unknown"]
    largest_volume_bytes: Annotated[
        int | None, "The largest new volume for which all replicas have space; empty: unknown"
    ]
    replicas: Annotated[int | None, "Replicas of a new volume; empty: unknown, or erasure coding"]


STORAGE_BY_CLASS = TableSchema.of(StorageClassRow, "storage_by_class", given_by=("gxsim headroom",))


class StorageTables(NamedTuple):
    requests: Table[StorageRequestRow]
    by_class: Table[StorageClassRow]
    supply: Table[SupplyRow]


def build_storage_tables(placed: Placed, grouping: Grouping, namespace: str = "") -> StorageTables:
    """Build the tables on storage. With *namespace*, only its PVCs count, but the supply stays whole."""
    # A PVC that the input lacks has neither a class nor a size.
    claims = [claim for claim in placed.state.storage.claims.values() if not (claim.assumed or claim.missing)]
    claims = [claim for claim in claims if namespace in ("", claim.namespace)]
    supply = StorageSupply(placed)
    requests, by_class = _sum_by_group(placed, claims, grouping), _sum_by_class(placed.state, claims, supply)
    return StorageTables(requests, by_class, supply.tabulate())


def _sum_by_group(placed: Placed, claims: Sequence[Claim], grouping: Grouping) -> Table[StorageRequestRow]:
    first_pods = _find_first_pods(placed.state)
    names = GroupNames(placed.case, placed.state, set(first_pods.values()), grouping)
    members = defaultdict[tuple[Group, str], list[Claim]](list)
    for claim in claims:
        of_pod = names.of_pod(first_pods[claim.key]) if claim.key in first_pods else (UNMOUNTED_GROUP,) * 2
        values = ["", ""]
        for position, key in enumerate(grouping.keys):
            values[position] = claim.namespace if key.kind is GroupKind.NAMESPACE else of_pod[position]
        members[(values[0], values[1]), claim.storage_class or NO_GROUP].append(claim)
    rows = [
        StorageRequestRow(
            group=group,
            subgroup=subgroup,
            storage_class=name,
            claims=len(grouped),
            requests_storage_bytes=_sum_sizes(grouped),
        )
        for ((group, subgroup), name), grouped in sorted(members.items())
    ]
    return STORAGE_REQUESTS.build(sorted(rows, key=_rank))


def _find_first_pods(state: ClusterState) -> dict[str, int]:
    """Map each PVC to the first pod that uses it. Pods that are active and have a node come before others."""
    pods = np.flatnonzero(state.pod_exists).tolist()
    pods.sort(key=lambda pod: (not state.pod_active[pod], state.pod_node[pod] == PENDING))
    first_pods: dict[str, int] = {}
    for pod in pods:
        for key in state.template_of(pod).claim_keys:
            first_pods.setdefault(key, pod)
    return first_pods


def _sum_by_class(state: ClusterState, claims: Sequence[Claim], supply: StorageSupply) -> Table[StorageClassRow]:
    """Tabulate the classes that have PVCs, or whose largest new volume is known."""
    by_class = group_by(claims, lambda claim: claim.storage_class or NO_GROUP)
    supplies = {entry.name: supply.for_class(entry) for entry in state.cluster.storage_classes}
    names = by_class.keys() | {name for name, behind in supplies.items() if behind.largest_volume_bytes is not None}
    rows = [_build_class_row(name, by_class[name], supplies.get(name, ClassSupply())) for name in sorted(names)]
    return STORAGE_BY_CLASS.build(sorted(rows, key=_rank))


def _build_class_row(name: str, claims: Sequence[Claim], behind: ClassSupply) -> StorageClassRow:
    supplies = behind.supplies
    sizes = [supply.size_bytes or 0 for supply in supplies]
    return StorageClassRow(
        storage_class=name,
        claims=len(claims),
        requests_storage_bytes=_sum_sizes(claims),
        system=supplies[0].system if supplies else "",
        supplies=len(supplies),
        size_bytes=sum(sizes) if sizes and all(sizes) else None,
        scheduled_bytes=sum(supply.scheduled_bytes for supply in supplies) if supplies else None,
        largest_volume_bytes=behind.largest_volume_bytes,
        replicas=behind.replicas,
    )


def _sum_sizes(claims: Sequence[Claim]) -> int | None:
    sizes = [claim.size_bytes for claim in claims]
    return sum(sizes) if all(sizes) else None


def _rank(row: StorageRequestRow | StorageClassRow) -> int:
    return -(row.requests_storage_bytes or 0)
