"""Replace credentials in settings, command lines and free text with a placeholder.

A credential is recognised by its name (``DB_PASSWORD``), its position (the password of a URL) or its form (a JWT).
Only the credential is replaced, so host names and ports remain for dependency inference.
"""

import hashlib
import re
from collections.abc import Sequence
from enum import Enum, auto
from functools import lru_cache
from itertools import pairwise

REDACTED = "GXSIM_REDACTED"  # needs no quoting in URLs, JSON or shells, and is not a valid host name
_NUMBERED = re.compile(rf"{REDACTED}_\d+")  # how snapshots without digests tell the values of a setting apart
# A change goes unnoticed once in 65,536 times, and countless values share each digest.
DIGEST_DIGITS = 4
_DIGEST = re.compile(rf"{REDACTED}_x([0-9a-f]{{{DIGEST_DIGITS}}})")
_UNIT = r"(?i:[kmgtpe]i?b?|b|[nuµm]?s|min|[hdwy%])"
_AMOUNT = re.compile(
    rf"[-+]?\d{{1,5}}(?:\.\d{{1,5}})?|[-+]?(?:\d{{1,12}}(?:\.\d{{1,5}})?{_UNIT}){{1,3}}|v?\d{{1,4}}(?:\.\d{{1,4}}){{1,3}}"
)

_WORD = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+")
_CREDENTIAL_WORD = re.compile(
    r"\w*(?:pass(?:word|wd|phrase|code)|ps?wd?|secret|token|credential)s?|(?!by|com)\w*pass"
    r"|\w*(?:api|app|access|account|secret|priv|private|master|auth|user|admin|license|encryption|signing)keys?"
    r"|psk|creds|masterauth|authorization"
)
_AMBIGUOUS_NAME = re.compile(  # an encoding or a variant may follow: SSH_KEY_B64, STRIPE_KEY_LIVE
    r"(?:^|_)(?:keys?|auth|basicauth|bearer|cookie|salt|pepper|sig|signature|pat|pin|sas|jwt|hmac)"
    r"(?:_(?:base|b|hex|data|value|string|header|v|old|new|live|prod|test))*$"
)
# After a credential word, these describe the credential instead of holding it: PASSWORD_FILE, TOKEN_URL.
_DESCRIPTORS = frozenset(
    "file files filename path paths dir directory location name names namespace ref selector id arn url urls uri "
    "host hosts hostname addr address endpoint port server service svc backend provider store manager type mode "
    "servers broker brokers nodes upstream addrs addresses endpoints dsn ms seconds minutes hours days "
    "method format algorithm encryption policy length size ttl timeout expiry expiration lifetime duration interval "
    "enabled disabled required issuer audience user username prefix version kubeconfig checksum".split()
)
_NOT_A_CREDENTIAL = re.compile(
    r"^(?:no|enable|disable|skip|use|allow|checksum)_|(?:^|_)(?:max|min|num)_\w*tokens$"
    r"|(?:^|_)(?:topology|label|annotation|taint|partition|routing|sort|cache|public|pub)_keys?$"
    r"|(?:^|_)(?:tls|pull|existing|cert|ca|from)_secrets?$"  # the name of a Secret
    r"|(?:^|_)(?:proxy|fastcgi|uwsgi|grpc)_pass$(?<!_proxy_pass)"  # nginx directives
)
# Switches, references to variables and paths of files.
_NOT_A_LITERAL = re.compile(
    r"(?i:true|false|yes|no|on|off|none|null|enabled|disabled|[01]|\**)"
    r"|(?:(?:Bearer|Basic) )?(?:\$[A-Z_][A-Z0-9_]*|\$[a-z]+_[a-z_]+|\$\{[\w.]+(?::?-)?\}|\$\([^()]+\)|\{\{.*\}\})"
    r"|\$\((?:<|[a-z]+)(?: .*)?"  # a command substitution, cut short at a nested quote or parenthesis
    r"|/(?:etc|var|run|opt|usr|mnt|tmp|home|root|srv|app|data|vault|conf|secret|cert|tls|key)[\w.-]*/[\w./-]+"
    r"|[\w./-]+\.(?:pem|key|crt|json|ya?ml)"
)
_PLAIN_URL = re.compile(r"(?:https?|grpc)://[a-z0-9.-]+(?::\d+)?(?:/[a-z_-]{0,15}\d?)*")  # too plain to hold a token
_ADDRESS_OR_AMOUNT = re.compile(r"[a-z]://|^[a-z0-9.-]+(?::\d{2,5}|\.svc[a-z.]*)(?:$|[,/])|^\d{1,5}[a-z]{0,2}$")

