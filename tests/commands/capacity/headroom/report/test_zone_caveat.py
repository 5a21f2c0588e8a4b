"""The caveat of ``headroom`` for a load that is higher with a zone down than with a node down."""

import pytest

from gxsim.analysis.capacity.load.load_result import N_MINUS_1, ZONE_DOWN, LoadLimit, LoadLimits, LoadScope
from gxsim.model.base.object_ref import ObjectRef
from gxsim.report.capacity.load import list_load_gaps
from gxsim.report.common.answer import Essential

DATABASE = frozenset({ObjectRef("StatefulSet", "shop", "db")})


@pytest.mark.parametrize(
    ("zone", "are_essential"),
    [
        (LoadLimit(factor=3.0), [True]),
        (LoadLimit(factor=2.0), []),
        (LoadLimit(factor=1.5), []),
        (LoadLimit(factor=3.0, stranded=DATABASE), [False]),  # the sentence that names the workload says enough
    ],
)
def test_more_load_with_a_zone_down_is_explained_once(zone, are_essential):
    load = LoadLimits(scope=LoadScope(), limits={N_MINUS_1: LoadLimit(factor=2.0), ZONE_DOWN: zone}, coverage=1.0)
    assert [isinstance(caveat, Essential) for caveat in list_load_gaps(load)] == are_essential
