"""What network policies make of the request paths of a Case: those of its Model, or those that ``paths`` derives."""

from collections.abc import Container
from dataclasses import replace

from gxsim.loader.case import Case
from gxsim.state import ClusterState
from gxsim.study.request_model import with_requests
from gxsim.study.start import started
from gxsim.traffic.refused_paths import RefusedPath, refused_shares


def refused_paths(case: Case, state: ClusterState | None = None) -> list[RefusedPath]:
    """The share of the requests of each path of *case* that policies make fail in *state*; None: at the start.

    *state* may be that after a change, while *case* is from before it: paths are then derived from the calls that
    were possible. Raises ScenarioError where *case* has no nodes, or neither paths nor Services with pods.
    """
    case = with_all_paths(case)
    with case.located():
        return refused_shares(started(case, case.placement)[0] if state is None else state, case.model)


def with_all_paths(case: Case) -> Case:
    """*case* with the requests that it would have without its policies, and so with inferred calls that they refuse."""
    unrestricted = replace(case, cluster=replace(case.cluster, network_policies=()))
    return replace(with_requests(unrestricted), cluster=case.cluster)


def refused_among(case: Case, state: ClusterState, names: Container[str]) -> list[RefusedPath]:
    """``refused_paths`` for those with these *names*, of a *case* that comes from ``with_all_paths``."""
    with case.located():
        return refused_shares(state, case.model, names)
