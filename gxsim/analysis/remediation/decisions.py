"""Name the concrete step for a workload that no patch makes redundant safely."""

from gxsim.analysis.remediation.fixes import Objection, ObjectionCode
from gxsim.kube.datastores.catalog import find_datastores
from gxsim.model.catalogue.custom_resources import REPLICA_SETTINGS
from gxsim.model.catalogue.lookup import find_software, guess_datastore
from gxsim.model.catalogue.software import Datastore
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.spec.impact_class import IMPACT_CLASS_ANNOTATION

NEEDS_SETUP = (
    ObjectionCode.NO_ELECTION,
    ObjectionCode.SHARED_VOLUME,
    ObjectionCode.LOCAL_DATA,
    ObjectionCode.SEPARATE_STATE,
    ObjectionCode.HAS_IDENTITY,
)
ACCEPT = "accept the pause with the annotation {annotation}: background"
EMPTY_DIR = "run 2 replicas if the emptyDir {path} holds only scratch files; otherwise move that data out first"
ACTIONS = {
    ObjectionCode.SHARED_VOLUME: "move the data in volume {object} to a database or object store, then run 2 replicas",
    ObjectionCode.LOCAL_DATA: "turn on its clustering, or move its data to a replicated store and run 2 replicas",
    ObjectionCode.SEPARATE_STATE: "turn on its clustering or replication, then run 3 replicas",
    ObjectionCode.HAS_IDENTITY: "check that its pods share their state, then run 2 replicas",
    ObjectionCode.ELECTION_OFF: "turn on leader election ({object}), then run 2 replicas",
    ObjectionCode.NO_ELECTION: "turn on leader election if it has any, then run 2 replicas",
    ObjectionCode.SINGLETON: "if two pods may overlap, set strategy: RollingUpdate and run 2 replicas",
    ObjectionCode.FIXED_BY_CHART: "if it can run twice, change replicas: 1 in the template of chart {object}",
    ObjectionCode.SHARDED: ACCEPT,
    ObjectionCode.SINGLE_OPERATOR: ACCEPT,
    ObjectionCode.RUNS_ONCE: ACCEPT,
    ObjectionCode.OPERATOR_OWNED: "set at least 2 replicas, on different nodes, through {object}",
    ObjectionCode.PINNED: "widen its nodeSelector or node affinity to a second node, then run 2 replicas",
    ObjectionCode.VOLUMES_TOGETHER: "recreate one of its pods, with a new volume, in another place",
    ObjectionCode.ONE_MEMBER: "check that clients can use the other members, which hold the same data",
    ObjectionCode.ONE_PRIMARY: "set up failover, so that its Service follows the primary",
    ObjectionCode.FEW_SERVERS: "run 3 control-plane nodes, in different zones if there are any",
    ObjectionCode.SHORT_OF_CPU: "{object}",
    ObjectionCode.PREEMPTED: "add capacity for that failure or raise its priority, because its pods are preempted",
    ObjectionCode.NOT_READY: "make room for another pod in a second place (nodes, quota), then plan again",
    ObjectionCode.USES_HEADROOM: "add capacity for the pods of {object}, then plan again",
    ObjectionCode.PREEMPTS: "add capacity, because the rollout of its fix would preempt {object}",
    ObjectionCode.OVER_BUDGET: "apply the other fixes, then plan again",
    ObjectionCode.POD_SECURITY: "make its template pass Pod Security {object}",
    ObjectionCode.BARE_POD: "run it from a Deployment, then plan again",
    ObjectionCode.JOB: "run it from a Deployment, then plan again",
    ObjectionCode.STATIC_POD: "run its static pod on more nodes (for the control plane: 3 control-plane nodes)",
    ObjectionCode.DAEMON_SET: "let its DaemonSet select a second node",
    ObjectionCode.NO_WORKLOAD: "add its workload to the input",
    ObjectionCode.UNSIMULATED_OWNER: "set at least 2 replicas in the resource that owns its pod",
}


def describe_decision(cluster: Cluster, workload: Workload | None, objection: Objection) -> str:
    """Return an imperative clause that gets *workload* past *objection*; empty if there is no known step."""
    if workload and objection.code is ObjectionCode.OPERATOR_OWNED and (action := _owner_action(cluster, workload)):
        return action
    if workload and objection.code in NEEDS_SETUP and (action := _high_availability(workload)):
        return action
    if objection.code is ObjectionCode.LOCAL_DATA and objection.object:
        return EMPTY_DIR.format(path=objection.object)
    return ACTIONS.get(objection.code, "").format(object=objection.object, annotation=IMPACT_CLASS_ANNOTATION)


def _owner_action(cluster: Cluster, workload: Workload) -> str:
    """Name the field of the custom resource that sets the replicas of *workload*, if it is known."""
    owner = workload.owner
    if owner and workload.replicas > 1:
        return f"spread its pods over nodes and zones through {owner.kind} {owner.name}"
    if owner and owner.kind in REPLICA_SETTINGS:
        return f"set {REPLICA_SETTINGS[owner.kind]} in {owner.kind} {owner.name}"
    hpas = (hpa for hpa in cluster.autoscalers if hpa.target == workload.full_key)
    scaler = next((hpa.owner for hpa in hpas if hpa.owner and hpa.owner.kind in REPLICA_SETTINGS), None)
    return f"set {REPLICA_SETTINGS[scaler.kind]} in {scaler.kind} {scaler.name}" if scaler else ""


def _high_availability(workload: Workload) -> str:
    """Return the catalogue's way to replicate the software of *workload*, if it has one."""
    software = find_software(workload.template) or guess_datastore(workload.template)
    if software and software.high_availability:
        return software.high_availability
    stores = (software, *find_datastores(workload.template, has_volume=True))
    has_quorum = any(isinstance(store, Datastore) and store.quorum for store in stores)
    return "run 3 members, configured as one cluster" if has_quorum else ""
