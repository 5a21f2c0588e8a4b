"""The page of a plan has one sequence of steps, says what remains, and is filtered as a whole."""

import pytest

import gxsim
from gxsim.commands.failures.survive.report.page import application_rows, list_step_rows, refer_to_steps, survive_files
from gxsim.commands.failures.survive.written_plan import write_plan
from gxsim.commands.report.render import render
from tests.support import builders as b
from tests.support.chromium import open_page

pytestmark = pytest.mark.slow

HOSTILE = '"><img src=x onerror=alert(1)>&namespace=mail#'


@pytest.fixture(scope="module")
def survival(tmp_path_factory):
    """The database needs a migration, and its client web a patch. So does relay, and nothing helps the pinned probe."""
    mounts = [{"name": "data", "mountPath": "/var/lib/postgresql/data"}]
    containers = [b.container(image="postgres:17", volumeMounts=mounts)]
    database = b.stateful_set("data/orders", 1, containers=containers, storage=b.pvc_spec(storageClassName="local"))
    objects = [b.node("a", cpu="8"), b.node("b", cpu="4"), b.node("c", cpu="2")]
    objects += [database, b.service("data/orders", 5432), b.storage_class("local")]
    objects += [b.deployment("shop/web", 1, containers=[b.container(image="nginx:1")]), b.service("shop/web")]
    spread = {"topologyKey": b.HOSTNAME, "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway"}
    spread["labelSelector"] = {"matchLabels": {"app": "relay"}}  # so that it shares no step with web
    objects += [b.deployment("mail/relay", 1, pod_spec={"topologySpreadConstraints": [spread]})]
    objects += [b.service("mail/relay")]
    objects += [b.deployment("lab/probe", 1, pod_spec={"nodeName": "c"}), b.service("lab/probe")]
    objects += [b.document("Model", needs=[{"from": "shop/Deployment/web", "to": "data/orders", "source": "test"}])]
    return gxsim.survive(b.write_yaml(tmp_path_factory.mktemp("plan") / "cluster.yaml", objects), sizes=1, score=False)


@pytest.fixture(scope="module")
def written(survival):
    return write_plan(survival)


def test_the_patches_are_marked_and_each_step_has_a_gain_or_prepares_one(survival, written):
    rows = list_step_rows(written, render(survival).risks)
    assert [row.step for row in rows] == list(written.whole.steps)
    assert sorted(row.namespaces for row in rows if row.step.is_patch) == [["mail"], ["shop"]]
    assert {tuple(row.namespaces) for row in rows if row.step.stage} == {("data", "shop")}
    assert all(row.gain and row.files for row in rows)


def test_a_risk_refers_to_its_steps_and_keeps_its_advice_without_any(survival, written):
    risks = {risk.name: risk for risk in render(survival).risks}
    numbers = [str(number) for number, step in enumerate(written.whole.steps, 1) if step.stage]
    [reference, *_] = refer_to_steps(risks["data/orders"], written.whole.steps).fixes
    assert [word.strip(",") for word in reference.text.split() if word[0].isdigit()] == numbers
    assert refer_to_steps(risks["lab/probe"], written.whole.steps) is risks["lab/probe"]


def test_a_replaced_store_has_the_downtime_of_the_new_one_and_its_client_also_its_own(survival, written):
    rows = {row.application.name: row for row in application_rows(survival, written)}
    assert (rows["orders"].planned[0].tone, rows["relay"].planned[0].tone) == ("warn", "good")
    assert ["by itself" in rows[name].outcomes[0].text for name in ("web", "relay")] == [True, False]
    assert ("orders" in rows["web"].planned_cause, rows["probe"].planned_cause) == (True, "")


def test_the_filter_narrows_every_section_and_stands_in_the_url(survival, written):
    with open_page(survive_files(survival, written)["report.html"]) as tab:
        search, namespace = tab.locator("#search"), tab.get_by_label("Namespace").first

        def find_sections(name):
            sections = {section: f"#{section}" for section in ("causes", "steps", "remains", "risks", "applications")}
            sections["details"] = "#details td:first-child"  # The rows about nodes stay.
            texts = {key: tab.locator(f"{selector}:visible").all_inner_texts() for key, selector in sections.items()}
            return [section for section in sections if name in " ".join(texts[section])]

        assert tab.locator("ol:visible:not(.harms, .branch ol)").count() == 0
        tab.locator("#details details").evaluate_all("all => all.forEach(details => details.open = true)")
        assert find_sections("relay") == ["causes", "steps", "risks", "applications", "details"]
        assert "remains" in find_sections("probe")
        namespace.select_option("shop")
        tab.get_by_role("link", name="Risks").click()
        assert (find_sections("relay"), find_sections("probe"), tab.url.endswith("#namespace=shop")) == ([], [], True)
        assert find_sections("orders")[:4] == ["causes", "steps", "remains", "risks"]  # It takes down shop/web.
        search.fill(HOSTILE)
        tab.reload()
        assert (namespace.input_value(), search.input_value(), tab.locator("img").count()) == ("shop", HOSTILE, 0)
        assert find_sections("orders") == []
