"""TaintToleration: filter by NoSchedule and NoExecute taints, and score by PreferNoSchedule taints."""

from collections.abc import Hashable, Iterable, Sequence
from itertools import compress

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

    def key(self, template: PodTemplate) -> Hashable:
        return template.tolerations

    def filter(self, template: PodTemplate) -> FilterVerdict | None:
        """Report the first untolerated taint of each node."""
        rejections: dict[Rejection, int] = {}
        codes = np.zeros(len(self._state.taints), np.int32)
        seen: dict[tuple[Taint, ...], int] = {}
        for i, taints in self._tainted():
            if taints not in seen:
                seen[taints] = self._code(taints, template.tolerations, rejections)
            codes[i] = seen[taints]
        return FilterVerdict(codes, tuple(rejections)) if rejections else None

    def score(self, template: PodTemplate) -> NDArray[np.int64]:
        """Count each node's untolerated PreferNoSchedule taints."""
        tolerations = [t for t in template.tolerations if t.effect in ("", _DISCOURAGING)]
        counts = np.zeros(len(self._state.taints), np.int64)
        for i, taints in self._tainted():
            counts[i] = sum(t.effect == _DISCOURAGING and not is_tolerated(t, tolerations) for t in taints)
        return counts

    def normalise(self, scores: NDArray[np.int64], feasible: NDArray[np.bool_]) -> NDArray[np.int64]:
        return by_maximum(scores, feasible, reverse=True)

    def _tainted(self) -> Iterable[tuple[int, tuple[Taint, ...]]]:
        """Return (row, taints) for each node that has taints."""
        taints = self._state.taints
        return [(row, taints[row]) for row in compress(range(len(taints)), taints)]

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
