"""Group the workloads of a cluster into datastores, and resolve one record for each.

Members are the pods of a StatefulSet or of a similar controller, or one workload each.

The fixed membership of a consensus group is inferred from its manifests, unless there are signs against it.
"""

import re
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import count, takewhile

from msgspec import Struct

from gxsim.kube.datastores.availability import StoreRules
from gxsim.kube.datastores.catalog import find_datastores, is_cache
from gxsim.kube.datastores.container_settings import ContainerSettings, SettingsReader, objects_in
from gxsim.kube.datastores.member import (
    RELEASE_LABEL,
    Declarations,
    Member,
    find_peer_need,
    find_wal_pvcs,
    has_volume,
    is_member,
    read_member,
    resolve_limits,
    resolve_streaming,
)
from gxsim.kube.datastores.setting_syntax import find_values, resolve_text, strip_comments
from gxsim.kube.datastores.settings import Origin, Value
from gxsim.kube.datastores.store import WRITE_QUORUM, InferredGroup, ResolvedStore
from gxsim.kube.state import NO_OWNER, ClusterState, Owner
from gxsim.kube.state.ownership import live_owners
from gxsim.model.catalogue import store_settings as known
from gxsim.model.catalogue.store_rules import Promoter
from gxsim.model.k8s.cluster import Configurations
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import Store, find_deployed_store
from gxsim.util.grouping import group_by
from gxsim.util.kernels.quorum import majority

MIN_GROUP_SIZE = 3  # fewer orderers are unlikely to be a network of their own
NETWORK_LABEL = re.compile(r"(network(.?(name|id))?|part-of)$", re.IGNORECASE)


class StoreCache(Struct):
    """State record that caches the stores, with the length of ``state.revised`` when they were resolved."""

    declarations: Declarations = Declarations()
    stores: tuple[ResolvedStore, ...] = ()
    revised: int = 0


def declare_stores(state: ClusterState, model: Model) -> None:
    """Make *model* the one with which the stores of *state* are resolved."""
    state.records.store(StoreCache(Declarations.from_model(model)))


def find_stores(state: ClusterState, model: Model | None = None) -> tuple[ResolvedStore, ...]:
    """Return the record of each datastore. They are cached until one of their workloads changes.

    *model* defaults to the one that *state* was built with.
    """
    cached = state.records.get_or_create(StoreCache)
    if model is not None and Declarations.from_model(model) != cached.declarations:
        return _resolve_stores(state, Declarations.from_model(model))
    for row in set(state.revised[cached.revised :]):
        if is_member(state.owners[row], cached.declarations) or any(row in store.members for store in cached.stores):
            cached.stores = _resolve_stores(state, cached.declarations)
            break
    cached.revised = len(state.revised)
    return cached.stores


def index_stores(state: ClusterState, model: Model | None = None) -> dict[tuple[str, str], ResolvedStore]:
    """Map the namespace and name of each workload of a datastore to its record."""
    owners = state.owners
    return {
        (owners[row].namespace, owners[row].name): store for store in find_stores(state, model) for row in store.members
    }


def index_variants(state: ClusterState, model: Model) -> dict[tuple[str, str], tuple[Store, ...]]:
    """Map the namespace and name of each workload that *model* describes as a store to its ``variants``."""
    if not model.stores:
        return {}
    # Bare pods and deleted workloads belong to no store, but their data can still be lost.
    keys = [(owner.namespace, owner.name) for owner in state.owners if owner.deleted and owner.parent == NO_OWNER]
    for pod in (state.pod_owner == NO_OWNER).nonzero()[0].tolist():
        keys.append((state.template_of(pod).namespace, state.pod_names[pod]))
    declarations = Declarations.from_model(model)
    variants = {key: declarations.find_variants(*key) for key in keys}
    for store in find_stores(state, model):
        variants.update(store.variants)
    return {key: entries for key, entries in variants.items() if entries}


