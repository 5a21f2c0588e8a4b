"""The text of ``gxsim paths``."""

from gxsim.commands.report.render import render
from tests.support.answers import outline


def first_lines(result):
    """Return the headline, the Why and the fixes of each block, and the sentences of the foot."""
    answer = render(result)
    report = outline(answer)
    in_blocks = [text for block in report.blocks for text in (block.why, *(fix.text for fix in block.fixes))]
    return [answer.headline, *in_blocks, *report.foot.sentences]
