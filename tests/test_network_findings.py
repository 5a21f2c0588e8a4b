"""What ``gxsim diff`` says of network policies: what a change opens and closes, and what it cuts."""

from copy import deepcopy
from pathlib import Path

import pytest
import yaml

import gxsim
from gxsim.gate.review import Review
from gxsim.loader.own_kinds import bundled
from tests.test_reach import APPS, NODES, SHOP, Object, assert_transcript, policy, rule, typed, workload, written

DENY = policy("default-deny", ingress=[])
INGRESS = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "Ingress",
    "metadata": {"name": "front", "namespace": "shop"},
    "spec": {"defaultBackend": {"service": {"name": "db", "port": {"number": 80}}}},
}


def model(**spec: object) -> Object:
    return {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "metadata": {"name": "shop"}, "spec": spec}


PURCHASES = model(paths=[{"name": "purchase", "steps": ["shop/web", "shop/cart"], "share": 1, "source": "chosen"}])


@pytest.fixture(autouse=True)
def _in_a_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def reviewed(old: list[Object], new: list[Object]) -> Review:
    return gxsim.diff(written(Path("old.yaml"), [*NODES, *old]), written(Path("new.yaml"), [*NODES, *new]))


def findings(review: Review) -> list[tuple[str, str, str, str]]:
    return [(row["severity"], row["rule"], row["object"], row["cause"]) for row in review.findings.rows()]


def changes(review: Review) -> list[tuple[str, str, str, str]]:
    return [(row["change"], row["from"], row["to"], row["ports"]) for row in review.connection_changes.rows()]


def line_of(row: Object) -> str:
    return Path(row["file"]).read_text().splitlines()[row["line"] - 1].strip()


def test_the_review_is_worded_as_in_the_transcript(request):
    written(Path("cluster.yaml"), [*NODES, *APPS, PURCHASES])
    allowing = [policy("web", "web", ingress=[{}]), policy("cart", "cart", ingress=[rule("from", "web")])]
    written(Path("old.yaml"), [DENY, *allowing])
    written(Path("port.yaml"), [DENY, allowing[0], policy("cart", "cart", ingress=[rule("from", "web", 80)])])
    written(Path("db.yaml"), [DENY, *allowing, policy("db", "db", ingress=[rule("from", "cart")])])
    commands = (f"diff -f cluster.yaml old.yaml {one}" for one in ("port.yaml", "db.yaml", "db.yaml -o markdown"))
    assert_transcript("diff.txt", typed(*commands), request)


def test_a_harmless_policy_passes_and_shows_what_it_closes():
    review = reviewed(APPS, [*APPS, policy("db", "db", ingress=[])])
    assert (findings(review), changes(review)) == ([], [("closes", "*/*, outside", "shop/db", "all ports")])


def test_a_policy_that_is_only_renamed_has_no_effect():
    assert not reviewed([*APPS, DENY], [*APPS, policy("other", ingress=[])]).has_effect


def test_closing_an_inferred_need_is_a_warning():
    review = reviewed(APPS, [*APPS, policy("cart", "cart", ingress=[])])
    assert findings(review) == [("warning", "connection", "shop/web", "NetworkPolicy shop/cart")]


def test_closing_a_stated_need_is_an_error():
    needs = model(needs=[{"from": "shop/Deployment/cart", "to": "Service/db"}])
    review = reviewed([*APPS, needs], [*APPS, needs, policy("db", "db", ingress=[])])
    assert findings(review) == [("error", "connection", "shop/cart", "NetworkPolicy shop/db")]


def test_what_was_refused_before_is_no_finding():
    assert findings(reviewed([*APPS, DENY], [*APPS, DENY, policy("db", "db", ingress=[rule("from", "cart")])])) == []


def test_an_egress_policy_without_dns_is_an_error():
    review = reviewed(APPS, [*APPS, policy("web", "web", egress=[rule("to", "cart")])])
    assert [(row["severity"], row["summary"].partition(":")[0]) for row in review.findings.rows()] == [
        ("error", "NetworkPolicy shop/web cuts web from DNS")
    ]