def index_declared_stores(state: ClusterState, model: Model) -> dict[tuple[str, str], Store]:
    """Like ``index_variants``, with only the variant that is deployed."""
    deployed = {key: find_deployed_store(variants, *key) for key, variants in index_variants(state, model).items()}
    return {key: entry for key, entry in deployed.items() if entry}


def _resolve_stores(state: ClusterState, declarations: Declarations) -> tuple[ResolvedStore, ...]:
    by_namespace: dict[str, dict[int, Member]] = {}
    for row in live_owners(state):
        if is_member(state.owners[row], declarations):
            by_namespace.setdefault(state.owners[row].namespace, {})[row] = read_member(state, row, declarations)
    stores = []
    for members in by_namespace.values():
        for store in _group_members(state, list(members.values())):
            stores.append(_complete_store(state, store, members[store.members[0]], declarations))
    return tuple(sorted(stores, key=lambda store: store.members[0]))


def _group_members(state: ClusterState, neighbours: Sequence[Member]) -> list[ResolvedStore]:
    """Return the stores that the *neighbours* in one namespace form. Each of them belongs to one."""
    by_name: dict[str, ResolvedStore] = {}
    for part in _build_replicated_stores(state, neighbours):
        earlier = by_name.setdefault(part.name, part)
        if earlier is not part:
            by_name[part.name] = replace(
                part, members=earlier.members + part.members, voters=earlier.voters + part.voters
            )
    stores = [*by_name.values(), *_build_ordering_services(state, neighbours)]
    grouped = {row for store in stores for row in store.members}
    return stores + [_build_store(member) for member in neighbours if member.row not in grouped]


def _build_store(member: Member) -> ResolvedStore:
    """Return the store of which *member* is the only workload, without any voters."""
    return ResolvedStore(
        name=member.owner.key,
        kind=member.datastore.name,
        members=(member.row,),
        rules=member.rules,
        quorum=member.quorum or WRITE_QUORUM,
        has_elections=member.quorum is not None,
    )


def _complete_store(
    state: ClusterState, store: ResolvedStore, first: Member, declarations: Declarations
) -> ResolvedStore:
    """Add the Raft group and the storage of *store*, which follow from its *first* member."""
    keys = [(state.owners[row].namespace, state.owners[row].name) for row in store.members]
    group = first.group
    if group is None and store.voters and has_fixed_voters(first):
        group = infer_group(state, store)
    return replace(
        store,
        group=group,
        listed_pods=store.listed_pods | find_listed_pods(first, state.cluster.configurations),
        peer_need=find_peer_need(first),
        limits=resolve_limits(first),
        streaming=resolve_streaming(first),
        wal_pvcs=frozenset(key for row in store.members for key in find_wal_pvcs(state.owners[row])),
        declared=first.declared,
        variants={key: declarations.find_variants(*key) for key in keys},
    )


def _build_ordering_services(state: ClusterState, neighbours: Sequence[Member]) -> Iterator[ResolvedStore]:
    """Yield a store for the orderers in each of the Model's groups, and one for all the others."""
    all_orderers = (member for member in neighbours if member.quorum and member.quorum.namespace_group)
    by_group = group_by(all_orderers, lambda member: member.group.name if member.group else "")
    for declared_name, orderers in by_group.items():
        store, rows = _build_store(orderers[0]), tuple(orderer.row for orderer in orderers)
        name = f"{orderers[0].owner.namespace}/{declared_name or store.quorum.namespace_group}"
        is_running = any(orderer.owner.replicas for orderer in orderers)
        stopped = [pod for orderer in orderers for pod in find_stopped_orderers(state, orderer.owner)]
        store = replace(store, name=name, members=rows, listed_pods=frozenset(stopped if is_running else ()))
        if not declared_name and is_running and (stopped or count_orderers(orderers) > 1):
            doubt = find_ordering_doubt(orderers, state.cluster.configurations)
            store = replace(store, doubt=doubt, voters=() if doubt else rows)
        yield store


