"""The place in the input at which a finding or an edit is reported."""

from msgspec import Struct


class FileLine(Struct, frozen=True):
    """A *file*, under the name to display, and a *line* in it. Either may be unknown."""

    file: str
    line: int | None = None

    def __str__(self) -> str:
        """Return ``file:line``, or as much of it as is known."""
        return f"{self.file}:{self.line}" if self.file and self.line else self.file


NOWHERE = FileLine("")
