"""Find the remedies of operator profiles and of the catalogue that apply in a cluster. Start with ``RemedyFinder``.

Nothing is simulated here. ``remedy_files`` builds the files of a migration, and ``remedy_edits`` applies a setting.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from functools import cached_property
from itertools import chain
from typing import NamedTuple

from gxsim.analysis.fixes.migration.files import InputObjects
from gxsim.analysis.fixes.remediation.known_remedies import KnownRemedy
from gxsim.analysis.fixes.remediation.safety import list_replica_objections, list_workload_pods, shared_volumes
from gxsim.analysis.fixes.remediation.usable_nodes import find_tolerated_nodes, find_usable_nodes
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.datastores.resolution import index_stores
from gxsim.kube.datastores.store import ResolvedStore
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState
from gxsim.kube.state.operators import group_pods, is_imitation, managed_groups
from gxsim.kube.state.ownership import live_owners
from gxsim.kube.state.provided_volumes import VolumeProvider, find_volume_providers, volume_attributes
from gxsim.kube.state.volume_nodes import disk_nodes
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.operators.documents import find_reading_overrides, value_at
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.lookup import (
    CHART_VERSION,
    find_chart_name,
    identify_software,
    list_image_names,
    read_chart_name,
    read_chart_version,
)
from gxsim.model.catalogue.remedies import BY_OWNER, INCLUDED_CHARTS
from gxsim.model.catalogue.store_rules import Promoter
from gxsim.model.catalogue.store_settings import FAILOVER
from gxsim.model.catalogue.withdrawn_remedies import WITHDRAWN
from gxsim.model.k8s import remedy_entry as entries
from gxsim.model.k8s.cluster import Claim, Workload
from gxsim.model.k8s.operator_profile import REPLICAS, SERVER, STRIPES, Component, ManagedGroup
from gxsim.model.k8s.remedy_entry import (
    LOCAL_VOLUME,
    NO_FAILOVER,
    ONE_COPY,
    OPERATOR_DOWN,
    POSTGRES_CLUSTER,
    STORAGE_CLASS_KEY,
    STUCK_POD,
    VOLUME_DOWN,
    CheckedVersions,
    RemedyCondition,
    RemedyEntry,
    RemedyPrecondition,
)
from gxsim.model.k8s.volume_drivers import STATIC_PROVISIONER
from gxsim.simulation.reasons import ReasonCode, list_reasons
from gxsim.util.nested_fields import mapping_at
lazy from gxsim.analysis.failures.targets.applications import Applications
lazy from gxsim.analysis.failures.targets.judge import Judgement
lazy from gxsim.analysis.failures.targets.root_causes import Harm, RootCause
lazy from gxsim.analysis.fixes.remediation.remedy_files import with_stages
lazy from gxsim.simulation.storage.replica_disks import ReplicaDisks  # the capacity commands do not load the simulator

RELEASE_LABELS = ("app.kubernetes.io/instance", "release")
EDITABLE_KINDS = ("Deployment", "StatefulSet")
RISKS_BY_REASON = {
    ReasonCode.FAILOVER_WAITS_FOR_OPERATOR: OPERATOR_DOWN,
    ReasonCode.VOLUME_HANGS: VOLUME_DOWN,
    ReasonCode.VOLUME_STAYS_ATTACHED: STUCK_POD,
    ReasonCode.VOLUME_ASSUMED_ATTACHED: STUCK_POD,
    ReasonCode.REPLACEMENT_WAITS_FOR_NODE: STUCK_POD,
    ReasonCode.VOLUMES_AFFECTED: LOCAL_VOLUME,
}
# Why a remedy cannot be simulated. Each follows "not simulated, because".
NO_STAND_IN = "gxsim has no model of the result"
NO_WORKLOAD = "its operator creates the pods itself"
# The first steps of these checks add something that a trial would lack.
NEED_HARDWARE = (entries.NODES, entries.FREE_VOLUMES, entries.STORAGE_DOMAINS)
LACKS_HARDWARE = "the input lacks what its first step adds"  # follows "not simulated, because"


class InstalledVersion(NamedTuple):
    """The *version* in the input, or "" if it is unknown, and those that were *checked*, if an entry lists any."""

    checked: CheckedVersions | None = None
    version: str = ""

    @property
    def is_too_old(self) -> bool:
        return self.checked is not None and self.checked.is_too_old(self.version)

    @property
    def checked_with(self) -> str:
        """The last version that was checked, unless the installed one is covered or there is no key to check."""
        has_key = self.checked is not None and self.checked.first
        return str(self.checked) if self.checked and has_key and not self.checked.covers(self.version) else ""


class RemedyFinder:
    """Finds the remedies that apply in *state*. Its *objects* show which chart defines a custom resource."""

    def __init__(self, state: ClusterState, objects: Sequence[Document] = ()):
        self._state, self._objects = state, objects
        self._input = InputObjects(state.cluster, objects)

    def for_cause(self, cause: RootCause, applications: Applications) -> list[KnownRemedy]:
        """Return the remedies that may end the outage *cause*, with settings before migrations."""
        if cause.harm is not Harm.OUTAGE:
            return []

        def find_workloads(ref: ObjectRef) -> Iterator[Workload]:
            return filter(None, map(applications.find_workload, applications.workloads(ref)))

        remedies = []
        for judgement in cause.judgements:
            # The cause may be a storage pod, and its clients the victims. They may have failed with it on one node.
            if VOLUME_DOWN in _list_risks(judgement) or (judgement.impact.own_outage and judgement.impact.dependency):
                for workload in find_workloads(judgement.impact.object):
                    remedies += self.for_workload(workload, [VOLUME_DOWN])
        risks = {risk for judgement in cause.own for risk in _list_risks(judgement)}
        if cause.own and VOLUME_DOWN not in risks:
            for workload in find_workloads(cause.object):
                remedies += self.for_workload(workload, [*sorted(risks - {LOCAL_VOLUME}), NO_FAILOVER, ONE_COPY])
                remedies += self.for_workload(workload, risks & {LOCAL_VOLUME})
        return sorted(dict.fromkeys(remedies), key=lambda remedy: remedy.entry.is_migration)

    def for_workload(self, workload: Workload, risks: Iterable[str] = (NO_FAILOVER, ONE_COPY)) -> list[KnownRemedy]:
        """Return the first remedy that applies to *workload* for each of *risks*, and for each of its volumes."""
        remedies = list[KnownRemedy]()
        for risk in risks:
            if risk in (STUCK_POD, VOLUME_DOWN):
                remedies += self._for_provided_volumes(workload, risk)
            elif risk == LOCAL_VOLUME:
                remedies += self._for_local_volumes(workload)
            elif risk == OPERATOR_DOWN:
                remedies += self._for_operator(workload)
            else:
                remedies += self._for_pods(workload, risk)
        return list(dict.fromkeys(remedies))

    def parse(self, text: str, where: Argument) -> KnownRemedy:
        """Return the remedy whose ``argument`` is *text*, perhaps without its namespace. Raises ScenarioError."""
        owners = (self._state.owners[row] for row in live_owners(self._state))
        risks = NO_FAILOVER, ONE_COPY, *dict.fromkeys(RISKS_BY_REASON.values())
        workloads = [owner.workload for owner in owners if owner.parent == NO_OWNER]
        # Every trial looks its remedies up, and most are named after their workload.
        workloads.sort(key=lambda workload: (f":{workload.namespace}/" not in text, not text.endswith(workload.key)))
        known = {}
        for remedy in (remedy for workload in workloads for remedy in self.for_workload(workload, risks)):
            if remedy.argument == text:
                return remedy
            known[remedy.argument] = remedy
        matching = [remedy for remedy in known.values() if text == f"{remedy.name}:{remedy.target.name}"]
        if len(matching) > 1:
            raise ScenarioError(where, f"add the namespace, as in remedy={matching[0].argument}")
        if not matching:
            name, _, target = text.partition(":")
            if name in WITHDRAWN and all(remedy.name != name for remedy in known.values()):
                others = [key for key, remedy in known.items() if target in (str(remedy.target), remedy.target.name)]
                hint = f"try remedy={others[0]}" if others else "gxsim survive names the fixes that remain"
                raise ScenarioError(where, f"the remedy {name} was withdrawn, because {WITHDRAWN[name]}; {hint}")
            hint = suggest_name(text, sorted(known)) if known else "gxsim knows none for this cluster"
            raise ScenarioError(where, f"expected remedy=NAME:OBJECT with a remedy that applies to the object; {hint}")
        return matching[0]

    def is_applied(self, name: str, key: str) -> bool:
        """Return True if the setting *name* is one for the object *key*, and the object no longer calls for it."""
        cluster, entries = self._state.cluster, list[RemedyEntry]()
        has_resource = any(str(ref) == key for ref in self._input.by_ref)
        for group in managed_groups(self._state):
            if has_resource or f"{group.namespace}/{group.name}" == key:
                entries += group.component.remedies
        for workload in cluster.workloads:
            owner = workload.owner or workload.other_owner
            if key == workload.key or (owner and key == f"{workload.namespace}/{owner.name}"):
                software = identify_software(workload, cluster.software)
                entries += [*(software.remedies if software else ()), *(BY_OWNER if owner else ())]
        if not any(entry.name == name and not entry.is_migration for entry in entries):
            return False
        try:
            self.parse(f"{name}:{key}", Argument("changes", name))
        except ScenarioError:
            return True
        return False

    # ---- pods

    def _for_pods(self, workload: Workload, risk: str) -> Iterator[KnownRemedy]:
        """Yield the first remedy of the profile that describes *workload*, or else of its software."""
        store = self._stores.get((workload.namespace, workload.name))
        members = [self._state.owners[row].workload for row in store.members] if store else [workload]
        group = workload.template.managed
        if group is None:
            workload = members[0]  # A read replica or an arbiter is changed together with its primary.
        replicas = self._count_pods(workload)
        if risk == ONE_COPY and replicas > 1 and not _may_have_one_copy(store):
            return
        for entry in group.component.remedies if group else self._list_catalogue_entries(workload):
            if entry.when.risk != risk or not self._holds(entry.when, workload, replicas):
                continue
            if risk == NO_FAILOVER and entry.when.max_replicas is None and _has_failover(store, group, replicas):
                continue
            target = _refer_to(self._find_first_part(workload))
            if entry.resource and (group or workload.owner):
                name = entry.resource_name or (group.name if group else workload.owner and workload.owner.name)
                target = _refer_to_resource(entry, workload.namespace, name or "")
            remedy = self._bind(entry, target, workload, group)
            if remedy is None:
                continue
            is_generated = entry.resource == POSTGRES_CLUSTER  # gxsim knows its pods, although they have no workload
            has_workload = workload.kind in EDITABLE_KINDS and not is_imitation(workload)
            if (entry.scales or entry.becomes) and not (has_workload or is_generated):
                remedy = replace(remedy, obstacle=NO_WORKLOAD)
            workloads = (workload,) if group or not entry.becomes else tuple(members)
            remedy = replace(remedy, workloads=workloads, pvcs=tuple(self._list_pvcs(workload, first_only=True)))
            if remedy := self._check(remedy, RemedySubject(workload=workload, replicas=replicas, store=store)):
                yield remedy
                return

    def _list_catalogue_entries(self, workload: Workload) -> Iterator[RemedyEntry]:
        """Yield the entries for the software of *workload* that edit its owner, or need none if it has none."""
        if workload.kind not in EDITABLE_KINDS:
            return
        software = identify_software(workload, self._state.cluster.software)
        owner = workload.owner or workload.other_owner
        entries = software.remedies if software and not software.is_background else ()
        if not owner and workload.replicas < 2 and not self._has_replica_objection(workload):
            entries = ()  # It is set up for a second replica already, which is the smaller change.
        for entry in (*entries, *BY_OWNER):
            if entry.resource.partition(".")[0] == (owner.kind if owner else ""):
                yield entry

    def _has_replica_objection(self, workload: Workload) -> bool:
        pods = list_workload_pods(self._state, workload)
        return not pods or bool(list_replica_objections(self._state, pods[0]))

    def _find_first_part(self, workload: Workload) -> Workload:
        """Return the workload that stands for all parts of software such as Harbor, so that they share one remedy."""
        cluster = self._state.cluster
        software = identify_software(workload, cluster.software)
        if not (software and software.needs_all_images):
            return workload
        neighbours = (other for other in cluster.workloads if other.namespace == workload.namespace and not other.owner)
        parts = (other for other in neighbours if identify_software(other, cluster.software) == software)
        return min(parts, key=lambda part: part.name, default=workload)

    def _for_operator(self, workload: Workload) -> Iterator[KnownRemedy]:
        group = workload.template.managed
        operator = self._find_operator(group) if group and not group.profile.single_operator else None
        if not (group and operator) or operator.is_reconciled:
            return
        for entry in _list_entries(group.component, OPERATOR_DOWN):
            if operator.replicas < (entry.replicas or 2) and self._holds(entry.when, operator, operator.replicas):
                remedy = self._bind(entry, _refer_to(operator), operator, group)
                if remedy := self._check(remedy, RemedySubject(workload=operator, replicas=operator.replicas)):
                    yield replace(remedy, workloads=(operator,))
                    return

    def _check(self, remedy: KnownRemedy | None, subject: RemedySubject) -> KnownRemedy | None:
        """Return *remedy* with the outcome of its preconditions, and its stages. None if those rule it out."""
        if remedy is None:
            return None
        subject = replace(subject, resource=self._input.find(remedy.target), objects=self._objects)
        checked = apply_preconditions(self._state, remedy, subject)
        return checked and with_stages(checked, self._state, self._input)

    def _holds(self, condition: RemedyCondition, workload: Workload, replicas: int) -> bool:
        template, is_autoscaled = workload.template, bool(self._state.cluster.find_hpas(workload))
        labels = condition.labels.items()
        return (
            condition.min_replicas <= replicas <= (condition.max_replicas or replicas)
            and (not condition.charts or find_chart_name(workload) in condition.charts)
            and any(condition.vendor in container.image for container in template.containers)
            and (not condition.images or not set(condition.images).isdisjoint(list_image_names(template)))
            and all(key in template.labels and fnmatchcase(template.labels[key], value) for key, value in labels)
            and condition.autoscaled in (None, is_autoscaled)
        )

    def _count_pods(self, workload: Workload) -> int:
        """Count the pods of the operator's group that *workload* belongs to, or else the fewest that it keeps."""
        if group := workload.template.managed:
            return sum(bool(self._state.pod_active[pod]) for pod in group_pods(self._state, group))
        return min([workload.replicas, *(hpa.min_replicas for hpa in self._state.cluster.find_hpas(workload))]) or 1

    # ---- volumes

    def _for_provided_volumes(self, workload: Workload, risk: str) -> Iterator[KnownRemedy]:
        for pvc in self._list_pvcs(workload):
            for provider in self._providers.get(pvc.key, ()):
                group, volume = provider.group, self._state.storage.volumes[pvc.volume]
                if risk == STUCK_POD and not _can_release(group, workload):
                    continue
                is_local = provider.settings.is_local(volume_attributes(self._state, volume))
                if risk == VOLUME_DOWN and (is_local or not _lacks_spare_copy(provider)):
                    continue
                name, copies = provider.name, provider.settings.copies
                # Any whole copy is enough, so none is spare only if it has one.
                if provider.settings.layout == REPLICAS:
                    name, copies = volume.csi_handle or volume.name, 1
                replicas = copies if risk == VOLUME_DOWN else self._count_pods(workload)
                subject = RemedySubject(workload=workload, replicas=replicas, storage=group, provider=provider, pvc=pvc)
                for entry in _list_entries(group.component, risk):
                    applies = self._holds(entry.when, workload, replicas)
                    if applies and (remedy := self._check(self._bind_to_group(entry, group, name), subject)):
                        yield remedy
                        break

    def _for_local_volumes(self, workload: Workload) -> Iterator[KnownRemedy]:
        state = self._state
        if workload.kind not in EDITABLE_KINDS or workload.is_reconciled or workload.replicas != 1:
            return
        volumes = ((pvc, state.storage.volumes.get(pvc.volume)) for pvc in self._list_pvcs(workload))
        pvcs = tuple(pvc for pvc, volume in volumes if volume and disk_nodes(state, volume))
        drivers = {storage_class.name: storage_class.provisioner for storage_class in state.cluster.storage_classes}
        for group in managed_groups(state) if pvcs else ():
            component = group.component
            for entry in _list_entries(component, LOCAL_VOLUME):
                driver = drivers.get(entry.set[STORAGE_CLASS_KEY], "")
                if component.volumes and component.volumes.has_driver(driver) and self._holds(entry.when, workload, 1):
                    required = next((other for other in component.remedies if other.name == entry.requires), None)
                    is_needed = required and (required.when.risk != STUCK_POD or _can_release(group, workload))
                    requires = self._bind_to_group(required, group, group.name) if required and is_needed else None
                    remedy = self._bind(entry, _refer_to(workload), workload, group)
                    if remedy is None or (is_needed and requires is None):
                        continue
                    remedy = replace(remedy, workloads=(workload,), pvcs=pvcs, requires=requires, obstacle="")
                    if remedy := self._check(remedy, RemedySubject(workload=workload, replicas=1, storage=group)):
                        yield remedy
                        return

    def _list_pvcs(self, workload: Workload, *, first_only: bool = False) -> Iterator[Claim]:
        state, pods = self._state, list_workload_pods(self._state, workload)
        keys = (
            key for pod in (pods[:1] if first_only else pods) for key in state.template_of(pod).persistent_claim_keys
        )
        return filter(None, map(state.storage.claims.get, dict.fromkeys(keys)))

    # ---- where a remedy is applied

    def _bind_to_group(self, entry: RemedyEntry, group: ManagedGroup, name: str) -> KnownRemedy | None:
        """Bind *entry* to the resource *name* of a storage system, whose operator's chart may define it."""
        target = _refer_to_resource(entry, group.namespace, entry.resource_name or name)
        operator = self._find_operator(group) if entry.resource_name else None
        return self._bind(entry, target, operator, group)

    def _bind(
        self, entry: RemedyEntry, target: ObjectRef, workload: Workload | None, group: ManagedGroup | None
    ) -> KnownRemedy | None:
        """Bind *entry* to *target*. The labels of the target, or else those of *workload*, tell its chart.

        Return None if the installed version is older than the keys of the entry.
        """
        resource = self._input.find(target) if entry.resource else None
        labels = mapping_at(resource.value, "metadata", "labels") if resource else {}
        defined_with = target
        if workload and not read_chart_name(labels):
            labels = workload.labels
        name_in_labels = read_chart_name(labels)
        document = resource or (self._input.find(_refer_to(workload)) if workload else None)
        dependencies = document.chart_dependencies if document else {}
        chart, is_listed = dependencies.get(name_in_labels, name_in_labels), name_in_labels in dependencies
        installed = _find_chart_version(entry, chart, labels)
        # A chart that is older than its key still leaves the field that this key would set.
        has_chart_key = chart in entry.chart_keys and not installed.is_too_old
        is_chart_value = has_chart_key or bool(entry.when.charts and not (entry.resource or entry.action))
        if not is_chart_value:
            workloads = chain([workload] if workload else [], self._state.cluster.workloads)
            installed = _find_installed(entry, self._find_operator(group) if group else None, workloads)
        if installed.is_too_old:
            return None
        if workload and (is_chart_value or resource is None):
            defined_with = _refer_to(workload)
        release = next((labels[key] for key in RELEASE_LABELS if key in labels), "") if is_chart_value else ""
        is_read = group is not None and any(find_reading_overrides(group.component, entry))
        return KnownRemedy(
            name=entry.name,
            target=target,
            entry=entry,
            defined_with=defined_with,
            chart=chart if is_chart_value else "",
            alias=name_in_labels if is_listed else "",
            release=release,
            is_dependency=bool(release) and (is_listed or self._is_dependency(defined_with, chart, release)),
            checked_with=installed.checked_with,
            obstacle="" if is_read or entry.scales or entry.becomes else NO_STAND_IN,
        )

    def _is_dependency(self, ref: ObjectRef, chart: str, release: str) -> bool:
        """Return True if *chart*, which defines the object *ref*, is not the top chart of its *release*."""
        document = self._input.find(ref) or self._input.find(replace(ref, namespace=""))
        if document and document.helm_release:
            return CHART_VERSION.sub("", document.helm_release.chart) != chart
        # A live object names only its own chart. Another chart in its release is above it, unless it includes that.
        for workload in self._state.cluster.workloads if chart in INCLUDED_CHARTS else ():
            is_in_release = workload.namespace == ref.namespace and release in map(workload.labels.get, RELEASE_LABELS)
            if is_in_release and find_chart_name(workload) not in ("", chart, *INCLUDED_CHARTS[chart]):
                return True
        return False

    def _find_operator(self, group: ManagedGroup) -> Workload | None:
        for workload in self._state.cluster.workloads:
            profile = workload.template.operator_of
            if profile and profile.name == group.profile.name and workload.kind != "ReplicaSet":
                return workload
        return None

    @cached_property
    def _stores(self) -> Mapping[tuple[str, str], ResolvedStore]:
        return index_stores(self._state)

    @cached_property
    def _providers(self) -> Mapping[str, list[VolumeProvider]]:
        return find_volume_providers(self._state)