# OTEL_EXPORTER_OTLP_HEADERS is "k1=v1,k2=v2". Each vendor names its key differently, so all values are masked.
_HEADER_LIST_NAME = re.compile(r"(?i)(?:otlp|otel|exporter)[\w.-]*headers?$")
_HEADER_VALUE = re.compile(r"[\w-]+[ \t]*[=:][ \t]*([^,\n]+)")
# Whoever knows the URL of a webhook can call it. The secret is the first long word with a digit, and all that follows.
_WEBHOOK_NAME = re.compile(r"(?i)hook|heartbeat|healthchecks?|ping_?url|notif")
_URL_TOKEN = r"""(?=[\w-]*\d|[\w-]*[a-z][A-Z])([\w-]{16,}[^\s"'`;,]*)"""
_WEBHOOK_URL = re.compile(rf"""https?://[^\s/"']+(?:/[^\s"']{{0,200}}?)??[/=]{_URL_TOKEN}""")

_VALUE = (
    r"""\\"(?P<escaped>[^"\n]*)\\"|"(?P<double>(?:[^"\\\n]|\\.)*)"|'(?P<single>[^'\n]*)'"""
    r"|[|>][-+]?\n(?P<indent> +)(?P<yaml_block>.*(?:\n(?P=indent).*)*)"
    r"""|(?P<bare>\$\([^()\n]*\)|\{\{[^{}\n]*\}\}|(?:(?i:Bearer|Basic|Token|ApiKey) )?"""
    r"""(?:[^\s"'`;&,]|[;&,](?![\s&"']|$|[\w.-]{1,40}=|(?<=;)[\w ]{1,40}=))+)"""
)
_VALUE_PATTERN = re.compile(_VALUE)
_GAP = r"(?:[ \t]|\\\n)++"  # between the words of a shell command
_ASSIGNMENT = re.compile(
    r"(?<![\w.$-])(?!(?<=[a-z] )[a-z]+: [a-z]+ [a-z])"  # not prose: "failed to fetch token: unexpected status"
    r"(?:([\w.-]{1,100})(?:[ \t]+=[ \t]+|=(?!=)|:[ \t]+"  # name=value, name: value
    r"""|\\?["'](?:[ \t]*(?::|=>)|\][ \t]*=(?!=))[ \t]*)"""  # "name": value, 'name' => value, ['name'] = value
    rf"|(--?[A-Za-z][\w.-]{{1,100}}|requirepass|masterauth){_GAP}(?![-|&<>\\])"  # --name value
    r"|(?:(?<=_header )|(?<=configure set ))([\w.-]{1,100})[ \t]+"  # nginx, AWS CLI
    r"|(?<![/@])((?i:authorization|api-?key|pass|password|x-[\w-]{1,100})):(?![-?+=]|\d{2,5}\b))"  # not host:port
)
_WHOLE_ASSIGNMENT = re.compile(r"(-[\w.-]+)=((?:(?! -).)*)", re.DOTALL)
_FLAG = re.compile(r"--?[A-Za-z][\w.-]+")
_SHELL_SYNTAX = re.compile(r"""[\s"'`;&|]""")

