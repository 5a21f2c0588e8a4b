"""Print the warnings of the ``gxsim`` logger, such as the expected duration of a long run."""

import logging
from collections.abc import Iterator
from contextlib import contextmanager

from gxsim.cli.common.output import echo


@contextmanager
def printed_warnings() -> Iterator[None]:
    """Print each distinct warning logged within the block to standard error."""
    logger, handler = logging.getLogger("gxsim"), _WarningHandler()
    logger.addHandler(handler)
    try:
        yield
    finally:
        logger.removeHandler(handler)


class _WarningHandler(logging.Handler):
    def __init__(self) -> None:
        super().__init__()
        self.printed = set[str]()

    def emit(self, record: logging.LogRecord) -> None:
        if (text := record.getMessage()) not in self.printed:
            self.printed.add(text)
            echo(f"warning: {text}", err=True)