def _list_risks(judgement: Judgement) -> set[str]:
    codes = (reason.code for reason in list_reasons(judgement.impact.reason))
    return {RISKS_BY_REASON[code] for code in codes if code in RISKS_BY_REASON}


def _list_entries(component: Component, risk: str) -> Iterator[RemedyEntry]:
    return (entry for entry in component.remedies if entry.when.risk == risk)


def _refer_to(workload: Workload) -> ObjectRef:
    return ObjectRef(*workload.full_key)


def _refer_to_resource(entry: RemedyEntry, namespace: str, name: str) -> ObjectRef:
    return ObjectRef(entry.resource.partition(".")[0], namespace, name)


def _has_failover(store: ResolvedStore | None, group: ManagedGroup | None, replicas: int) -> bool:
    if group and group.component.role:
        return replicas > 1 and not group.component.role.failover.needs_old_leader
    if store is None:
        return False
    rules = store.rules
    return bool(rules.replication.promoter is Promoter.MEMBERS or rules.sentinels or not rules.is_open(FAILOVER))


def _may_have_one_copy(store: ResolvedStore | None) -> bool:
    copies = store.rules.replication.copies if store else None
    return bool(store and copies and (store.rules.count_copies() == 1 or store.rules.is_open(copies.settings[0])))


