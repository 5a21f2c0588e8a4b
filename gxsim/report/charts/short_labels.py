"""Shorten the labels of a picture by dropping the parts of names that do not tell them apart."""

import re
from collections.abc import Sequence

from gxsim.report.charts.shapes import FONT_SIZE, Picture
from gxsim.report.text.wrapping import split_name

LETTER_WIDTH_EM = 0.55  # mean character width in DejaVu Sans, a wide font
MIN_NAME_LENGTH = 12  # after shortening
_NAME = re.compile(rf"[\w./-]{{{MIN_NAME_LENGTH + 1},}}")
_DOMAIN = re.compile(r"^([^./]+)\.[a-z][^/]*$")


def shorten_texts(picture: Picture, width: float) -> Picture:
    """Shorten the texts of *picture* to *width* pixels."""
    labels = shorten_labels([text.text for text in picture.texts], int(width / (LETTER_WIDTH_EM * FONT_SIZE)))
    return picture._replace(texts=[text._replace(text=new) for text, new in zip(picture.texts, labels, strict=True)])


def shorten_labels(labels: Sequence[str], letters: int) -> list[str]:
    """Shorten the names in *labels* until each label has at most *letters* characters, if possible."""
    names = {name for label in labels for name in _NAME.findall(label)}
    hosts = {name: _DOMAIN.sub(r"\1", name) for name in names}
    if len(set(hosts.values())) < len(names):
        hosts = {name: name for name in names}

    def shorten_names(label: str, length: int) -> str:
        return _NAME.sub(lambda name: _short_name(hosts[name[0]], length, [*hosts.values()]), label)

    def fit_label(label: str) -> str:
        lengths = [len(hosts[name]) for name in _NAME.findall(label)]
        for_names = letters - len(_NAME.sub("", label))
        fitting = (
            length
            for length in range(letters, MIN_NAME_LENGTH, -1)
            if sum(min(length, full) for full in lengths) <= for_names
        )
        return shorten_names(label, next(fitting, MIN_NAME_LENGTH))

    return [label if len(label) <= letters else fit_label(label) for label in labels]


def _short_name(name: str, letters: int, names: Sequence[str]) -> str:
    """Keep the end of *name*, or its start if only that distinguishes it from the other *names*."""
    if len(name) <= letters:
        return name
    parts = split_name(name)
    tails = ("".join(parts[first:]) for first in range(1, len(parts)))
    tail = next((tail for tail in tails if len(tail) < letters), name[1 - letters :])
    head = name[: letters - 1]
    others = set(names) - {name}
    if not any(other.endswith(tail) for other in others):
        return f"…{tail}"
    return f"…{name[1 - letters :]}" if any(other.startswith(head) for other in others) else f"{head}…"
