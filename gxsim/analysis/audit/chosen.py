"""Whether a value of the Model is a fact, or was chosen in place of one."""

import re

AS_GIVEN = "which is an assumption that the command treats as fact"


def is_chosen(*sources: str) -> bool:
    """Whether any of these ``source`` fields of a Model has the word chosen or assumed."""
    return any(re.search(r"\b(chosen|assumed)\b", source, re.IGNORECASE) for source in sources)
