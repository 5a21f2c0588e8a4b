"""Plan capacity as if a broken scheduler were repaired. No number of nodes is enough without one."""

from dataclasses import replace

from gxsim.kube.state.records import SCHEDULER
from gxsim.loader.case import Case
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.pod import Pod
from gxsim.model.k8s.status_reports import CLUSTER_OPERATOR, Trouble

REPAIRED = Note(category=ASSUMED, subject=SCHEDULER, reason="repaired before any drain; it is down now", first=True)


def assume_working_scheduler(case: Case) -> Case:
    """Return *case* without the signs that its scheduler is down, and with a note if it had any."""
    cluster = case.cluster
    down = (CLUSTER_OPERATOR, SCHEDULER, Trouble.DOWN)
    reports = tuple(report for report in cluster.status_reports if (report.kind, report.name, report.trouble) != down)
    if reports == cluster.status_reports and not any(map(_is_unready_scheduler, cluster.pods)):
        return case
    pods = tuple(
        replace(pod, phase="Running", ready=True, waiting="", restarts=0) if _is_unready_scheduler(pod) else pod
        for pod in cluster.pods
    )
    return replace(case, cluster=replace(cluster, pods=pods, status_reports=reports), notes=(*case.notes, REPAIRED))


def _is_unready_scheduler(pod: Pod) -> bool:
    return pod.static and not pod.ready and any(container.name == SCHEDULER for container in pod.template.containers)
