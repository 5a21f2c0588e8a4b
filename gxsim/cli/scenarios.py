"""``gxsim scenarios``: what is bundled."""

from gxsim.cli.view import View, with_view


@with_view(has_namespaces=False)
def scenarios(
    *,
    view: View,
) -> None:
    """List the bundled scenarios with the question each one asks."""
    from gxsim.cli.answers import show_answer
    from gxsim.report.answer import Answer
    from gxsim.report.document import tables_document
    from gxsim.report.grid import Grid, Heading, row
    from gxsim.study.bundled import scenarios as bundled

    answer = bundled()
    questions = {scenario["scenario"]: scenario["question"] for scenario in answer.scenarios.rows()}
    rows = tuple(row(name, question) for name, question in questions.items())
    grid = Grid(
        name="scenarios", title="Bundled scenarios", columns=(Heading("Scenario"), Heading("Question")), rows=rows
    )
    shown = Answer(
        grids=lambda: [grid],
        document=lambda: tables_document("ScenariosResult", answer.tables.values(), scenarios=questions),
    )
    show_answer(shown, view)
