"""Which shapes ``size`` tries alone, after it has found a mix."""

import pytest

import gxsim
from gxsim.analysis.capacity.sizing.problem import _OfferSearch
from tests.support import builders as b


@pytest.mark.parametrize(("other", "trials"), [("cpu=4,price=1", 0), ("cpu=4,price=2", 1), ("cpu=2,price=1", 1)])
def test_a_shape_is_tried_alone_if_its_price_or_its_capacity_differs(monkeypatch, other, trials):
    tried = []

    def record(search, best, offers, costs, tolerance):
        tried.append(offers)
        return best

    monkeypatch.setattr(_OfferSearch, "_try_shape_alone", record)
    cluster = [b.node("a", cpu="1"), b.node("b", cpu="2"), b.deployment("shop/web", 7, cpu="1")]
    result = gxsim.size(cluster, ["name=first,memory=8Gi,cpu=4,price=1", f"name=other,memory=8Gi,{other}"])
    assert result.added_nodes == 1
    assert len(tried) == trials
