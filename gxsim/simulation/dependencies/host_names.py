"""Extract host names from text such as an environment variable, a command line or a configuration file.

A bare word is not a host name: ``cart`` may be a feature and ``wordpress`` a user. Context makes it one: a URL, a
following port, a program that takes a host, or a setting whose name says so. The rules were measured on the manifests
of eleven public applications.
"""

import re
from collections.abc import Iterator
from functools import lru_cache
from typing import NamedTuple


class HostMention(NamedTuple):
    """A lower-case host name, its port (0 if none is given), and the name of the setting that contains it, if any.

    *certain* is True if only a host can appear in that context. Other matches may be an image with its tag or part of a
    password, so they count only if a Service has that name.
    """

    name: str
    port: int = 0
    setting: str = ""
    certain: bool = False


_NAME = r"[A-Za-z0-9](?:[A-Za-z0-9.-]{0,251}[A-Za-z0-9])?"  # RFC 1123
_ADDRESS = re.compile(rf"({_NAME})\.?(?::(\d{{1,5}})|:\$[\w({{}})]+|:)?(?:/.*)?")
_URL = re.compile(r"(?<![\w+.-])([A-Za-z][\w+.-]{0,30})://([^\s\"'`<>|]*)")
_WITH_PORT = re.compile(rf"(?<![\w./$%{{-])({_NAME}):(\d{{2,5}})(?![\w@.-])")  # a password may precede an @
_IN_CLUSTER = re.compile(rf"(?<![\w.$%-])({_NAME}\.svc(?:\.{_NAME})?)(?::(\d{{1,5}}))?(?![\w@-])")
_GO_MYSQL = re.compile(rf"@tcp\(({_NAME})(?::(\d{{1,5}}))?\)")  # go-sql-driver/mysql, "DSN (Data Source Name)"
_BASH_SOCKET = re.compile(rf"/dev/tcp/({_NAME})/(\d{{1,5}})?")  # Bash Reference Manual, "Redirections"
_REPLICA_OF = re.compile(rf"(?<![\w.])(?:replicaof|slaveof)[ \t]+({_NAME})[ \t]+(\d{{1,5}})")  # redis.conf
# JDBC Developer's Guide, "Database URLs"
_ORACLE = re.compile(rf"oracle:thin:[^@\s]{{0,200}}@(?://)?({_NAME}):(\d{{1,5}})")
_SQL_SERVER = re.compile(  # SqlConnection.ConnectionString, keyword "Data Source"
    rf"(?i)(?:^|[;\"'])\s*(?:Server|Data Source)\s*=\s*(?:tcp:)?({_NAME})(?:\\\w+)?(?:,(\d{{1,5}}))?\s*;"
)
_PROGRAM = re.compile(
    r"(?<![\w.-])(?:(nc|ncat|netcat|telnet|nslookup|dig|getent hosts|ping|curl|wget|wait-for[\w.-]*)"
    r"|pg_isready|psql|pg_dump|mysql|mysqladmin|mysqldump|mariadb|mariadb-admin|redis-cli|valkey-cli)"
    r"[ \t]+([^\n;&|)`<>]{1,300})"
)
_UPSTREAM = re.compile(r"(?<![\w.-])upstream\s+([\w.-]{1,253})\s*\{([^{}]*)\}")  # ngx_http_upstream_module
_SERVER = re.compile(rf"(?<![^\s;])server\s+({_NAME})\.?(?::(\d{{1,5}}))?(?=[\s;])")
_HOST_OPTION = re.compile(rf"(?<!\S)-h[ \t]*[\"']?({_NAME})[\"']?(?!\S)")
_ASSIGNMENT = re.compile(  # host: db, "host": "db", Host=db; --host db, hosts: [a, b]
    r"(?<![\w.-])(?:(--[\w.-]{1,80})[ \t]+(?!-)|([\w.-]{1,80})[\"']?[ \t]*(?:=|:(?!//))[ \t]*)"
)
_VALUE = re.compile(r"\[[^\]\n]{0,1000}\]|\"[^\"\n]{0,1000}\"|[^\s;]{1,1000}")
_COMMENT = re.compile(r"(?:^|(?<=\s))(?:#|//\s).*", re.MULTILINE)
_SEPARATORS = re.compile(r"[\s,;\"'\[\]{}]+")
_AUTHORITY_END = re.compile(r"[/?#]")  # ends the user@host:port of a URL
_WORD = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+")