def _can_release(group: ManagedGroup, workload: Workload) -> bool:
    """Return True if the operator of *group* could remove the pods of *workload* from a failed node, but does not."""
    volumes = group.component.volumes
    is_deleted = volumes is not None and workload.kind in volumes.force_delete
    return workload.kind in EDITABLE_KINDS and not is_imitation(workload) and not is_deleted


def _lacks_spare_copy(provider: VolumeProvider) -> bool:
    """Return True if a volume or a pool that the input describes stops with any one of its failure domains."""
    is_described = provider.settings.layout == REPLICAS or provider.name in provider.group.pools
    return is_described and provider.settings.layout != SERVER and provider.sufficient == len(provider.domains)


def _find_chart_version(entry: RemedyEntry, chart: str, labels: Mapping[str, str]) -> InstalledVersion:
    """Return the version of *chart* in the *labels* of an object, and what *entry* says about that chart."""
    checked = next((versions for versions in entry.versions if versions.chart == chart), None)
    return InstalledVersion(checked, read_chart_version(labels))


def _find_installed(entry: RemedyEntry, operator: Workload | None, workloads: Iterable[Workload]) -> InstalledVersion:
    """Return the version that matters if *entry* changes no installed chart: that of its operator or product.

    The first of *workloads* with the product's image shows it. A chart that the entry installs has no version yet.
    """
    for checked in entry.versions:
        if checked.chart in (*entry.chart_keys, *entry.when.charts):
            continue
        if checked.image:
            images = (container.image for workload in workloads for container in workload.template.containers)
            image = next((image for image in images if f"/{checked.image}:" in f"/{image}"), "")
        else:
            image = operator.template.containers[0].image if operator and checked.software else ""
        return InstalledVersion(checked, image.partition("@")[0].rpartition("/")[2].partition(":")[2])
    return InstalledVersion()


