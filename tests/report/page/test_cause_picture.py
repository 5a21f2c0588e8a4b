"""The picture of root causes that opens the pages of ``survive``, ``lose`` and ``drain``."""

import pytest

import gxsim
from gxsim.commands.failures.drain.report.page import build_timeline, drain_files
from gxsim.commands.failures.survive.report.page import application_rows, survive_files
from gxsim.commands.report import write as writing
from gxsim.report.page.cause_picture import FIRST_BOXES, Box, BranchStart, _merge_alike, draw_causes
from gxsim.report.page.cluster_report import fold_dependants
from tests.support import builders as b
from tests.support.chromium import in_chromium
from tests.support.suites import component, exception, ingress, suite

NODES = [b.node(name) for name in "abc"]
HOSTILE = "<img src=x onerror=alert(1)>"
MEASURE = """
const shown = selector => [...document.querySelectorAll(selector)].filter(element => element.checkVisibility());
const names = () => shown("#applications tbody th").map(cell => cell.firstChild.textContent.trim());
const seen = {boxes: shown(".root").length, closed: names()};
document.querySelector("[aria-expanded]").click();
seen.opened = names();
document.querySelectorAll("#causes details").forEach(details => details.open = true);
seen.allBoxes = shown(".root").length;
const width = document.documentElement.clientWidth;
seen.cut = shown("#causes *, .listing *").filter(element => element.getBoundingClientRect().right > width).length;
document.body.replaceChildren(Object.assign(document.createElement("pre"), {textContent: JSON.stringify(seen)}));
"""


def pinned(name, node="a"):
    return component(f"shop/{name}", name, 1, nodeSelector={b.HOSTNAME: node})


def shop():
    """db is pinned to a. web has a host, and needs db."""
    model = b.document("Model", needs=[{"from": "shop/Deployment/web", "to": "db", "source": "test"}])
    return [*NODES, *pinned("db"), *component("shop/web", "web"), ingress("shop/web", "shop.example.com"), model]


def survive(objects, *exceptions):
    policy = suite("unavailable(*) < 2m", exceptions=exceptions)
    return gxsim.survive(objects, suite=policy, sizes=1, zones=False, score=False, advise=False)


@pytest.fixture(scope="module")
def survival():
    return survive(shop())


def test_a_branch_leads_from_the_node_through_the_cause_and_its_client_to_the_host(survival):
    [(source, [box])] = draw_causes(survival.assessment).first
    assert (source, box.names, box.is_severe) == (BranchStart("a", "fails"), ["db"], True)
    assert [(line.effect, line.target) for line in box.lines] == [("down until repair", "target 2m")]
    assert [clause.names for clause in (*box.clients, *box.users)] == [["web"], ["shop.example.com"]]


def test_a_dependant_is_folded_under_its_cause(survival):
    rows = fold_dependants([*application_rows(survival, None)], survival.assessment.open_causes)
    assert [(row.application.name, row.dependants, row.is_dependant) for row in rows] == [
        ("db", 1, False),
        ("web", 0, True),
    ]


@pytest.mark.slow
def test_an_accepted_cause_is_not_drawn():
    accepted = survive([*NODES, *pinned("db")], exception("shop/db"))
    assert draw_causes(accepted.assessment) is None
    assert 'id="causes"' not in survive_files(accepted)["report.html"]


@pytest.mark.slow
def test_what_to_do_first_begins_with_the_first_cause_of_the_picture(tmp_path):
    path = b.write_yaml(tmp_path / "shop.yaml", [*shop(), *component("shop/cart", "cart", 1)])
    survival = gxsim.survive(path, suite=suite("unavailable(*) < 2m"), sizes=1, zones=False, score=False)
    first_steps = survive_files(survival)["report.html"].partition("<h2>Do first")[2]
    assert first_steps.index("<b>shop/db: ") < first_steps.index("<b>shop/cart: ") < first_steps.index("</ol>")


@pytest.mark.slow
def test_a_harmless_failure_has_no_picture():
    loss = gxsim.lose(shop(), "b", advise=False)
    assert (loss.verdict, draw_causes(loss.judged)) == ("ok", None)


@pytest.mark.slow
def test_causes_that_read_the_same_share_a_box():
    picture = draw_causes(survive([*NODES, *pinned("x"), *pinned("y"), *pinned("z", "b")]).assessment)
    boxes = {source.name: [sorted(box.names) for box in boxes] for source, boxes in picture.first}
    assert boxes == {"a": [["x", "y"]], "b": [["z"]]}


@pytest.mark.slow
def test_the_page_of_lose_opens_with_the_picture_and_keeps_names_as_text(tmp_path):
    objects = [*shop(), ingress("shop/db", HOSTILE)]
    writing.write(gxsim.lose(objects, "a"), tmp_path)
    page = (tmp_path / "report.html").read_text()
    assert page.index('id="causes"') < page.index("<h2>Do first") < page.index('id="timeline"')
    assert "<img" not in page
    assert "shop/db" in (tmp_path / "tables/root_causes.csv").read_text()


@pytest.mark.slow
def test_a_blocked_upgrade_names_its_pdb_first_and_its_timeline_marks_the_node():
    guard = b.pdb("shop/guard", {"app": "db"}, minAvailable=1)
    scratch = b.container(image="grafana/grafana:11", volumeMounts=[{"name": "d", "mountPath": "/var/lib/grafana"}])
    grafana = b.deployment(
        "shop/grafana", 1, containers=[scratch], pod_spec={"volumes": [{"name": "d", "emptyDir": {}}]}
    )
    plan = gxsim.upgrade([*NODES, *pinned("db"), guard, grafana], advise=False)
    page = drain_files(plan)["report.html"]
    assert page.index("Its PDB has") < page.index("emptyDir") < page.index("<h2>Do first")
    timeline = build_timeline(plan)
    kinds = {row.name: [span.kind for span in row.spans] for row in timeline.rows}
    assert kinds == {"a": ["reboot", "blocked"], "b": ["reboot", "drain"], "c": ["reboot", "drain"]}
    assert timeline.length_s == pytest.approx(3 * 300, abs=90)


@pytest.mark.slow
def test_thirty_causes_fold_and_fit_a_narrow_window(tmp_path):
    objects = shop()
    for number in range(29):
        name = f"a-workload-with-a-very-long-name-that-has-to-wrap-{number}"
        objects += [*pinned(name, "abc"[number % 3]), ingress(f"shop/{name}", f"{name}.example.com")]
    seen = in_chromium(survive_files(survive(objects))["report.html"], MEASURE, tmp_path)
    assert (seen["boxes"], seen["allBoxes"], seen["cut"]) == (FIRST_BOXES, 30, 0)
    assert (seen["closed"][0], "web" in seen["closed"], seen["opened"][:2]) == ("db", False, ["db", "web"])


@pytest.mark.parametrize(("first", "second", "merged"), [(["b"], ["a"], ["a", "b"]), (["a"], [], []), ([], ["a"], [])])
def test_merged_boxes_concern_all_namespaces_if_one_of_them_does(first, second, merged):
    boxes = [
        Box(source="node", names=[name], lines=[], is_severe=False, namespaces=namespaces)
        for name, namespaces in (("x", first), ("y", second))
    ]
    [box] = _merge_alike(boxes)
    assert (box.names, box.namespaces) == (["x", "y"], merged)
