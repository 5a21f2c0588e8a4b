"""What ``wrap_sentence`` folds with backslashes."""

import pytest

from gxsim.report.text.paragraphs import wrap_sentence
from gxsim.util.sentences import Code, Command, Sentence

WORDS = ("kubectl", "drain", "worker-2", "--ignore-daemonsets")


@pytest.mark.parametrize(
    ("part", "width", "expected"),
    [
        (Command(WORDS[0], WORDS[1:]), 30, ["kubectl drain worker-2 \\", "  --ignore-daemonsets"]),
        (Command(WORDS[0], WORDS[1:]), 50, [" ".join(WORDS)]),
        (Code(" ".join(WORDS)), 30, [" ".join(WORDS)]),
    ],
    ids=["a long command", "a command that fits", "code that is not for the shell"],
)
def test_only_a_command_that_exceeds_the_width_is_folded(part, width, expected):
    assert wrap_sentence(Sentence(part), width) == expected
