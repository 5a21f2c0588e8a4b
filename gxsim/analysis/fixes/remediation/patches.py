"""Fixes as manifest patches. The simulation applies the same patches that ``--out`` writes.

An autoscaler owns the replica count of its workload, so a fix raises the autoscaler's minimum and leaves ``replicas``.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from gxsim.analysis.base.patch import Patch
from gxsim.analysis.fixes.remediation.fixes import MIN_DOMAINS, TOLERATION_S, TOPOLOGY_KEYS, Shorthand
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.safety import shared_volumes
from gxsim.analysis.fixes.remediation.usable_nodes import choose_spread_form, needs_min_domains
from gxsim.kube.controllers.admission.node_name import allowed_nodes
from gxsim.kube.controllers.node.node_lifecycle import NOT_READY_KEY, UNREACHABLE_KEY
from gxsim.loader.write_back.changes import FieldChange, apply_changes
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.hpa import KEDA_BOUNDS
from gxsim.model.k8s.node import PLATFORM_LABELS, Node
from gxsim.model.k8s.pod import HASH_LABEL, PodTemplate

Object = dict[str, Any]
EVICTION_TAINTS = (NOT_READY_KEY, UNREACHABLE_KEY)
REPLACE_LIST = {"$patch": "replace"}  # otherwise spread constraints are merged by topologyKey, selectors included
ONE_AT_A_TIME = {"maxUnavailable": 1, "minAvailable": None}  # a PDB may have only one of the two


def build_patches(cluster: Cluster, workload: Workload, fixes: Sequence[Shorthand]) -> list[Patch]:
    """Return the patches that apply *fixes* to *workload*, its HPA and its PDB."""
    kinds = [fix.kind for fix in fixes]
    pod_spec = _tolerations(workload.template, fixes) | _spread_constraints(cluster, workload, kinds)
    if Remedy.ANY_NODE in kinds:
        pod_spec |= _any_node(workload.template, cluster.nodes)
    if Remedy.HIGHER_PRIORITY in kinds:  # Admission rejects a priority or a policy that contradicts the class.
        name = build_higher_priority_class(workload.template)["metadata"]["name"]
        pod_spec |= {"priorityClassName": name, "priority": None, "preemptionPolicy": None}
    spec = template_spec(workload, pod_spec) if pod_spec else {}
    patches: list[Patch] = []
    if Remedy.REPLICA in kinds:
        patches += hpa_patches(cluster, workload, 2)
        if workload.replicas < 2 and not cluster.find_hpas(workload):  # an autoscaler owns the count
            spec["replicas"] = 2
    if maximum := max((fix.size for fix in fixes if fix.kind == Remedy.MAX_REPLICAS), default=0):
        purpose = Remedy.MAX_REPLICAS.facts.option
        patches += (
            Patch("HorizontalPodAutoscaler", workload.namespace, hpa.name, {"maxReplicas": maximum}, purpose)
            for hpa in cluster.find_hpas(workload)
        )
    if spec:
        elsewhere = {Remedy.PDB, Remedy.MAX_REPLICAS}
        if cluster.find_hpas(workload):
            elsewhere.add(Remedy.REPLICA)
        purpose = "-".join(kind.facts.option for kind in kinds if kind not in elsewhere)
        patches.append(Patch(*workload.full_key, spec, purpose))
    if Remedy.PDB in kinds:
        patches.append(pdb_patch(cluster, workload))
    return patches


def build_higher_priority_class(template: PodTemplate) -> Object:
    """Return the lowest PriorityClass whose pods may preempt those of *template*."""
    value = template.priority + 1
    metadata = {"name": f"priority-{value}"}
    return {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": metadata, "value": value}


def template_spec(workload: Workload, pod_spec: Object) -> Object:
    """Return a workload spec that rolls out *pod_spec* without starting a second writer on a volume."""
    spec: Object = {"template": {"spec": pod_spec}}
    if has_unsafe_surge(workload):
        spec["strategy"] = {"type": "Recreate", "rollingUpdate": None}
    return spec


def has_unsafe_surge(workload: Workload) -> bool:
    """Return True if a rolling update would start a new pod on the volume of the only replica."""
    surges = workload.update_strategy == "RollingUpdate" and workload.max_surge not in (0, "0%")
    return workload.kind == "Deployment" and surges and workload.replicas == 1 and bool(shared_volumes(workload))


def hpa_patches(cluster: Cluster, workload: Workload, replicas: int) -> Iterator[Patch]:
    """Yield the patches that keep an HPA from scaling *workload* below *replicas*."""
    for hpa in cluster.find_hpas(workload):
        if hpa.min_replicas < replicas:
            spec = {"minReplicas": replicas} | ({"maxReplicas": replicas} if hpa.max_replicas < replicas else {})
            if hpa.owner and hpa.has_editable_owner:
                paths = KEDA_BOUNDS[hpa.owner.kind]
                spec = apply_changes({}, [FieldChange(paths[field], count) for field, count in spec.items()])
                yield Patch(hpa.owner.kind, workload.namespace, hpa.owner.name, spec, Remedy.REPLICA.facts.option)
            else:
                yield Patch("HorizontalPodAutoscaler", workload.namespace, hpa.name, spec, Remedy.REPLICA.facts.option)


def honor_taints_patch(workload: Workload) -> Patch | None:
    """Return the patch that makes hard spread constraints skip cordoned nodes, unless they already do."""
    old = _configured(workload.template, "topologySpreadConstraints")
    is_soft = [rule.get("whenUnsatisfiable") == "ScheduleAnyway" for rule in old]
    new = [rule if soft else {**rule, "nodeTaintsPolicy": "Honor"} for rule, soft in zip(old, is_soft, strict=True)]
    spec = template_spec(workload, {"topologySpreadConstraints": [REPLACE_LIST, *new]})
    return None if new == old else Patch(*workload.full_key, spec, "honor-taints")


def other_platforms(template: PodTemplate, nodes: Sequence[Node]) -> dict[str, list[str]]:
    """Return the operating systems and architectures that *template* does not run on today, by node label."""
    allowed, excluded = allowed_nodes(template, nodes), {}
    for key in PLATFORM_LABELS:
        used = {nodes[row].labels.get(key, "") for row in allowed}
        if used and all(used) and (others := {node.labels[key] for node in nodes if key in node.labels} - used):
            excluded[key] = sorted(others)
    return excluded


def _configured(template: PodTemplate, field: str) -> list[Mapping[str, Any]]:
    """Return the pod spec's list *field*, such as ``tolerations``, as written, without what admission adds."""
    return list((template.written or template.manifest["spec"]).get(field) or ())


