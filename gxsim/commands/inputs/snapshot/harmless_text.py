"""Reduce a variable, an argument or an annotation to the words that cannot be a credential, or that gxsim reads.

No list of names recognises every credential, so a word needs a reason to stay: it is an amount, an option, an address,
a file, or in the ``Vocabulary``. Punctuation stays too, because it tells whether a script waits for a Service.
"""

import re

from gxsim.commands.inputs.snapshot.vocabulary import HINT, Vocabulary
from gxsim.simulation.dependencies.host_names import extract_hosts
from gxsim.util.credentials import REDACTED, is_amount, suggests_credential

_REFERENCE = r"\$\([\w.-]+\)|\$\{(?:env:)?[\w.]+\}|\$[A-Z][A-Z0-9]*_[A-Z0-9_]+\b|\{\d+\.\.\.?\d+\}"
_REFERENCES = re.compile(_REFERENCE)
# The start of ${NAME:-default} and an escaped line break count as punctuation.
_TOKEN = re.compile(rf"""\$\{{\w+:-?|\\n|(?P<word>(?:{_REFERENCE}|[^\s"'`;&|<>,\[\]{{}}()=?#\\$])+)""")
_LIST = re.compile(r"""[^\s"';&|]*(?:, [^\s"';&|]*)*""")  # the value of a setting, as in A=true,B=false
_OPTION = re.compile(r"--[A-Za-z](?:[A-Za-z_.-]|\d{1,3}(?!\d))*|-[A-Za-z]{1,3}(?:\d{1,5}[kmgKMG]?)?|-leader-elect\w*")
_KEY = re.compile(r"-?(?:XX:)?[A-Za-z_](?:[A-Za-z_.-]|\d{1,2}(?!\d)){0,79}")
_ASSIGNS = re.compile(r"""=(?!\\?["']?(?:[\s=,;&@)\]}]|$))|\\?["']\s*:""")  # Base64 ends in = too.
# The login in a URL may have any character. A slash ends it only after something that looks like a host.
_LOGIN = re.compile(r"""(?<=://)(?![\w-]+(?:(?:\.[\w-]+)+(?::\d+)?|:\d+)/)(?:(?!://)[^\s"']){1,2000}(?=@)""")
_PLAIN_NAME = r"[A-Za-z_.+-]{0,40}+(?:\d{1,2}(?:\.\d{1,2})*[A-Za-z_.-]{0,40})?"
_PATH = re.compile(rf"{_PLAIN_NAME}(?:/{_PLAIN_NAME})*")
_KNOWN_VALUE = re.compile(rf"\d+|(?:/{_PLAIN_NAME})+|[A-Z]{{2}}:\d+")  # the last as in MinIO's parity EC:2
_FILE = re.compile(r".\.(?:sh|py|js|rb|jar|conf|cnf|cfg|ini|hcl|toml|xml|json|ya?ml|properties|sock)$")
_ADDRESS = re.compile(
    r"(?P<scheme>(?:[a-z][\w+.-]{0,30}:){1,3}/{2,3}|jdbc:oracle:thin:)?(?:(?P<user>[^@]*)@(?://)?)?"
    rf"(?P<host>(?:{_REFERENCE}|[A-Za-z0-9.-])*)(?P<port>:(?:\d{{1,5}}|{_REFERENCE})?)?(?P<path>/.*)?"
)
_DOMAIN = re.compile(r"[a-z0-9.-]+\.(?:svc(?:\.[a-z0-9.-]+)?|local|internal|lan|com|net|org|io)\.?")
_POD_ORDINAL = re.compile(r"-\d{1,2}$|-$|^-")
_LONG_NUMBER = re.compile(r"\d{4,}")
_TIMESTAMP = re.compile(r"\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:\d\d)")


