"""The keys by which the blocks of ``size`` find their fixes."""

from enum import StrEnum


class SizeConcern(StrEnum):
    """A finding that only ``size`` reports. The values are the ``subjects`` of its fixes."""

    ADDITION = "nodes to add"
    REMOVAL = "nodes to remove"
    SCALE_DOWN = "scale-down by an autoscaler"
    LARGE_PODS = "large pods"
    NO_FIT = "no fit"
    LOAD = "load"
    OVERLOAD = "overload"
    REQUESTS = "requests"
    USAGE = "usage"
    OVERUSE = "overuse"
    UNATTACHED = "unattached volume"
    NOT_REPLACED = "rejected replacements"
    CONTROL_PLANE = "control-plane node"
    ORDER = "scheduling order"
    VERIFICATION = "verification"
    CURRENCIES = "currencies"
    BLOCKED_DRAIN = "blocked drain"
    LOCAL_VOLUMES = "local volumes"
