"""Build the files of ``availability --out``: page, JSON, tables and a Scenario for each top cause."""

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import msgspec

from gxsim.commands.failures.availability.availability import Availability
from gxsim.commands.failures.availability.report.screen import availability_answer
from gxsim.loader.case import Case
from gxsim.loader.scenario.kinds import bundled_name
from gxsim.report.page.answer_page import answer_texts
from gxsim.report.text.name_lists import use_name_lists


@use_name_lists(None)
def availability_files(result: Availability, folder: Path) -> dict[str, str]:
    """Return the text of each file for *result* by its name. The Scenarios name their base relative to *folder*."""
    question = "How long is each Service down per year, and why?"
    texts = answer_texts(availability_answer(result), result.tables, name="Availability", question=question)
    return texts | {name: scenario_text(scenario, result.case, folder) for name, scenario in result.scenarios.items()}


def scenario_text(scenario: Mapping[str, Any], case: Case, folder: Path) -> str:
    """Serialise the *scenario* of a cut set as YAML, with paths relative to *folder*."""
    return msgspec.yaml.encode({**scenario, "spec": _base(case, folder) | scenario["spec"]}).decode()


def _base(case: Case, folder: Path) -> dict[str, str]:
    """Refer to the Scenario of *case* as a base, because a run accepts only one Scenario."""
    file = case.document.file if case.document else ""
    if not os.path.isfile(file):
        return {}
    return {"base": bundled_name(file) or os.path.relpath(os.path.realpath(file), folder.resolve())}