@dataclass(frozen=True, slots=True, kw_only=True)
class RemedySubject:
    """The target of a remedy: the *workload*, which has this number of *replicas*, or one of its volumes.

    For a volume, *replicas* counts its copies. They are kept by the group *storage*, and *pvc* is bound to the volume.
    *resource* is the custom resource to edit, if the input has it. *objects* are all documents of the input.
    """

    workload: Workload
    replicas: int
    store: ResolvedStore | None = None
    storage: ManagedGroup | None = None
    provider: VolumeProvider | None = None
    pvc: Claim | None = None
    resource: Document | None = None
    objects: Sequence[Document] = ()


def apply_preconditions(state: ClusterState, remedy: KnownRemedy, subject: RemedySubject) -> KnownRemedy | None:
    """Return *remedy* with its first steps and conditions, or None if a precondition rules it out."""
    steps, conditions, obstacle = [], [], remedy.obstacle
    for precondition in remedy.entry.preconditions:
        missing = _count_missing(state, precondition, remedy, subject)
        if missing is None:
            conditions.append(precondition.condition)
        elif missing > 0:
            if not precondition.step:
                return None
            steps.append(precondition.step.replace("{missing}", str(missing)))
            if precondition.check in NEED_HARDWARE:
                obstacle = obstacle or LACKS_HARDWARE
    return replace(remedy, first_steps=tuple(steps), conditions=tuple(filter(None, conditions)), obstacle=obstacle)


