"""Detect the format of a usage file from its content, and parse it."""

from gxsim.loader.usage_formats.kubectl_top import is_top, read_top
from gxsim.loader.usage_formats.prometheus import is_response, read_response
from gxsim.loader.usage_formats.series import UsageFile
from gxsim.loader.usage_formats.tables import is_csv, read_csv
from gxsim.util.shell_command import InputFromOptions

FIRST_BYTES = 4096


class QueriedUsage(InputFromOptions):
    """A server's name that stands among the input paths. ``usage`` holds the server's response."""

    usage: UsageFile


def is_usage(data: bytes) -> bool:
    """Return True if the UTF-8 *data* starts like ``kubectl top`` output, a Prometheus response or usage CSV."""
    head = data[:FIRST_BYTES]
    return is_response(head) or is_top(head) or is_csv(head)


def read_usage(file: str, data: bytes) -> UsageFile:
    """Parse *data*, which must satisfy ``is_usage``. Raises ScenarioError."""
    if is_response(data[:FIRST_BYTES]):
        return read_response(file, data)
    return (read_top if is_top(data[:FIRST_BYTES]) else read_csv)(file, data.decode())
