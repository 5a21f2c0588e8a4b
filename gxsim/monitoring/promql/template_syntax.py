"""Parse Go's text/template into a tree. The grammar is that of https://pkg.go.dev/text/template."""

import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from typing import NamedTuple

WHITESPACE = " \t\r\n"
MAX_DEPTH = 50  # Nested actions and parentheses.
_OPENING = re.compile(r"\{\{(-[ \t\r\n])?")
_COMMENT = re.compile(r"/\*.*?\*/([ \t\r\n]-)?\}\}", re.DOTALL)
_TOKEN = re.compile(
    r"""(?P<end>(?:[ \t\r\n]+-)?\}\}) | (?P<blank>[ \t\r\n]+) | (?P<sign>:=|[=|(),])
    | (?P<string>"(?:[^"\\\n]|\\.)*"|`[^`]*`) | (?P<letter>'(?:[^'\\\n]|\\.)+')
    | (?P<number>[+-]?\.?\d(?:[eEpP][+-]|[\w.])*) | (?P<field>(?:\.\w+)+|\.) | (?P<variable>\$\w*) | (?P<word>\w+)""",
    re.VERBOSE,
)
_ESCAPE = re.compile(rb"\\(?:x([0-9a-fA-F]{2})|([0-3][0-7]{2})|u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|(.))")
ESCAPES = dict(zip("abfnrtv\\\"'", "\a\b\f\n\r\t\v\\\"'", strict=True))
_CONSTANTS = {"true": True, "false": False, "nil": None}


class TemplateError(Exception):
    """A template that Go rejects or cannot execute. *at* is the offending part."""

    def __init__(self, problem: str, at: TemplateTerm | TemplateCommand | Token | None = None):
        super().__init__(problem)
        self.at = at


class Token(NamedTuple):
    """A token at index *start* of the template.

    *kind* is ``text``, ``begin``, ``eof`` or a group name of ``_TOKEN``.
    """

    kind: str
    text: str
    start: int


@dataclass(frozen=True, slots=True)
class TemplateTerm:
    """An operand and the *fields* accessed on it. *kind* is constant, dot, variable, function or pipeline."""

    kind: str
    value: object
    fields: tuple[str, ...]
    text: str
    start: int


@dataclass(frozen=True, slots=True)
class TemplateCommand:
    """A value, or a function or method with its arguments."""

    terms: tuple[TemplateTerm, ...]

    @property
    def text(self) -> str:
        return " ".join(term.text for term in self.terms)

    @property
    def start(self) -> int:
        return self.terms[0].start


@dataclass(frozen=True, slots=True)
class TemplatePipeline:
    """Commands joined by ``|``.

    The result goes to *variables*, which are declared (``:=``) unless *assigns* is set (``=``).
    """

    commands: tuple[TemplateCommand, ...]
    variables: tuple[str, ...] = ()
    assigns: bool = False


@dataclass(frozen=True, slots=True)
class TemplateAction:
    """A ``{{ }}`` action.

    *keyword* is ``if``, ``with``, ``range``, ``template`` (with a *name*), ``break``, ``continue``, or empty for a
    plain pipeline.
    """

    keyword: str
    pipeline: TemplatePipeline = TemplatePipeline(())
    body: Body = ()
    otherwise: Body = ()
    name: str = ""


Body = tuple[str | TemplateAction, ...]


class ParsedTemplate(NamedTuple):
    """The *body* of a template and the named templates that it defines."""

    body: Body
    definitions: Mapping[str, Body]


def parse_template(text: str, functions: Collection[str]) -> ParsedTemplate:
    """Parse *text*, which may call the named *functions*. Raise TemplateError if it is invalid."""
    parser = _Parser([*tokenize(text), Token("eof", "EOF", len(text))], functions)
    body, closing = parser.parse_body()
    if closing.kind != "eof":
        raise TemplateError(f"unexpected {{{{{closing.text}}}}}", closing)
    return ParsedTemplate(body, parser.definitions)


def tokenize(text: str) -> Iterator[Token]:
    """Yield the tokens of *text*, skipping whitespace and comments and applying trim markers.

    Raise TemplateError if invalid.
    """
    start, is_trimmed = 0, False
    while True:
        opening = _OPENING.search(text, start)
        plain = text[start : opening.start() if opening else None].lstrip(WHITESPACE if is_trimmed else "")
        yield Token("text", plain.rstrip(WHITESPACE if opening and opening[1] else ""), start)
        if not opening:
            return
        if comment := _COMMENT.match(text, opening.end()):
            start, is_trimmed = comment.end(), bool(comment[1])
            continue
        yield Token("begin", "{{", opening.start())
        for token in _action_tokens(text, opening.end()):
            yield token
        start, is_trimmed = token.start + len(token.text), token.text != "}}"