def _count_missing(
    state: ClusterState, precondition: RemedyPrecondition, remedy: KnownRemedy, subject: RemedySubject
) -> int | None:
    """Return by how much *precondition* fails: at most 0 if it holds, and None if the input does not show that."""
    match precondition.check:
        case entries.NODES:
            found = _count_nodes(state, remedy, subject.workload)
        case entries.DATA_MEMBERS:
            found = _count_data_members(state, subject)
        case entries.STORAGE_DOMAINS:
            found = _count_storage_domains(state, subject)
        case entries.COPIES:
            found = subject.replicas if subject.provider else None
        case entries.FREE_VOLUMES:
            return _count_missing_volumes(state, remedy, subject)
        case entries.OWN_VOLUMES:
            return len(shared_volumes(subject.workload))
        case entries.PERSISTENT_DATA:
            return 0 if subject.workload.claim_templates or shared_volumes(subject.workload) else 1
        case entries.NO_ARBITER:
            return len(subject.store.arbiters) if subject.store else None
        case entries.OTHER_IMAGE:
            images = (container.image for container in subject.workload.template.containers)
            return sum(any(fnmatchcase(image, pattern) for pattern in precondition.images) for image in images)
        case entries.HAS_FIELD if subject.resource:
            return 0 if value_at(subject.resource.value, precondition.field) else 1
        case _:
            return None
    return None if found is None or precondition.count is None else precondition.count - found


