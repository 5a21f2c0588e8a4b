"""Fetch usage, disk levels and observed calls through the Prometheus HTTP API. Only GET requests are sent."""

import json
import math
import os
import re
import time
from base64 import b64encode
from collections.abc import Iterator
from dataclasses import replace
from email.message import Message
from http.client import HTTPException
from typing import Any
from urllib.error import HTTPError, URLError
from urllib.parse import SplitResult, unquote, urlencode, urlsplit
from urllib.request import HTTPRedirectHandler, ProxyHandler, Request, build_opener

import msgspec

from gxsim.errors import Argument, ScenarioError
from gxsim.loader.usage_formats.calls import build_call_queries
from gxsim.loader.usage_formats.detect import QueriedUsage
from gxsim.loader.usage_formats.prometheus import (
    Reply,
    build_disk_queries,
    build_queries,
    cluster_labels,
    read_response,
)
from gxsim.loader.usage_formats.series import DISK_RESOURCES, UsageFile
from gxsim.loader.usage_formats.timestamps import LAST_UNIX_S
from gxsim.util.shell_command import command_words
from gxsim.util.units import duration_s, human_duration

TOKEN, TIMEOUT = "GXSIM_PROMETHEUS_TOKEN", "GXSIM_PROMETHEUS_TIMEOUT"
USER, PASSWORD, HEADERS = "GXSIM_PROMETHEUS_USER", "GXSIM_PROMETHEUS_PASSWORD", "GXSIM_PROMETHEUS_HEADERS"
DEFAULT_PERIOD, DEFAULT_TIMEOUT = "7d", "60s"
PERIODS_S = 60, 366 * 86_400
STEPS_S = 15, 300  # the maximum equals the range of rate() in the query, so that nothing is missed
MIN_POINTS = 100  # per period, unless the minimum step prevents it
# Per series and query. Servers reject more than 11,000 (web/api/v1/api.go), or 50 million samples in total.
WINDOW_POINTS = 1000
EXAMPLE = "http://localhost:9090"
_LOOPBACK = ("localhost", "127.0.0.1", "::1")
_HEADER = re.compile(r"([\w.-]+):[ \t]*([ -~]+)", re.ASCII)
_MATCHER = re.compile(r"""\s*([A-Za-z_]\w*)\s*(=~|!~|!=|=)\s*("(?:\\.|[^"\\])*"|'[^']*'|[^\s,"'=]+)\s*(?:,|$)""")
# Prometheus returns 422 if it cannot execute a query, and 503 if that times out (docs/querying/api.md). The other codes
# come from gateways. The first set may succeed on a shorter time range, and the second a little later.
TOO_LARGE_CODES, BUSY_CODES = (408, 413, 422, 502, 503, 504), (429, 500, 502, 503, 504)
RETRY_DELAYS_S, MAX_RETRY_AFTER_S = (0.5, 2.0, 5.0), 60
MAX_TIMEOUTS = 3  # in a row, because each takes the full timeout
# Limits that a shorter time range avoids, for servers that report them as a bad request.
_QUERY_LIMIT = re.compile(
    r"too many samples|exceeded maximum resolution"  # Prometheus promql/engine.go, web/api/v1/api.go
    r"|search\.maxSamplesPer|too many points|not enough memory for|timeseries exceeds"  # VictoriaMetrics 1.79
    r"|err-mimir-max-|time range exceeds the limit|exceeded \w+ limit"  # grafana/mimir#1939, #6347
)