def _build_replicated_stores(state: ClusterState, neighbours: Sequence[Member]) -> Iterator[ResolvedStore]:
    """Yield the stores with voters, other than orderers. Those of the same name are parts of one."""
    for member in neighbours:
        owner, quorum = member.owner, member.quorum
        if quorum and quorum.deployments and owner.kind == "Deployment":
            yield replace(_build_store(member), name=f"{owner.namespace}/{quorum.deployments}", voters=(member.row,))
        elif owner.kind != "StatefulSet" or (member.is_arbiter and _find_voted_store(member, neighbours)):
            continue
        elif quorum and not (quorum.deployments or quorum.namespace_group):
            yield _build_voting_store(member, neighbours)
        elif not quorum and _replicates_without_votes(state, member):
            yield _build_store_without_votes(member, neighbours)


def _build_voting_store(member: Member, neighbours: Sequence[Member]) -> ResolvedStore:
    arbiters = [other for other in neighbours if other.is_arbiter and _find_voted_store(other, neighbours) is member]
    rows = tuple(arbiter.row for arbiter in arbiters)
    with_data = member.owner.replicas
    needed = majority(with_data + sum(arbiter.owner.replicas for arbiter in arbiters))
    # MongoDB manual, 'Implicit Default Write Concern': it is a majority if that can spare a member with data.
    setting = member.rules.replication.majority_writes
    has_majority_writes = setting and (with_data > needed or (with_data == needed and member.rules.is_on(setting)))
    voters = (member.row,) if has_majority_writes else (member.row, *rows)
    return replace(_build_store(member), members=(member.row, *rows), voters=voters, arbiters=rows)


def _find_voted_store(arbiter: Member, neighbours: Sequence[Member]) -> Member | None:
    """Return the workload in whose elections *arbiter* votes, which has the most similar name."""
    voters = (other for other in neighbours if other.quorum and not other.is_arbiter)
    return _find_nearest(arbiter, [other for other in voters if other.datastore.name == arbiter.datastore.name])


def _find_nearest(member: Member, candidates: Sequence[Member]) -> Member | None:
    """Return the one of *candidates* whose name begins most like that of *member*."""

    def rank(other: Member) -> tuple[int, int]:
        letters = zip(member.owner.name, other.owner.name, strict=False)
        shared = list(takewhile(lambda pair: pair[0] == pair[1], letters))
        return len(shared), -len(other.owner.name)

    return max(candidates, key=rank, default=None)


def _replicates_without_votes(state: ClusterState, member: Member) -> bool:
    """Return True if a workload whose pods do not vote may lose a leader, or the only copy of some data."""
    template, replication = member.owner.template, member.rules.replication
    if template.managed and template.managed.component.role:
        return member.rules.count_sync_replicas() > 0
    if template.managed and not replication.copies:
        return False
    if member.datastore.quorum or template.managed:  # such as Kafka brokers
        return replication.copies is not None and has_volume(member.owner)
    if not member.datastore.replication or member.is_standby:
        return False
    is_declared_separate = member.declared is not None and not member.declared.replicas
    has_promoter = replication.promoter is Promoter.MEMBERS
    return has_promoter or not (is_declared_separate or is_cache(template, state.cluster.configurations))


def _build_store_without_votes(member: Member, neighbours: Sequence[Member]) -> ResolvedStore:
    owner, rules = member.owner, member.rules
    replication, rows = rules.replication, [member.row]
    standbys = tuple(other.row for other in neighbours if _is_standby_of(other, member))
    if rules.count_sync_replicas():
        rows += standbys
    if replication.promoter is Promoter.SENTINEL:
        rules = _with_sentinel_failover(member, neighbours)
    name = owner.template.managed.name if owner.template.managed else owner.name  # Strimzi's pools form one cluster
    return ResolvedStore(
        name=f"{owner.namespace}/{name}",
        kind=replication.name or member.datastore.name,
        members=(member.row, *standbys),
        rules=rules,
        voters=tuple(rows),
        has_elections=replication.needs_majority,
        standbys=standbys,
    )


