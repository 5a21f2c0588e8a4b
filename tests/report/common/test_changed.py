"""Every format says what was changed, and which change had no effect."""

import re

import pytest

import gxsim
from gxsim.commands.report.render import render
from gxsim.report.common.input_summary import answer_document
from gxsim.report.html import answer_html
from gxsim.report.markdown import answer_markdown
from gxsim.report.terminal import terminal_lines
from tests.support import builders as b

CLUSTER = [b.node("small", cpu="2"), b.node("large", cpu="8"), b.deployment("shop/web", 2), b.deployment("shop/api", 1)]


def answer(**changes):
    return render(gxsim.place(gxsim.cluster(CLUSTER, **changes).case))


@pytest.mark.parametrize("show", [lambda shown: "\n".join(terminal_lines(shown)), answer_markdown, answer_html])
def test_text_names_the_changes(show):
    text = re.sub("`|<[^>]*>", "", show(answer(scale=["shop/web=3", "shop/api=1"])))
    assert "Changed:" in text
    assert "--scale shop/api=1 has no effect" in text
    assert "--scale shop/web=3" in text
    assert "--scale shop/web=3 has no effect" not in text
    assert "Changed:" not in show(answer())


def test_json_has_the_outcome_of_each_change():
    assert answer_document(answer(scale="shop/api=1"))["changed"] == [
        {"option": "--scale", "value": "shop/api=1", "outcome": "unchanged"}
    ]
    assert "changed" not in answer_document(answer())


def test_saved_output_names_an_applied_file_without_its_folder(tmp_path):
    file = b.write_yaml(tmp_path / "more.yaml", [b.deployment("shop/cart", 1)])
    assert answer_document(answer(apply=file))["changed"][0]["value"] == "more.yaml"
