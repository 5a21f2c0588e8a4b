"""Clusters whose Services stay up when a node fails, but lose some new connections."""

from tests.support import builders as b

NODES = [b.node(name, ready=True) for name in "abc"]


def as_input(objects):
    """Return *objects* with those of Kubernetes in one List, so that they count as one snapshot."""
    documents = [obj for obj in objects if obj["apiVersion"].startswith("gxsim/")]
    return [{"apiVersion": "v1", "kind": "List", "items": [obj for obj in objects if obj not in documents]}, *documents]


def tier(name, on, kind="Deployment", image="a:1", namespace="shop", env=None, **service_spec):
    """Return a running workload with a pod on each node in *on*, and its Service."""
    container = b.container(image=image, readinessProbe={"tcpSocket": {"port": 80}}, **({"env": env} if env else {}))
    workload = b.workload(kind, f"{namespace}/{name}", len(on), containers=[container])
    return [*b.running(workload, list(on)), b.live(b.service(f"{namespace}/{name}", **service_spec))]


def needs(*pairs, **fields):
    """Return a Model in which the first of each pair requires the second."""
    entries = [{"from": f"shop/Deployment/{client}", "to": f"Service/{server}", **fields} for client, server in pairs]
    return b.document("Model", "model", needs=entries)


def chain():
    """Return three tiers that each have one of two pods on node a."""
    tiers = [*tier("front", "ab"), *tier("basket", "ab"), *tier("prices", "ab")]
    return [*NODES, *tiers, needs(("front", "basket"), ("basket", "prices"))]


def users_model(steps, ttl="60s", rate=5, **spec):
    """Return a Model with users at the nodes a and b, whose DNS record changes 30 s after a failure."""
    defaults = {
        "dns": {"name": "shop.example.com", "ttl": ttl, "change": "30s"},
        "edges": [{"name": "proxy", "nodes": list("abc")}],
        "populations": [{"name": f"at-{node}", "edge": node, "rate": rate, "clients": 5000} for node in "ab"],
        "paths": [{"name": "read", "steps": ["proxy", *steps], "share": 1}],
        "stations": [{"step": "proxy", "serviceTime": "1ms", "servers": 10000}, station("shop/*")],
    }
    return b.document("Model", "model", **defaults | spec)


def station(step, **fields):
    return {"step": step, "serviceTime": "1ms", "servers": 10000, **fields}
