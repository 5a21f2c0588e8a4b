"""Needs of a Model for which the manifests give an address in a namespace that has no such Service.

Any other name of the cluster that no Service of the input has is unknown, as the input may be a part. Here the Model
says where the Service is.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from gxsim.simulation.dependencies.cluster_names import named_service
from gxsim.simulation.dependencies.graph import INFERRED, SERVICE, UNRESOLVED, WRONG_ADDRESS, Dependency, Vertex


def with_wrong_addresses(needs: Iterable[Dependency], inferred: Sequence[Dependency]) -> Iterator[Dependency]:
    """*needs*; one goes to the wrong address where its source knows the name of the Service by no right one."""
    right = {(hint.source, hint.target) for hint in inferred}
    wrong = {
        (hint.source, service.name): hint
        for hint in inferred
        if hint.target.kind == UNRESOLVED and (service := named_service(hint.target.name)[0])
    }
    for need in needs:
        hint = wrong.get((need.source, need.target.name))
        if hint and need.target.kind == SERVICE and need.origin != INFERRED and (need.source, need.target) not in right:
            target = Vertex(WRONG_ADDRESS, "", hint.target.name)
            yield replace(need, target=target, why=f"{hint.why} instead of {need.target.title}", pods=(), port=0)
        else:
            yield need
