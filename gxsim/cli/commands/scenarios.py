"""``gxsim scenarios``: list the bundled scenarios."""

from gxsim.cli.common.view import View, with_view


@with_view(has_namespaces=False)
def scenarios(*, view: View) -> None:
    """List the bundled scenarios. With -v, show the question that each one asks."""
    from gxsim.cli.common.answers import show_answer
    from gxsim.commands.inputs.scenarios.bundled import scenarios as bundled_scenarios
    from gxsim.commands.inputs.scenarios.report import scenarios_answer

    show_answer(scenarios_answer(bundled_scenarios()), view)
