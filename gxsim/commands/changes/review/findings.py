"""The catalogue of rules, and the Finding that a rule reports about one object."""

from collections.abc import Hashable, Iterable
from dataclasses import dataclass, field, replace
from math import inf
from typing import Annotated, Any, NamedTuple, TypeGuard

from msgspec import Struct

from gxsim.analysis.base.assumed_load import Assumption
from gxsim.analysis.base.fix_table import Fix, FixRow, Label, list_fixes
from gxsim.analysis.base.runs.preemption import Preemptor
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.targets.importance import ORDINARY, ImportanceNumber, ImportanceReason, Rating
from gxsim.analysis.failures.targets.judge import Judgement
from gxsim.analysis.failures.targets.severe_harm import SevereHarm
from gxsim.analysis.fixes.remediation.pool_limits import raise_pool_limits_for_all
from gxsim.analysis.fixes.remediation.proposal import Proposal, Remedy
from gxsim.analysis.fixes.remediation.unblock import raise_quota_for_all
from gxsim.analysis.inputs.gaps.unknown_processes import notes_on_processes
from gxsim.commands.changes.review.file_line import NOWHERE, FileLine
from gxsim.errors import Argument, ScenarioError
from gxsim.model.base.notes import Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.names import namespace_in
from gxsim.model.spec.suite import DATA_LOSS, Accepted, Disruption
from gxsim.simulation.reasons import Reason, ReasonCode

ERROR, WARNING, INFO, ACCEPTED = "error", "warning", "info", "accepted"
SEVERITIES = (ERROR, WARNING, INFO, ACCEPTED)  # worst first
FAIL_ON = {"error": (ERROR,), "warning": (ERROR, WARNING), "never": ()}  # the severities that fail the command
CLUSTER = "cluster"  # the object of a finding about all nodes together
CONNECTION, NOT_JUDGED, UNRENDERED = "connection", "not-judged", "unrendered"  # rule IDs
NO_ENDPOINT, NOT_READY, NODE_DRIFT = "no-endpoint", "not-ready", "node-drift"
LATENCY, PEAK, CONDITION = "latency", "peak", "condition"
STARTUP_CYCLE, EXPECTATION, LOOSER_SUITE = "startup-cycle", "expectation", "suite"
SELECTOR, TOPOLOGY, ALERT = "selector", "topology-key", "alert"
CHECK, DIFF, BENCH = "check", "diff", "bench"  # commands
FROM_CAUSE = ""  # in place of a default fix: each finding of the rule must have a Proposal
SEE_SURVIVE = "Run gxsim survive --advise for the fixes that cover {name}"
Key = tuple[str, str, str]  # kind, namespace (empty if cluster-scoped) and name of an object
FieldPath = tuple[str | int, ...]


class Rule(NamedTuple):
    """The description of a rule, from which reports and the reference page are generated.

    ``{name}`` in the default *fix* stands for the finding's object. *commands* report the rule. *error* and *warning*
    say when a finding has that severity, and are empty if it never does.
    """

    description: str
    fix: str
    commands: tuple[str, ...] = (CHECK, DIFF)
    error: str = ""
    warning: str = ""


