"""Network policies in ``gxsim diff``: opened and closed connections, and denied dependencies."""

import re
from copy import deepcopy
from pathlib import Path

import pytest
import yaml
from typer.testing import CliRunner

import gxsim
from gxsim import cli
from gxsim.commands.changes.diff.result import DiffResult
from gxsim.commands.changes.diff.rules import denied_connections
from gxsim.loader.scenario.kinds import bundled_folder
from tests.support.builders import Object
from tests.support.cases.network_policies import (
    APPS,
    NODES,
    SHOP,
    assert_transcript,
    node,
    policy,
    rule,
    typed,
    workload,
    written,
)

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

DENY = policy("default-deny", ingress=[])
INGRESS = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "Ingress",
    "metadata": {"name": "front", "namespace": "shop"},
    "spec": {"defaultBackend": {"service": {"name": "db", "port": {"number": 80}}}},
}
ZONE, HOSTNAME = "topology.kubernetes.io/zone", "kubernetes.io/hostname"


def model(**spec: object) -> Object:
    return {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "metadata": {"name": "shop"}, "spec": spec}


PURCHASES = model(paths=[{"name": "purchase", "steps": ["shop/web", "shop/cart"], "share": 1, "source": "chosen"}])


@pytest.fixture(autouse=True)
def _in_a_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def reviewed(old: list[Object], new: list[Object]) -> DiffResult:
    return gxsim.diff(written(Path("old.yaml"), [*NODES, *old]), written(Path("new.yaml"), [*NODES, *new]))


def findings(review: DiffResult) -> list[tuple[str, str, str, str]]:
    return [(row["severity"], row["rule"], row["object"], row["cause"]) for row in review.findings.rows()]


def changes(review: DiffResult) -> list[tuple[str, str, str, str]]:
    return [(row["change"], row["from"], row["to"], row["ports"]) for row in review.connection_changes.rows()]


def line_of(row: Object) -> str:
    return Path(row["file"]).read_text().splitlines()[row["line"] - 1].strip()


@pytest.mark.slow
def test_the_review_is_worded_as_in_the_transcript(request):
    written(Path("cluster.yaml"), [*NODES, *APPS, PURCHASES])
    allowing = [policy("web", "web", ingress=[{}]), policy("cart", "cart", ingress=[rule("from", "web")])]
    written(Path("old.yaml"), [DENY, *allowing])
    written(Path("port.yaml"), [DENY, allowing[0], policy("cart", "cart", ingress=[rule("from", "web", 80)])])
    written(Path("db.yaml"), [DENY, *allowing, policy("db", "db", ingress=[rule("from", "cart")])])
    commands = (f"diff -f cluster.yaml old.yaml {one}" for one in ("port.yaml", "db.yaml", "port.yaml -o markdown"))
    assert_transcript("diff.txt", re.sub(r"lastDay: [\d-]+", "lastDay: DATE", typed(*commands)), request)


def test_a_harmless_policy_passes_and_shows_what_it_closes():
    review = reviewed(APPS, [*APPS, policy("db", "db", ingress=[])])
    assert (findings(review), changes(review)) == ([], [("closes", "*/*, outside", "shop/db", "all ports")])


@pytest.mark.slow
def test_a_connection_that_depends_on_placement_is_not_changed_by_another_policy():
    nodes = [one | {"spec": {"podCIDR": f"10.42.{number}.0/24"}} for number, one in enumerate(NODES)]
    ranged = policy("db", "db", ingress=[{"from": [{"ipBlock": {"cidr": "10.42.0.0/24"}}]}])
    old, new = ([*nodes, *APPS, ranged, *more] for more in ([], [policy("web", "web", ingress=[])]))
    review = gxsim.diff(written(Path("old.yaml"), old), written(Path("new.yaml"), new))
    assert {row["to"] for row in review.connection_changes.rows()} == {"shop/web"}


@pytest.mark.slow
def test_a_policy_that_is_only_renamed_has_no_effect():
    assert not reviewed([*APPS, DENY], [*APPS, policy("other", ingress=[])]).has_effect


