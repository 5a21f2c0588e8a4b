"""Give a template of the user's own chart a value for tolerations that reaches only the workloads of the plan.

The value is unset by default, so every other release of the chart renders as before. It is global, so that the
templates of subcharts can use it too.
"""

import re
from pathlib import Path

from gxsim.loader.files.documents import Document
from gxsim.loader.gitops.releases import key_of
from gxsim.loader.render.rendering import Rendering

TOLERATIONS_VALUE = ("global", "nodeFailureTolerations")
_CONTAINERS = re.compile(r"^( +)containers: *\n", re.MULTILINE)
# As in the templates of helm create: the list comes from one value, and is left out if that is empty.
_FROM_VALUE = re.compile(r"\{\{- with (?P<value>\$?\.Values[\w.]+) \}\}\n +tolerations:\n +\{\{-? toYaml \. ")


def find_template(chart: Rendering, document: Document) -> Path | None:
    """Return the file from which *chart* renders *document*, or None."""
    kind_and_name = key_of(document)[::2]
    return next((rendered.source for rendered in chart.objects if rendered.identity[::2] == kind_and_name), None)


def with_tolerations_value(template: str) -> str | None:
    """Return *template* with further ``tolerations`` from the value, or None if its layout is not understood."""
    parent, name = TOLERATIONS_VALUE
    if name in template:
        return template
    matches = [*_CONTAINERS.finditer(template)]
    if len(matches) != 1:
        return None
    value = f"($.Values.{parent}).{name}"
    if block := _FROM_VALUE.search(template):
        both = f"concat ({block['value']} | default list) ({value} | default list)"
        return template[: block.start("value")] + both + template[block.end("value") :]
    if "tolerations" in template:
        return None
    indent, start = matches[0][1], matches[0].start()
    lines = [
        f"{{{{- with {value} }}}}",
        "tolerations:",
        f"  {{{{- toYaml . | nindent {len(indent) + 2} }}}}",
        "{{- end }}",
    ]
    return template[:start] + "".join(f"{indent}{line}\n" for line in lines) + template[start:]
