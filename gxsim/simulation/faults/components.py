"""Faults of control-plane components and the image registry."""

from dataclasses import dataclass, replace
from typing import ClassVar

from gxsim.kube.state.records import ETCD
from gxsim.model.base.fields import spec
from gxsim.model.spec.fault import FaultEffect
from gxsim.simulation.engine.components import COMPONENTS, QUOTA
from gxsim.simulation.faults.kinds import FaultContext, FaultKind


@dataclass(frozen=True, slots=True, kw_only=True)
class ComponentStop:
    component: str = spec(doc="Component to stop", choices=COMPONENTS)


@dataclass(frozen=True, slots=True)
class EtcdStop:
    component: ClassVar[str] = ETCD


def stop_component(context: FaultContext, component: int) -> None:
    context.components.fail(COMPONENTS[component], context.now)


def start_component(context: FaultContext, component: int) -> None:
    context.components.repair(COMPONENTS[component], context.now)


QUORUM_LOSS = FaultKind(
    kind="ComponentChaos",
    action="quorum-loss",
    targets="components",
    effect=FaultEffect.STOPS_ETCD,
    begins="{t}: quorum lost",
    ends="{t}: quorum restored",
    parameters=EtcdStop,
    begin=stop_component,
    end=start_component,
)
KINDS = (
    FaultKind(
        kind="ComponentChaos",
        action="component-stop",
        targets="components",
        effect=FaultEffect.STOPS_COMPONENTS,
        begins="{t}: stopped",
        ends="{t}: running again",
        parameters=ComponentStop,
        begin=stop_component,
        end=start_component,
    ),
    QUORUM_LOSS,
    # etcd's NOSPACE alarm: the database is over its quota and rejects writes. Quorum, reads and deletes still work.
    replace(
        QUORUM_LOSS,
        action="etcd-nospace",
        begins="{t}: quota exceeded, writes rejected",
        ends="{t}: quota alarm cleared",
        begin=lambda context, _: context.components.fail(QUOTA, context.now),
        end=lambda context, _: context.components.repair(QUOTA, context.now),
    ),
)
