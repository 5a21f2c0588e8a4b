"""The Ingress annotations that ``paths`` simulates and that a snapshot keeps."""

import json
from pathlib import Path
from typing import Any

import pytest

import gxsim
from gxsim.analysis.questions.scenario.request_model import complete_request_model
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot
from gxsim.commands.inputs.snapshot.exported_files import read_exported_objects
from gxsim.commands.inputs.snapshot.snapshot_file import write_file
from gxsim.loader.case import Case
from tests.support.builders import Object
from tests.support.cases.traffic import NGINX, STOP, ingress, own, service, written

PREFIX = "nginx.ingress.kubernetes.io/"
HORIZON_S = 100


def annotated(*backends: str, **annotations: str) -> list[Object]:
    """One Ingress to all *backends*."""
    (obj,) = ingress(backends[0])
    obj["spec"]["rules"] = [{"host": "acme.example", **ingress(one)[0]["spec"]["rules"][0]} for one in backends]
    obj["metadata"]["annotations"] = {PREFIX + name.replace("_", "-"): value for name, value in annotations.items()}
    return [obj]


def proxy(**spec: Any) -> list[Object]:
    return service("proxy", **{"image": NGINX, "type": "LoadBalancer", "node": "a"} | spec)


def derived(folder: Path, *parts: list[Object]) -> Case:
    return complete_request_model(gxsim.load(written(folder, *parts)))


def failed(folder: Path, *parts: list[Object], faults: tuple[Object, ...] = ()) -> tuple[int, int]:
    """How many requests fail, and how many are answered."""
    answer = gxsim.paths(
        written(folder, own("Scenario", horizon=f"{HORIZON_S}s", faults=list(faults)), *parts), rate=100
    )
    count = sum(row["failed"] for row in answer.tables["request_failures"].rows())
    return count, int(answer.traffic.tally.sent.sum()) - count


def subjects(case: Case, category: str) -> list[str]:
    return [note.subject for note in case.notes if note.category == category]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("annotations", "pods", "each"),
    [
        ({"limit_rps": "2"}, 1, 2 * HORIZON_S + 10),
        ({"limit_rps": "2"}, 2, 2 * HORIZON_S + 10),
        ({"limit_rps": "2", "limit_burst_multiplier": "20"}, 1, 2 * HORIZON_S + 40),
        ({"limit_rpm": "30"}, 1, HORIZON_S / 2 + 150),
        ({"limit_rps": "2", "limit_rpm": "60"}, 1, 2 * HORIZON_S + 10),
        ({"limit_rps": "5", "limit_rpm": "30"}, 1, HORIZON_S / 2 + 150),
    ],
)
def test_each_pod_lets_the_rate_and_the_burst_of_an_ingress_pass_from_each_of_four_nodes(
    tmp_path: Path, annotations: dict[str, str], pods: int, each: float
) -> None:
    parts = proxy(replicas=pods), service("web"), service("api"), annotated("web", "api", **annotations)
    assert failed(tmp_path, *parts)[1] == pytest.approx(4 * pods * each, abs=4 * pods)


@pytest.mark.slow
def test_two_ingresses_count_apart_and_one_without_a_limit_has_none(tmp_path: Path) -> None:
    parts = proxy(), *map(service, ("web", "api", "free")), annotated("web", limit_rps="1"), annotated("free")
    count, answered = failed(tmp_path, *parts, annotated("api", limit_rps="1"))
    assert answered == pytest.approx((count + answered) / 3 + 2 * 4 * (HORIZON_S + 5), rel=0.03)


CONFIG_MAP = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "proxy", "namespace": "shop"}}


@pytest.mark.slow
@pytest.mark.parametrize(
    "controller", [proxy(externalTrafficPolicy="Local"), [*proxy(), CONFIG_MAP | {"data": {"enable-real-ip": "true"}}]]
)
def test_a_controller_that_knows_the_addresses_of_users_limits_each(tmp_path: Path, controller: list[Object]) -> None:
    parts = controller, service("web"), annotated("web", limit_rps="2")
    assert failed(tmp_path, *parts)[0] == 0
    assert "users have 1,000 addresses" in subjects(derived(tmp_path, *parts), "assumed")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("annotations", "power"),
    [
        ({"proxy_next_upstream": "off"}, 1),
        ({"proxy_next_upstream": "error"}, 1),
        ({"proxy_next_upstream_tries": "1"}, 1),
        ({"proxy_next_upstream_timeout": "4"}, 1),
        ({"service_upstream": "true"}, 3),
        ({"service_upstream": "true", "proxy_next_upstream_tries": "2"}, 2),
    ],
)
def test_tries_decide_how_many_requests_a_lost_pod_of_two_costs(
    tmp_path: Path, annotations: dict[str, str], power: int
) -> None:
    """Its node is not marked NotReady before the run ends; the load balancer does not send to it."""
    front = proxy(externalTrafficPolicy="Local")
    other = service("other", node="d")[0]
    other["spec"]["template"]["metadata"]["labels"] = other["spec"]["selector"]["matchLabels"] = {"app": "web"}
    web = [*service("web", node="b"), other]
    count, _ = failed(tmp_path, front, web, annotated("web", **annotations), faults=(STOP | {"at": "70s"},))
    assert count == pytest.approx(30 * 100 / 2**power, rel=0.15)