_OTHER_ARGUMENTS = r"(?:[ \t](?:[^\n;&|]|(?<=\\)\n){0,300}?)??[ \t]"
_OPERAND = rf"{_GAP}[^\s;&|-][^\s;&|]*"
_LOGIN = r"""["']?[^\s:"']*:(?!//)([^\s"';]+)"""
# In each pattern of _COMMANDS and _FORMS, the last group that matches is the credential.
_COMMANDS = tuple(
    re.compile(pattern)
    for pattern in (
        rf"(?:redis|valkey|keydb)-cli{_OTHER_ARGUMENTS}-a{_GAP}(?:{_VALUE})",
        r"(?<!-h )(?:mongo(?:sh|dump|restore|export|import)?|sshpass|cqlsh|cypher-shell|rabbitmqadmin| login)"
        rf"{_OTHER_ARGUMENTS}-p{_GAP}(?:{_VALUE})",
        rf"(?:sqlcmd|mosquitto_[ps]ub){_OTHER_ARGUMENTS}-P{_GAP}(?:{_VALUE})",
        rf"ldap(?:search|add|modify|whoami){_OTHER_ARGUMENTS}-w{_GAP}(?:{_VALUE})",
        rf"(?:mysql|mariadb)[a-z-]*{_OTHER_ARGUMENTS}-p(?!assword|ort\b)(?:{_VALUE})",
        rf"mc (?:alias set|config host add)(?:{_OPERAND}){{3}}{_GAP}(?:{_VALUE})",
        rf"(?:rabbitmqctl (?:add_user|change_password)|sentinel auth-pass){_OPERAND}{_GAP}(?:{_VALUE})",
        rf"curl{_OTHER_ARGUMENTS}(?:-[a-zA-Z]*u|--user)[ =]?{_LOGIN}",
        rf"fabric-ca-server{_OTHER_ARGUMENTS}(?:-b|--boot)[ =]{_LOGIN}",
        rf"(?<!\S)(?:-u|--user)[ =](?![^\s:]*:\d{{1,5}}\b){_LOGIN}",  # not uid:gid or host:port
    )
)
_FORMS = tuple(
    re.compile(pattern)
    for pattern in (
        r"(?s)(-----BEGIN [A-Z ]*PRIVATE KEY[A-Z ]*-----.*?(?:-----END [A-Z ]*-----|$))",
        # user:password@host. Real passwords contain unescaped / and @, so host:port/a@b is excluded explicitly.
        r"""://[^\s:/?"']*:(?!\d{1,5}[/?;,])((?:(?!://|[?&;]\w+=)[^\s"']){1,2000})@(?!sha256:)""",
        r"""(?<![\w./:@-])[\w.-]+:([^\s"':,/@]{1,300})@(?!sha256:)[\w.-]+:\d""",  # the same without a scheme
        r"https?://([\w-]{16,})(?::[\w-]*)?@",  # a token as the user, as in a Sentry DSN
        r"""(?:nats|rediss?)://([^\s"':,/@]+)@""",
        r"""(?<![\w.-])[\w.-]+:(?!//|oracle:|thin:)([^\s"']{1,300})@(?:tcp|unix)?\(""",  # go-sql-driver/mysql
        r"oracle:thin:\w+/([^\s@]+)@",
        r""";(?:Password|Pwd)=([^;"'{\n]+)(?:;|$)""",  # ADO.NET, where a value may contain spaces
        r"<\w*(?i:password|secret|token)>([^<\n]+)</",
        r"[?&](?:key|code)=([\w%=+/-]{12,})",
        r"(?:hooks\.slack\.com/\w+|discord(?:app)?\.com/api/webhooks|webhook\.office\.com/\w+)/([\w/@-]+)",
        rf"""https?://(?:[^\s"']{{0,200}}?[./])?(?:web)?hooks?[./][^\s"']{{0,200}}?(?<=[/=]){_URL_TOKEN}""",
        r"api\.telegram\.org/bot(\d+:[\w-]+)",
        r"Bearer ([\w.~+/=-]{8,})",
        r"(?<![\w-])(eyJ[\w-]{8,}\.[\w-]{8,}\.[\w-]*)",  # JWT
        r"\b((?:AKIA|ASIA)[A-Z0-9]{16}\b|(?:gh[pousr]_|github_pat_|glpat-|xox[abprs]-|[sr]k_live_|hvs\.|AIza)[\w-]{16,})",
        r"(?i:password|identified (?:with \w+ )?by) '([^'\n]+)'",  # SQL
        r'\suser_\w+="([^"\n]+)"(?=(?:\s+\w+="[^"\n]*")*\s*;)',  # the accounts in Kafka's JAAS configuration
        r"\$\{\w*(?:PASSWORD|PASS|SECRET|TOKEN):[-=]([^${}]+)\}",  # default of a shell variable
    )
)


class _Evidence(Enum):
    """How strongly the name of a setting indicates a credential."""

    NONE = auto()
    WEAK = auto()  # AUTH may be a password or the address of a service
    STRONG = auto()


def digest_value(value: str) -> str:
    """Return a digest that shows whether *value* has changed, and is too short to recover it from."""
    return hashlib.sha256(value.encode(errors="replace")).hexdigest()[:DIGEST_DIGITS]


def with_digest(redacted: str, original: str) -> str:
    """Add the digest of *original* to the first placeholder in its *redacted* form."""
    return redacted.replace(REDACTED, f"{REDACTED}_x{digest_value(original)}", 1)


def find_digest(text: str) -> str:
    """Return the digest that ``with_digest`` has added to *text*, or ""."""
    match = _DIGEST.search(text)
    return match[1] if match else ""


def is_amount(word: str) -> bool:
    """Return True for a short number, a quantity, a duration, a version or an IPv4 address."""
    return bool(_AMOUNT.fullmatch(word))


@lru_cache(maxsize=1 << 14)
def mask_setting(name: str, value: str) -> str:
    """Mask all of *value* if *name* marks it as a credential, and otherwise the credentials inside it."""
    return mask_text(_mask_by_name(name, value))


def suggests_credential(name: str) -> bool:
    """Return True if a setting with this *name* may hold a credential, whatever its value."""
    is_named = _classify_name(name) is not _Evidence.NONE
    return is_named or bool(_HEADER_LIST_NAME.search(name) or _WEBHOOK_NAME.search(name))


