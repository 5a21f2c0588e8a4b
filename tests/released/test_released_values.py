"""Programs select rows by the columns ``mitigation`` and ``cause``, so renaming a value needs an upgrade step."""

from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.questions.drain import blockers
from gxsim.simulation.reasons import Cause

MITIGATIONS = """
off_disk_backup, backup, fresher_copy, persistent_volume, dns_health_checks, load_balancer, faster_rerouting, retries,
other_members, keepalive, allow_traffic, failover, faster_failover, replica, replica_if_stateless, faster_eviction,
workload_edit, spread, spare_member, control_plane, through_owner, controller, replica_if_safe, single_instance, node,
matching_node, cpu, max_replicas, quota, quota_and_replica, capacity, declare_copies, declare_volume,
declare_failover, declare_start, declare_dependency, unknown
"""
CAUSES = """
volume, volume zone, data lost, host path, attach, nothing fits, missing claim, quota, admission, webhook, budget,
quorum, etcd quota, slow etcd, control plane, not noticed, toleration, not evicted, termination, DaemonSet, node name,
bare pod, unsimulated owner, failed Job, order, old revision, image, image never pulled, image in no registry,
registry, image disk, pod network, configuration, dependency, probe, cut off, not ready, starting, gated, operator
"""
DRAIN_CAUSES = {
    blockers.LOCAL_DATA: "emptyDir",
    blockers.HOST_PATH: "hostPath",
    blockers.NO_CAPACITY: "nothing fits",
    blockers.LOST_VOTER: "lost voter",
    blockers.LOST_MAJORITY: "majority",
    blockers.LOST_WEBHOOK: "webhook",
    blockers.NODE_DOWN: "node down",
    blockers.NO_API_SERVER: "no API server",
    blockers.PREEMPTED: "preempted",
    blockers.OUT_OF_MEMORY: "out of memory",
}


def split(values):
    return {value.strip() for value in values.split(",")}


def test_released_mitigations_keep_their_values():
    assert split(MITIGATIONS) <= {remedy.label for remedy in Remedy}


def test_released_causes_keep_their_values():
    assert split(CAUSES) <= {cause.value for cause in Cause}


def test_released_causes_of_drain_obstacles_keep_their_values():
    assert list(DRAIN_CAUSES) == list(DRAIN_CAUSES.values())
