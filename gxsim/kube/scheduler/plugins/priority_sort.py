"""PrioritySort: the order of the scheduling queue."""

from collections.abc import Iterable

import numpy as np

from gxsim.kube.state import ClusterState

NAME = "PrioritySort"


def sorted_queue(state: ClusterState, pods: Iterable[int]) -> list[int]:
    """Sort *pods* in scheduling order: by descending priority, then by creation time, then by row."""
    rows = np.fromiter(pods, np.intp)
    templates = state.templates
    priorities = [-templates[template].priority for template in state.pod_template[rows].tolist()]
    return rows[np.lexsort((rows, state.pod_created_s[rows], priorities))].tolist()