# Name suffixes of settings that hold a host, and of those that hold either a host or a product name.
_HOST_SETTING = re.compile(r"(?:(?<!V)HOST|HOST_?NAME|ADDR|ADDRESS|ADDRESSE|URL|URI|ENDPOINT|DSN)S?$")
_POSSIBLE_HOST_SETTING = re.compile(r"(?:SERVER|BROKER|NODE|SEED|UPSTREAM|BACKEND|SERVICE|SERVICE_NAME|SVC)S?$")
_SECRET = re.compile(r"(?:PASSWORD|PASSWD|PASS|PWD|TOKEN|SECRET|KEY|USER|USERNAME|IMAGE)$")
# Settings that say how a program is reached, or by whom, rather than what it calls.
_NOT_CALLED = re.compile(
    r"NO_?PROXY|ALLOWED|WHITELIST|CORS|ORIGINS|ADVERTISE|LISTEN|(?:^|_)BIND|REDIRECT|VIRTUAL_HOST"
    r"|(?:^|_)(?:PUBLIC|SITE|CANONICAL)_(?:BASE_)?UR[LI]$"
)
_HOSTLESS_SCHEMES = frozenset(
    "file unix sqlite sqlite3 s3 s3a gs classpath docker oci secret vault env k8s spiffe".split()
)
_RESOLVERS = ("dns", "xds", "kubernetes")  # dns:///name:port, grpc/doc/naming.md
_NON_HOST_WORDS = frozenset("localhost true false yes no on off none null nil auto default http https tcp udp".split())


@lru_cache(maxsize=4096)
def normalize_setting_name(name: str) -> str:
    """Normalise a setting name: ``db.host``, ``--db-host`` and ``dbHost`` all become ``DB_HOST``."""
    return "_".join(_WORD.findall(name)).upper()


def extract_hosts(text: str, setting: str = "") -> list[HostMention]:
    """Return the distinct hosts mentioned in *text*. *setting* is the name of the variable that holds the text."""
    words = normalize_setting_name(setting)
    if _is_ignored(words):
        return []
    if "\n" in text:
        text = _COMMENT.sub("", text)
    mentions = [*_hosts_in_setting(text, setting, words)] if len(text) < 2000 and "\n" not in text.strip() else []
    if not text.replace("-", "").isalnum():
        mentions += (host for line in text.splitlines() for host in _hosts_in_line(line, setting))
    if upstreams := _UPSTREAM.findall(text) if "upstream" in text else ():
        groups = {name.lower() for name, _ in upstreams}  # in proxy_pass, these names refer to the upstream blocks
        mentions = [host for host in mentions if host.name not in groups or host.port]
        servers = (server for _, block in upstreams for server in _SERVER.findall(block))
        mentions += (HostMention(name.lower(), int(port or 0), setting) for name, port in servers)
    hosts: dict[tuple[str, int], HostMention] = {}
    for host in mentions:
        key = host.name, host.port
        if _is_host_name(host.name) and (key not in hosts or host.certain > hosts[key].certain):
            hosts[key] = host
    return list(hosts.values())


@lru_cache(maxsize=4096)
def _is_ignored(words: str) -> bool:
    """Return True if the normalised setting name *words* marks a value that is not a host to call.

    Examples are a password, an image, a listen address and a list of allowed origins.
    """
    return bool(_SECRET.search(words) or _NOT_CALLED.search(words))


@lru_cache(maxsize=4096)
def _is_informative(words: str) -> bool:
    """Return True if a normalised setting name shows that its value is a host, or that it must be ignored."""
    return _is_ignored(words) or bool(_HOST_SETTING.search(words) or _POSSIBLE_HOST_SETTING.search(words))


def _is_host_name(name: str) -> bool:
    """Return True if *name* can be the name of another machine, and is not an IP address, number or keyword."""
    return name not in _NON_HOST_WORDS and not name.rpartition(".")[2].isdigit() and ".." not in name


