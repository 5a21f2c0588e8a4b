"""Detect the format of a usage file from its content, and parse it.

Every input file passes through here, so the parsers are imported only for a file that is no manifest.
"""

import re

from gxsim.loader.usage_formats.series import UsageFile
from gxsim.util.shell_command import InputFromOptions
lazy from gxsim.loader.usage_formats import kubectl_top, prometheus, tables

FIRST_BYTES = 4096
_MANIFEST = re.compile(rb'^apiVersion: |\A\s*\{\s*"(?:apiVersion|kind)"', re.MULTILINE)


class QueriedUsage(InputFromOptions):
    """A server's name that stands among the input paths. ``usage`` holds the server's response."""

    usage: UsageFile


def is_usage(data: bytes) -> bool:
    """Return True if the UTF-8 *data* starts like ``kubectl top`` output, a Prometheus response or usage CSV."""
    head = data[:FIRST_BYTES]
    if _MANIFEST.search(head):
        return False
    return prometheus.is_response(head) or kubectl_top.is_top(head) or tables.is_csv(head)


def read_usage(file: str, data: bytes) -> UsageFile:
    """Parse *data*, which must satisfy ``is_usage``. Raises ScenarioError."""
    head = data[:FIRST_BYTES]
    if prometheus.is_response(head):
        return prometheus.read_response(file, data)
    if kubectl_top.is_top(head):
        return kubectl_top.read_top(file, data.decode())
    return tables.read_csv(file, data.decode())