def test_timeouts_and_conditions_are_those_of_the_ingress(tmp_path: Path) -> None:
    given = annotated("web", proxy_read_timeout="7", proxy_connect_timeout="2", proxy_next_upstream="error http_503")
    model = derived(tmp_path, proxy(), service("web"), given).model
    upstream = next(station.upstream for station in model.stations if station.upstream)
    assert (model.paths[0].connect_timeout_s, upstream.read_timeout_s) == (2, 7)
    assert (upstream.tries, upstream.next_upstream) == (3, ("error", "http503"))


def test_a_timeout_with_a_unit_is_without_effect(tmp_path: Path) -> None:
    case = derived(tmp_path, proxy(), service("web"), annotated("web", proxy_connect_timeout="2s"))
    assert case.model.paths[0].connect_timeout_s == 5
    assert subjects(case, "without effect") == ["proxy-connect-timeout of Ingress shop/web"]


@pytest.mark.parametrize(
    ("parts", "annotations", "left_out"),
    [
        (proxy(), {"affinity": "cookie", "enable_cors": "true", "canary": "false", "limit_rps": "1"}, "affinity"),
        (proxy(), {"canary": "true", "limit_rps": "1"}, "canary and limit-rps"),
        (proxy(), {"proxy_next_upstream": "error http_502"}, "http_502"),
        ([], {"limit_rps": "1"}, "limit-rps"),
        (proxy() + service("api", "web", type="NodePort"), {"proxy_read_timeout": "9"}, "proxy-read-timeout"),
    ],
)
def test_annotations_that_are_not_followed_are_named(
    tmp_path: Path, parts: list[Object], annotations: dict[str, str], left_out: str
) -> None:
    case = derived(tmp_path, parts, service("web"), annotated("web", **annotations))
    assert subjects(case, "not modelled") == [f"{left_out} of Ingress shop/web"]


def saved(folder: Path, *parts: list[Object], anonymise: bool) -> Path:
    objects, origin = read_exported_objects([written(folder, *parts)], anonymise=anonymise)
    write_file(anonymise_snapshot(objects, origin).objects if anonymise else objects, origin, folder / "saved.json")
    return folder / "saved.json"


def test_a_snapshot_keeps_of_annotations_what_is_read(tmp_path: Path) -> None:
    given = annotated("web", limit_rps="2", auth_snippet="password", rewrite_target="/")
    items = json.loads(saved(tmp_path, given, anonymise=False).read_text())["items"]
    assert items[-1]["metadata"]["annotations"] == {f"{PREFIX}limit-rps": "2", f"{PREFIX}auth-snippet": ""}


@pytest.mark.slow_variations
@pytest.mark.parametrize("image", [NGINX, "traefik:v3", "acme.example/kong:3", "haproxytech/kubernetes-ingress:3"])
def test_an_anonymised_snapshot_has_the_same_paths_and_no_host(tmp_path: Path, image: str) -> None:
    (route,) = annotated("web", limit_rps="2", proxy_next_upstream="error", acme="acme", proxy_read_timeout="acme")
    route["spec"] |= {"ingressClassName": "acme", "tls": [{"hosts": ["acme.example"]}]}
    route["spec"]["rules"][0]["http"]["paths"][0]["path"] = "/acme"
    named = {"metadata": {"name": "acme"}, "spec": {"controller": f"acme.example/{image.replace(':', '-')}"}}
    parts = proxy(image=image), service("web"), [route, route | named | {"kind": "IngressClass"}]
    file = saved(tmp_path, *parts, anonymise=True)
    assert "acme" not in file.read_text()

    def shape(case: Case) -> list[object]:
        (path,), upstreams = case.model.paths, [one.upstream for one in case.model.stations if one.upstream]
        tries = [(upstream.tries, upstream.next_upstream) for upstream in upstreams]
        return [len(path.steps), [one.rate for one in path.rate_limits], tries, len(subjects(case, "not modelled"))]

    assert shape(complete_request_model(gxsim.load(file))) == shape(derived(tmp_path, *parts))
    assert shape(derived(tmp_path, *parts))[0] == 2


def test_the_ingresses_of_a_snapshot_concern_paths_only(tmp_path: Path) -> None:
    (route,) = annotated("web")
    route["metadata"]["uid"] = "0a1b"
    notes = gxsim.load(written(tmp_path, service("web"), [route])).notes
    assert [note.about for note in notes if note.subject == "Ingress web"] == ["paths"]