def reduce_text(name: str, text: str, vocabulary: Vocabulary, *, is_program: bool = False) -> str:
    """Replace each word of *text*, the value of the setting *name*, that has no reason to stay with a placeholder.

    If only numbers, keys and punctuation would be left, they may be parts of a password, and all of *text* is replaced.
    """
    if is_program and _PATH.fullmatch(text):
        return text
    hosts = {host.name for host in extract_hosts(text, name) if host.certain}
    text = _LOGIN.sub(lambda login: login[0] if _is_public(login[0], vocabulary) else REDACTED, text)
    parts, end, setting, has_content = [], 0, name, False
    read_until = _find_end_of_value(text, 0) if vocabulary.has_text_setting(name) else 0
    for match in _TOKEN.finditer(text):
        word = match["word"]
        if not word:
            continue
        is_key = _is_key(word, text, match.end())
        is_variable = text.endswith("$", 0, match.start()) and (len(word) == 1 or f"{word}=" in text)  # of a script
        is_known_value = vocabulary.has_known_setting(setting) and _KNOWN_VALUE.fullmatch(word)
        if match.start() < read_until or is_variable or is_known_value:
            kept = word
        elif is_amount(word) or word.isdecimal():
            kept = word if _is_harmless_number(word, setting) else REDACTED
        else:
            kept = word if is_key else _reduce_word(word, hosts, vocabulary)
        is_named_key = is_key and (word.startswith("-") or vocabulary.has_word(word))
        has_content |= is_named_key or (not is_key and _says_something(kept))
        if (is_key or word.startswith("-")) and vocabulary.has_text_setting(word):
            read_until = max(read_until, _find_end_of_value(text, match.end() + 1))
        parts += [text[end : match.start()], kept]
        end, setting = match.end(), word
    reduced = "".join([*parts, text[end:]])
    return reduced if has_content or reduced == text else REDACTED


def _find_end_of_value(text: str, start: int) -> int:
    """Return where the value that begins at *start*, perhaps with a quote, ends."""
    match = _LIST.match(text, start + text.startswith(("'", '"'), start))
    return match.end() if match else start


def _is_key(word: str, text: str, end: int) -> bool:
    """Return True if *word*, which reaches to *end* of *text*, is a plain name that a value is assigned to."""
    if word.endswith(":"):
        return bool(_KEY.fullmatch(word[:-1])) and text[end : end + 1].isspace()
    return bool(_KEY.fullmatch(word) and _ASSIGNS.match(text, end))


def _is_harmless_number(word: str, setting: str) -> bool:
    """Return True if *word*, the number of *setting*, cannot be a PIN or an ID."""
    if suggests_credential(setting) and _LONG_NUMBER.fullmatch(word):
        return False
    return is_amount(word) or word.endswith("0000")


def _says_something(word: str) -> bool:
    """Return True if more than numbers and single letters is left of the reduced *word*."""
    return bool(re.search(r"[A-Za-z]{2}|^-[A-Za-z]|\.\d+\.", word.replace(REDACTED, "")))


def _reduce_word(word: str, hosts: set[str], vocabulary: Vocabulary) -> str:
    """Return *word*, the part of it that is an address, or a placeholder. *hosts* are those that its text names."""
    if _OPTION.fullmatch(word) or _TIMESTAMP.fullmatch(word) or _is_public(word, vocabulary):
        return word
    if _is_file(word, vocabulary):
        return word
    address = _ADDRESS.fullmatch(word)
    if address and _is_address(address, hosts, vocabulary):
        user, path = address["user"], address["path"] or ""
        login = "" if user is None else f"{user if _is_public(user, vocabulary) else REDACTED}@"
        segments = (segment if _is_public(segment, vocabulary) else REDACTED for segment in path.split("/"))
        return f"{address['scheme'] or ''}{login}{address['host']}{address['port'] or ''}{'/'.join(segments)}"
    start = word[0] if word[0] in "/-" else ""  # so that a path or an option stays one
    hint = HINT.search(word)
    return f"{start}{REDACTED}_{hint[0]}" if hint else f"{start}{REDACTED}"


def _is_public(word: str, vocabulary: Vocabulary) -> bool:
    """Return True if *word* consists of variables, amounts and words of the *vocabulary*, as in ``db-0.db:5432``."""
    if vocabulary.has_word(word) or is_amount(word):
        return True
    pieces = re.split(r"[./:@*!+%~]+", _REFERENCES.sub(".", word.replace(REDACTED, ".")))
    names = (_POD_ORDINAL.sub("", piece) if len(pieces) > 1 else piece for piece in pieces)
    return all(not name.strip("-_") or vocabulary.has_word(name) or is_amount(name) for name in names)


def _is_file(word: str, vocabulary: Vocabulary) -> bool:
    """Return True for a path of plain names that lies in a known directory, or has the suffix of a known format."""
    path = _REFERENCES.sub("", word)
    is_in_directory = path.startswith("/") and path.split("/")[1] in vocabulary.directories
    return bool((is_in_directory or _FILE.search(path)) and _PATH.fullmatch(path))


def _is_address(address: re.Match[str], hosts: set[str], vocabulary: Vocabulary) -> bool:
    host = address["host"]
    if address["scheme"] or host.lower().rstrip(".") in hosts or _DOMAIN.fullmatch(_REFERENCES.sub("x", host)):
        return True
    return bool(host) and _is_public(host, vocabulary) and (address["user"] is not None or bool(address["port"]))
