"""Name the edits whose effect depends on nodes or PVCs that gxsim made up, and is therefore unknown."""

from collections.abc import Iterable, Iterator

from gxsim.analysis.review.base.assumed_cluster import STORAGE_CLASS
from gxsim.analysis.review.base.change import Change
from gxsim.analysis.review.findings import qualified_name
from gxsim.loader.apply.immutable_fields import PVC_KIND
from gxsim.model.k8s.pod import PodTemplate


def describe_assumed_input(change: Change, missing: Iterable[str]) -> Iterator[str]:
    """Yield the *missing* objects except StorageClasses, and what an edit newly needs from the assumed cluster.

    That cluster satisfies even a misspelt node label or PVC name, so an edit of either proves nothing.
    """
    yield from (name for name in missing if not name.startswith(f"{STORAGE_CLASS} "))
    old, new = change.sides.old.cluster, change.sides.new.cluster
    in_use = [_node_selection(template) for template in old.templates]
    for key in (key for key in change.edits if key in change.new.workloads):
        selection = _node_selection(change.new.workloads[key].workload.template)
        if change.old_key(key) in change.old.workloads and any(selection) and selection not in in_use:
            yield f"the nodes that {qualified_name(key)} now selects"
    known = {claim.key for claim in old.claims}
    yield from (f"{PVC_KIND} {claim.key}" for claim in new.claims if claim.assumed and claim.key not in known)


def _node_selection(template: PodTemplate) -> tuple[object, ...]:
    return template.node_name, template.node_selector, template.node_affinity
