"""TaintToleration: filter by NoSchedule and NoExecute taints, and score by PreferNoSchedule taints."""

from collections.abc import Hashable, Iterable, Sequence
from itertools import compress, count
from operator import is_not

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.scheduler.plugin import NODE_CHANGED, Handle, NormalisedTemplateScore, TemplateFilter
from gxsim.kube.scheduler.status import UNRESOLVABLE, FilterVerdict, Rejection
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.node import Taint
from gxsim.model.k8s.pod import PodTemplate, Toleration, is_tolerated
from gxsim.util.kernels.normalise import by_maximum

_FORBIDDING = ("NoSchedule", "NoExecute")
_DISCOURAGING = "PreferNoSchedule"


class TaintToleration(TemplateFilter, NormalisedTemplateScore):
    name = "TaintToleration"
    weight = 3
    retry_on = frozenset({NODE_CHANGED})

    def __init__(self, handle: Handle):
        self._state = handle.nodes.state
        self._seen: list[tuple[Taint, ...]] = [()] * len(self._state.taints)  # The taints of each node when last read.
        self._numbers: dict[tuple[Taint, ...], int] = {(): 0}  # Numbers the distinct sets of taints.
        self._node_numbers = np.zeros(len(self._seen), np.intp)

    def key(self, template: PodTemplate) -> Hashable:
        return template.tolerations

    def filter(self, template: PodTemplate) -> FilterVerdict | None:
        """Report the first untolerated taint of each node."""
        rejections: dict[Rejection, int] = {}
        distinct = self._distinct_taints()
        codes = np.zeros(len(self._numbers), np.int32)
        for number, taints in distinct:
            codes[number] = self._code(taints, template.tolerations, rejections)
        return FilterVerdict(codes[self._node_numbers], tuple(rejections)) if rejections else None

    def score(self, template: PodTemplate) -> NDArray[np.int64]:
        """Count each node's untolerated PreferNoSchedule taints."""
        tolerations, distinct = template.tolerations, self._distinct_taints()
        counts = np.zeros(len(self._numbers), np.int64)
        for number, taints in distinct:
            counts[number] = sum(t.effect == _DISCOURAGING and not is_tolerated(t, tolerations) for t in taints)
        return counts[self._node_numbers]

    def normalise(self, scores: NDArray[np.int64], feasible: NDArray[np.bool_]) -> NDArray[np.int64]:
        return by_maximum(scores, feasible, reverse=True)

    def _distinct_taints(self) -> list[tuple[int, tuple[Taint, ...]]]:
        """Return each distinct set of taints that some node has now, with its number, in the order of the nodes."""
        current = self._state.taints
        for row in list(compress(count(), map(is_not, current, self._seen, strict=False))):
            self._seen[row] = current[row]
            self._node_numbers[row] = self._numbers.setdefault(current[row], len(self._numbers))
        by_number = list(self._numbers)
        return [(number, by_number[number]) for number in dict.fromkeys(self._node_numbers.tolist()) if number]

    def _code(
        self, taints: Iterable[Taint], tolerations: Sequence[Toleration], rejections: dict[Rejection, int]
    ) -> int:
        """Return 0 if *tolerations* allow scheduling despite *taints*, otherwise the 1-based code of the rejection.

        *rejections* maps each rejection to its code, and is extended if this one is new.
        """
        taint = first_untolerated(taints, tolerations)
        if taint is None:
            return 0
        rejection = Rejection.of(self.name, UNRESOLVABLE, Constraint.TAINT, taint.key, taint.value)
        return rejections.setdefault(rejection, len(rejections) + 1)


def first_untolerated(taints: Iterable[Taint], tolerations: Sequence[Toleration]) -> Taint | None:
    """Return the first NoSchedule or NoExecute taint that is not tolerated, or None."""
    return next((t for t in taints if t.effect in _FORBIDDING and not is_tolerated(t, tolerations)), None)