def _is_standby_of(member: Member, primary: Member) -> bool:
    if member.owner.kind != "StatefulSet" or not member.is_standby or member.datastore.name != primary.datastore.name:
        return False
    return member.owner.template.labels.get(RELEASE_LABEL) == primary.owner.template.labels.get(RELEASE_LABEL)


def _with_sentinel_failover(server: Member, neighbours: Sequence[Member]) -> StoreRules:
    """Return the rules of *server* with the failover time of the Sentinels that run as a workload of their own."""
    sentinels = [other for other in neighbours if other.rules.replication.min_voters and _runs_alone(other)]
    sentinel = _find_nearest(server, sentinels)
    if sentinel is None or sentinel.rules.list_open_settings(is_clean=False):
        return server.rules
    failover = Value(sentinel.rules.failover_s(is_clean=False), Origin.CONFIGURED)
    values = {**server.rules.values, known.FAILOVER.name: failover}
    return replace(server.rules, values=values, sentinels=sentinel.rules)


def _runs_alone(member: Member) -> bool:
    """Return True if the pods of *member* run no second datastore."""
    return len({store.name for store in find_datastores(member.owner.template, has_volume=True)}) == 1


def has_fixed_voters(member: Member) -> bool:
    """Return True if the voters of *member* are in its Raft log. Bitnami's scripts make etcd's follow its pods."""
    if member.quorum is None or not member.quorum.needs_log:
        return False
    return bool(member.quorum.namespace_group) or not _is_from_bitnami(member.owner)


def _is_from_bitnami(owner: Owner) -> bool:
    return any("bitnami" in container.image for container in owner.template.containers)


def infer_group(state: ClusterState, store: ResolvedStore) -> InferredGroup:
    """Return the Raft group that the voters of *store* form."""
    namespace = state.owners[store.voters[0]].namespace
    others = [
        owner
        for row, owner in enumerate(state.owners)
        if owner.namespace == namespace and owner.parent == NO_OWNER and row not in store.voters
    ]
    return InferredGroup(
        name=store.name,
        protocol=store.quorum.protocol,
        namespace=namespace,
        selectors=tuple(_choose_selector(state.owners[row], others) for row in store.voters),
        source=store.quorum.source,
    )


def _choose_selector(owner: Owner, others: Sequence[Owner]) -> Mapping[str, str]:
    """Return the labels in the selector of *owner*, which outlast a rollout, or all if *others* have those too."""
    selector, labels = owner.workload.selector, owner.template.labels
    keys = {requirement.key for requirement in selector.requirements} if selector else set()
    stable = {key: value for key, value in labels.items() if key in keys}
    is_shared = any(stable.items() <= other.template.labels.items() for other in others)
    return labels if is_shared or not stable else stable


def find_listed_pods(member: Member, configurations: Configurations) -> frozenset[str]:
    """Return the pods of *member* whose peer address is in its settings, as in etcd's ``--initial-cluster``."""
    owner, quorum = member.owner, member.quorum
    if not (quorum and quorum.lists_members and owner.replicas) or (quorum.needs_log and _is_from_bitnami(owner)):
        return frozenset()
    address = re.compile(rf"(?<![\w.-])({re.escape(owner.name)}-\d+)(?:\.[^\s:,;]{{1,253}})?:{quorum.peer_ports[0]}\b")
    names = set()
    for settings in _read_containers(owner, configurations):
        for text in (settings.command, *settings.variables.values(), *settings.files.values()):
            names.update(address.findall(strip_comments(text)))
    return frozenset(names)


def _read_containers(owner: Owner, configurations: Configurations) -> Iterator[ContainerSettings]:
    spec, reader = owner.template.manifest.get("spec") or {}, SettingsReader(configurations)
    for container in objects_in(spec.get("containers")):
        yield reader.read(container, spec, owner.namespace)


