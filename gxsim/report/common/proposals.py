"""Word the fixes and decisions that are not simulated."""

from typing import NamedTuple

from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.report.common.answer import Fix


class Wording(NamedTuple):
    """A kind of remedy as an imperative *fix*, and the *cause* that the objects which need it have in common."""

    cause: str
    fix: str


WORDINGS = {
    Remedy.OFF_DISK_BACKUP: Wording("backup on same disk", "back up off the disk"),
    Remedy.BACKUP: Wording("data on one node", "back up off the node"),
    Remedy.FRESHER_COPY: Wording("copies lag behind", "copy writes sooner"),
    Remedy.PERSISTENT_VOLUME: Wording("no persistent volume", "keep the data on a PVC"),
    Remedy.DNS_HEALTH_CHECKS: Wording("public DNS has no failover", "add DNS health checks"),
    Remedy.LOAD_BALANCER: Wording("users enter at one node", "add a load balancer"),
    Remedy.FASTER_REROUTING: Wording("traffic is rerouted late", "shorten checks or TTL"),
    Remedy.RETRIES: Wording("dead pods get traffic", "have clients retry"),
    Remedy.OTHER_MEMBERS: Wording("clients use one member", "use the other members"),
    Remedy.KEEPALIVE: Wording("connections hang", "shorten keepalives"),
    Remedy.ALLOW_TRAFFIC: Wording("a NetworkPolicy denies traffic", "allow that traffic"),
    Remedy.FAILOVER: Wording("no failover", "set up a failover"),
    Remedy.FASTER_FAILOVER: Wording("slow failover", "shorten the failover"),
    Remedy.REPLICA: Wording("single replica", "add a replica"),
    Remedy.REPLICA_IF_STATELESS: Wording("single replica", "replicate if stateless"),
    Remedy.FASTER_EVICTION: Wording("single replica", "set tolerationSeconds"),
    Remedy.WORKLOAD_EDIT: Wording("single replica", "edit each workload"),
    Remedy.SPREAD: Wording("pods run together", "spread the pods"),
    Remedy.SPARE_MEMBER: Wording("no spare member", "let one member be spare"),
    Remedy.CONTROL_PLANE: Wording("control plane is not redundant", "run it on 3 nodes"),
    Remedy.THROUGH_OWNER: Wording("managed by an operator", "edit its custom resource"),
    Remedy.CONTROLLER: Wording("bare pod", "use a Deployment"),
    Remedy.REPLICA_IF_SAFE: Wording("single replica", "replicate if safe"),
    Remedy.SINGLE_INSTANCE: Wording("limited to one replica", "redesign or accept"),
    Remedy.NODE: Wording("no capacity left", "add a node"),
    Remedy.MATCHING_NODE: Wording("no other node matches", "add a matching node"),
    Remedy.CPU: Wording("too little CPU", "add CPU"),
    Remedy.MAX_REPLICAS: Wording("HPA at its maximum", "raise maxReplicas"),
    Remedy.QUOTA: Wording("quota rejects pods", "raise the quota"),
    Remedy.QUOTA_AND_REPLICA: Wording("quota rejects pods", "more quota and a replica"),
    Remedy.CAPACITY: Wording("too little capacity", "add capacity"),
    Remedy.DECLARE_COPIES: Wording("copies unknown", "declare its backups"),
    Remedy.DECLARE_VOLUME: Wording("volume unknown", "add its PV with -f"),
    Remedy.DECLARE_FAILOVER: Wording("failover unknown", "declare its settings"),
    Remedy.DECLARE_START: Wording("start time unknown", "declare its start time"),
    Remedy.DECLARE_DEPENDENCY: Wording("possible clients", "declare who needs it"),
    Remedy.UNKNOWN: Wording("", "–"),
}


def proposal_fix(proposal: Proposal) -> Fix:
    redundancy = proposal.details.get("redundancy")
    brief = f"Decide on {proposal.name}: {redundancy}." if redundancy else ""
    return Fix(f"{proposal}.", is_decision=proposal.is_decision, brief=brief)