def query_usage(address: str, since: str | float = "", selector: str = "", *, calls_only: bool = False) -> QueriedUsage:
    """Fetch the usage and calls of the last period *since*, such as ``7d``, for the series that match *selector*.

    Raises ScenarioError.
    """
    if selector and not address:
        raise ScenarioError(
            Argument("prometheus_selector"), "requires a Prometheus server; set ", Argument("prometheus", EXAMPLE)
        )
    if not address:
        raise ScenarioError(Argument("since"), "requires a Prometheus server; set ", Argument("prometheus", EXAMPLE))
    period_s = _duration_s(Argument("since"), since or DEFAULT_PERIOD)
    if not PERIODS_S[0] <= period_s <= PERIODS_S[1]:
        raise ScenarioError(Argument("since"), f"expected a period from 1m to 366d, got {since!r}")
    matchers = _parse_selector(selector)
    server = _PrometheusClient(address)
    times_s = sample_times(server.now_s(), period_s)
    disks = [] if calls_only else _query_disks(server, matchers, times_s)
    pods = [] if calls_only else _query_pods(server, matchers, times_s)
    parts = [*pods, *disks]
    for query in build_call_queries(period_s, matchers, cluster_labels(matchers)):
        try:
            parts.append(read_response(server.name, server.get("query", query=query)))
        except ScenarioError as error:
            if calls_only:
                raise
            parts.append(UsageFile(series=(), unknown=(f"observed calls could not be read: {error.problem}",)))
            break
    series = [entry for part in parts for entry in part.series]
    calls = tuple(call for part in parts for call in part.calls or ())
    unknown = [*dict.fromkeys(line for part in parts for line in part.unknown)]
    matching = f" matching {selector}" if selector else ""
    if calls_only and not calls:
        unknown.append(f"no calls{matching} in the metrics of OpenTelemetry, Istio or Linkerd")
    elif not (calls_only or any(part.series for part in pods)):
        unknown.append(f"no cAdvisor metrics{matching} in the last {human_duration(period_s)}")
    queried = QueriedUsage(server.name)
    queried.usage = UsageFile(
        series=series,
        unknown=tuple(unknown),
        calls=calls or None,
        requested_s=0.0 if calls_only else period_s,
        is_partial=any(part.is_partial for part in pods),
        lacks_disks=any(part.is_partial for part in disks),
    )
    options: dict[str, list[object]] = {
        "--prometheus": [without_credentials(address)],
        "--prometheus-selector": [selector],
        "--since": [since],
    }
    queried.options = command_words([], options)[1:]
    return queried


def _query_pods(server: _PrometheusClient, matchers: list[str], times_s: range) -> list[UsageFile]:
    """Fetch the usage of containers, or else of whole pods, which is all that cri-dockerd gives (kubernetes#111077)."""
    parts: list[UsageFile] = []
    for whole_pods in (False, True):
        for query in build_queries(matchers, whole_pods=whole_pods).values():
            parts += server.query_range(query, times_s)
        if any(part.series for part in parts):
            break
    return parts


def _query_disks(server: _PrometheusClient, matchers: list[str], times_s: range) -> list[UsageFile]:
    """Fetch the levels of PVCs and node disks. Most answers do without them, so a failure is only noted."""
    try:
        parts = [part for query in build_disk_queries(matchers) for part in server.query_range(query, times_s)]
    except ScenarioError as error:
        return [UsageFile(series=(), is_partial=True, unknown=(f"disk levels could not be read: {error.problem}",))]
    return [replace(part, series=[s for s in part.series if s.resource in DISK_RESOURCES]) for part in parts]


