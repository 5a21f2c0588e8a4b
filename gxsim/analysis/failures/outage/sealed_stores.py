"""Find the stores that restart sealed, or may. The kubelet keeps those of which that is certain from serving."""

from collections.abc import Collection, Iterator
from typing import NamedTuple

import numpy as np

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, FailoverDoubt, OpenQuestion, Pauses
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.kube.datastores.resolution import find_stores
from gxsim.kube.datastores.seals import Unsealing, classify_unsealing, is_restarted_member
from gxsim.kube.state import ClusterState, pod_top_owners
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.reasons import Reason, ReasonCode


class SealedStore(NamedTuple):
    """The *workload* of a store without auto-unseal. That *is_certain* unless something else may unseal it."""

    workload: ObjectRef
    is_certain: bool


def find_sealed_stores(state: ClusterState, nodes: Collection[int]) -> tuple[SealedStore, ...]:
    """Return the stores without auto-unseal that have a pod on one of the rows *nodes*."""
    sealed = []
    for store in find_stores(state):
        unsealing = classify_unsealing(state, store)
        if unsealing is Unsealing.AUTOMATIC:
            continue
        pods = state.pod_active & np.isin(pod_top_owners(state), store.members)
        if np.isin(state.pod_node[pods], list(nodes)).any():
            workload = ObjectRef(*state.owners[store.members[0]].workload.full_key)
            sealed.append(SealedStore(workload, is_certain=unsealing is Unsealing.MANUAL))
    return tuple(sealed)


def detect_undecided_seals(run: ObservedRun) -> Iterator[Impact]:
    """Yield an undecided failover for each store of which *run* restarts a member that may then stay sealed."""
    state = run.state
    for store in find_stores(state):
        if not store.rules.restarts_sealed:
            continue
        is_started = state.pod_active & state.pod_running & (state.pod_started_s > run.from_s)
        started = np.flatnonzero(is_started & np.isin(pod_top_owners(state), store.members)).tolist()
        if not any(run.is_in_scope(pod) and is_restarted_member(state, pod) for pod in started):
            continue
        if classify_unsealing(state, store) is not Unsealing.UNKNOWN:  # last, because it reads every workload
            continue
        owner, setting = state.owners[store.members[0]], store.rules.replication.auto_unseal
        assert setting is not None
        workload = ObjectRef(*owner.workload.full_key)
        question = OpenQuestion(FailoverDoubt.SEALED, setting, ((setting, setting.advised),), bool(owner.pod_templates))
        pauses = Pauses((), workload, store.kind, question)
        reason = Reason(ReasonCode.FAILOVER_UNDECIDED, store.name)
        yield Impact(workload, Effect.FAILS_OVER, reason, pauses, severity=Verdict.UNKNOWN, is_inferred=True)
