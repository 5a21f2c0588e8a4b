"""Word the steps of a capacity plan as imperative clauses, and name disks and volumes."""

from gxsim.analysis.capacity.pool_limits import CLUSTER_RESOURCES
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.commands.capacity.forecast.plan.steps import CauseKind, PlanStep, StepKind
from gxsim.model.k8s.node_pool import CLUSTER_LIMIT_FLAGS
from gxsim.simulation.storage.plan import StorageRow
from gxsim.util.units import Quantity, counted, listed

STORAGE_NOUNS = {"node": "disk of", "volume": "PVC", "copies": "backup space of", "etcd": "etcd quota of"}
SETTINGS = {
    StepKind.MAX_REPLICAS: "maxReplicas",
    StepKind.MIN_REPLICAS: "minReplicas",
    StepKind.CPU_LIMIT: "the CPU limit",
    StepKind.MEMORY_LIMIT: "the memory limit",
    StepKind.CPU_REQUEST: "the CPU request",
}
LAST_RESORTS = {  # for the steps in which no amount of anything helps
    CauseKind.RESOURCE: "find a node type for {name}",
    CauseKind.RULE: "relax the scheduling rules of {name}",
    CauseKind.RESERVE: "lower the reserve of {name}",
    CauseKind.OBJECTIVE: "cut latency or relax {name}",
    CauseKind.RETIREMENT: "plan the move of {name}",
}


def name_storage(disk: StorageRow) -> str:
    """Name *disk* without an article, as in "disk of worker-2"."""
    return f"{STORAGE_NOUNS[disk.kind]} {disk.name}"


def is_machine_type(shape: str) -> bool:
    """Return True for a *shape* such as "m6i.xlarge", and False for one such as "16 CPU/64Gi"."""
    return shape.isascii() and " " not in shape


def name_nodes(count: int, shape: str) -> str:
    """Name *count* nodes of a *shape*, as in "2 m6i.xlarge" or "1 node (16 CPU/64Gi)"."""
    return f"{count} {shape}" if is_machine_type(shape) else f"{counted(count, 'node')} ({shape})"


def name_action(step: PlanStep) -> str:
    """Say what to do to the subject of a *step* that adds no nodes, without the amount."""
    name = step.subject
    match step.kind:
        case StepKind.QUOTA:
            return f"raise quota {name}"
        case StepKind.REPLICAS:
            return f"scale {name}"
        case kind if kind in SETTINGS:
            return f"raise {SETTINGS[kind]} of {name}"
        case StepKind.POOL_LIMIT if name in CLUSTER_RESOURCES:
            return f"raise {CLUSTER_LIMIT_FLAGS[CLUSTER_RESOURCES[name]]}"
        case StepKind.POOL_LIMIT:
            return f"raise the limit of pool {name}"
        case StepKind.STORAGE if step.small_disks:
            return f"enlarge Longhorn's disks on {listed(step.small_disks, 3)}, then {name}"
        case StepKind.STORAGE if step.needs_move:
            return f"move {name} (not expandable)"
        case StepKind.STORAGE:
            return f"resize the {STORAGE_NOUNS[step.shape]} {name}"
    return LAST_RESORTS.get(step.cause.kind, "limit the growth of {name}").format(name=name or "the cluster")


def describe_action(step: PlanStep) -> str:
    """Say what a *step* that adds no nodes does, with its new values."""
    if not step.amounts:
        return name_action(step)
    if step.kind is StepKind.QUOTA:  # Its keys, such as limits.cpu and requests.cpu, differ in nothing else.
        values = [f"{key} to {_format_value(amount)}" for key, amount in step.amounts.items()]
        return f"raise {listed(values, len(values))} in quota {step.subject}"
    values = [_format_amount(step, resource, amount) for resource, amount in step.amounts.items()]
    return f"{name_action(step)} to {listed(values, len(values))}"


def describe_failure(survive: FailureTolerance) -> str:
    """Name what may fail, such as "1 node or a zone". The text is empty if nothing may."""
    failures = [counted(survive.nodes, "node")] if survive.nodes else []
    return " or ".join([*failures, "a zone"] if survive.zone else failures)


def _format_value(amount: Quantity) -> str:
    return str(amount) if amount.family == "binary" else f"{float(amount.value):.12g}"


def _format_amount(step: PlanStep, resource: str, amount: Quantity) -> str:
    """Format the new *amount* of *resource* with its unit, such as "27 CPU", "114Gi" or "3 replicas"."""
    if resource.endswith("cpu"):
        return f"{_format_value(amount)} CPU"
    is_plain = amount.family == "binary" or step.kind in SETTINGS
    return _format_value(amount) if is_plain else f"{_format_value(amount)} {resource}"