# Findings with the same verdict are listed in this order.
CATALOGUE = {
    "refused": Rule(
        "The API server rejects an object or an update",
        "Correct the manifest of {name}",
        error="A manifest or update is invalid, its apiVersion is no longer served, or (in diff) Flux, Argo CD "
        "or an operator rejects it.",
        warning="A field or apiVersion is unknown, or a removed apiVersion is already in use and the Kubernetes "
        "version is unknown. In diff, Flux or Argo CD may reject it, depending on what the input lacks, or an HPA "
        "gets minReplicas: 0.",
    ),
    "no-endpoint": Rule(
        "A Service or route has no ready endpoint, permanently or during a rollout",
        "Check the selector, ports and pods behind {name}",
        error="A Service is down, a rollout gets downtime or passes one minute of it, or a route or a dependency "
        "points at a Service or port that does not exist.",
        warning="The pods are starting or scaled to zero, a rollout's downtime grows less than that or replaces a "
        "stall, or a backend, DNS name, selector or targetPort is probably wrong.",
    ),
    "no-quorum": Rule(
        "A consensus group has lost quorum",
        "Check the events and logs of the members of {name}",
        commands=(CHECK,),
        error="A majority of the members is not up.",
        warning="The members are still starting, or are scaled to zero and nothing depends on them.",
    ),
    "node-not-ready": Rule(
        "A node is NotReady",
        "Repair {name}, or delete the Node to release its pods",
        commands=(CHECK,),
        error="The node has workload pods.",
        warning="The node has only DaemonSet and static pods.",
    ),
    "connection": Rule(
        "A NetworkPolicy denies required traffic, such as a dependency, DNS or a scrape",
        "Add a NetworkPolicy rule that allows the denied traffic of {name}",
        error="A declared dependency, a request path, required DNS, a quorum or ingress traffic is denied.",
        warning="The denied traffic is inferred, optional or telemetry, or only some pods are affected.",
    ),
    "separate-databases": Rule(
        "A Service balances across databases that do not share their data",
        "Point {name} at one database, or set up replication",
        error="The Model declares the databases, without replicas.",
        warning="Only the manifests suggest that the databases do not replicate.",
    ),
    "not-ready": Rule(
        "Pods stay Pending, are rejected or do not become Ready",
        "Check the events and logs of {name}",
        error="Pods crash, cannot start, stay Pending, are rejected or get the data of another major version. A "
        "gang does not fit at once, or a rollout or release certainly stalls.",
        warning="The pods may only be waiting (a Job, a scheduling gate, a node autoscaler), need an object "
        "that the input lacks, or may stall a rollout as the old version does. A hook needs an object that its "
        "release creates later, and that somebody may have made by hand.",
    ),
    "overload": Rule(
        "A workload needs more CPU, memory, workers or connections than it can get, or a ledger is saturated",
        Remedy.CPU_LIMIT.action,
        error="The change overloads a workload, or makes its overload worse.",
        warning="The overload ends with the rollout, needs a node or zone failure, or may be prevented by an HPA on "
        "a metric other than CPU, or by processes whose number is unknown.",
    ),
    LATENCY: Rule(
        "Requests get much slower",
        "Run gxsim paths on the changed cluster to see where requests wait",
        commands=(DIFF,),
        warning="The p50 or p99 of a request path rises by half or more, and no objective of the suite bounds it.",
    ),
    CONDITION: Rule(
        "An HPA cannot scale, or the status of an object reports trouble",
        "Read the status and events of {name} with kubectl describe",
        error="In check, a ClusterOperator is Degraded or not Available, an APIService is not Available, or a workload "
        "reports an outage or a stalled rollout whose cause no other rule finds.",
        warning="A container lacks the request that its HPA needs. In diff, also if a workload gets a second HPA, or "
        "the pods that an HPA adds would share a ReadWriteOnce PVC. In check, also if a node is under pressure or "
        "node-problem-detector reports a fault, an HPA reports a failure, the kubelet has evicted three pods of a "
        "workload within 24 hours, or a CronJob has not succeeded in its last runs.",
    ),
    "oom-killed": Rule(
        "A container ran out of memory recently",
        "Raise the memory limit of {name}, or find the leak",
        commands=(CHECK,),
        warning="A running pod was OOMKilled in the 24 hours before the snapshot.",
    ),
    "memory-limit": Rule(
        "Measured memory is near the limit",
        "Raise the memory limit of {name}, or find the leak",
        error="The change lowers a memory limit below the measured peak.",
        warning="A container or pod uses at least 90% of its memory limit, or the usage lacks a container whose limit "
        "is lowered.",
    ),
    "node-memory": Rule(
        "A node is nearly out of memory",
        "Move pods off {name}, or find what uses its memory outside pods",
        commands=(CHECK,),
        warning="The node uses at least 90% of its memory, now or at the recorded peak.",
    ),
    "disk-full": Rule(
        "A PVC, an etcd quota or a node's disk is filling up, according to its measured history",
        "Resize the storage of {name}, or delete data",
        commands=(CHECK,),
        warning="It may be full within two weeks, or is 90% full and its history is too short for a trend.",
    ),
    "volume-space": Rule(
        "Longhorn's disks have no space for a new or larger volume",
        "Request less storage for {name}, or add disks to Longhorn",
        error="No replica of a new volume fits on a disk, so its pod never starts. Also if only some fit and Longhorn "
        "may not create degraded volumes, or (in diff) if Longhorn rejects a resize.",
        warning="Only some replicas of a new volume fit, so it starts degraded.",
    ),
    "flapping": Rule(
        "Running pods keep restarting",
        "Read the logs of {name} with kubectl logs --previous",
        commands=(CHECK,),
        warning="A container has restarted at least 5 times and once a day on average, and has not settled since.",
    ),
    "hpa-at-max": Rule(
        "An HPA is held at maxReplicas, so more load adds no pods",
        "Raise maxReplicas in the HPA of {name}",
        warning="A workload runs at a maxReplicas above minReplicas and above 1, unless the HPA's status says that it "
        "is not limited. Measured memory or CPU drives it there, or the load or growth that you ask about does.",
    ),
    "restart": Rule(
        "A running pod could not be recreated because of admission, scheduling, a volume or the kubelet",
        "Fix what blocks new pods of {name} before the next restart",
        error="A replacement pod would be rejected, stay Pending or fail to start (diff checks only images).",
        warning="The pod has no controller, its replacement might not start as before, or a new cordon or taint leaves "
        "its replacement no node.",
    ),
    STARTUP_CYCLE: Rule(
        "Pods need each other to start, through a webhook, a registry, the CNI, a mesh, a dependency or OrderedReady",
        "Remove one of the needs that keep {name} from starting",
        error="In diff, the change introduces the cycle.",
        warning="In check, any such cycle. In diff, a new OrderedReady deadlock. Under OrderedReady, a store that "
        "elects a leader also counts if its readiness probe is not recognised.",
    ),
    "escalation": Rule(
        "A compromised pod can escalate to cluster-admin",
        "Remove a step of the path from {name} to cluster-admin",
        error="A workload has a path to cluster-admin (in diff, a new one).",
        warning="In diff without nodes, the new path depends on which pods share a node.",
    ),
    LOOSER_SUITE: Rule(
        "The change loosens the suite, or leaves a target without an object",
        "Have the owners of the recovery targets approve the change to {name}",
        commands=(DIFF,),
        error="A recovery target no longer matches anything, for example after a rename.",
        warning="An expectation is weakened or removed, a new target excuses an outage, an exception is new, wider or "
        "prolonged, a setting of bench lets more pass, or an annotation, a label or the Model takes an object out of "
        "its target. No exception accepts this.",
    ),
    DATA_LOSS: Rule(
        "A failure, a rollout or a directory outside its volume leaves a datastore without its data",
        "Back up {name}, then keep its data on a PVC or replicate it",
        error="The rollout itself erases the data, or it follows a failure and a Suite or --max-downtime sets "
        "recovery targets.",
        warning="Any other such loss. In diff, a failure counts only if the loss is new.",
    ),
    "node-loss": Rule(
        "A node failure takes down a Service, a workload, a quorum or the control plane",
        SEE_SURVIVE,
        error="In diff, a node failure causes a new or longer outage.",
        warning="In check, any such outage; in diff, one of a new workload or one that another placement avoids. "
        "Also pods that run out of memory or hang, and Jobs that fail.",
    ),
    "zone-loss": Rule(
        "A zone failure takes down a Service, a workload, a quorum or the control plane",
        SEE_SURVIVE,
        commands=(DIFF,),
        error="A zone failure causes a new or longer outage.",
        warning="The workload is new, or another placement avoids the outage.",
    ),
    "single-point": Rule(
        "One pod, PVC, node or zone is a single point of failure for other Services, request paths or a quorum. "
        "For a quorum, regions and declared failure domains count too",
        SEE_SURVIVE,
        commands=(CHECK,),
        error="One pod or node breaks a quorum of several members, or one node runs all of several DNS pods.",
        warning="Any other single point of failure, or one that depends on the simulated placement.",
    ),
    PEAK: Rule(
        "At its HPA's maximum or its CronJob's next run, a workload preempts other pods or does not fit",
        "Add capacity for the peak of {name}, or lower that peak",
        error="The preemption takes a Service down (in diff, newly).",
        warning="In diff, pods stay Pending and no node is added, at a peak that fitted before or that an edit of the "
        "workload or its autoscaler makes worse. check lists such peaks as information.",
    ),
    "expectation": Rule(
        "An expectation of the suite fails, or fails by more than before",
        "Meet the expectation for {name}, or add an exception to the suite",
        commands=(CHECK, DIFF, BENCH),
        error="An expectation or --max-downtime fails or is undecided (in diff, newly or by more than before).",
    ),
    "drain": Rule(
        "A drain is blocked, or causes an outage or data loss",
        "Run gxsim drain for the fixes that let {name} be drained",
        error="A PDB allows no eviction, or the drain of a removed node is blocked or causes an outage or data loss.",
        warning="A PDB blocks drains only at times, the drain of a removed node causes a lesser disruption, or (in "
        "check) a pool's next AMI, node expiry or upgrade takes down a replicated workload.",
    ),
    UNRENDERED: Rule(
        "A chart, HelmRelease, Kustomization or Application could not be rendered, so its pods are unknown",
        "Run with --fetch-charts, or accept the gap with --allow-unrendered",
        error="In diff, the release is changed or may read a changed file; in check, such releases outnumber the "
        "workloads. The exit code is 2.",
    ),
    NOT_JUDGED: Rule(
        "The effect is unknown because variables are unset, the workload runs no pod, or its pod may fit no node",
        "Add the nodes, volumes or variables that {name} needs to the input",
        error="A recovery target becomes undecided because of a gap or a failure that cannot be simulated (diff).",
        warning="A manifest needs --set-var (check), or an edited workload runs no pod before or after the change "
        "(diff). In diff without nodes, a pod outgrows both a small node and every old pod under its node selector.",
    ),
    "duplicate": Rule(
        "An object is defined twice, so that a new or edited definition has no effect",
        "Keep one definition of {name}",
        commands=(DIFF,),
        warning="A later definition overrides the new or edited one, or a new manifest is an exact copy of another.",
    ),
    "open-grant": Rule(
        "A role is bound to all users, all ServiceAccounts or a default ServiceAccount",
        "Bind the role to a dedicated ServiceAccount instead of {name}",
        error="All users or all ServiceAccounts get a risky permission.",
        warning="Any other role is bound to them, to all ServiceAccounts of a namespace or to a default "
        "ServiceAccount.",
    ),
    "power": Rule(
        "A ServiceAccount, user or group has risky RBAC permissions",
        "Remove the RBAC permissions that {name} does not need",
        error="A ServiceAccount is cluster-admin.",
        warning="A subject has any other risky permission, or a workload newly mounts the token of such a "
        "ServiceAccount.",
    ),
    "lost-permission": Rule(
        "A ServiceAccount in use loses an RBAC permission",
        "Confirm that {name} no longer needs the permission",
        commands=(DIFF,),
        warning="A ServiceAccount whose token pods mount can do less than before.",
    ),
    "replicas": Rule(
        "A workload has fewer replicas, or loses its replicas: 0",
        "Keep the previous replica count of {name}",
        commands=(DIFF,),
        error="The replica count drops below 2.",
        warning="The replica count or the HPA's range shrinks, the HPA is removed, a manifest sets fewer "
        "replicas than the HPA keeps, or a stopped workload starts because its replicas: 0 is no longer set.",
    ),
    "anti-affinity": Rule(
        "Pod anti-affinity is removed or weakened",
        "Restore the podAntiAffinity of {name}",
        commands=(DIFF,),
        error="A required rule is removed or weakened.",
        warning="A preferred rule is removed or weakened.",
    ),
    "spread": Rule(
        "A topology spread constraint is removed or weakened",
        "Restore the topologySpreadConstraints of {name}",
        commands=(DIFF,),
        error="A DoNotSchedule constraint is removed or weakened.",
        warning="A ScheduleAnyway constraint is removed or weakened, or a recovery target newly rests on luck.",
    ),
    "budget": Rule(
        "A PDB is removed or weakened",
        "Keep a PDB that protects at least one pod of {name}",
        commands=(DIFF,),
        error="A drain may now evict all pods at once.",
        warning="A drain may now evict more pods at once.",
    ),
    "pinned": Rule(
        "Selectors, taints, requests or a volume restrict a workload to one zone, one node or none",
        FROM_CAUSE,
        error="No node fits the pods of a CronJob, or a change leaves a workload one zone, one node or none.",
        warning="A workload is already pinned to one node, a node autoscaler may help a CronJob, or a DaemonSet "
        "leaves some nodes.",
    ),
    "quota": Rule(
        "A ResourceQuota or LimitRange rejects replicas, surge pods or replacement pods",
        "Raise the quota or limit, or lower the requests of {name}",
        error="Replicas, replacement pods or the pods of a Job are rejected, a rollout or run stalls, or an edited "
        "limit rejects surge pods.",
        warning="A rollout cannot fully surge, retained history will block a later rollout or run, an HPA "
        "cannot reach maxReplicas, or the next rollout of a new workload stalls.",
    ),
    "pod-security": Rule(
        "Pods violate a Pod Security Standard, or a namespace lowers its level",
        "Change the pod spec of {name} to meet the Pod Security Standard",
        error="The namespace enforces a level that rejects new pods.",
        warning="Pods violate baseline where it is not enforced; in diff also a warn or audit level, or a level "
        "is lowered.",
    ),
    "strategy": Rule(
        "The next rollout takes down more pods at once, or stalls because its surge pod cannot start",
        FROM_CAUSE,
        error="After a change, a rollout that did not stall may take all pods down at once, or an edit of the "
        "workload or the nodes stalls it.",
        warning="A rollout may take more pods down at once, or its surge pod cannot start for any other reason. For a "
        "new workload, also if maxUnavailable stops a Service that the default strategy would keep up.",
    ),
    "priority": Rule(
        "Pods have a lower priority",
        "Keep the previous PriorityClass of {name}",
        error="A change lowers the priority, removes the PriorityClass, or replaces a positive priority with an "
        "unknown class.",
        warning="The input lacks a PriorityClass that pods name or named before.",
    ),
    "probe": Rule(
        "A probe is removed, cannot run or detects failures later",
        "Restore a working probe in {name}",
        error="A probe is removed, a liveness probe names a port that its container lacks, or a probe kills pods "
        "before the start time that the snapshot shows.",
        warning="A readiness or liveness probe detects a failure later than before, or leaves little margin over that "
        "start time.",
    ),
    "toleration": Rule(
        "Pods stay longer on a failed node",
        "Lower the tolerationSeconds of {name}",
        commands=(DIFF,),
        warning="Pods tolerate an unreachable node for longer than before.",
    ),
    "requests": Rule(
        "Resource requests are removed, or memory has a wrong unit. Any other edit of requests is information",
        "Set the requests of {name} from measured usage",
        commands=(DIFF,),
        error="The CPU or memory request is removed, or a memory limit is below 1Mi, such as 512m.",
        warning="A memory request is below 1Mi.",
    ),
    "isolation": Rule(
        "A workload loses its network isolation, or is newly open to external hosts",
        "Restrict the traffic of {name} with a NetworkPolicy",
        commands=(DIFF,),
        warning="No policy isolates the ingress or egress of a workload any more, or external hosts can newly "
        "connect to it.",
    ),
    SELECTOR: Rule(
        "A selector or port of a Service, PDB, NetworkPolicy, monitor or affinity rule matches nothing or too much",
        "Correct the selector of {name}",
        error="In check, a selector or named port misses its intended target, which breaks traffic, protection "
        "or monitoring.",
        warning="A selector matches nothing or too much, with no known damage (in diff, it newly matches nothing).",
    ),
    TOPOLOGY: Rule(
        "No node has a topologyKey, or all nodes have the same value",
        "Set the topologyKey of {name} to a label that differs between nodes",
        commands=(CHECK,),
        error="Pods stay Pending, or replicas that the rule should separate share a node or zone.",
        warning="The rule has no effect.",
    ),
    ALERT: Rule(
        "An alerting rule refers to a namespace, job or workload that does not exist",
        "Correct the label matchers of alert {name}",
        commands=(CHECK,),
        error="A label matcher misspells an existing name.",
        warning="A label matcher names something that does not exist.",
    ),
    "preempted": Rule(
        "Pods are preempted",
        "Decide whether {name} or the workload that preempts it must run, or add a node",
        commands=(DIFF,),
        error="Preemption can leave a workload without a Service with no pod at all.",
        warning="The change preempts more pods than a plain restart would, or a preempted pod stays Pending after a "
        "plain restart too, or in some scheduling orders.",
    ),
    "held": Rule(
        "A rollout is paused or waits for pod deletion, or a CronJob or Job is suspended",
        "Resume {name} when you want the change to take effect",
        commands=(DIFF,),
        warning="The change does not reach all pods, or newly pauses or suspends the workload, or adds a Kueue Job.",
    ),
    "removed": Rule(
        "A workload, Service, node, namespace or an object that pods need is removed",
        "Confirm that nothing still needs {name}",
        commands=(DIFF,),
        error="Pods still need the object, a removed Namespace has workloads, the change recreates a "
        "workload or its PVCs, or it deletes a CloudNativePG Cluster or a PVC whose PV has the reclaim policy Delete.",
        warning="A workload, Service, PVC, node, last route, Secret, StorageClass or IngressClass is removed, or a "
        "renamed release may recreate a workload. A stopped workload without clients or PVCs is only information.",
    ),
    "node-drift": Rule(
        "A change of a NodePool or its node class makes Karpenter replace nodes",
        "Apply the change to NodePool {name} when its pods may restart",
        commands=(DIFF,),
        error="Whether the drifted nodes are replaced is unknown, or a datastore or PV loses its data with them.",
        warning="Nodes are replaced or may be, lose other local data, or have drifted and cannot be replaced.",
    ),
    "capacity": Rule(
        "Requests grow, or pods stay Pending with one node down (N-1)",
        FROM_CAUSE,
        warning="The pods of a failed node lack capacity, or a topology spread blocks them. In diff, more of them stay "
        "Pending than before, or total requests grow.",
    ),
    "headroom": Rule(
        "Fewer median-sized pods fit, now or with one node down (N-1)",
        FROM_CAUSE,
        commands=(DIFF,),
        warning="Fewer pods fit than before the change.",
    ),
    "cost": Rule(
        "Node cost or the cost of requested resources rises",
        "Confirm that the extra cost is intended",
        commands=(DIFF,),
        warning="The monthly cost rises, and the prices of the nodes are known.",
    ),
    "baseline": Rule(
        "A gxsim bench metric regressed from the baseline, or a case is missing",
        "Fix the regression in {name}, or accept it with gxsim bench --update",
        commands=(BENCH,),
        error="A metric is worse by more than its tolerance, or a case of the baseline is missing.",
    ),
}