def test_a_new_workload_whose_need_an_old_policy_refuses_is_the_cause():
    review = reviewed(SHOP, [*SHOP, workload("report", calls="db")[0]])
    assert [one for one in findings(review) if one[1] == "connection"] == [
        ("warning", "connection", "shop/report", "Deployment shop/report")
    ]


def test_a_label_of_pods_that_a_rule_selects_is_the_cause_with_its_line():
    old = deepcopy([*APPS, policy("cart", "cart", ingress=[rule("from", "web")])])
    old[-1]["spec"]["ingress"][0]["from"][0]["podSelector"]["matchLabels"] = {"tier": "front"}
    new = deepcopy(old)
    old[0]["spec"]["template"]["metadata"]["labels"]["tier"] = "front"
    new[0]["spec"]["template"]["metadata"]["labels"]["tier"] = "edge"
    [row] = reviewed(old, new).findings.rows()
    assert (row["rule"], line_of(row)) == ("connection", "labels: {app: web, tier: edge}")


def test_a_label_of_a_namespace_opens_connections():
    trusting = policy("db", "db", ingress=[{"from": [{"namespaceSelector": {"matchLabels": {"trusted": "yes"}}}]}])
    old, new = (
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "batch", "labels": {"trusted": value}}}
        for value in ("no", "yes")
    )
    [row] = reviewed([*APPS, trusting, old], [*APPS, trusting, new]).connection_changes.rows()
    assert (row["change"], row["from"], row["to"], row["cause"]) == ("opens", "batch/job", "shop/db", "Namespace batch")


def test_removing_the_last_policy_of_workloads_is_one_warning():
    assert findings(reviewed([*APPS, DENY], APPS)) == [
        ("warning", "isolation", "shop/cart", "NetworkPolicy shop/default-deny")
    ]


def test_a_wider_ip_block_is_an_opening_to_outside_with_its_line():
    old, new = ([*APPS, policy("db", "db", ingress=[rule("from", one)])] for one in ("203.0.113.7/32", "203.0.0.0/16"))
    [row] = reviewed(old, new).findings.rows()
    assert row["message"] == "203.0.0.0/16 may now connect to shop/db on TCP 8080"
    assert "203.0.0.0/16" in line_of(row)


def test_a_policy_that_selects_no_pod_is_a_warning():
    review = reviewed(APPS, [*APPS, policy("db", "bd", ingress=[])])
    assert findings(review) == [("warning", "selector", "shop/db", "NetworkPolicy shop/db")]


@pytest.mark.parametrize("has_controller", [True, False])
def test_closing_the_backend_of_an_ingress_is_an_error(has_controller):
    controller = workload("controller", "ingress")
    controller[0]["spec"]["template"]["spec"]["containers"][0]["image"] = "registry.k8s.io/ingress-nginx/controller:v1"
    old = [*APPS, INGRESS, *controller * has_controller]
    review = reviewed(old, [*old, policy("db", "db", ingress=[rule("from", "cart")])])
    assert [(row["severity"], row["cause"]) for row in review.findings.rows()] == [("error", "NetworkPolicy shop/db")]


@pytest.mark.slow
def test_closing_the_links_of_orderers_is_an_error_and_their_scrapes_a_warning():
    folder = bundled() / "gx"
    others = [one for one in sorted((folder / "fabric").iterdir()) if one.name != "policies.yaml"]
    common = [*(folder / name for name in ("cluster", "backend", "monitoring", "model.yaml")), *others]
    policies = list(yaml.safe_load_all((folder / "fabric" / "policies.yaml").read_text()))
    old = written(Path("old.yaml"), policies)
    orderer = next(one for one in policies if one["metadata"]["name"] == "orderer")
    orderer["spec"]["ingress"] = orderer["spec"]["ingress"][1:-1]
    rows = gxsim.diff([*common, old], [*common, written(Path("new.yaml"), policies)]).findings.rows()
    assert {(row["severity"], row["object"].rstrip("01234")) for row in rows} == {
        ("error", "fabric/orderer"),
        ("warning", "monitoring/prometheus"),
    }
