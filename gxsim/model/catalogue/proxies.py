"""The signs of ingress proxies, and the words by which proxies choose among pods, as values of ``Upstream.policy``."""

from collections.abc import Mapping
from dataclasses import dataclass

from gxsim.model.catalogue.lookup import find_software
from gxsim.model.catalogue.software import Category
from gxsim.model.k8s.pod import PodTemplate

# nginx.org/en/docs/http/ngx_http_upstream_module.html. gxsim does not simulate the methods without a value.
NGINX_POLICIES = {
    "least_conn": "leastConn",
    "ip_hash": "ipHash",
    "random": "random",
    "hash": "",
    "least_time": "",
    "sticky": "",
}
NGINX_MODULES = ("proxy", "fastcgi", "uwsgi", "scgi", "grpc")  # each has a directive MODULE_pass

# Pod labels that name a Gateway: the Gateway API's (GEP-1762) and Envoy Gateway's.
GATEWAY_LABELS = ("gateway.networking.k8s.io/gateway-name", "gateway.envoyproxy.io/owning-gateway-name")
GATEWAY_NAMESPACE_LABEL = "gateway.envoyproxy.io/owning-gateway-namespace"  # other proxies run beside their Gateway


@dataclass(frozen=True, slots=True, kw_only=True)
class ProxySyntax:
    """A proxy that calls every address of a name if its configuration has the ``sign``.

    The pattern ``setting`` finds a key of ``policies``. ``default`` is empty if it varies between versions.
    """

    source: str
    sign: str
    setting: str
    policies: Mapping[str, str]
    default: str = ""


OTHER_PROXIES = (
    ProxySyntax(
        source="haproxy/haproxy: doc/configuration.txt",
        sign="server-template",
        setting=r"(?m)^[ \t]*balance[ \t]+(\S+)",
        policies={"roundrobin": "roundRobin", "leastconn": "leastConn", "source": "ipHash", "random": "randomTwo"},
    ),
    ProxySyntax(
        source="envoyproxy/envoy: api/envoy/config/cluster/v3/cluster.proto",
        sign="strict_dns",
        setting=r"\b(?:lb|load_balancing)_policy:[ \t]*(\w*)",
        policies={"round_robin": "roundRobin", "least_request": "randomTwo", "random": "random"},
        default="round_robin",
    ),
)


def is_ingress_proxy(template: PodTemplate) -> bool:
    """Return True if the pods of *template* run an ingress controller or the proxy of a Gateway."""
    software = find_software(template)
    if software and software.category is Category.INGRESS:
        return True
    is_istio_gateway = template.labels.get("istio") == "ingressgateway"  # assumed: the label that its charts set
    return is_istio_gateway or any(label in template.labels for label in GATEWAY_LABELS)