def test_closing_an_inferred_need_is_a_warning():
    review = reviewed(APPS, [*APPS, policy("cart", "cart", ingress=[])])
    assert findings(review) == [("warning", "connection", "shop/web", "NetworkPolicy shop/cart")]


@pytest.mark.slow
def test_closing_a_stated_need_is_an_error():
    needs = model(needs=[{"from": "shop/Deployment/cart", "to": "Service/db"}])
    review = reviewed([*APPS, needs], [*APPS, needs, policy("db", "db", ingress=[])])
    assert findings(review) == [("error", "connection", "shop/cart", "NetworkPolicy shop/db")]


def test_what_was_refused_before_is_no_finding():
    assert findings(reviewed([*APPS, DENY], [*APPS, DENY, policy("db", "db", ingress=[rule("from", "cart")])])) == []


def test_an_egress_policy_without_dns_is_an_error():
    review = reviewed(APPS, [*APPS, policy("web", "web", egress=[rule("to", "cart")])])
    assert findings(review) == [("error", "connection", "shop/web", "NetworkPolicy shop/web")]
    assert "DNS" in review.all_findings[0].summary


@pytest.mark.slow
def test_a_new_workload_whose_need_an_old_policy_refuses_is_the_cause():
    review = reviewed(SHOP, [*SHOP, workload("report", calls="db")[0]])
    assert [one for one in findings(review) if one[1] == "connection"] == [
        ("warning", "connection", "shop/report", "Deployment shop/report")
    ]


@pytest.mark.slow
def test_a_label_of_pods_that_a_rule_selects_is_the_cause_with_its_line():
    old = deepcopy([*APPS, policy("cart", "cart", ingress=[rule("from", "web")])])
    old[-1]["spec"]["ingress"][0]["from"][0]["podSelector"]["matchLabels"] = {"tier": "front"}
    new = deepcopy(old)
    old[0]["spec"]["template"]["metadata"]["labels"]["tier"] = "front"
    new[0]["spec"]["template"]["metadata"]["labels"]["tier"] = "edge"
    [row] = reviewed(old, new).findings.rows()
    assert (row["rule"], line_of(row)) == ("connection", "labels: {app: web, tier: edge}")


@pytest.mark.slow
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


@pytest.mark.slow
def test_a_wider_ip_block_is_an_opening_to_outside_with_its_line():
    old, new = ([*APPS, policy("db", "db", ingress=[rule("from", one)])] for one in ("203.0.113.7/32", "203.0.0.0/16"))
    [row] = reviewed(old, new).findings.rows()
    assert (row["rule"], row["object"], row["message"].split()[0]) == ("isolation", "shop/db", "203.0.0.0/16")
    assert "203.0.0.0/16" in line_of(row)


def test_a_policy_that_selects_no_pod_is_a_warning():
    review = reviewed(APPS, [*APPS, policy("db", "bd", ingress=[])])
    assert findings(review) == [("warning", "selector", "shop/db", "NetworkPolicy shop/db")]


@pytest.mark.slow
@pytest.mark.parametrize("has_controller", [True, False])
def test_closing_the_backend_of_an_ingress_is_an_error(has_controller):
    controller = workload("controller", "ingress")
    controller[0]["spec"]["template"]["spec"]["containers"][0]["image"] = "registry.k8s.io/ingress-nginx/controller:v1"
    old = [*APPS, INGRESS, *controller * has_controller]
    review = reviewed(old, [*old, policy("db", "db", ingress=[rule("from", "cart")])])
    assert [(row["severity"], row["cause"]) for row in review.findings.rows()] == [("error", "NetworkPolicy shop/db")]


@pytest.mark.slow
def test_closing_the_links_of_orderers_is_an_error_and_their_scrapes_a_warning():
    folder = bundled_folder() / "gx"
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


