"""The assumptions about node pools that an answer rests on."""

import math
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

from gxsim.loader.node_pools.pools import ABOUT_NODE_POOLS, note_subjects
from gxsim.model.base.notes import ASSUMED, NOT_MODELLED, Gap, GapReason, NamedAssumption, Note, NoteCode
from gxsim.model.base.table import Table
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node_pool import Cloud, NodePool, RefusalCause, StartTimeSource, is_spot
from gxsim.simulation.results.node_pools import NewNodeRow, PoolRefusalRow
from gxsim.util.units import human_duration, listed


def add_pool_notes(
    notes: Sequence[Note], pools: Sequence[NodePool], new_nodes: Table[NewNodeRow], refusals: Table[PoolRefusalRow]
) -> list[Note]:
    """Return *notes* with the assumptions behind the *new_nodes* and *refusals* of *pools*.

    Notes on the pools that take part move beside the verdict.
    """
    launched, refused = new_nodes.records(), refusals.records()
    growing = {row.group for row in launched}
    replacing = {row.group for row in launched if row.replaces}
    uncertain = {row.pool for row in refused if row.is_unknown}
    fixed = {row.pool for row in refused if row.cause == RefusalCause.FIXED_SIZE}
    return [
        *_promote(notes, [pool for pool in pools if pool.name in growing | uncertain]),
        *_note_on_new_nodes([pool for pool in pools if pool.name in growing], replacing),
        *_note_on_hidden_autoscaler([pool for pool in pools if pool.name in fixed]),
    ]


def find_launch_gaps(cluster: Cluster, new_nodes: Table[NewNodeRow]) -> Iterator[Note]:
    """Yield a gap for each pool that adds *new_nodes* for Pending pods, although an unsimulated limit may stop it."""
    growing = {row.group for row in new_nodes.records() if not row.replaces}
    for pool in cluster.node_pools:
        if pool.name in growing and (limit := _name_unsimulated_limit(pool, cluster)):
            gap = Gap((), GapReason.UNCERTAIN_LAUNCH, f"{limit} may keep node pool {pool.family} from adding it")
            yield Note(category=NOT_MODELLED, subject=f"node pool {pool.family}", reason=limit, gap=gap)


def _name_unsimulated_limit(pool: NodePool, cluster: Cluster) -> str:
    """Name what may keep *pool* from adding a node, or return "".

    Karpenter launches no node for a pod that leaves fewer values of a label than ``minValues`` (SatisfiesMinValues in
    its pkg/cloudprovider/types.go).
    """
    if pool.has_gpu_limit:
        return "--gpu-total"
    for template in cluster.templates if pool.min_values_keys else ():
        terms = template.node_affinity.terms if template.node_affinity else ()
        listed_keys = (rule.key for term in terms for rule in term.expressions if rule.operator == "In")
        if keys := pool.min_values_keys.intersection((*template.node_selector, *listed_keys)):
            return f"minValues for {min(keys)}"
    return ""


def add_notes_on_all_pools(notes: Sequence[Note], cluster: Cluster) -> list[Note]:
    """Return *notes* with the assumptions of an answer in which any node of *cluster* may fail."""
    pools = cluster.node_pools
    growing = [pool for pool in pools if pool.keeps_size or (pool.autoscaler and pool.limits is not None)]
    notes = [*_promote(notes, pools), *_note_on_new_nodes(growing, {pool.name for pool in pools if pool.keeps_size})]
    if pools and any(map(is_spot, cluster.nodes)):
        reason = "Spot nodes are assumed to fail as rarely as others"
        notes.append(
            Note(
                category=NOT_MODELLED,
                subject="Spot interruptions",
                reason=reason,
                first=True,
                no_gap=NamedAssumption.PLAIN_NODE_POOLS,
            )
        )
    return notes


def _promote(notes: Sequence[Note], pools: Sequence[NodePool]) -> Iterator[Note]:
    """Yield *notes*, with those on what is unknown or not simulated about *pools* beside the verdict."""
    subjects = {subject for pool in pools for subject in note_subjects(pool)}
    for note in notes:
        is_promoted = note.subject in subjects and (note.about == ABOUT_NODE_POOLS or note.category == NOT_MODELLED)
        yield replace(note, first=True, about="") if is_promoted else note


def _note_on_new_nodes(pools: Sequence[NodePool], replacing: Collection[str] = ()) -> Iterator[Note]:
    """Yield one note on what is assumed about new nodes of *pools*. Those named in *replacing* replace failed nodes."""
    if not pools:
        return
    facts = ["the cloud has capacity"]
    if starts_s := sorted({pool.start_s for pool in pools if pool.start_source is StartTimeSource.DEFAULT}):
        facts.append(f"they start in {listed([*map(human_duration, starts_s)], conjunction='or')}")
    for pool in [pool for pool in pools if pool.name in replacing][:1]:
        if math.isfinite(after_s := min(pool.replace_stopped_after_s, pool.replace_unready_after_s)):
            bound = ", though AKS can take 1h" if pool.cloud is Cloud.AKS else ""
            facts.append(f"a failed node is replaced after {human_duration(after_s)}{bound}")
    yield Note(category=ASSUMED, subject="new nodes", reason="; ".join(facts), first=True, code=NoteCode.NEW_NODES)


def _note_on_hidden_autoscaler(pools: Sequence[NodePool]) -> Iterator[Note]:
    """Yield a note if *pools* seem to have a fixed size, but their provider's autoscaler would run out of sight."""
    if names := sorted({pool.family for pool in pools if pool.cloud in (Cloud.GKE, Cloud.AKS)}):
        reason = "no autoscaler; the ConfigMap cluster-autoscaler-status would show one"
        yield Note(category=ASSUMED, subject=f"node pool {listed(names, 2)}", reason=reason, first=True)
