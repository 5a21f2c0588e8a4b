"""Match the facts in a message without pinning its wording."""

import re


class Like:
    """Compare equal to any text that matches a pattern in which ``...`` stands for any wording.

    ``Like("a.yaml:3: ...'tow'...")`` checks the place and the offending value of an error.
    """

    def __init__(self, pattern):
        self.pattern = pattern

    def __eq__(self, text):
        expression = ".*".join(map(re.escape, self.pattern.split("...")))
        return isinstance(text, str) and re.fullmatch(expression, text, re.DOTALL) is not None

    def __repr__(self):
        return f"Like({self.pattern!r})"