def _hosts_in_setting(value: str, setting: str, words: str) -> Iterator[HostMention]:
    """Yield the hosts in *value* if the setting's normalised name (*words*) says that it holds one or more hosts.

    A URL that looks like that of a Service counts under any name.
    """
    certain = bool(_HOST_SETTING.search(words))
    if not certain and not _POSSIBLE_HOST_SETTING.search(words):
        if words and _URL.fullmatch(value.strip().removeprefix("jdbc:")):
            yield from filter(_is_like_service, _hosts_in_urls(value, setting, certain=True))
        return
    if "://" in value or "@" in value or "=" in value:
        yield from _hosts_in_urls(value, setting, certain=True)
        return
    entries = [entry for entry in _SEPARATORS.split(value) if entry]
    matches = [match for entry in entries if (match := _ADDRESS.fullmatch(entry))]
    is_sentence = " " in value.strip() and "," not in value and not all(match[2] for match in matches)
    if is_sentence or "{{" in value or "${" in value.partition(":")[0]:
        return
    may_be_local = words in ("HOST", "HOSTNAME", "HOST_NAME")  # often the name of the program's own machine
    for match in matches:
        if match[2] or "/" not in match[0] or "." in match[1]:  # otherwise it is a path
            yield _to_mention(match, setting, certain=bool(match[2]) or (certain and not may_be_local))


def _to_mention(match: re.Match[str], setting: str, *, certain: bool) -> HostMention:
    return HostMention(match[1].lower(), int(match[2] or 0), setting, certain)


def _is_like_service(host: HostMention) -> bool:
    """Return True for a cluster DNS name, and for a short name with a port."""
    labels = host.name.split(".")
    return "svc" in labels[2:] or (len(labels) <= 2 and bool(host.port))


def _hosts_in_line(line: str, setting: str) -> Iterator[HostMention]:
    """Yield the hosts in one line of a value, script or file.

    *setting* is the name of the variable that holds the line; "" if there is none.
    """
    if "=" in line or ":" in line or "--" in line:
        kept, end = [], 0  # the line without the values of ignored settings
        for match in _ASSIGNMENT.finditer(line):
            key = match[1] or match[2]
            words = normalize_setting_name(key)
            value = _VALUE.match(line, match.end()) if match.start() >= end and _is_informative(words) else None
            if value is None:
                continue
            if not _is_ignored(words):
                yield from _hosts_in_setting(value[0], setting or key, words)
            elif not line.endswith("://", 0, match.start()):  # otherwise it is the user name in a URL
                kept.append(line[end : value.start()])
                end = value.end()
        line = " ".join([*kept, line[end:]])
    if "://" in line:
        yield from _hosts_in_urls(line, setting, certain=False)
        line = _URL.sub(" ", line)
    for sign, pattern in ((".svc", _IN_CLUSTER), ("@tcp(", _GO_MYSQL), ("/dev/tcp/", _BASH_SOCKET), (":", _WITH_PORT)):
        for match in pattern.finditer(line) if sign in line else ():
            yield _to_mention(match, setting, certain=pattern is not _WITH_PORT)
    for sign, pattern in (("of ", _REPLICA_OF), ("oracle:", _ORACLE), (";", _SQL_SERVER)):
        for match in pattern.finditer(line) if sign in line else ():
            yield _to_mention(match, setting, certain=pattern is not _SQL_SERVER or bool(match[2]))
    for match in _PROGRAM.finditer(line) if " " in line else ():
        names = _host_operands(match[2]) if match[1] else _HOST_OPTION.findall(match[2])
        yield from (HostMention(name.lower(), 0, setting) for name in names[:1])


def _host_operands(arguments: str) -> list[str]:
    """Return the program arguments that look like a host without a port."""
    matches = (_ADDRESS.fullmatch(word.strip("\"'")) for word in arguments.split())
    return [
        match[1] for match in matches if match and not match[2] and match[1][0].isalpha() and _is_host_name(match[1])
    ]


def _hosts_in_urls(text: str, setting: str, *, certain: bool) -> Iterator[HostMention]:
    """Yield the hosts of the URLs in *text*. One URL may have several (``mongodb://a:1,b:2/db``).

    *setting* and *certain* are copied to each ``HostMention``. Passwords may contain ``/`` and ``@`` although RFC 3986
    forbids it. If that makes the host ambiguous, no candidate is certain.
    """
    for match in _URL.finditer(re.sub(r"[,;](?=[\w+:]{1,30}://)", " ", text)):
        scheme, rest = match[1].lower(), match[2]
        if scheme in _HOSTLESS_SCHEMES:
            continue
        rest = rest.lstrip("/") if scheme in _RESOLVERS else rest
        authority = _AUTHORITY_END.split(rest)[0]
        is_clear = "@" not in rest[len(authority) :]
        for part in (authority,) if is_clear else (authority, _AUTHORITY_END.split(rest.rpartition("@")[2])[0]):
            for entry in part.rpartition("@")[2].partition(";")[0].rstrip(")]}\\").split(","):
                if address := _ADDRESS.fullmatch(entry):
                    yield _to_mention(address, setting, certain=certain and is_clear)