def sample_times(end_s: int, period_s: float) -> range:
    """Return the evenly spaced times at which the period before *end_s* is sampled."""
    step_s = int(min(max(period_s // MIN_POINTS, STEPS_S[0]), STEPS_S[1]))
    return range(end_s - int(period_s // step_s) * step_s, end_s + 1, step_s)


def without_credentials(address: str) -> str:
    """Return *address* without user and password."""
    return re.sub(r"[^/]*@", "", address)


def _parse_selector(selector: str) -> list[str]:
    """Split *selector* into PromQL label matchers. Braces and quotes are optional."""
    rest, matchers = selector.strip().removeprefix("{").removesuffix("}").strip(), []
    while rest:
        if not (match := _MATCHER.match(rest)):
            raise ScenarioError(Argument("prometheus_selector", selector), "expected labels such as cluster=prod")
        label, operator, value = match.groups()
        matchers.append(label + operator + (value if value[0] in "\"'" else json.dumps(value)))
        rest = rest[match.end() :]
    return matchers


def _read_headers(url: SplitResult) -> tuple[dict[str, str], list[str]]:
    """Return the request headers that *url* and the environment ask for, and the secrets in them, longest first."""
    headers = {}
    for number, line in enumerate(os.environ.get(HEADERS, "").splitlines(), 1):
        if match := _HEADER.fullmatch(line.strip()):
            headers[match[1].title()] = match[2]
        elif line.strip():
            raise ScenarioError(f"{HEADERS}:{number}", "expected one header per line, such as 'X-Scope-OrgID: shop'")
    token = os.environ.get(TOKEN, "").strip().removeprefix("Bearer ")
    if not re.fullmatch(r"[!-~]*", token):
        raise ScenarioError(TOKEN, "expected a single token without whitespace")
    user = unquote(url.username or "") or os.environ.get(USER, "").strip()
    password = unquote(url.password or "") or os.environ.get(PASSWORD, "").rstrip("\r\n")
    if sum(map(bool, (token, user or password, headers.get("Authorization")))) > 1:
        problem = f"set only one of {TOKEN}, a user and password, or an Authorization header"
        raise ScenarioError(Argument("prometheus"), problem)
    if token:
        headers["Authorization"] = f"Bearer {token}"
    elif user or password:
        headers["Authorization"] = "Basic " + b64encode(os.fsencode(f"{user}:{password}")).decode()  # RFC 7617
    secrets = [password or user, *headers.values(), *(value.split()[-1] for value in headers.values())]
    return headers, sorted(filter(None, secrets), key=len, reverse=True)


def _duration_s(where: Argument | str, value: str | float) -> float:
    try:
        return duration_s(value)
    except ValueError as error:
        raise ScenarioError(where, str(error)) from None


class _NoRedirects(HTTPRedirectHandler):
    """Refuses redirects, so that credentials go only to the address that the user gave."""

    def redirect_request(self, *arguments: Any, **options: Any) -> None:
        return None


class _QueryTooLarge(ScenarioError):
    """The server rejected a query that may succeed on a shorter time range."""


class _NoResponse(_QueryTooLarge):
    """The timeout passed."""


class _PrometheusClient:
    """A client for one server. Errors start with its ``name``, and quoted responses are redacted."""

    def __init__(self, address: str):
        url = _parse_url(address)
        host = without_credentials(url.netloc)
        self._address = f"{url.scheme}://{host}{url.path}"
        self.name = f"Prometheus at {host}"
        self._headers, self._secrets = _read_headers(url)
        self._timeout_s = _duration_s(TIMEOUT, os.environ.get(TIMEOUT) or DEFAULT_TIMEOUT)
        if not 0 < self._timeout_s <= 86_400:
            raise ScenarioError(TIMEOUT, f"expected a duration such as {DEFAULT_TIMEOUT}")
        is_local = url.hostname in _LOOPBACK
        self._opener = build_opener(_NoRedirects, ProxyHandler({} if is_local else None))

    def now_s(self) -> int:
        """Return the server's current time in Unix seconds."""
        try:
            result = msgspec.json.decode(self.get("query", query="time()"))["data"]["result"]
            sample = result[0]["value"] if isinstance(result[0], dict) else result  # VictoriaMetrics returns a vector
            now_s = float(sample[0])
        except LookupError, TypeError, ValueError:
            now_s = math.nan
        if not 0 < now_s < LAST_UNIX_S:
            raise self._error("returned an unexpected response to the query time(); check the address")
        return int(now_s)

    def query_range(self, query: str, times_s: range) -> Iterator[UsageFile]:
        """Evaluate *query* at *times_s*, in windows that are halved until the server accepts them."""
        points, timeouts = WINDOW_POINTS, 0
        while window := times_s[:points]:
            try:
                body = self.get("query_range", query=query, start=window[0], end=window[-1], step=window.step)
            except _QueryTooLarge as error:
                timeouts += isinstance(error, _NoResponse)
                if len(window) == 1 or timeouts == MAX_TIMEOUTS:
                    example = Argument("prometheus_selector", "namespace=shop")
                    raise ScenarioError(*error.args, "; select fewer series, for example with ", example) from None
                points = len(window) // 2
            else:
                timeouts = 0
                yield read_response(self.name, body, is_live=True)
                times_s = times_s[points:]

    def get(self, path: str, **parameters: str | int) -> bytes:
        """Call the API endpoint *path* and return its JSON response. Raises ScenarioError."""
        request = Request(f"{self._address}/api/v1/{path}?{urlencode(parameters)}", method="GET")
        for name, value in self._headers.items():
            request.add_unredirected_header(name, value)
        can_split = parameters.get("start") != parameters.get("end")
        try:
            status, headers, body = self._exchange_with_retries(request, can_split=can_split)
        except (OSError, HTTPException, ValueError) as error:
            cause = error.reason if isinstance(error, URLError) else error
            if isinstance(cause, TimeoutError):
                waited = human_duration(self._timeout_s)
                raise _NoResponse(self.name, f"no response within {waited}; set {TIMEOUT}=5m to wait longer") from None
            reason = getattr(cause, "strerror", "") or self._redact(repr(cause))
            raise self._error(f"connection failed: {reason}; check the address or the port-forward") from None
        if status in (401, 403):
            action = "check the credentials in" if self._headers else "set"
            raise self._error(f"returned HTTP {status}; {action} {TOKEN}, {USER} and {PASSWORD}, or {HEADERS}")
        if 300 <= status < 400:
            target = self._redact(without_credentials(re.split(r"/api/v1/|[?#]", headers.get("Location", ""))[0]))
            raise self._error(
                f"redirects to {target!r}; redirects are not followed, so use that address if it is correct"
            )
        try:
            reply = msgspec.json.decode(body, type=Reply)
        except msgspec.DecodeError, ValueError, RecursionError:
            reply = Reply(status="error", error=body.decode(errors="replace"))  # a gateway may answer in plain text
            if status not in (*TOO_LARGE_CODES, *BUSY_CODES) and not _QUERY_LIMIT.search(reply.error):
                what = "a web page" if body.lstrip().startswith(b"<") else "unexpected content"
                raise self._error(
                    f"returned HTTP {status} with {what} instead of a Prometheus response; check the address"
                ) from None
        if reply.status != "success":
            is_too_large = status in TOO_LARGE_CODES or _QUERY_LIMIT.search(reply.error)
            problem = f"stays busy or unavailable (HTTP {status})" if status in BUSY_CODES else "rejected the query"
            error_type = _QueryTooLarge if is_too_large else ScenarioError
            raise error_type(self.name, f"{problem}: {self._redact(reply.error)}")
        if reply.warnings and self._secrets:
            reply.warnings = [self._redact(warning) for warning in reply.warnings]
            return msgspec.json.encode(reply)
        return body

    def _exchange_with_retries(self, request: Request, *, can_split: bool) -> tuple[int, Message, bytes]:
        """Repeat *request* while the server is busy, unless the caller *can_split* a query that may be too large."""
        for delay_s in RETRY_DELAYS_S:
            status, headers, body = self._exchange(request)
            wait = headers.get("Retry-After", "")
            if status not in BUSY_CODES or (can_split and status in TOO_LARGE_CODES and not wait):
                return status, headers, body
            time.sleep(min(int(wait), MAX_RETRY_AFTER_S) if wait.isdecimal() else delay_s)
        return self._exchange(request)

    def _exchange(self, request: Request) -> tuple[int, Message, bytes]:
        """Send *request* and return the status, headers and body. The timeout also covers a slow body."""
        deadline_s, chunks = time.monotonic() + self._timeout_s, []
        try:
            response = self._opener.open(request, timeout=self._timeout_s)
        except HTTPError as error:
            response = error
        with response:
            while chunk := response.read1(1 << 20):
                if time.monotonic() > deadline_s:
                    raise TimeoutError
                chunks.append(chunk)
            return response.status, response.headers, b"".join(chunks)

    def _redact(self, text: str) -> str:
        """Remove secrets from the server's *text*. Of a long text, keep the end too: it names the cause."""
        for secret in self._secrets:
            text = text.replace(secret, "…")
        text = " ".join(text.split())
        return text if len(text) <= 400 else f"{text[:100]} … {text[-300:]}"

    def _error(self, problem: str) -> ScenarioError:
        return ScenarioError(self.name, problem)


def _parse_url(address: str) -> SplitResult:
    """Parse *address* and drop the path of the API or web UI. Errors do not repeat it, as it may hold a password."""
    where = Argument("prometheus")
    try:
        parts = urlsplit(str(address).strip())
        is_address = parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port != 0
    except ValueError:
        is_address = False
    if not is_address:
        raise ScenarioError(where, f"expected an address such as {EXAMPLE}")
    if parts.query or "@" in parts.path + parts.fragment:
        raise ScenarioError(
            where, f"the address must not contain a query string; put credentials in {TOKEN} or {PASSWORD}"
        )
    return parts._replace(path=re.sub(r"/(api/v1(/query(_range)?)?|graph|query|vmui)$", "", parts.path.rstrip("/")))