def on_nodes(*cidrs: str, selector: Object | None = None) -> DiffResult:
    """The review of a change from the first to the second of the *cidrs* that cart admits; web runs on a."""
    nodes, apps = deepcopy(NODES), deepcopy(APPS)
    for number, one in enumerate(nodes):
        one["spec"], one["metadata"]["labels"] = {"podCIDR": f"10.42.{number}.0/24"}, {"name": one["metadata"]["name"]}
    term = {"weight": 100, "preference": {"matchExpressions": [{"key": "name", "operator": "In", "values": ["a"]}]}}
    preferring = {"affinity": {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [term]}}}
    apps[0]["spec"]["template"]["spec"] |= {"nodeSelector": selector} if selector else preferring
    apps[2]["spec"]["template"]["spec"]["nodeSelector"] = {"name": "b"}
    common = [*nodes, *apps, model(needs=[{"from": "shop/Deployment/web", "to": "Service/cart"}])]
    old, new = ([*common, policy("cart", "cart", ingress=[rule("from", cidr)])] for cidr in cidrs)
    return gxsim.diff(written(Path("old.yaml"), old), written(Path("new.yaml"), new))


@pytest.mark.slow
def test_a_policy_that_admits_one_node_makes_its_loss_last_until_repaired():
    rows = list(on_nodes("10.42.0.0/16", "10.42.0.0/24").findings.rows())
    assert [(row["severity"], row["rule"], row["object"], row["after"]) for row in rows] == [
        ("error", "node-loss", "shop/web", "until repaired"),
        ("warning", "connection", "shop/web", "may be denied"),
    ]
    assert all("10.42.0.0/24" in line_of(row) for row in rows)


@pytest.mark.slow
def test_admitting_the_only_node_that_takes_the_caller_cuts_nothing():
    assert findings(on_nodes("10.42.0.0/16", "10.42.0.0/24", selector={"name": "a"})) == []


@pytest.mark.slow
def test_admitting_more_nodes_cuts_nothing():
    assert {one[1] for one in findings(on_nodes("10.42.0.0/24", "10.42.0.0/23"))} <= {"isolation"}


def in_zones(*cidrs: str, replicas: int) -> DiffResult:
    """The same with two nodes in each zone and cart in both; the pods of web prefer zone a, whose range is a /23."""
    nodes, apps = [node(name, f"192.0.2.{at + 1}") for at, name in enumerate(("a1", "a2", "b1", "b2"))], deepcopy(APPS)
    for number, one in enumerate(nodes):
        name = one["metadata"]["name"]
        one["spec"], one["metadata"]["labels"] = {"podCIDR": f"10.42.{number}.0/24"}, {ZONE: name[0], HOSTNAME: name}
    term = {"weight": 100, "preference": {"matchExpressions": [{"key": ZONE, "operator": "In", "values": ["a"]}]}}
    for app, count in ((apps[0], replicas), (apps[2], 4)):
        apart = {"topologyKey": HOSTNAME, "labelSelector": deepcopy(app["spec"]["selector"])}
        affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [apart]}}
        affinity["nodeAffinity"] = {"preferredDuringSchedulingIgnoredDuringExecution": [term]}
        app["spec"]["replicas"], app["spec"]["template"]["spec"]["affinity"] = count, affinity
    common = [*nodes, *apps[:4], model(needs=[{"from": "shop/Deployment/web", "to": "Service/cart"}])]
    old, new = ([*common, policy("cart", "cart", ingress=[rule("from", cidr)])] for cidr in cidrs)
    return gxsim.diff(written(Path("old.yaml"), old), written(Path("new.yaml"), new))


@pytest.mark.slow
@pytest.mark.parametrize("work", [12_000, 0], ids=["small", "large"])
@pytest.mark.parametrize(
    ("cidr", "replicas", "loss", "area"),
    [
        ("10.42.0.0/24", 1, "node-loss", "a1"),
        ("10.42.0.0/23", 1, "zone-loss", "zone a"),
        ("10.42.0.0/23", 2, "zone-loss", "zone a"),
    ],
)
def test_the_least_loss_that_leaves_no_admitted_node_lasts_until_repaired(
    cidr, replicas, loss, area, work, monkeypatch
):
    monkeypatch.setattr("gxsim.commands.changes.diff.rules.failure_domains.DEFAULT_WORK", work)
    rows = list(in_zones("10.42.0.0/16", cidr, replicas=replicas).findings.rows())
    rows.sort(key=lambda row: row["rule"] != loss)
    severity = "warning" if loss == "node-loss" else "error"  # only a tie-break puts the pod on a1 instead of a2
    assert [(row["severity"], row["rule"], row["object"], row["after"]) for row in rows] == [
        (severity, loss, "shop/web", "until repaired"),
        ("warning", "connection", "shop/web", "may be denied"),
    ]
    assert rows[0]["message"].startswith(f"losing {area} ")
    assert cidr in line_of(rows[0])


