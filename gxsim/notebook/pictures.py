"""Which picture belongs to which answer."""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal

from gxsim.errors import ScenarioError
from gxsim.observe.answer import Answer
from gxsim.plan.loss_answer import LossAnswer
from gxsim.plan.place import Placed

if TYPE_CHECKING:
    from gxsim.report.notebook import ShownFigure

Size = Literal["notebook", "slide"]


def figure_of(answer: Answer, *, size: Size = "notebook", sides: tuple[Placed, Placed] | None = None) -> ShownFigure:
    """The picture of *answer*; *sides* are the clusters of a diff. Raises ScenarioError where it has none."""
    raise ScenarioError("plot", "this answer has no picture; its tables say all")


def cluster_picture(placed: Placed) -> str:
    """The nodes of *placed* with their pods, as HTML."""
    return ""


def loss_picture(answer: LossAnswer) -> str:
    """The nodes with their pods once the loss has run its course, as HTML."""
    return ""
