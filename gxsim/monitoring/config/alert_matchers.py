"""Parse Alertmanager matchers such as ``severity=critical`` or ``{"k8s.pod"=~"web-.*", a!=b}``.

Like Alertmanager by default, the parser tries the classic syntax first and falls back to the UTF-8 syntax
(FallbackMatchersParser in matcher/compat/parse.go).
"""

import re

from gxsim.model.prometheus.labels import Matcher, pattern_of

_QUOTED = r'"(?:[^"\\]|\\.)*"'
_OPERATOR = r"\s*(=~|=|!=|!~)\s*"
_CLASSIC = re.compile(
    rf'\s*([a-zA-Z_:][a-zA-Z0-9_:]*+)\s*+(?>(=~|=|!=|!~))\s*+({_QUOTED}\s*|(?:\\[^,]|[^",\\]|\\(?=,|\Z))*+)(?:,|\Z)',
    re.DOTALL,
)
_WORD = rf"""({_QUOTED}|[^\s{{}}!=~,\\"'`]+)"""
_UTF8 = re.compile(rf"\s*{_WORD}{_OPERATOR}{_WORD}\s*(?:,|\Z)")
_GO_ESCAPE = re.compile(rb"\\(x[0-9a-fA-F]{2}|[0-3][0-7]{2}|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8}|.)")
_GO_LETTERS = dict(zip(b'abfnrtv\\"', b'\a\b\f\n\r\t\v\\"', strict=True))


def parse_matchers(text: str) -> list[Matcher]:
    """Parse the matchers in *text*. Raise ValueError if it is invalid."""
    if (classic := _split(_CLASSIC, text.removeprefix("{").removesuffix("}"))) is not None:
        return [
            validate_matcher(Matcher(name, operator, _unescape_classic(value))) for name, operator, value in classic
        ]
    inner = text.strip()
    if (utf8 := _split(_UTF8, inner[1:-1] if inner[:1] + inner[-1:] == "{}" else inner)) is not None:
        return [validate_matcher(Matcher(_unquote(name), operator, _unquote(value))) for name, operator, value in utf8]
    raise ValueError(f'expected matchers such as severity="critical" or team=~"a|b", got {text!r:.80}')


def validate_matcher(matcher: Matcher) -> Matcher:
    """Return *matcher* unchanged. Raise ValueError if its regular expression is invalid."""
    if "~" in matcher.operator:
        try:
            pattern_of(matcher.value)
        except re.error as error:
            raise ValueError(f"expected a regular expression, got {matcher.value!r:.80}: {error.msg}") from None
    return matcher


def _split(pattern: re.Pattern[str], text: str) -> list[tuple[str, ...]] | None:
    """Split *text* into the name, operator and value of each match of *pattern*.

    Return None if anything is left over.
    """
    parts, position, end = [], 0, len(text.rstrip())
    while position < end:
        if (match := pattern.match(text, position)) is None:
            return None
        parts.append(match.groups())
        position = match.end()
    return parts


def _unescape_classic(text: str) -> str:
    """Unescape a value in the classic syntax. A backslash that escapes nothing is literal (pkg/labels/parse.go)."""
    inner = text.rstrip()[1:-1] if text.startswith('"') else text.rstrip()
    return re.sub(r'\\([n"\\])', lambda escape: escape[1].replace("n", "\n"), inner)


def _unquote(text: str) -> str:
    """Unquote *text* if it is a Go string literal. Raise ValueError for an invalid escape."""
    return _GO_ESCAPE.sub(_unescape, text[1:-1].encode()).decode() if text.startswith('"') else text


def _unescape(escape: re.Match[bytes]) -> bytes:
    """Return the bytes that one Go *escape* sequence stands for. Raise ValueError if it is invalid."""
    code = escape[1]
    if len(code) == 1:
        if code[0] not in _GO_LETTERS:
            raise ValueError("invalid escape sequence in quotes; use two backslashes for a literal one")
        return bytes([_GO_LETTERS[code[0]]])
    if code[:1] in b"uU":
        return chr(min(int(code[1:], 16), 0x110000)).encode()
    return bytes([int(code[1:], 16) if code[:1] == b"x" else int(code, 8)])
