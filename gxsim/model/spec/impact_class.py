"""The importance of an object's outage, as listed under ``impactClasses`` and ``plannedServices`` in a Model."""

from dataclasses import dataclass

from gxsim.model.base.fields import spec

IMPACT_CLASSES = ("critical", "ordinary", "background")
IMPACT_CLASS_ANNOTATION = "gxsim/impact-class"


@dataclass(frozen=True, slots=True, kw_only=True)
class ClassOverride:
    """The impact class of workloads, Services or routes. The first matching entry applies, before any annotation."""

    namespace: str = spec(doc="Namespace of the objects")
    name: str = spec("*", doc="Name of a workload, Service or route. Shell patterns such as report-* are allowed")
    impact_class: str = spec(
        doc="critical ranks first, together with all that it needs; background gives a warning at most",
        name="class",
        choices=IMPACT_CLASSES,
    )
    source: str = spec("", doc="Source of these values")


@dataclass(frozen=True, slots=True, kw_only=True)
class PlannedServices:
    """Services whose workloads are not written yet. They and the request paths to them do not count as down.

    This does not apply in a snapshot, or to a Service that has a workload, a route, a load balancer or a calling pod.
    """

    services: tuple[str, ...] = spec(doc="Services, as namespace/name", names="Service")
    source: str = spec("", doc="Source of these values")