def _mask_by_name(name: str, value: str) -> str:
    """Mask the part of *value* that the *name* of its setting marks as a credential."""
    if is_credential(name, value):
        return REDACTED
    if _HEADER_LIST_NAME.search(name):
        return _HEADER_VALUE.sub(_mask_last_group, value)
    if _WEBHOOK_NAME.search(name):
        return _WEBHOOK_URL.sub(_mask_last_group, value)
    return value


@lru_cache(maxsize=1 << 14)
def mask_text(text: str) -> str:
    """Mask the credentials in a URL, connection string, script or configuration snippet."""
    text = _NUMBERED.sub(REDACTED, text)
    for pattern in (*_FORMS, *_COMMANDS):
        text = pattern.sub(_mask_last_group, text)
    parts, end = [], 0
    for assignment in _ASSIGNMENT.finditer(text):
        name = assignment[assignment.lastindex or 0]
        if assignment.start() < end or not suggests_credential(name):
            continue
        value = _VALUE_PATTERN.match(text, assignment.end())
        if not value or not value.lastindex:
            continue
        masked = _mask_by_name(name, value[value.lastindex])
        if masked != value[value.lastindex]:
            parts += [text[end : value.start(value.lastindex)], masked]
            end = value.end(value.lastindex)
    return "".join([*parts, text[end:]])


def mask_arguments(arguments: Sequence[str]) -> list[str]:
    """Mask the credentials in a command line, where an option and its value may be separate *arguments*."""
    # Each argument becomes one shell word of the same length, so that the patterns for scripts apply.
    password_offsets = _find_passwords(" ".join(_SHELL_SYNTAX.sub("_", argument) for argument in arguments))
    masked, start = [], 0
    for previous, argument in pairwise(["", *arguments]):
        split = next((offset - start for offset in password_offsets if 0 <= offset - start < len(argument)), None)
        if split is None:
            masked.append(_mask_argument(argument, previous))
        else:
            masked.append(argument[:split] + mask_setting("password", argument[split:]))
        start += len(argument) + 1
    return masked


@lru_cache(maxsize=1 << 12)
def _find_passwords(command: str) -> Sequence[int]:
    """Return the offsets in *command* at which a known client program takes a password."""
    return sorted(match.start(match.lastindex or 0) for pattern in _COMMANDS for match in pattern.finditer(command))


def _mask_argument(argument: str, previous: str) -> str:
    """Mask the credentials in one command-line *argument*, which may be the value of the option *previous*."""
    if assignment := _WHOLE_ASSIGNMENT.fullmatch(argument):
        return f"{assignment[1]}={mask_setting(assignment[1], assignment[2])}"
    if _FLAG.fullmatch(previous) and not argument.startswith("-"):
        return mask_setting(previous, argument)
    return mask_text(argument)


def _mask_last_group(match: re.Match[str]) -> str:
    """Return the matched text with its last group redacted, unless that group is not a literal value."""
    text = match.string
    start, end = match.span(match.lastindex or 0)
    if _NOT_A_LITERAL.fullmatch(text, start, end):
        return match[0]
    return text[match.start() : start] + REDACTED + text[end : match.end()]


def is_credential(name: str, value: str) -> bool:
    """Return True if *name* marks *value* as a credential."""
    evidence = _classify_name(name)
    if evidence is _Evidence.NONE or _NOT_A_LITERAL.fullmatch(value.strip()):
        return False
    if evidence is _Evidence.STRONG:
        return not _PLAIN_URL.fullmatch(value)
    return not _ADDRESS_OR_AMOUNT.search(value)


@lru_cache(maxsize=1 << 12)
def _classify_name(name: str) -> _Evidence:
    """Rate how strongly the *name* of a setting suggests that its value is a credential."""
    if name == "key":  # the field of selectors, tolerations and secretKeyRef
        return _Evidence.NONE
    prefix, _, suffix = name.partition("/")
    words = [word.lower() for word in _WORD.findall(suffix if suffix and "." in prefix else name)]
    if not words or _NOT_A_CREDENTIAL.search("_".join(words)):
        return _Evidence.NONE
    if _CREDENTIAL_WORD.fullmatch(words[-1]) or words[-2:] == ["secret", "id"]:  # Vault's AppRole password
        return _Evidence.STRONG
    if _AMBIGUOUS_NAME.search("_".join(words)):
        return _Evidence.WEAK
    for previous, word in reversed(list(zip(["", *words], words, strict=False))):
        if word in _DESCRIPTORS:
            break
        if _CREDENTIAL_WORD.fullmatch(previous + word if word == "key" else word):
            return _Evidence.WEAK
    return _Evidence.NONE
