"""Regular expressions in Go's RE2 syntax (github.com/google/re2/wiki/Syntax), as Prometheus and Alertmanager use."""

import re
from functools import cache
from typing import cast

lazy import re2

_GROUP_REFERENCE = re.compile(r"\$(?:\$|(\w+)|\{(\w+)\})")
_MAX_MEMORY_BYTES = 128 << 20  # per pattern: maxSize in Go's regexp/syntax/parse.go


@cache
def compiled(expression: str, dot_matches_newline: bool) -> re.Pattern[str]:
    """Compile *expression* with RE2. Raises re.error if it is invalid.

    The result is a google-re2 pattern, which has the matching methods of ``re.Pattern``.
    """
    options = re2.Options()
    options.dot_nl = dot_matches_newline
    options.max_mem = _MAX_MEMORY_BYTES
    options.log_errors = False
    try:
        return cast(re.Pattern[str], re2.compile(expression, options))
    except re2.error as error:
        raise re.error(error.args[0].decode(errors="replace")) from None
    except UnicodeEncodeError:
        raise re.error("invalid UTF-8") from None


def expanded(template: str, match: re.Match[str]) -> str:
    """Replace ``$1``, ``${1}`` and ``$name`` in *template* with the groups of *match*, like Go's ``Regexp.Expand``."""

    def group(reference: re.Match[str]) -> str:
        name = reference[1] or reference[2]
        if name is None:
            return "$"
        if re.fullmatch("0|[1-9][0-9]{0,7}", name):
            return (match[int(name)] or "") if int(name) <= match.re.groups else ""
        return match.groupdict().get(name) or ""

    return _GROUP_REFERENCE.sub(group, template)
