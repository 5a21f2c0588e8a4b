"""Report edits of resource requests, and pods that grow too large to be taken on trust without nodes."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from gxsim.analysis.fit.placement.job_fit import count_parallel_pods
from gxsim.commands.changes.diff.rules.workload import WorkloadChange, existing_workloads, matching_containers
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.next_pod import workload_size
from gxsim.commands.changes.review.findings import ERROR, INFO, NOT_JUDGED, WARNING, FieldPath, Finding, Key
from gxsim.loader.node_pools.offerings import ROOT_DISK_BYTES
from gxsim.loader.nodes.assumed_nodes import find_machine_size, list_selected_machines
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
from gxsim.util.units import counted, human_bytes, human_cpu, listed

RESOURCE_TITLES = {"cpu": "CPU", "memory": "memory", "ephemeral-storage": "ephemeral storage"}
# Assumed: every cluster has nodes of this size, such as an m5.large with the default disk. They have no GPU.
SMALL_NODE = {"cpu": 2000, "memory": 8 * 2**30, "ephemeral-storage": ROOT_DISK_BYTES, "pods": 1}
GPU = "nvidia.com/gpu"
# Less memory than this is a mistake in the unit: 400m is 0.4 bytes, and 400 is 400 bytes.
# Source: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/#meaning-of-memory
MIN_MEMORY_BYTES = 2**20


def request_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Describe each edit of requests. Removing the CPU or memory request of a container that stays is an error."""
    for pair in existing_workloads(change):
        old, new = (template.requests for template in pair.templates)
        names = [name for name in {**old, **new} if name != "pods" and old.get(name, 0) != new.get(name, 0)]
        if not names:
            continue
        is_removed = any(_loses_request(pair, name) for name in names if name in ("cpu", "memory"))
        before, after = _format_amounts(old, names), _format_amounts(new, names)
        text, detail = f"each pod requests {after}", f"was {before}"
        if not is_removed and (total := _describe_total(pair, names)):
            detail += f"; {total}"
        cause, path = _locate_edit(pair)
        severity = ERROR if is_removed else INFO
        yield pair.finding("requests", severity, (before, after), text, detail=detail, path=path, cause=cause)


def memory_unit_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report memory that is newly given in bytes or less. No container starts under such a limit."""
    for key in dict.fromkeys((*change.affected_workloads, *change.edited_hooks)):
        pair = WorkloadChange(change, key)
        old, new = map(_find_tiny_memory, pair.templates)
        for (container, setting), amount_bytes in new.items():
            if pair.is_new or (container, setting) not in old:
                size = counted(amount_bytes, "byte")
                text = f"the memory {setting} of container {container} is only {size}"
                cause, path = _locate_edit(pair)
                severity = ERROR if setting == "limit" else WARNING
                finding = pair.finding("requests", severity, ("", size), text, path=path, cause=cause)
                yield replace(finding, fix=f"Give the memory of {pair.name} in Mi or Gi; m means thousandths of a byte")
                break


def _find_tiny_memory(template: PodTemplate) -> dict[tuple[str, str], int]:
    """Return the memory limits, and then the requests, below ``MIN_MEMORY_BYTES``, by container name and setting."""
    containers = (*template.containers, *template.init_containers)
    amounts = {(container.name, "limit"): container.limits.get("memory", 0) for container in containers}
    amounts |= {(container.name, "request"): container.requests.get("memory", 0) for container in containers}
    return {place: amount_bytes for place, amount_bytes in amounts.items() if 0 < amount_bytes < MIN_MEMORY_BYTES}


def outgrown_node_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report the pods for which nothing shows that a node is large enough. Assumed nodes fit any pod."""
    if not change.has_assumed_nodes:
        return
    running = [owner.workload.template for key, owner in change.old.workloads.items() if _wants_pods(change.old, key)]
    running += [pod.template for pod in change.sides.old.cluster.pods]
    running += [hook.template for hook in change.old.hooks.values()]
    for key in (*(key for key in change.affected_workloads if _wants_pods(change.new, key)), *change.edited_hooks):
        pair = WorkloadChange(change, key)
        template = pair.templates[1]
        neighbours = [other for other in running if node_selection(other) == node_selection(template)]
        if names := _list_outgrown_resources(template, neighbours, is_hook=key in change.new.hooks):
            size = _format_amounts(template.requests, names)
            cause, path = _locate_edit(pair)
            text = f"no node is known to fit a pod with {size}"
            largest = {name: max((other.requests.get(name, 0) for other in neighbours), default=0) for name in names}
            before = _format_amounts(largest, names)
            detail = f"largest so far: {before}" if any(largest.values()) else ""
            finding = pair.finding(NOT_JUDGED, WARNING, (before, size), text, detail=detail, path=path, cause=cause)
            yield replace(
                finding,
                explanation="The input has no nodes, and no old pod with the same node selector requests as much.",
                fix=f"Confirm that a node for {pair.name} has {size} free, or add the Nodes with -f",
            )