# ---- Fabric's orderers, whose consenters are in the channel configuration -------------------------------------------


def count_orderers(orderers: Sequence[Member]) -> int:
    """Count the pods of *orderers*. A workload that is scaled to zero remains one consenter."""
    return sum(max(orderer.owner.replicas, 1) for orderer in orderers)


def find_stopped_orderers(state: ClusterState, owner: Owner) -> Iterator[str]:
    """Yield the pods that a scale-down of the StatefulSet *owner* has stopped. Their ledgers remain in their PVCs."""
    workload = owner.workload
    for ordinal in count(workload.first_ordinal + owner.replicas):
        pod = owner.pod_name(ordinal)
        pvcs = (f"{owner.namespace}/{workload.pvc_name(template, pod)}" for template in workload.claim_templates)
        if not any(key in state.storage.claims for key in pvcs):
            return
        yield pod


def find_ordering_doubt(orderers: Sequence[Member], configurations: Configurations) -> str:
    """Name what suggests that the *orderers* of one namespace are not one Raft group; "" if nothing does."""
    types: set[float | None] = {orderer.rules.number(known.ORDERER_TYPE) for orderer in orderers}
    if not any(types):
        types = set(_find_channel_types(orderers[0].owner.namespace, configurations))
    signs = {sign for sign in known.ORDERER_SIGNS for orderer in orderers if orderer.rules.is_on(sign)}
    is_raft = known.OrdererType.RAFT in types or known.ORDERER_CLUSTER in signs
    if known.OrdererType.BFT in types or known.ORDERER_BFT in signs:
        return "BFT"
    # Raft networks often keep the Kafka variables of the sample that they were copied from.
    if known.OrdererType.KAFKA in types or (known.ORDERER_KAFKA in signs and not is_raft):
        return "Kafka"
    if (known.OrdererType.SOLO in types and not is_raft) or _has_several_networks(orderers, configurations):
        return "several networks"
    return ""


def _find_channel_types(namespace: str, configurations: Configurations) -> Iterator[float | None]:
    """Yield the orderer type of each configtx.yaml in *namespace*. Usually a Job mounts it, and no orderer does."""
    for key, config_map in configurations.items():
        if key[:2] != ("ConfigMap", namespace):
            continue
        for text in map(str, (config_map.get("data") or {}).values()):
            if known.ORDERER_TYPE.keys[0] in text:
                yield from find_values(known.ORDERER_TYPE, resolve_text(strip_comments(text), {}))


def _has_several_networks(orderers: Sequence[Member], configurations: Configurations) -> bool:
    """Return True if labels name different networks, or if the orderers divide into sets that could each be one."""

    def count_by(read_key: Callable[[Owner], str | None]) -> list[int]:
        sizes = Counter[str]()
        for orderer in orderers:
            if key := read_key(orderer.owner):
                sizes[key] += count_orderers([orderer])
        return list(sizes.values())

    def read_network(owner: Owner) -> str:
        return " ".join(sorted(value for key, value in owner.template.labels.items() if NETWORK_LABEL.search(key)))

    def read_organisation(owner: Owner) -> str:
        containers = _read_containers(owner, configurations)
        return "".join(settings.variables.get(known.ORDERER_MSP_VARIABLE, "") for settings in containers)

    organisations = count_by(read_organisation)
    if len(count_by(read_network)) > 1 or (len(organisations) > 1 and max(organisations) >= MIN_GROUP_SIZE):
        return True
    divisions = (
        count_by(lambda owner: owner.name),
        count_by(lambda owner: re.sub(r"\d+(?=\D*$)", "", owner.name)),
        count_by(lambda owner: owner.template.labels.get(RELEASE_LABEL)),
    )
    return any(sum(size >= MIN_GROUP_SIZE for size in sizes) > 1 for sizes in divisions)
