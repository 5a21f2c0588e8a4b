"""The filters of a page narrow its risks, also those that are folded away."""

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.commands.failures.survive.report.page import survive_files
from gxsim.commands.report.render import render
from gxsim.model.spec.model import Model
from gxsim.report.common.block import Block
from gxsim.report.html import block_html
from gxsim.report.page.page_blocks import list_blocks, list_first_steps
from gxsim.util.sentences import kubectl_command
from tests.support import builders as b
from tests.support.chromium import open_page


def service(key, replicas=1, *, node=None, calls=None):
    """Return a Deployment and its Service. It may be pinned to a *node*, and need the host that it *calls*."""
    env = [{"name": "DATABASE_URL", "value": f"postgres://{calls}:5432/main"}] if calls else []
    pod_spec = {"nodeSelector": {b.HOSTNAME: node}} if node else {}
    return [b.deployment(key, replicas, containers=[b.container(env=env)], pod_spec=pod_spec), b.service(key)]


@pytest.fixture(scope="module")
def survival():
    objects = [b.node("a", cpu="8"), b.node("b", cpu="4"), b.node("c", cpu="2")]
    objects += [*service("data/orders", node="a"), *service("shop/web", 3, calls="orders.data.svc")]
    objects += [*service("mail/relay"), *service("staging/preview", node="b"), *service("docs/site", 3)]
    return gxsim.survive(objects, sizes=1, score=False, advise=False)


def test_a_risk_is_listed_for_its_own_namespace_and_for_those_of_its_clients(survival):
    listed = {entry.subjects[0]: entry for entry in list_blocks(render(survival), Model()) if entry.subjects}
    assert listed["data/orders"].namespaces == ["data", "shop"]
    assert listed["mail/relay"].namespaces == ["mail"]
    assert [name for name, entry in listed.items() if entry.is_minor] == ["staging/preview"]


def test_the_first_steps_follow_the_blocks(survival):
    blocks = list_blocks(render(survival), Model())
    titles = [step.title for step in list_first_steps(blocks)]
    assert titles == [entry.block.title for entry in blocks if not entry.is_minor]


def test_destructive_commands_are_collapsed_and_follow_their_safeguard():
    retain, delete = kubectl_command("patch", "pv", "disk"), kubectl_command("delete", "pvc", "data")
    fix = Fix(Label.TO_DO, "Restore it.", commands=(delete,), safeguard=(retain,), is_destructive=True)
    visible, _, collapsed = block_html(Block(title="db: down", why="", fixes=[fix])).partition("<details>")
    assert "kubectl" not in visible
    assert collapsed.index(str(retain)) < collapsed.index("cannot be undone") < collapsed.index(str(delete))


@pytest.mark.slow
def test_typing_and_choosing_a_namespace_narrow_the_risks(survival):
    with open_page(survive_files(survival)["report.html"]) as tab:
        section, search, namespace = tab.locator("#risks"), tab.locator("#search"), tab.get_by_label("Namespace").first
        first = tab.locator(".first")
        risks = section.locator("li:visible:not([data-subjects='']) > strong")

        def list_subjects():
            return [title.partition(":")[0] for title in risks.all_inner_texts()]

        assert list_subjects() == ["data/orders", "mail/relay"]
        search.press_sequentially("PREVIEW")
        assert list_subjects() == ["staging/preview"]
        search.clear()
        namespace.select_option("shop")
        assert list_subjects() == ["data/orders"]
        assert ("data/orders" in first.inner_text(), "mail/relay" in first.inner_text()) == (True, False)
        search.press_sequentially("relay")
        assert list_subjects() == []
        assert "Nothing here matches" in section.inner_text()
        search.clear()
        namespace.select_option("")
        section.get_by_role("button", name="Show 1 more").click()
        assert list_subjects() == ["data/orders", "mail/relay", "staging/preview"]