def node_selection(template: PodTemplate) -> tuple[object, ...]:
    """Return a value that is equal for pods that select their nodes alike."""
    return template.node_name, template.node_selector, template.node_affinity


def _list_outgrown_resources(template: PodTemplate, neighbours: Sequence[PodTemplate], *, is_hook: bool) -> list[str]:
    """List the resources in which *template* exceeds both its *neighbours* and what its nodes are assumed to have."""
    assumed = SMALL_NODE
    if machines := list_selected_machines(template):
        # The assumed nodes have the CPU and memory of the selected type, so the simulation judges those.
        sized = {name: template.requests.get(name, 0) for name in ("cpu", "memory")}
        if is_hook:  # no nodes are assumed for hooks
            sized = max(map(find_machine_size, machines), key=lambda size: size["memory"])
        assumed = SMALL_NODE | sized | {GPU: max(int(machine.gpus or 0) for machine in machines)}
    names = []
    for name, amount in template.requests.items():
        if amount > max([assumed.get(name, 0), *(other.requests.get(name, 0) for other in neighbours)]):
            names.append(name)
    return names


def _wants_pods(side: ClusterView, key: Key) -> bool:
    """Return False for a workload that is suspended, or scaled to zero without an autoscaler that wakes it."""
    owner = side.workloads[key]
    if key[0] in SCALABLE_KINDS and not owner.replicas:
        return any(hpa.target == key and hpa.wakes_from_zero for hpa in side.state.cluster.autoscalers)
    return not (owner.workload.cron or owner.workload).suspend


def _describe_total(pair: WorkloadChange, names: Sequence[str]) -> str:
    """Say how the requests of all pods together change, as in ``in total +768Mi memory for 3 pods``."""
    if pair.key[0] == "DaemonSet" and pair.change.has_assumed_nodes:
        return "on every node"
    old_pods, new_pods = (_count_pods(side, key) for side, key in pair.sides)
    old, new = (template.requests for template in pair.templates)
    parts = []
    for name in names:
        if difference := new_pods * new.get(name, 0) - old_pods * old.get(name, 0):
            parts.append(f"{'+' if difference > 0 else '-'}{_format_amount(name, abs(difference))}")
    return f"in total {listed(parts)} for {counted(new_pods, 'pod')}" if parts else ""


def _count_pods(side: ClusterView, key: Key) -> int:
    return count_parallel_pods(side.workloads[key].workload) if key[0] in BATCH_KINDS else workload_size(side, key)


def _locate_edit(pair: WorkloadChange) -> tuple[Key | None, FieldPath]:
    """Return the edited object that sets the requests, and the field if that is the workload itself."""
    edits = pair.change.edits
    cause = edits.first((pair.key, *(key for key in edits if key[:2] == ("LimitRange", pair.key[1]))))
    if cause != pair.key:
        return cause, ()
    old, new = (template.containers for template in pair.templates)
    for index, (before, after) in enumerate(zip(old, new, strict=False)):
        if before.requests != after.requests:
            return cause, pair.pod_field_path("containers", index, "resources")
    return cause, pair.pod_field_path()


def _loses_request(pair: WorkloadChange, resource: str) -> bool:
    """Return True if the pods no longer request *resource*, unless it only left with a removed container."""
    old, new = pair.templates
    if new.requests.get(resource):
        return False
    kept = [before for _, before, _ in matching_containers(pair)]
    removed = [container for container in (*old.containers, *old.init_containers) if container not in kept]
    has_new_container = len(kept) < len(new.containers) + len(new.init_containers)
    if has_new_container or not any(container.requests.get(resource) for container in removed):
        return True
    return any(container.requests.get(resource) for container in kept)


def _format_amounts(requests: Mapping[str, int], names: Sequence[str]) -> str:
    return listed([_format_amount(name, requests.get(name, 0)) for name in names])


def _format_amount(name: str, amount: int) -> str:
    title = RESOURCE_TITLES.get(name, name)
    if not amount:
        return f"no {title}"
    if name == "cpu":
        return f"{human_cpu(amount)} {title}"
    is_bytes = name in RESOURCE_TITLES or name.startswith("hugepages-")
    return f"{human_bytes(amount) if is_bytes else amount} {title}"
