"""Fit the foot into a few lines of a terminal, by leaving whole sentences to ``-v``."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from itertools import zip_longest

from gxsim.report.common.answer import Detail, Essential
from gxsim.report.common.block import Foot
from gxsim.report.text.paragraphs import wrap_sentence
from gxsim.report.text.wrapping import DEFAULT_WIDTH
from gxsim.util.sentences import Sentence, join_sentences

MAX_FOOT_LINES = 8  # at the default width
FOOT_LABEL_WIDTH = len("Not checked: ")


def list_foot_paragraphs(changed: Sequence[str], foot: Foot) -> list[tuple[str, str]]:
    """Return the label and text of each paragraph in a terminal. The findings are not among them."""
    by_label = {"Changed": changed, **replace(foot, findings=()).by_label}
    # Mere pointers share a paragraph.
    pointers = join_sentences(sentence for sentence in foot.more if not isinstance(sentence, Essential))
    by_label["More"] = [*(text for text in foot.more if isinstance(text, Essential)), *filter(None, [pointers])]
    if step := foot.next_step:
        by_label["Next"] = [*([step.purpose + ":"] if step.purpose else []), Sentence(step.command)]
    return [
        ("" if position else f"{label}:", sentence)
        for label, sentences in by_label.items()
        for position, sentence in enumerate(sentences)
    ]


def shorten_foot(foot: Foot, changed: Sequence[str], max_lines: int, with_pointers: Callable[[Foot], Foot]) -> Foot:
    """Keep the sentences of *foot* that fit *max_lines*, together with the lines on what was *changed*.

    All that are ``Essential`` stay. The next step gives way to them and to the first gap. Then the labels take turns.
    *with_pointers* adds to a choice the sentences that point to the rest.
    """

    def fits(choice: Foot) -> bool:
        paragraphs = list_foot_paragraphs(changed, with_pointers(choice))
        return sum(len(wrap_sentence(text, DEFAULT_WIDTH - FOOT_LABEL_WIDTH)) for _, text in paragraphs) <= max_lines

    foot = foot.select(lambda sentence: not isinstance(sentence, Detail))
    chosen = {*foot.findings, *(sentence for sentence in foot.sentences if isinstance(sentence, Essential))}
    if not fits(foot.select({*chosen, *foot.not_checked[:1]}.__contains__)):
        foot = replace(foot, next_step=None)
    for turn in zip_longest(foot.not_checked, foot.assumed, foot.checked, foot.more):
        for sentence in filter(None, turn):
            if fits(foot.select({*chosen, sentence}.__contains__)):
                chosen.add(sentence)
    return foot.select(chosen.__contains__)
