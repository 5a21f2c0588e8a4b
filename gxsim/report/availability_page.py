"""An answer on availability as files: a page, the document, the tables, and scenarios of the likeliest cut sets."""

from pathlib import Path

import msgspec

from gxsim.downtime.availability import Availability
from gxsim.report.answer_page import answer_texts
from gxsim.report.commands.availability import availability_answer
from gxsim.report.files import write_texts


def write_availability(answer: Availability, folder: Path) -> list[Path]:
    """Write *answer* into *folder* as ``write`` does a run, and return the files; raises ScenarioError."""
    question = "How many minutes a year is each Service down, and why?"
    texts = answer_texts(availability_answer(answer), answer.tables, name="Availability", question=question)
    scenarios = {name: msgspec.yaml.encode(scenario).decode() for name, scenario in answer.scenarios.items()}
    return write_texts(texts | scenarios, folder, answer.case)
