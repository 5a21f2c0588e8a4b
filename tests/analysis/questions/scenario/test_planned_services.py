"""Services that the Model lists as planned leave the headline, unless something real relies on them."""

import pytest

import gxsim
from gxsim.analysis.base.state.service_status import ServiceStatus
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.report.render import render
from tests.support import builders as b
from tests.support.answers import screen

pytestmark = pytest.mark.slow
BASE = [b.node("a"), b.node("b"), b.service("shop/web"), b.service("shop/tax")]
WEB = b.deployment("shop/web", replicas=2)
ROUTE = b.resource("Ingress", "shop/tax", spec={"defaultBackend": {"service": {"name": "tax", "port": {"number": 80}}}})
CALLER = b.deployment("shop/caller", containers=[b.container(env=[{"name": "TAX_URL", "value": "http://tax"}])])


def write_input(folder, objects, *, planned=("shop/tax",), steps=(["shop/web"], ["shop/tax"]), shares=None):
    shares = shares or [1 / len(steps)] * len(steps)
    paths = [
        {"name": f"path-{number}", "steps": names, "share": shares[number], "source": "chosen"}
        for number, names in enumerate(steps)
    ]
    spec = {"paths": paths, "plannedServices": {"services": list(planned), "source": "chosen"}}
    (folder / "model.yaml").write_text(b.dump_yaml([{"apiVersion": "gxsim/v1alpha1", "kind": "Model", "spec": spec}]))
    return [b.write_list(folder / "cluster.json", objects), folder / "model.yaml"]


def simulate_paths(folder, objects, **options):
    return gxsim.paths(write_input(folder, objects, **options), rate=1, advise=False)


def test_a_planned_service_is_a_warning_that_names_it(tmp_path):
    result = simulate_paths(tmp_path, [*BASE, WEB])
    assert result.verdict is Verdict.WARNING
    assert result.beginning.services["shop/tax"] is ServiceStatus.PLANNED
    assert result.tables["planned_paths"].columns["service"] == ["shop/tax"]
    assert not len(result.tables["request_failures"])
    assert gxsim.run(result.case, advise=False).verdict is Verdict.WARNING
    assert screen(render(result)).count("does not count tax") == 1


@pytest.mark.parametrize(
    ("objects", "options"),
    [
        pytest.param([*BASE, WEB], {"planned": []}, id="not listed"),
        pytest.param(b.snapshot(*BASE, *b.running(WEB, "ab")), {}, id="snapshot"),
        pytest.param([*BASE, WEB, ROUTE], {}, id="route"),
        pytest.param([*BASE, WEB, CALLER], {}, id="calling pod"),
        pytest.param([*BASE, WEB, b.deployment("shop/tax", cpu="99")], {}, id="Pending pod"),
        pytest.param([*BASE, WEB, b.deployment("shop/tax", labels={"app": "vat"})], {}, id="wrong selector"),
        pytest.param([*BASE, WEB], {"steps": (["shop/web"], ["shop/web", "shop/tax"])}, id="behind another Service"),
        pytest.param([*BASE, WEB], {"steps": (["shop/tax"],)}, id="the only path"),
    ],
)
def test_a_broken_path_stays_an_outage(objects, options, tmp_path):
    result = simulate_paths(tmp_path, objects, **options)
    assert result.verdict >= Verdict.OUTAGE
    assert gxsim.run(result.case, advise=False).verdict >= Verdict.OUTAGE
    assert not result.has_planned_requests


@pytest.mark.parametrize("shares", [(0.5, 0.5), (1, 0)])
@pytest.mark.parametrize(("planned", "failing"), [(["shop/tax"], False), ([], True)])
def test_availability_leaves_out_a_planned_path_with_or_without_requests(shares, planned, failing, tmp_path):
    result = gxsim.availability(write_input(tmp_path, [*BASE, WEB], planned=planned, shares=shares))
    assert ("path path-1" in result.failing) == failing