class FindingRow(Row, frozen=True):
    """Problems that a change introduces or that already exist, worst first."""

    object: Annotated[str, "Namespace and name of the object; or a node, control plane or cluster", "Object"]
    rule: Annotated[str, "Rule ID, such as replicas or node-loss", "Rule"]
    severity: Annotated[str, "error, warning, info, or accepted (by an exception in the suite)", "Severity"]
    file: Annotated[str, "File that causes the finding, even if the change deletes it; empty if unknown", "File"]
    line: Annotated[int | None, "Line in that file; empty if unknown", "Line"]
    before: Annotated[str, "State before the change", "Before"]
    after: Annotated[str, "State after the change", "After"]
    message: Annotated[Reason | str, "Full description, without the object's name"]
    summary: Annotated[str, "Short description that names the object"]
    downtime_s: Annotated[float | None, "The downtime if a node or zone fails after the change; inf if it is permanent"]
    cause: Annotated[str, "Kind, namespace and name of the object that causes the finding; empty if unknown"]
    reason: Annotated[str, "Reason given by the exception that accepts the finding"]
    last_day: Annotated[str, "Last day of that exception"]
    fix: Annotated[str, "The text of its row in the table fixes; empty if it needs no action", "Fix"]
    fix_label: Annotated[str, "The label of that row: Fix only if the change was tried"]
    importance: ImportanceNumber
    importance_reason: ImportanceReason


