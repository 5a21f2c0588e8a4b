"""What admission may have added to pods whose workloads a snapshot lacks, and their manifests say nothing of."""

from collections import defaultdict
from collections.abc import Iterator

from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import REPLACING_PODS, Cluster
from gxsim.model.k8s.pod import Pod
from gxsim.util.units import listed


def notes_on_additions(cluster: Cluster) -> Iterator[Note]:
    """A note for each workload that starts no rollout although its pods say more than its manifest.

    Either admission added that, or the manifest no longer has it; only the workload itself would tell.
    """
    manifests = [workload for workload in cluster.workloads if not workload.uid and workload.kind in REPLACING_PODS]
    pods = defaultdict[str, list[Pod]](list)
    for pod in cluster.pods if manifests else ():
        if pod.uid and pod.owner is not None:
            pods[pod.template.namespace].append(pod)
    for workload in manifests:
        if workload.selector is None or (workload.live and workload.live.template is not workload.template):
            continue
        selector = workload.selector
        shown = next((pod for pod in pods[workload.namespace] if selector.matches(pod.template.labels)), None)
        fields = workload.template.additions(shown.template) if shown else ()
        if fields:
            yield Note(
                category=ASSUMED,
                subject=f"{workload.kind} {workload.key}",
                reason=f"its pods' {listed(fields)} are assumed to come from admission",
                source=workload.source,
                missing=(workload.kind,),
            )
