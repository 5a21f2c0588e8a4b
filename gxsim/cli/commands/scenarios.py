"""``gxsim scenarios``: list the bundled scenarios."""

from gxsim.cli.common.view import View, with_view
lazy from gxsim.cli.common.answers import show_answer
lazy from gxsim.commands.inputs.scenarios.bundled import scenarios as bundled_scenarios
lazy from gxsim.commands.inputs.scenarios.report import scenarios_answer


@with_view(has_namespaces=False)
def scenarios(*, view: View) -> None:
    """List the bundled scenarios. With -v, show the question that each one asks."""
    show_answer(scenarios_answer(bundled_scenarios()), view)