FINDINGS = TableSchema.of(FindingRow, "findings", given_by=("gxsim diff", "gxsim whatif", "gxsim check"))


class Downtime(Struct, frozen=True):
    """The outage that the failure of a node or zone causes before and after a change; inf if it is permanent."""

    failure: str
    before_s: float | None  # None if the object is new
    after_s: float

    @property
    def is_only_longer(self) -> bool:
        """True if the failure took the object down before the change too, and it still recovers."""
        return bool(self.before_s) and self.after_s < inf


class TargetMiss(Struct, frozen=True):
    """An expectation of the suite, or ``--max-downtime``, is violated or undecided.

    *judgements* are the missed targets that the finding stands for, in every failure and including those of hosts.
    """

    judgements: tuple[Judgement, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Finding:
    """One result of ``check`` or ``diff``, and one row of the table ``findings``.

    The fields that are columns are described in ``FINDINGS``. The others are:

    cause, path
        The object and field that cause the finding, as far as the rule knows them. In ``diff``,
        ``ObjectEdits.locate_findings`` fills in what is missing, along with the *location*.
    workloads
        The affected workloads.
    why
        A reason that is appended to the message in brackets.
    weight
        The rank among findings of one rule and severity, highest first.
    obstacle
        A few words on why running pods could not restart.
    effect
        The verdict if the finding is an error.
    root_cause
        Findings with the same value share one entry in the terminal.
    problem
        The message in a few words, for the title of a block.
    explanation, victims
        The mechanism in whole sentences, if *message* and *why* do not give it; and the names of what else is down.
    preemptor
        The workload that brings about an outage by preempting pods of *workloads*.
    fix
        Replaces the rule's default. Whatever scales, spreads, moves or resizes pods, or adds nodes, is a Proposal.
    failed_node
        The node whose failure the finding describes.
    target_namespace
        For a release, the namespace that it deploys to, or "" if that is unknown.
    depends_on_placement
        The error might not occur if the scheduler broke ties between nodes differently.
    is_symptom
        The finding describes an outage, for which another finding on the same workloads may name the cause.
    stalls_rollout
        In ``check``, the next rollout of the workload may never finish, because its surge pod cannot start.
    deletes_files
        The drain of the node makes a pod lose the data in its emptyDir or hostPath.
    impacts, failure
        What the finding reports of a failure, and the kind of that failure. Recovery targets apply to these.
    downtime_s
        The downtime that the maxDowntime of an exception bounds, if the finding has no *impacts*.
    miss
        Set if the finding misses an expectation or a recovery target.
    exception
        The exception that accepts the finding.
    group_objects
        The objects whose exceptions together accept it: the node groups of a pool that misses a reserve, or the
        workloads that lose their data with a node.
    assumption
        The unmeasured usage or rate behind an overload.
    has_unknown_processes
        More processes than are known of *workloads* would avoid the overload.
    rating
        How much the workloads that it concerns matter. ``with_ratings`` sets it.
    """

    object: str
    rule: str
    severity: str
    before: str = ""
    after: str
    message: str
    summary: str
    cause: Key | None = None
    path: FieldPath = ()
    workloads: tuple[Key, ...] = ()
    location: FileLine = NOWHERE
    why: Reason | str = ""
    weight: float = 0.0
    obstacle: str = ""
    effect: Verdict = Verdict.AT_RISK
    root_cause: Hashable = None
    problem: str = ""
    explanation: str = ""
    victims: str = ""
    preemptor: Preemptor | None = field(default=None, compare=False)
    fix: Proposal | str = ""
    failed_node: str = ""
    downtime: Downtime | None = None
    target_namespace: str | None = None
    depends_on_placement: bool = False
    is_symptom: bool = False
    stalls_rollout: bool = False
    deletes_files: bool = False
    impacts: tuple[Impact, ...] = ()
    failure: Disruption | None = None
    downtime_s: float | None = None
    miss: TargetMiss | None = field(default=None, repr=False, compare=False)
    exception: Accepted | None = None
    group_objects: tuple[str, ...] = ()
    assumption: Assumption | None = field(default=None, compare=False)
    has_unknown_processes: bool = False
    rating: Rating = field(default=ORDINARY, repr=False, compare=False)

    def __post_init__(self) -> None:
        if CATALOGUE[self.rule].fix == FROM_CAUSE and not isinstance(self.fix, Proposal):
            raise TypeError(f"a finding of the rule {self.rule} needs a Proposal as its fix")

    @classmethod
    def on(cls, key: Key, rule: str, severity: str, message: str, **fields: Any) -> Finding:
        """Return a finding on the present state of the object *key*, which is also its cause by default."""
        name = qualified_name(key)
        defaults: dict[str, Any] = {"after": message, "summary": f"{name}: {message}", "cause": key}
        return cls(object=name, rule=rule, severity=severity, message=message, **defaults | fields)

    @classmethod
    def on_workload(cls, key: Key, rule: str, severity: str, message: str, **fields: Any) -> Finding:
        """Return a finding like ``on``, whose object is also the only workload that it affects."""
        return cls.on(key, rule, severity, message, workloads=(key,), **fields)

    def with_severe_harm(self, harm: SevereHarm | None) -> Finding:
        """Return the finding as an error if the change itself does a severe *harm*, even one that any restart does."""
        return replace(self, severity=ERROR, effect=harm.verdict) if harm else self

    @property
    def namespace(self) -> str:
        """Return the namespace that the finding concerns, or "" if it may concern all."""
        return namespace_in(self.object) if self.target_namespace is None else self.target_namespace

    @property
    def key(self) -> str:
        """Return the name by which a fix refers to the finding."""
        return f"{self.rule} {self.object}: {self.message}"

    @property
    def needs_action(self) -> bool:
        """True for an error or a warning."""
        return self.severity in (ERROR, WARNING)

    @property
    def remediation(self) -> str:
        """Return the fix for this finding, or else the default fix of its rule."""
        text = self.fix if isinstance(self.fix, str) else str(self.fix)  # str() would drop the parts of a Sentence
        return text or CATALOGUE[self.rule].fix.format(name=self.object)

    @property
    def full_message(self) -> Reason | str:
        """Return the message with its reason."""
        if not self.why:
            return self.message
        return Reason(ReasonCode.EXPLAINED, details={"statement": self.message, "reason": self.why})

    @property
    def verdict(self) -> Verdict:
        """Return how bad the finding is. One that an exception accepts does not count."""
        if self.severity == ERROR:
            return self.effect
        is_warning = self.severity == WARNING
        return derive_verdict(is_uncertain=is_warning and self.rule == NOT_JUDGED, has_warnings=is_warning)


def qualified_name(key: Key) -> str:
    """Return ``namespace/name``, or just the name of a cluster-scoped object."""
    return "/".join(filter(None, key[1:]))


def parse_key(subject: str) -> Key:
    """Parse text such as ``Deployment shop/web`` into a Key."""
    kind, _, name = subject.partition(" ")
    return kind, namespace_in(subject), name.rpartition("/")[2]


def unmatched_selector_finding(key: Key, subject: str, *, summary: str, workloads: tuple[Key, ...] = ()) -> Finding:
    """Build the warning that a selector of the object *key* matches no pod.

    *subject* names the selector in the message. *summary* names it together with its object.
    """
    message, summary = f"{subject} selects no pod", f"{summary} selects no pod"
    return Finding.on(key, SELECTOR, WARNING, message, after="no pod", summary=summary, workloads=workloads)


def check_fail_on(fail_on: str) -> None:
    """Raise ScenarioError unless *fail_on* is one of FAIL_ON."""
    if fail_on not in FAIL_ON:
        raise ScenarioError(Argument("fail_on"), f"expected one of {', '.join(FAIL_ON)}, got {fail_on!r}")


def is_failing(rule: str, severity: str, fail_on: str) -> bool:
    """Return True if such a finding fails the command under *fail_on*. An unrendered release does under any."""
    return severity in FAIL_ON[fail_on] or (rule, severity) == (UNRENDERED, ERROR)


def failing_rules(findings: Iterable[Finding], fail_on: str) -> set[str]:
    """Return the rules of the findings that fail the command under *fail_on*."""
    return {finding.rule for finding in findings if is_failing(finding.rule, finding.severity, fail_on)}


def has_failing_finding(findings: Iterable[Finding], fail_on: str) -> bool:
    """Return True if any finding fails the command under *fail_on*."""
    return bool(failing_rules(findings, fail_on))


def find_unready_workloads(findings: Iterable[Finding]) -> set[Key]:
    """Return the workloads whose pods, according to an error among *findings*, do not become Ready."""
    errors = (finding for finding in findings if (finding.rule, finding.severity) == (NOT_READY, ERROR))
    return {key for finding in errors for key in finding.workloads}


def worst_verdict(findings: Iterable[Finding]) -> Verdict:
    """Return the verdict of the worst finding."""
    return max((finding.verdict for finding in findings), default=Verdict.OK)


def notes_on_undecided(findings: Iterable[Finding]) -> tuple[Note, ...]:
    """Return the gap that leaves some of *findings* undecided. Those that an exception accepts do not count."""
    undecided = (finding for finding in findings if finding.has_unknown_processes and not finding.exception)
    return notes_on_processes(ObjectRef(*key) for finding in undecided for key in finding.workloads)


def align_quota_fixes(findings: Iterable[Finding]) -> list[Finding]:
    """Make the fixes of *findings* agree on the new limits of each quota and pool, so that any order of them works."""
    aligned = list(findings)
    proposals = [finding.fix for finding in aligned if _raises_limit(finding.fix)]
    for position, finding in enumerate(aligned):
        if _raises_limit(finding.fix):
            fix = raise_pool_limits_for_all(raise_quota_for_all(finding.fix, proposals), proposals)
            aligned[position] = replace(finding, fix=fix)
    return aligned


def _raises_limit(fix: object) -> TypeGuard[Proposal]:
    return isinstance(fix, Proposal) and any(step.quota_limits or step.pool_limits for step in fix.steps)


def rank_findings(findings: Iterable[Finding]) -> list[Finding]:
    """Sort *findings* by severity, then by damage and rule."""
    rules = list(CATALOGUE)

    def rank(finding: Finding) -> tuple[int, int, int, float, str]:
        damage = finding.verdict if finding.rule == UNRENDERED else max(finding.verdict, Verdict.AT_RISK)
        return SEVERITIES.index(finding.severity), -damage, rules.index(finding.rule), -finding.weight, finding.object

    return sorted(findings, key=rank)


def findings_table(findings: Iterable[Finding], fixes: Table[FixRow], *, by_rule: bool = True) -> Table[FindingRow]:
    """Build the table ``findings``, sorted by severity. It reads the table *fixes* only once it is read itself.

    Within a severity, rows are ranked by damage and rule if *by_rule* is set, and otherwise keep their order.
    """
    ordered = sorted(rank_findings(findings) if by_rule else findings, key=lambda item: SEVERITIES.index(item.severity))

    def build() -> Table[FindingRow]:
        by_finding = index_fixes(fixes)
        return FINDINGS.build(_row(finding, by_finding.get(finding.key)) for finding in ordered)

    return FINDINGS.deferred(build)


def index_fixes(fixes: Table[FixRow]) -> dict[str, Fix]:
    """Return the first of *fixes* for each finding, by its key. An action takes precedence over ``No fix``."""
    by_finding: dict[str, Fix] = {}
    for fix in sorted(list_fixes(fixes), key=lambda fix: fix.label is Label.NO_FIX):
        for subject in fix.subjects:
            by_finding.setdefault(subject, fix)
    return by_finding


def _row(finding: Finding, fix: Fix | None) -> FindingRow:
    return FindingRow(
        object=finding.object,
        rule=finding.rule,
        severity=finding.severity,
        file=finding.location.file,
        line=finding.location.line,
        before=finding.before,
        after=finding.after,
        message=finding.full_message,
        summary=finding.summary,
        downtime_s=finding.downtime.after_s if finding.downtime else None,
        cause=f"{finding.cause[0]} {qualified_name(finding.cause)}" if finding.cause else "",
        reason=finding.exception.reason if finding.exception else "",
        last_day=finding.exception.last_day if finding.exception else "",
        fix=fix.text.removesuffix(".") if fix else "",
        fix_label=str(fix.label) if fix else "",
        **finding.rating.cells,
    )
