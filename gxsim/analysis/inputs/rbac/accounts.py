"""List the ServiceAccounts of a cluster, and the workloads that use each."""

from collections import defaultdict
from collections.abc import Iterator

from gxsim.analysis.inputs.rbac.authorizer import service_account_for
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.rbac import ACCOUNT, RbacSubject

_ENDED = ("Succeeded", "Failed")


def workloads_by_account(cluster: Cluster) -> dict[RbacSubject, list[ObjectTarget]]:
    """Map each ServiceAccount to the top-level workloads and bare pods that use it or will use it."""
    owners = {workload.full_key: workload.owner for workload in cluster.workloads}
    accounts: dict[RbacSubject, dict[ObjectTarget, None]] = defaultdict(dict)
    for kind, name, template in _running(cluster):
        key, seen = (kind, template.namespace, name), set()
        while key not in seen and (owner := owners.get(key)) and (owner.kind, key[1], owner.name) in owners:
            seen.add(key)
            key = (owner.kind, key[1], owner.name)
        accounts[service_account_for(template)][ObjectTarget(kind=key[0], namespace=key[1], name=key[2])] = None
    return {account: sorted(targets, key=lambda target: target.qualified_name) for account, targets in accounts.items()}


def known_accounts(cluster: Cluster) -> set[RbacSubject]:
    """Return the ServiceAccounts in the input, plus ``default`` in every namespace."""
    keys = (*cluster.accounts, *((namespace, "default") for namespace in cluster.namespaces))
    return {RbacSubject(ACCOUNT, name, namespace) for namespace, name in keys}


def _running(cluster: Cluster) -> Iterator[tuple[str, str, PodTemplate]]:
    """Yield (kind, name, template) for each workload that can create pods, and for the owner of each active pod."""
    for workload in cluster.workloads:
        if not workload.finished and (workload.replicas or workload.owner is None):
            yield workload.kind, workload.name, workload.template
    for pod in cluster.pods:
        if pod.phase not in _ENDED:
            kind, name = (pod.owner.kind, pod.owner.name) if pod.owner and not pod.static else ("Pod", pod.name)
            yield kind, name, pod.template
