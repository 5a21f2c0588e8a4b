"""What a loss costs: how much data (RPO) and how long (RTO), over the moment at which it strikes."""

import heapq
import math
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import reduce
from itertools import combinations
from typing import Literal, NamedTuple, TypeVar

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import PENDING, ClusterState
from gxsim.model.base.notes import ASSUMED, NOT_MODELLED, Note
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import Backup, Store
from gxsim.simulation.raft.members import member_nodes
from gxsim.simulation.storage import databases
from gxsim.simulation.storage.drivers import Draws, Ends
from gxsim.simulation.storage.recovery import StartTimes, recovery_within_s, start_times
from gxsim.simulation.storage.volume_locations import Place, places
from gxsim.util.kernels.quorum import majority
from gxsim.util.units import human_duration

Namespaced = TypeVar("Namespaced", Store, Place)
Loss = Literal["pod crash", "node lost, disk kept", "claim deleted", "disk lost", "every disk lost"]
LOSSES: tuple[Loss, ...] = ("pod crash", "node lost, disk kept", "claim deleted", "disk lost", "every disk lost")
NO_BACKUPS = "unknown; set backups or noBackup in the Model"
POD_RESTART_S = (1.0, 10.0)  # from a container's end until its process starts again: the first restart is at once
UNSTATED_REPAIR_S = (4 * 3600.0, 8 * 3600.0)  # where the model has no time to repair for a node or a disk
MOST_NODES = 200  # with volumes, of which every pair is listed: 19 900 rows
MOST_HOLDERS = 10  # of the same data, whose pairs are listed where there are more nodes than that
WHICH_PAIRS = (
    f"with more than {MOST_NODES} storage nodes, only the worst pairs that share data or a consensus group are "
    f"listed; with more than {MOST_HOLDERS} such nodes, only the slowest to restore"
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Exposure:
    """What one kind of loss costs one workload under one variant of its storage; arrays are (draws,).

    *lost_s* is how far back acknowledged writes are gone: inf where no copy is left and all is. *outage_s* lasts until
    the data is served again: inf where it is gone with its volume. *exposed_s* lasts until as many copies exist as
    before, when a second loss would meet one less. NaN: the Model does not say it.
    """

    namespace: str
    workload: str
    store: Store
    backup: str
    loss: Loss
    lost_s: NDArray
    outage_s: NDArray
    exposed_s: NDArray
    how: str

    @property
    def everything(self) -> bool:
        """Whether no copy is left."""
        return bool(np.isinf(self.lost_s).all())

    @property
    def is_unknown(self) -> bool:
        """Whether the Model does not say what is lost."""
        return bool(np.isnan(self.lost_s).any())


def age_of_last_copy(moment_s: NDArray, every_s: float, copy_s: NDArray | float = 0.0) -> NDArray:
    """How far the last finished copy is behind at *moment_s*, when copies start at multiples of *every_s*.

    A copy holds what there was when it started and counts once it is finished, *copy_s* later. Over an even
    distribution of the moment the age is even between *copy_s* and *every_s* + *copy_s*; inf before the first.
    """
    last = np.floor((moment_s - copy_s) / every_s) * every_s
    return np.where(last >= 0, moment_s - last, np.inf)


def youngest(ages_s: NDArray) -> NDArray:
    """What is lost when every member of a group comes back from its own copy: the newest one has it for all.

    *ages_s* is (members, ...): members restored at different heights fetch what they lack from the highest. With copies
    at independent moments, so that ages are even up to T, n members lose T / (n + 1) on average.
    """
    return np.min(ages_s, axis=0)


def exposures(
    state: ClusterState, model: Model, draws: Draws | Ends, sizes_bytes: dict[str, float] | None = None
) -> list[Exposure]:
    """Every stateful workload with a Store entry, under each of its variants, for each kind of loss.

    *sizes_bytes* is the data of a claim, by which a restore takes longer; without it restores take what is documented.
    """
    result, claims, starts = [], places(state), start_times(state, model)
    stores, in_namespace = _by_namespace(model.stores), _by_namespace(claims)
    known: dict[tuple[object, ...], list[Exposure]] = {}  # workloads that are alike share their arrays
    for (namespace, workload), members in _workloads(claims).items():
        for store in stores[namespace]:
            if store.is_about(namespace, workload):
                size = max((sizes_bytes or {}).get(place.claim, 0.0) for place in members)
                start = starts.get((namespace, workload), StartTimes())
                elsewhere = _elsewhere(in_namespace[namespace], store)
                case = _Case(model, draws, store, members[0], size, start=start, elsewhere=elsewhere)
                if case.inputs not in known:
                    losses = LOSSES if store.replicas else LOSSES[:-1]  # the last is of all members of a group
                    known[case.inputs] = [case.exposure(namespace, workload, loss) for loss in losses]
                result += [
                    replace(alike, namespace=namespace, workload=workload, store=store) for alike in known[case.inputs]
                ]
    return result


def _by_namespace(objects: Iterable[Namespaced]) -> dict[str, list[Namespaced]]:
    grouped = defaultdict[str, list[Namespaced]](list)
    for each in objects:
        grouped[each.namespace].append(each)
    return grouped


def in_force(exposures: Iterable[Exposure]) -> dict[tuple[str, str, Loss], Exposure]:
    """The exposures of workloads as they are run today, by namespace, workload and loss."""
    today: dict[tuple[str, str, Loss], Exposure] = {}
    for exposure in (exposure for exposure in exposures if exposure.store.in_force):
        today.setdefault((exposure.namespace, exposure.workload, exposure.loss), exposure)
    return today


def repair_notes(model: Model) -> list[Note]:
    """The times to repair that the exposures of the stores of *model* assume."""
    value = "–".join(map(human_duration, UNSTATED_REPAIR_S))
    unstated = [target for target in ("node", "disk") if all(rate.target != target for rate in model.failure_rates)]
    return [
        Note(category=ASSUMED, subject=f"{target} repair time", value=value, reason="set failureRates to override")
        for target in (unstated if model.stores else ())
    ]


def knows_backups(model: Model, store: Store | None) -> bool:
    """Whether a workload of *store* that no backup of *model* is about has none."""
    return bool(model.backups) or (store is not None and store.no_backup)


def _elsewhere(claims: Sequence[Place], store: Store) -> bool:
    """Whether the replicas of a member are on other nodes than it; of a variant not in force, whether they would."""
    if not store.replicas or not store.in_force:
        return bool(store.replicas)
    nodes = {p.node for p in claims if store.is_about(p.namespace, p.workload)}
    return len(nodes) > 1


class _Case:
    """One variant of one workload, and the draws that its losses share; *elsewhere*: a replica is on another node."""

    def __init__(
        self,
        model: Model,
        draws: Draws | Ends,
        store: Store,
        place: Place,
        size_bytes: float,
        *,
        start: StartTimes,
        elsewhere: bool,
    ):
        self.model, self.draws, self.store, self.size_bytes = model, draws, store, size_bytes
        self.backup: Backup | None = next(iter(place.backups(model.backups)), None)
        self.reclaim_policy, self.elsewhere, self.start = place.reclaim_policy, elsewhere, start
        self.saves_on_sigterm = place.saves_on_sigterm
        self.inputs = (  # all that its exposures depend on
            replace(store, name="", namespace="", workload=""),
            self.backup and replace(self.backup, namespace="", workload=""),
            size_bytes if store.restore_rate_bytes else 0.0,
            (self.reclaim_policy, elsewhere, start, self.saves_on_sigterm),
        )

    def exposure(self, namespace: str, workload: str, loss: Loss) -> Exposure:
        lost, outage, exposed, how = {
            "pod crash": self.pod_crash,
            "node lost, disk kept": self.node_lost,
            "claim deleted": self.claim_deleted,
            "disk lost": self.disk_lost,
            "every disk lost": self.every_disk_lost,
        }[loss]()
        return Exposure(
            namespace=namespace,
            workload=workload,
            store=self.store,
            backup=self.backup.name if self.backup else "",
            loss=loss,
            lost_s=lost,
            outage_s=outage,
            exposed_s=exposed,
            how=how,
        )

    def pod_crash(self) -> tuple[NDArray, NDArray, NDArray, str]:
        """The process is killed; the kubelet starts it again beside its data."""
        back = self.between("restart", POD_RESTART_S) + self.recovery()
        lost, how = self.kept_through("process", self.store.process_loss_s)
        if self.store.failover_s is not None and self.store.replica_lag_s[1] == 0 and self.store.replicas:
            served = np.minimum(back, self.between("failover", self.store.failover_s))
            return np.zeros(self.draws.paths), served, back, "another member keeps serving"
        if self.store.persistence == "snapshot" and self.saves_on_sigterm:
            how += "; a drain or rollout loses no data"
        return lost, back, back, how

    def node_lost(self) -> tuple[NDArray, NDArray, NDArray, str]:
        """The host is gone for as long as its repair takes; the disk returns with it."""
        back = self.repair("node") + self.recovery()
        if self.store.failover_s is not None and self.elsewhere:
            served = self.between("failover", self.store.failover_s)
            return self.between("replica lag", self.store.replica_lag_s), served, back, "a replica takes over"
        lost, how = self.kept_through("power", self.store.power_loss_s)
        return lost, back, back, f"{how}; the volume waits for its node"

    def claim_deleted(self) -> tuple[NDArray, NDArray, NDArray, str]:
        """The claim of one member is deleted; with the reclaim policy Delete its data goes at once."""
        back = self.between("restart", POD_RESTART_S) + self.recovery()
        if self.reclaim_policy != "Delete":
            return np.zeros(self.draws.paths), back, back, "the PV is retained and rebound manually"
        restored = back + self.restore()
        if self.store.replicas:
            return self.from_replicas(restored)
        beside = self.backup is not None and self.backup.reserved_bytes is not None  # its space is a volume of its own
        return self.from_copies(restored, empty_s=back, beside=beside)

    def disk_lost(self) -> tuple[NDArray, NDArray, NDArray, str]:
        """The data of one member is gone for good."""
        restored = self.repair("disk") + self.restore()
        if self.elsewhere:
            return self.from_replicas(restored)
        lost, outage, exposed, how = self.from_copies(restored)
        return lost, outage, exposed, f"{how}; all members were on it" if self.store.replicas else how

    def every_disk_lost(self) -> tuple[NDArray, NDArray, NDArray, str]:
        """The data of all members is gone: each comes back from its own copy, at its own height."""
        restored = self.repair("disk") + self.restore()
        lost, outage, exposed, how = self.from_copies(restored)
        if self.store.archive_lag_s is None and np.isfinite(lost).all():
            ages = [self.age(f"moment of member {member}") for member in range(self.store.replicas + 1)]
            lost, how = youngest(np.array(ages)), f"{how}; restored from the newest copy among {len(ages)} members"
        return lost, outage, exposed, how

    def from_replicas(self, restored: NDArray) -> tuple[NDArray, NDArray, NDArray, str]:
        """What the other members have of the lost one's data, and how soon they serve it."""
        lag = self.between("replica lag", self.store.replica_lag_s)
        if self.store.failover_s is None:
            return lag, restored, restored, "rebuilt from a replica without automatic failover"
        return lag, self.between("failover", self.store.failover_s), restored, "a replica takes over"

    def from_copies(
        self, restored: NDArray, *, empty_s: NDArray | None = None, beside: bool = False
    ) -> tuple[NDArray, NDArray, NDArray, str]:
        """What copies bring back, those *beside* the data too if they are left; *empty_s* until it starts without."""
        if self.store.archive_lag_s is not None:
            lag = self.between("archive lag", self.store.archive_lag_s)
            return lag, restored, restored, "restored from an off-node base backup and archived log"
        if self.backup is not None and (self.backup.off_node or beside):
            return (
                self.age(),
                restored,
                restored,
                f"restored from the latest {self.backup.name}{'' if beside else ' (off-node)'}",
            )
        if not knows_backups(self.model, self.store):
            return self.unknown(), self.unknown(), self.unknown(), NO_BACKUPS
        why = f"{self.backup.name} copies are on the same disk" if self.backup else "no backup exists"
        never_s, empty_s = np.full(self.draws.paths, np.inf), self.repair("disk") if empty_s is None else empty_s
        return never_s, never_s, np.fmax(restored, empty_s), f"all data is lost: {why}"

    def kept_through(self, kind: str, loss_s: tuple[float, float]) -> tuple[NDArray, str]:
        """What a crash loses of data whose disk survives."""
        if self.store.persistence == "snapshot" and not knows_backups(self.model, self.store):
            return self.unknown(), NO_BACKUPS
        if self.store.persistence == "snapshot":
            return (
                self.age(),
                f"rolled back to the latest completed {self.backup.name}" if self.backup else "nothing is persisted",
            )
        how = "the latest writes are lost" if loss_s[1] else "the log is replayed"
        return self.between(f"{kind} loss", loss_s), how

    def age(self, moment: str = "moment") -> NDArray:
        """Age of the last finished copy when the loss may strike at any moment of the cycle; *moment* names it."""
        if self.backup is None:
            return np.full(self.draws.paths, np.inf)
        copy_s = self.between("copy", self.backup.copy_s)
        return copy_s + self.between(moment, (0.0, self.backup.every_s))

    def restore(self) -> NDArray:
        """How long it takes to bring the data back once there is a disk; unknown without a rate or a time."""
        rate = self.store.restore_rate_bytes
        if rate is not None and self.size_bytes:
            return self.size_bytes * self.between("restore", (1 / rate[1], 1 / rate[0]))
        return self.between("restore", self.backup.restore_s) if self.backup else self.unknown()

    def recovery(self) -> NDArray:
        """From the start of the process until it answers and a probe has asked."""
        if self.start.ready_s is not None:
            return np.full(
                self.draws.paths, max(recovery_within_s(self.store, self.start.ready_s), self.start.probed_s)
            )
        return np.maximum(self.own_recovery(), self.start.probed_s)

    def own_recovery(self) -> NDArray:
        """What the store itself says of that; a database replays its log first."""
        taken = self.between("recovery", self.store.recovery_s)
        if self.store.wal_bytes is None:
            return taken
        wal = self.between("wal", self.store.wal_bytes)
        return taken + self.between("start", databases.START_S) + wal * self.between("replay", databases.REPLAY_S)

    def repair(self, target: str) -> NDArray:
        """How long a node or a disk is away."""
        stated = (rate.mttr_s for rate in self.model.failure_rates if rate.target == target)
        return self.between(f"{target} repair", next(stated, UNSTATED_REPAIR_S))

    def unknown(self) -> NDArray:
        """What the Model does not say."""
        return np.full(self.draws.paths, np.nan)

    def between(self, name: str, ends: tuple[float, float]) -> NDArray:
        """Draws that every workload and variant shares, so that variants differ by what they are alone."""
        return self.draws.between(f"protection/{name}", ends)


@dataclass(frozen=True, slots=True, kw_only=True)
class SecondLoss:
    """The disks of two nodes, one failing while the other is being restored.

    *gone_together* are the data sets whose copies were on these two alone; what lay on one only is gone with it.
    *quorums* are the consensus groups left without a majority. *probability* is that of the one failing before
    everything of the other is back; NaN where that time is unknown. *perhaps_gone* are data sets on these alone whose
    backups are unknown.
    """

    first: str
    second: str
    probability: float
    exposed_s: float
    gone_together: tuple[str, ...]
    gone_with_first: tuple[str, ...]
    gone_with_second: tuple[str, ...]
    quorums: tuple[str, ...]
    perhaps_gone: tuple[str, ...] = ()


class SecondLosses(NamedTuple):
    """The pairs of nodes with volumes that are ``listed``, and how many others are ``left_out``."""

    listed: list[SecondLoss]
    left_out: int = 0

    def notes(self) -> list[Note]:
        """What is left out, if anything is."""
        subject = f"second disk failure of {self.left_out:,} pairs of nodes"
        return [Note(category=NOT_MODELLED, subject=subject, reason=WHICH_PAIRS)] if self.left_out else []


def second_losses(state: ClusterState, model: Model, exposures: Sequence[Exposure]) -> SecondLosses:
    """Each pair of nodes with volumes, of many as WHICH_PAIRS says; none without a failure rate of disks."""
    mtbf_s = next((rate.mtbf_s for rate in model.failure_rates if rate.target == "disk"), None)
    if mtbf_s is None:
        return SecondLosses([])
    sets = _data_sets(places(state), exposures)
    voters = list(_voters(state, model).items())
    on_node = defaultdict[int, dict[str, DataSet]](dict)
    for name, data_set in sets.items():
        for node in data_set.nodes:
            on_node[node][name] = data_set
    restored_s = {node: np.max([data_set.exposed_s for data_set in there.values()]) for node, there in on_node.items()}
    order = {name: position for position, name in enumerate(sets)}
    voting = defaultdict[int, set[int]](set)  # the groups with a voter on each node
    for group, (_, at) in enumerate(voters):
        for node in at:
            voting[node].add(group)
    is_small = len(on_node) <= MOST_NODES
    holders = [*(data_set.nodes for data_set in sets.values()), *(at for _, at in voters)]
    losses = []
    for first, second in combinations(sorted(on_node), 2) if is_small else _sharing(holders, restored_s):
        groups = (voters[group] for group in sorted(voting[first] | voting[second]))
        pair, met = {first, second}, on_node[first] | on_node[second]
        exposed = float(np.maximum(restored_s[first], restored_s[second]))
        perhaps = [name for name, data_set in met.items() if data_set.nodes <= pair and data_set.elsewhere is None]
        losses.append(
            SecondLoss(
                first=state.nodes[first].name,
                second=state.nodes[second].name,
                probability=float(-np.expm1(-exposed / mtbf_s)),
                exposed_s=exposed,
                gone_together=_lost_data(on_node[first], pair),
                gone_with_first=_lost_data(on_node[first], {first}),
                gone_with_second=_lost_data(on_node[second], {second}),
                quorums=tuple(name for name, at in groups if not _goes_on(at, pair)),
                perhaps_gone=tuple(sorted(perhaps, key=order.__getitem__)),
            )
        )
    if is_small:
        return SecondLosses(losses)
    return SecondLosses(sorted(losses, key=_harm, reverse=True), math.comb(len(on_node), 2) - len(losses))


def _sharing(holders: Iterable[Iterable[int]], restored_s: Mapping[int, float]) -> list[tuple[int, int]]:
    """Pairs of nodes of *restored_s* that are among the same *holders*; of many, the slowest to restore."""
    pairs = set[tuple[int, int]]()
    for nodes in holders:
        there = sorted({node for node in nodes if node in restored_s})
        slowest = heapq.nlargest(MOST_HOLDERS, there, key=lambda node: _longest_if_unknown(restored_s[node]))
        pairs.update(combinations(sorted(slowest), 2))
    return sorted(pairs)


def _harm(loss: SecondLoss) -> tuple[float, ...]:
    alone = len(loss.gone_with_first) + len(loss.gone_with_second)
    return (
        len(loss.gone_together),
        len(loss.quorums),
        len(loss.perhaps_gone),
        alone,
        _longest_if_unknown(loss.exposed_s),
    )


def _longest_if_unknown(time_s: float) -> float:
    return math.inf if math.isnan(time_s) else time_s


def _lost_data(sets: Mapping[str, "DataSet"], nodes: set[int]) -> tuple[str, ...]:
    """Data whose copies are on exactly these nodes and nowhere else."""
    return tuple(name for name, data_set in sets.items() if data_set.nodes == nodes and data_set.elsewhere is False)


def _voters(state: ClusterState, model: Model) -> dict[str, list[int]]:
    """The node of each voter of every consensus group."""
    by_group, in_namespace = {}, defaultdict[str, list[tuple[int, Mapping[str, str]]]](list)
    for pod in np.flatnonzero(state.pod_active & (state.pod_node != PENDING)).tolist():
        template = state.templates[state.pod_template[pod]]
        in_namespace[template.namespace].append((int(state.pod_node[pod]), template.labels))
    for group in model.consensus_groups:
        of_pods = [node for node, labels in in_namespace[group.namespace] if _selects(group.pod_selector, labels)]
        by_group[group.name] = [*member_nodes(state, group), *of_pods, *[PENDING] * group.outside]
    return by_group


def _selects(selector: Mapping[str, str], labels: Mapping[str, str]) -> bool:
    return all(labels.get(key) == value for key, value in selector.items())


def _goes_on(voters: Sequence[int], lost: set[int]) -> bool:
    """Whether a majority has its data still; a group without voters here has nothing to lose."""
    return not voters or bool(sum(node not in lost for node in voters) >= majority(len(voters)))


@dataclass(frozen=True, slots=True, kw_only=True)
class DataSet:
    """Data that several volumes may hold: their nodes, how long one is missing (P90), and whether there is a copy."""

    nodes: frozenset[int]
    exposed_s: float
    elsewhere: bool | None  # None: unknown


def _data_sets(claims: Sequence[Place], exposures: Sequence[Exposure]) -> dict[str, DataSet]:
    """Data by name: all members of a replicated store hold one set, every volume of the others is its own."""
    today, members = in_force(exposures), defaultdict[str, list[tuple[Place, Exposure]]](list)
    for place in claims:
        if exposure := today.get((place.namespace, place.workload, "disk lost")):
            name = f"{exposure.store.namespace}/{exposure.store.workload}" if exposure.store.replicas else place.claim
            members[name].append((place, exposure))
    sets = {}
    for name, there in members.items():
        first = there[0][1]
        last = today.get((first.namespace, first.workload, "every disk lost"), first)
        exposed_s = reduce(np.maximum, (exposure.exposed_s for _, exposure in there))
        sets[name] = DataSet(
            nodes=frozenset(place.node for place, _ in there),
            exposed_s=float(np.quantile(exposed_s, 0.9)),
            elsewhere=None if last.is_unknown else not last.everything,
        )
    return sets


def _workloads(claims: Sequence[Place]) -> dict[tuple[str, str], list[Place]]:
    by_workload: dict[tuple[str, str], list[Place]] = {}
    for place in claims:
        by_workload.setdefault((place.namespace, place.workload), []).append(place)
    return by_workload
