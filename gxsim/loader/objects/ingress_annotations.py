"""Select the Ingress annotations that can affect which requests fail."""

from collections.abc import Collection, Mapping
from fnmatch import fnmatchcase
from typing import Any

from gxsim.model.spec.model import IMPACT_CLASS_ANNOTATION
from gxsim.util.kernels.choices import ERROR, HTTP_500, HTTP_503, NON_IDEMPOTENT, TIMEOUT

CLASS_ANNOTATION = "kubernetes.io/ingress.class"
NGINX = "nginx.ingress.kubernetes.io"
# The prefixes of ingress-nginx, F5 NGINX, Traefik, both HAProxy controllers, Kong, Contour, Cilium, AWS and Azure.
DOMAINS = frozenset(
    f"""{NGINX} ingress.kubernetes.io nginx.org nginx.com traefik.ingress.kubernetes.io haproxy.org haproxy.com
    haproxy-ingress.github.io konghq.com projectcontour.io ingress.cilium.io alb.ingress.kubernetes.io
    appgw.ingress.kubernetes.io""".split()
)
# The ingress-nginx annotations that request paths simulate (docs/user-guide/nginx-configuration/annotations.md).
RPS, RPM, BURST_MULTIPLIER = "limit-rps", "limit-rpm", "limit-burst-multiplier"
NEXT_UPSTREAM, TRIES, TRY_FOR = "proxy-next-upstream", "proxy-next-upstream-tries", "proxy-next-upstream-timeout"
READ_TIMEOUT, CONNECT_TIMEOUT, SERVICE_UPSTREAM = "proxy-read-timeout", "proxy-connect-timeout", "service-upstream"
CANARY = "canary"
NAMES = (RPS, RPM, BURST_MULTIPLIER, NEXT_UPSTREAM, TRIES, TRY_FOR, READ_TIMEOUT, CONNECT_TIMEOUT, SERVICE_UPSTREAM)
WITH_VALUE = frozenset(f"{NGINX}/{name}" for name in (*NAMES, CANARY))
# These make ingress-nginx or Traefik call another server before forwarding a request.
AUTH_URL = "auth-url"
EXTERNAL_CALL_NAMES = (AUTH_URL, "router.middlewares")
# The arguments of proxy_next_upstream (ngx_http_proxy_module).
CONDITIONS = frozenset(
    "error timeout invalid_header non_idempotent off".split()
    + [f"http_{status}" for status in (403, 404, 429, 500, 502, 503, 504)]
)
# The proxy_next_upstream conditions that can occur. A simulated pod returns 500 if one of its calls fails, and 503 if
# it is overloaded.
SIMULATED_CONDITIONS = {
    "error": ERROR,
    "timeout": TIMEOUT,
    "http_500": HTTP_500,
    "http_503": HTTP_503,
    "non_idempotent": NON_IDEMPOTENT,
}
# Heuristic: annotations about request content, TLS, logging or status. Any other annotation is relevant.
_HARMLESS = """*cors* *rewrite* use-regex app-root strip-path preserve-* *ssl-redirect ssl-ciphers ssl-p[or]*
    from-to-www-redirect redirect-to-https https-redirect-* hsts* *body-size *buffer* proxy-cookie-* proxy-redirect-*
    x-forwarded-prefix upstream-vhost server-alias *-log enable-open* auth-type auth-realm auth-secret* auth-tls-*
    session-cookie-* router.entrypoints router.tls* certificate-arn ssl-cert listen-ports scheme tags group.* protocols
    load-balancer-name backends forwarding-rule https-* target-proxy url-map static-ip proxy-ssl-*""".split()


def parse_conditions(words: Collection[str]) -> tuple[str, ...]:
    """Return the simulated conditions among the arguments of proxy_next_upstream, or none if it is off."""
    return () if "off" in words else tuple(name for word, name in SIMULATED_CONDITIONS.items() if word in words)


def relevant_annotations(annotations: Mapping[str, Any]) -> dict[str, str]:
    """Return the ingress controller annotations that can affect which requests fail."""
    return {key: str(value) for key, value in annotations.items() if _is_relevant(str(key)) and value != "false"}


def _is_relevant(key: str) -> bool:
    domain, _, name = key.partition("/")
    return domain in DOMAINS and not any(fnmatchcase(name, pattern) for pattern in _HARMLESS)


def strip_ingress_annotations(obj: dict[str, Any]) -> dict[str, Any]:
    """Drop the unused annotations of an Ingress for a snapshot, because snippets and headers may hold passwords."""
    annotations = obj["metadata"].get("annotations")
    if obj["kind"] != "Ingress" or not isinstance(annotations, dict):
        return obj
    return {**obj, "metadata": {**obj["metadata"], "annotations": retained_annotations(annotations)}}


def retained_annotations(annotations: Mapping[str, Any]) -> dict[str, str]:
    """Return the Ingress annotations that gxsim uses. Relevant ones that it does not simulate get an empty value."""
    kept = {key: value if key in WITH_VALUE else "" for key, value in relevant_annotations(annotations).items()}
    return kept | {
        key: value for key, value in annotations.items() if key in (CLASS_ANNOTATION, IMPACT_CLASS_ANNOTATION)
    }