def _any_node(template: PodTemplate, nodes: Sequence[Node]) -> Object:
    """Build the pod spec patch that drops node constraints but keeps the pods on their OS and architecture."""
    pod_spec: Object = {"nodeName": None} if template.node_name else {}
    if keys := [key for key in template.node_selector if key not in PLATFORM_LABELS]:
        pod_spec["nodeSelector"] = dict.fromkeys(keys)
    excluded = other_platforms(template, nodes)
    rules = [{"key": key, "operator": "NotIn", "values": values} for key, values in excluded.items()]
    if rules or template.node_affinity:
        required = {"nodeSelectorTerms": [{"matchExpressions": rules}]} if rules else None
        pod_spec["affinity"] = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": required}}
    return pod_spec


def _tolerations(template: PodTemplate, fixes: Sequence[Shorthand]) -> Object:
    """Build the pod spec patch that adds tolerations. They have no merge key, so it repeats those that stay."""
    kept = _configured(template, "tolerations")
    added: list[Object] = [{"key": fix.argument, "operator": "Exists"} for fix in fixes if fix.argument]
    if any(fix.kind == Remedy.FASTER_EVICTION for fix in fixes):
        return {"tolerations": [*added, *shorten_eviction(kept)]}
    return {"tolerations": [*added, *kept]} if added else {}


def shorten_eviction(tolerations: Sequence[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
    """Return *tolerations* with short ones for not-ready and unreachable nodes in place of those that they have."""
    short = {"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": TOLERATION_S}
    kept = (
        rule for rule in tolerations if rule.get("key") not in EVICTION_TAINTS or rule.get("effect") == "NoSchedule"
    )
    return [*({"key": key, **short} for key in EVICTION_TAINTS), *kept]


def _spread_constraints(cluster: Cluster, workload: Workload, kinds: Sequence[Remedy]) -> Object:
    """Build the pod spec patch that adds spread constraints, replacing any with the same topology key."""
    keys = [TOPOLOGY_KEYS[kind] for kind in kinds if kind in TOPOLOGY_KEYS]
    # Without Honor, a failed node counts as an empty domain and keeps the replacement pods Pending.
    common: Object = {"nodeTaintsPolicy": "Honor"}
    if workload.kind == "Deployment":
        common["matchLabelKeys"] = [HASH_LABEL]
    rules, labels = list[Any](), dict[str, str]()
    for key in keys:
        form = choose_spread_form(cluster, workload.template, key)
        labels |= form.node_selector
        rule: Object = {"topologyKey": key, "maxSkew": 1, "whenUnsatisfiable": form.when_unsatisfiable, **common}
        rule["labelSelector"] = _selector(workload)
        if needs_min_domains(cluster, workload.template, key):
            rule["minDomains"] = MIN_DOMAINS
        rules.append(rule)
    existing = _configured(workload.template, "topologySpreadConstraints")
    if any(rule["topologyKey"] in keys for rule in existing):
        rules = [REPLACE_LIST, *(rule for rule in existing if rule["topologyKey"] not in keys), *rules]
    pod_spec = {"nodeSelector": labels, "topologySpreadConstraints": rules}
    return {field: value for field, value in pod_spec.items() if value}


def pdb_patch(cluster: Cluster, workload: Workload) -> Patch:
    """Set ``maxUnavailable: 1`` on the workload's PDB, or create one under a name that is still free."""
    name = workload.name
    for pdb in (pdb for pdb in cluster.disruption_budgets if pdb.namespace == workload.namespace):
        covers = pdb.selector is not None and pdb.selector.matches(workload.template.labels)
        if covers and (pdb.selector == workload.selector or pdb.name == workload.name):
            return Patch("PodDisruptionBudget", pdb.namespace, pdb.name, ONE_AT_A_TIME)
        if pdb.name == name:
            name = f"{name}-{workload.kind.lower()}"
    spec = {"maxUnavailable": 1, "selector": _selector(workload)}
    return Patch("PodDisruptionBudget", workload.namespace, name, spec, is_new=True)


def _selector(workload: Workload) -> Object:
    """Return the workload's label selector in manifest form."""
    if workload.selector is None:
        return {"matchLabels": dict(workload.template.labels)}
    selector: Object = {}
    for rule in workload.selector.requirements:
        if rule.operator == "In" and len(rule.values) == 1:
            selector.setdefault("matchLabels", {})[rule.key] = rule.values[0]
        else:
            expression = {"key": rule.key, "operator": rule.operator, "values": list(rule.values)}
            selector.setdefault("matchExpressions", []).append(expression)
    return selector
