"""Validate names, labels and ports. Each check returns the API server's error messages, or an empty list."""

import ipaddress
import re

_LABEL = "[a-z0-9]([-a-z0-9]*[a-z0-9])?"
_SUBDOMAIN = rf"{_LABEL}(\.{_LABEL})*"
_QUALIFIED = "([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]"
_LABEL_VALUE = f"({_QUALIFIED})?"
_WILDCARD = rf"\*\.{_SUBDOMAIN}"
_CONFIG_KEY = "[-._a-zA-Z0-9]+"
_PERCENT = "[0-9]+%"

_LABEL_TEXT = (
    "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end"
    " with an alphanumeric character"
)
_SUBDOMAIN_TEXT = (
    "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start"
    " and end with an alphanumeric character"
)
_NAME_TEXT = (
    "must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character"
)
_WILDCARD_TEXT = (
    "a wildcard DNS-1123 subdomain must start with '*.', followed by a valid DNS subdomain, which must consist of"
    " lower case alphanumeric characters, '-' or '.' and end with an alphanumeric character"
)
_NAME_EXAMPLES = ("MyName", "my.name", "123-abc")
ADDRESS_TEXT = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)"
NETWORK_TEXT = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)"

Details = list[str]


def dns_label(value: str) -> Details:
    """Return the errors if *value* is not an RFC 1123 label."""
    problems = _too_long(value, 63, "characters")
    if not re.fullmatch(_LABEL, value):
        if re.fullmatch(_SUBDOMAIN, value):
            return [*problems, "must not contain dots"]
        problems.append(_regex_error(_LABEL_TEXT, _LABEL, "my-name", "123-abc"))
    return problems


def dns_subdomain(value: str) -> Details:
    """Return the errors if *value* is not an RFC 1123 subdomain."""
    problems = _too_long(value, 253, "characters")
    if not re.fullmatch(_SUBDOMAIN, value):
        problems.append(_regex_error(_SUBDOMAIN_TEXT, _SUBDOMAIN, "example.com"))
    return problems


def wildcard_subdomain(value: str) -> Details:
    """Return the errors if *value* is not ``*.`` followed by a subdomain."""
    problems = _too_long(value, 253, "characters")
    if not re.fullmatch(_WILDCARD, value):
        problems.append(_regex_error(_WILDCARD_TEXT, _WILDCARD, "*.example.com"))
    return problems


def path_segment(value: str) -> Details:
    """Return the errors if *value* is not a valid path segment, as RBAC names must be."""
    if value in (".", ".."):
        return [f"may not be '{value}'"]
    return [f"may not contain '{mark}'" for mark in ("/", "%") if mark in value]


def qualified_name(value: str) -> Details:
    """Return the errors if *value* is not a label key of the form ``[prefix/]name``."""
    parts = value.split("/")
    if len(parts) > 2:
        text = "a valid label key " + _regex_error(_NAME_TEXT, _QUALIFIED, *_NAME_EXAMPLES)
        return [f"{text} with an optional DNS subdomain prefix and '/' (e.g. 'example.com/MyName')"]
    problems: Details = []
    if len(parts) == 2:
        prefix_problems = dns_subdomain(parts[0]) if parts[0] else ["must be non-empty"]
        problems += [f"prefix part {text}" for text in prefix_problems]
    name = parts[-1]
    if not name:
        problems.append("name part must be non-empty")
    problems += [f"name part {text}" for text in _too_long(name, 63, "bytes")]
    if not re.fullmatch(_QUALIFIED, name):
        problems.append(f"name part {_regex_error(_NAME_TEXT, _QUALIFIED, *_NAME_EXAMPLES)}")
    return problems


def label_value(value: str) -> Details:
    """Return the errors if *value* is not a valid label value."""
    problems = _too_long(value, 63, "bytes")
    if not re.fullmatch(_LABEL_VALUE, value):
        text = (
            "a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must"
            " start and end with an alphanumeric character"
        )
        problems.append(_regex_error(text, _LABEL_VALUE, "MyValue", "my_value", "12345"))
    return problems


def config_key(value: str) -> Details:
    """Return the errors if *value* is not a valid ConfigMap or Secret key."""
    problems = _too_long(value, 253, "characters")
    if not re.fullmatch(_CONFIG_KEY, value):
        text = "a valid config key must consist of alphanumeric characters, '-', '_' or '.'"
        problems.append(_regex_error(text, _CONFIG_KEY, "key.name", "KEY_NAME", "key-name"))
    elif value in (".", ".."):
        problems.append(f"must not be '{value}'")
    elif value.startswith(".."):
        problems.append("must not start with '..'")
    return problems


def port_number(value: int) -> Details:
    """Return the errors if *value* is not between 1 and 65535."""
    return [] if 1 <= value <= 65_535 else ["must be between 1 and 65535, inclusive"]


def port_name(value: str) -> Details:
    """Return the errors if *value* is not a valid container port name."""
    problems: Details = []
    if len(value) > 15:
        problems.append("must be no more than 15 characters")
    if not re.fullmatch("[-a-z0-9]+", value):
        problems.append("must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)")
    if not re.search("[a-z]", value):
        problems.append("must contain at least one letter (a-z)")
    if "--" in value:
        problems.append("must not contain consecutive hyphens")
    if value.startswith("-") or value.endswith("-"):
        problems.append("must not begin or end with a hyphen")
    return problems


def relative_path(value: str) -> Details:
    """Return the errors if *value* is an absolute path or contains ``..``."""
    problems = ["must be a relative path"] if value.startswith("/") else []
    return problems + path_without_backsteps(value)


def path_without_backsteps(value: str) -> Details:
    """Return the errors if the path *value* contains ``..``."""
    return ["must not contain '..'"] if ".." in value.split("/") else []


def percent(value: str) -> Details:
    """Return the errors if *value* is not a percentage such as ``25%``."""
    if re.fullmatch(_PERCENT, value):
        return []
    text = "a valid percent string must be a numeric string followed by an ending '%'"
    return [_regex_error(text, _PERCENT, "1%", "93%")]


def variable_name(value: str) -> Details:
    """Return the errors if *value* is not a valid environment variable name."""
    if value and all(" " <= character <= "~" and character != "=" for character in value):
        return []
    return ["a valid environment variable name must consist only of printable ASCII characters other than '='"]


def is_ip_address(value: str) -> bool:
    """Return True if *value* is an IP address."""
    try:
        ipaddress.ip_address(value)
    except ValueError:
        return False
    return True


def parse_cidr(value: str) -> ipaddress.IPv4Network | ipaddress.IPv6Network | None:
    """Parse a CIDR, ignoring its host bits, or return None if it is invalid."""
    if "/" not in value or not value.rpartition("/")[2].isdecimal():
        return None
    try:
        return ipaddress.ip_network(value, strict=False)
    except ValueError:
        return None


def _too_long(value: str, limit: int, unit: str) -> Details:
    return [f"must be no more than {limit} {unit}"] if len(value.encode()) > limit else []


def _regex_error(text: str, pattern: str, *examples: str) -> str:
    """Format the API server's error for a value that does not match *pattern*: *text*, then the valid *examples*."""
    # Kubernetes itself prints two spaces before "or": ('a',  or 'b').
    alternatives = " or ".join(f"'{example}', " for example in examples).removesuffix(", ")
    return f"{text} (e.g. {alternatives}, regex used for validation is '{pattern}')"