def test_only_the_paths_through_pods_with_other_policies_are_judged(monkeypatch):
    judged, judge = [], denied_connections.evaluate_path_denials
    monkeypatch.setattr(
        denied_connections, "evaluate_path_denials", lambda *given: judged.append(given[2]) or judge(*given)
    )
    steps = {"purchase": ["shop/web", "shop/cart"], "report": ["shop/db"]}
    paths = model(paths=[{"name": name, "steps": own, "share": 0.5, "source": "chosen"} for name, own in steps.items()])
    review = reviewed([*APPS, paths], [*APPS, paths, policy("cart", "cart", ingress=[])])
    assert judged == [{"purchase"}]
    assert "100% of purchase" in next(iter(review.findings.rows()))["message"]


@pytest.mark.slow
def test_a_raised_pod_security_level_is_said_once_with_the_loss_that_it_prolongs():
    old, new = (
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "batch", "labels": labels}}
        for labels in ({}, {"pod-security.kubernetes.io/enforce": "restricted"})
    )
    assert findings(reviewed([*SHOP, old], [*SHOP, new])) == [
        ("error", name, "batch/job", "Namespace batch") for name in ("node-loss", "pod-security")
    ]


def without_services(old_port: int, new_port: int, *others: Object) -> DiffResult:
    common = [*(one for one in APPS if one["kind"] != "Service"), *others]
    return reviewed(
        *([*common, policy("db", "db", ingress=[rule("from", "web", one)])] for one in (old_port, new_port))
    )


@pytest.mark.slow
def test_closing_a_declared_port_to_a_caller_that_a_rule_named_is_a_warning():
    assert findings(without_services(8080, 8081)) == [("warning", "connection", "shop/web", "NetworkPolicy shop/db")]


def test_closing_a_port_that_is_not_declared_is_no_finding_and_is_said_to_be_not_judged():
    review = without_services(8081, 8082)
    [note] = [one for one in review.beginning.notes if one.first and one.category == "unknown"]
    assert (findings(review), "add the Services" in note.reason) == ([], True)


@pytest.mark.slow
def test_the_cut_with_failing_requests_comes_first():
    denying = [policy("egress", namespace=name, egress=[]) for name in ("batch", "shop")]
    first = next(reviewed([*APPS, PURCHASES], [*APPS, PURCHASES, *denying]).findings.rows())
    assert first["summary"].endswith("purchase requests fail")


@pytest.mark.slow
def test_a_finding_names_each_source_with_its_own_targets():
    apps = [*workload("web", calls="cart", kind="LoadBalancer"), *workload("cart"), PURCHASES]
    [row] = (row for row in reviewed(apps, [*apps, DENY]).findings.rows() if row["rule"] == "connection")
    assert "web from cart, and outside from web:" in row["summary"]
    assert "from outside to web" in row["message"]


@pytest.mark.slow
def test_a_new_policy_that_misses_its_pods_for_want_of_a_namespace_is_named_once():
    written(Path("old.yaml"), [*NODES, *APPS])
    written(Path("new.yaml"), [*NODES, *APPS, DENY | {"metadata": {"name": "deny"}}])
    assert (
        CliRunner()
        .invoke(cli.app, ["diff", "old.yaml", "new.yaml"])
        .output.count("no effect of NetworkPolicy default/deny")
        == 1
    )


@pytest.mark.slow
def test_a_cut_by_a_deleted_policy_says_that_it_is_deleted():
    allowing = policy("cart", "cart", ingress=[rule("from", "web")])
    (row,) = reviewed([*APPS, PURCHASES, DENY, allowing], [*APPS, PURCHASES, DENY]).findings.rows()
    assert "NetworkPolicy shop/cart is deleted, and " in row["message"]
