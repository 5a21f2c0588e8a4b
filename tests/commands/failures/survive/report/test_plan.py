"""How a small plan is shown. All cases share its runs."""

from dataclasses import replace
from pathlib import Path

import pytest

import gxsim
from gxsim.commands.failures.survive.report.page import application_rows, plan_context, refer_to_steps
from gxsim.commands.failures.survive.report.plan_summary import with_plan_summary
from gxsim.commands.failures.survive.report.screen import survive_answer
from gxsim.commands.failures.survive.report.written_plan import plan_files, with_instructions, with_written_plan
from gxsim.commands.failures.survive.written_plan import write_plan
from tests.support import builders as b
from tests.support.answers import assert_transcript, next_words, screen


@pytest.fixture(scope="module")
def result():
    """A patch helps web, but not its dependency db, which is pinned to its node."""
    objects = [b.node("a", cpu="4"), b.node("b", cpu="2")]
    for name, pod_spec in (("web", {}), ("db", {"nodeName": "b"})):
        objects += [b.deployment(f"shop/{name}", 1, cpu="500m", pod_spec=pod_spec), b.service(f"shop/{name}")]
    objects.append(b.document("Model", needs=[{"from": "shop/Deployment/web", "to": "shop/db", "source": "test"}]))
    return gxsim.survive(objects, sizes=1, score=False, with_plan=True)


@pytest.fixture(scope="module")
def written(result):
    return write_plan(result)


def test_transcript(request, result, written):
    answer = with_written_plan(survive_answer(result), written, (), Path("plan"))
    assert_transcript(request, "survive/plan", screen(with_instructions(answer, written, Path("plan"))))


def test_the_page(request, result, written):
    risks = survive_answer(result).risks
    context = plan_context(result, written, risks)
    lines = [f"{row.step.name}: {row[1:]}" for row in context["steps"]]
    lines += [*context["conditions"], *context["omissions"], *sorted(plan_files(result, written))]
    lines += (
        f"{risk.name}: {[str(fix.text) for fix in refer_to_steps(risk, written.whole.steps).fixes]}" for risk in risks
    )
    for row in application_rows(result, written, risks):
        cells = [cell.text for cell in (*row.outcomes, *row.planned)]
        lines.append(f"{row.application.name}: {cells} {row.planned_cause!r} {len(row.fixes)} {row.is_minor}")
    assert_transcript(request, "survive/plan-page", "".join(f"{line}\n" for line in lines))


@pytest.mark.parametrize(
    ("has_steps", "folder", "words"),
    [
        (True, None, ["survive", "--out", "plan"]),
        (True, Path("out"), ["survive", "--apply", "out"]),
        (False, Path("out"), []),
    ],
)
def test_the_step_after_a_plan(result, written, has_steps, folder, words):
    whole = written.whole if has_steps else replace(written.whole, steps=())
    assert next_words(with_plan_summary(survive_answer(result), written.plan, whole, (), folder)) == words


def test_the_measures_of_its_runs(result):
    cells = [
        (row.lost, row.services_lost, row.requests_percent, row.usage_percent, row.over)
        for row in result.matrix.records()
    ]
    assert cells == [("b", 2, 12.5, None, ""), ("a", 0, 50.0, None, "")]