def _action_tokens(text: str, start: int) -> Iterator[Token]:
    """Yield the tokens from index *start* up to and including the closing braces of the action."""
    while match := _TOKEN.match(text, start):
        if match.lastgroup != "blank":
            yield Token(str(match.lastgroup), match[0], start)
        if match.lastgroup == "end":
            return
        start = match.end()
    letter = text[start : start + 1]
    problems = {"": "unclosed action", '"': "unterminated quoted string", "`": "unterminated raw quoted string"}
    raise TemplateError(problems.get(letter, f"bad character {letter!r}"), Token("sign", letter, start))


class _Parser:
    """A recursive descent parser that tracks the variables in scope."""

    def __init__(self, all_tokens: list[Token], functions: Collection[str]):
        self.definitions: dict[str, Body] = {}
        self._unread, self._functions = all_tokens[::-1], functions
        self._variables, self._open = ["$"], list[str]()

    def parse_body(self) -> tuple[Body, Token]:
        """Parse text and actions up to ``end``, ``else`` or the end of the template.

        Return them and that closing token.
        """
        parts: list[str | TemplateAction] = []
        while (token := self._unread.pop()).kind != "eof":
            if token.kind == "text":
                parts.append(token.text)
            elif self._unread[-1].text in ("end", "else"):
                return tuple(parts), self._unread.pop()
            else:
                parts.append(self._parse_action())
        return tuple(parts), token

    def _parse_action(self) -> str | TemplateAction:
        if keyword := self._accept("if", "with", "range"):
            return self._parse_control(keyword)
        if keyword := self._accept("define", "block", "template"):
            return self._parse_named_template(keyword)
        if keyword := self._accept("break", "continue"):
            if "range" not in self._open:
                raise TemplateError(f"{{{{{keyword}}}}} outside {{{{range}}}}", self._unread[-1])
            self._expect("end", keyword)
            return TemplateAction(keyword)
        return TemplateAction("", self._parse_closed_pipeline("command"))

    def _parse_control(self, keyword: str) -> TemplateAction:
        """Parse an ``if``, ``with`` or ``range`` action up to its ``end``."""
        declared = len(self._variables)
        pipeline = self._parse_closed_pipeline(keyword)
        self._enter(keyword)
        body, closing = self.parse_body()
        self._open[-1] = "else"
        otherwise: Body = ()
        if closing.text == "else" and keyword != "range" and self._accept(keyword):
            otherwise = (self._parse_control(keyword),)
        else:
            if closing.text == "else":
                self._expect("end", "else")
                otherwise, closing = self.parse_body()
            self._close(closing)
        self._open.pop()
        del self._variables[declared:]
        return TemplateAction(keyword, pipeline, body, otherwise)

    def _parse_named_template(self, keyword: str) -> str | TemplateAction:
        """Parse a ``template`` call, a ``define``, or a ``block``, which is both."""
        name = _unquote(self._expect("string", f"{keyword} clause"))
        has_argument = keyword != "define" and self._unread[-1].kind != "end"
        call = TemplateAction(
            "template", self._parse_pipeline(keyword) if has_argument else TemplatePipeline(()), name=name
        )
        self._expect("end", f"{keyword} clause")
        if keyword != "template":
            outer = self._variables, self._open
            self._variables, self._open = ["$"], [keyword] * len(self._open)
            self._enter(keyword)
            self.definitions[name], closing = self.parse_body()
            self._close(closing)
            self._variables, self._open = outer
        return "" if keyword == "define" else call

    def _parse_closed_pipeline(self, context: str) -> TemplatePipeline:
        """Parse a pipeline and the closing braces. *context* names the construct in error messages."""
        pipeline = self._parse_pipeline(context)
        self._expect("end", context)
        return pipeline

    def _parse_pipeline(self, context: str) -> TemplatePipeline:
        """Parse optional variable declarations and the commands after them. *context* names the construct in errors."""
        ahead = self._unread[:-5:-1]
        count = 2 if context == "range" and [token.text for token in ahead[1:2]] == [","] else 1
        sign = "".join(token.text for token in ahead[2 * count - 1 : 2 * count])
        variables: tuple[str, ...] = ()
        if ahead[0].kind == "variable" and sign in (":=", "="):
            variables = tuple(token.text for token in ahead[: 2 * count : 2])
            del self._unread[-2 * count :]
            self._variables += variables
        commands = [self._parse_command(context)]
        while self._accept("|") and self._unread[-1].kind != "end":
            commands.append(self._parse_command(context))
            if commands[-1].terms[0].kind == "constant":
                raise TemplateError(f"non executable command in pipeline stage {len(commands)}", commands[-1])
        return TemplatePipeline(tuple(commands), variables, sign == "=")

    def _parse_command(self, context: str) -> TemplateCommand:
        terms = []
        while self._unread[-1].kind != "end" and self._unread[-1].text not in ("|", ")"):
            terms.append(self._parse_term())
        if not terms:
            raise TemplateError(f"missing value for {context}", self._unread[-1])
        return TemplateCommand(tuple(terms))

    def _parse_term(self) -> TemplateTerm:
        first = last = self._unread.pop()
        if first.kind == "field":
            return TemplateTerm("dot", None, tuple(filter(None, first.text.split("."))), first.text, first.start)
        if first.text == "(":
            self._enter("(")
            pipeline = self._parse_pipeline("parenthesized pipeline")
            self._open.pop()
            last = self._unread.pop()
            if last.text != ")":
                raise TemplateError("unclosed left paren", last)
            text = f"({' | '.join(command.text for command in pipeline.commands)})"
            term = TemplateTerm("pipeline", pipeline, (), text, pipeline.commands[0].start)
        else:
            term = TemplateTerm(*self._classify_token(first), (), first.text, first.start)
        if self._unread[-1].kind == "field" and self._unread[-1].start == last.start + len(last.text):
            fields = self._unread.pop()
            return TemplateTerm(
                term.kind, term.value, tuple(fields.text.split(".")[1:]), term.text + fields.text, fields.start
            )
        return term

    def _classify_token(self, token: Token) -> tuple[str, object]:
        """Return the kind and value of a term that consists of a single *token*."""
        match token.kind:
            case "variable" if token.text in self._variables:
                return "variable", token.text
            case "variable":
                raise TemplateError(f'undefined variable "{token.text}"', token)
            case "word" if token.text in _CONSTANTS:
                return "constant", _CONSTANTS[token.text]
            case "word" if token.text in self._functions:
                return "function", token.text
            case "word":
                raise TemplateError(f'function "{token.text}" not defined', token)
            case "string":
                return "constant", _unquote(token)
            case "letter" if len(letter := _unquote(token)) == 1:
                return "constant", ord(letter)
            case "number":
                return "constant", _parse_number(token)
        raise TemplateError(f'unexpected "{token.text}" in operand', token)

    def _accept(self, *texts: str) -> str:
        """Consume and return the next token's text if it is one of *texts*. Otherwise consume nothing and return ""."""
        return self._unread.pop().text if self._unread[-1].text in texts else ""

    def _expect(self, kind: str, context: str) -> Token:
        """Consume the next token. Raise TemplateError unless it is of *kind*."""
        token = self._unread.pop()
        if token.kind != kind:
            raise TemplateError(f'unexpected "{token.text}" in {context}', token)
        return token

    def _enter(self, keyword: str) -> None:
        """Open a nested construct. Raise TemplateError if the nesting is too deep."""
        self._open.append(keyword)
        if len(self._open) > MAX_DEPTH:
            raise TemplateError("max expression depth exceeded", self._unread[-1])

    def _close(self, closing: Token) -> None:
        """Check that the token *closing* is ``end``, and consume its closing braces."""
        if closing.text != "end":
            raise TemplateError(f"unexpected {closing.text}", closing)
        self._expect("end", "end")


def _parse_number(token: Token) -> int | float:
    text = token.text.lower()
    try:
        if re.search("[.p]" if "0x" in text else "[.e]", text):
            return float.fromhex(text) if "0x" in text else float(text)
        return int(text, 8 if re.fullmatch(r"[+-]?0\d+", text) else 0)
    except ValueError, OverflowError:
        raise TemplateError(f'bad number syntax: "{token.text}"', token) from None


def _unquote(token: Token) -> str:
    if token.text[0] == "`":
        return token.text[1:-1].replace("\r", "")
    try:
        return _ESCAPE.sub(_unescape, token.text[1:-1].encode()).decode(errors="replace")
    except KeyError, ValueError:
        raise TemplateError("invalid syntax", token) from None


def _unescape(escape: re.Match[bytes]) -> bytes:
    byte, octal, short, long, letter = escape.groups()
    if byte or octal:
        return bytes([int(byte, 16) if byte else int(octal, 8)])
    return (ESCAPES[letter.decode()] if letter else chr(int(short or long, 16))).encode()