def _count_nodes(state: ClusterState, remedy: KnownRemedy, workload: Workload) -> int | None:
    if has_assumed_nodes(state.cluster):
        return None
    if remedy.entry.is_migration and remedy.entry.action:  # New pods need not be tied to the nodes of the old ones.
        return len(find_tolerated_nodes(state, workload.template))
    return len(find_usable_nodes(state, workload.template))


def _count_data_members(state: ClusterState, subject: RemedySubject) -> int:
    store = subject.store
    if store is None:
        return subject.replicas
    return sum(state.owners[row].workload.replicas for row in store.members if row not in store.arbiters)


def _count_storage_domains(state: ClusterState, subject: RemedySubject) -> int | None:
    """Count the failure domains that have a copy of the volume, or can take one."""
    if subject.provider and subject.provider.settings.layout == STRIPES:
        return len(subject.provider.domains)
    if subject.pvc and (count := ReplicaDisks(state, subject.objects).count_possible_replicas(subject.pvc.key)):
        return count
    if subject.storage is None:
        return None
    return len({int(state.pod_node[pod]) for pod in group_pods(state, subject.storage)} - {PENDING}) or None


def _count_missing_volumes(state: ClusterState, remedy: KnownRemedy, subject: RemedySubject) -> int | None:
    """Count the PVs that the new pods would wait for, because nothing provisions those of their StorageClass."""
    entry = remedy.entry
    if entry.replicas is None:
        return None
    new_pods = entry.replicas if entry.becomes and entry.becomes.replaces_pods else entry.replicas - subject.replicas
    static = {"", *(item.name for item in state.cluster.storage_classes if item.provisioner == STATIC_PROVISIONER)}
    needed = Counter[str]()
    for pvc in remedy.pvcs:
        if pvc.storage_class in static:
            needed[pvc.storage_class or ""] += new_pods
    volumes = state.storage.volumes.values()
    return (needed - Counter(volume.storage_class for volume in volumes if not volume.claim)).total()
