"""A small Hyperledger Fabric network with one channel."""

import math
from dataclasses import replace
from pathlib import Path

from gxsim.fabric.channel import Channel
from gxsim.fabric.resources import PeerResources
from gxsim.model.spec.ledger import Ledger, LedgerCosts
from tests.support.builders import Object
from tests.support.cases.dependencies import PROBE, application, need, node, own
from tests.support.cases.web_app import saved

PORTS = {"outbox": 5432, "views": 5432, "chaincode": 9999, "couchdb": 5984, "orderer": 7050}
PORTS |= {"gateway": 7051, "endorser": 7051, "submitter": 80, "projector": 80, "api": 80}
LEDGER = {
    "name": "trade",
    "outbox": "shop/outbox",
    "rate": 0.2,
    "submitter": "shop/submitter",
    "endorsers": {"org1": ["shop/gateway"], "org2": ["shop/endorser"]},
    "endorsement": "ALL",
    "chaincode": "shop/chaincode",
    "stateDatabases": {"shop/endorser": "shop/couchdb"},
    "orderers": "orderers",
    "eventPeer": "shop/gateway",
    "projector": "shop/projector",
    "source": "chosen",
}


def channel(folder: Path, *needs: Object, more: list[Object] = (), model: Object | None = None, **ledger) -> list[Path]:
    """The projector saves into views, on the node b; all else runs on a. api has three pods with probes."""
    objects = [node("a"), node("b"), node("c"), *more]
    for name, port in PORTS.items():
        probes = {"readinessProbe": PROBE, "livenessProbe": PROBE} if name == "api" else {}
        workload, service = application(name, "b" if name == "views" else "a", **probes)
        workload["spec"]["replicas"] = 3 if name == "api" else 1
        service["spec"]["ports"] = [{"port": port}]
        objects += [workload] if name in ("submitter", "projector") else [workload, service]
    orderers = {"name": "orderers", "protocol": "fabric", "namespace": "shop", "podSelector": {"app": "orderer"}}
    spec = {
        "consensusGroups": [orderers | {"source": "chosen"}],
        "ledgers": [{name: value for name, value in (LEDGER | ledger).items() if value is not None}],
        "needs": [need("projector", "views"), *needs],
    }
    return [saved(folder, "cluster.json", *objects), own(folder, "Model", "model.json", **spec, **model or {})]


def partition(one: str, other: str, **fields: object) -> Object:
    """The fault ``cut`` between the pods of two parts."""
    near, far = ({"namespaces": ["shop"], "labelSelectors": {"app": name}} for name in (one, other))
    return {"name": "cut", "kind": "NetworkChaos", "action": "partition", "selector": near, "target": far} | fields


def policy(caller: str, called: str) -> Object:
    """The NetworkPolicy ``cut``, which admits all to *called* but *caller*."""
    others = {"matchExpressions": [{"key": "app", "operator": "NotIn", "values": [caller]}]}
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": "cut", "namespace": "shop"},
        "spec": {"podSelector": {"matchLabels": {"app": called}}, "ingress": [{"from": [{"podSelector": others}]}]},
    }


FRESH = {"from": "Deployment/api", "to": "Projection/trade", "kind": "ready", "olderThan": "20m"}
CUT = partition("projector", "gateway", at="10m", duration="30m")


FREE = LedgerCosts(submitters=100, submit_s=0.0, outbox_batch=100_000, project_s=0.0, order_s=0.0)
MAINNET = Ledger(
    name="mainnet",
    endorsers={"org1": ("peer",), "org2": ("other",)},
    endorsement="ALL",
    orderers="orderers",
    batch_timeout_s=1.0,
    poll_s=0.01,
    event_peer="peer",
    gateway_limit=0,
    costs=FREE,
    source="test",
)


def mainnet_channel(
    has: dict[str, PeerResources] | PeerResources | None = None, costs: dict | None = None, **changes
) -> Channel:
    ledger = replace(MAINNET, costs=replace(FREE, **costs or {}), **changes)
    has = has if isinstance(has, dict) else dict.fromkeys(ledger.peers, has or PeerResources())
    return Channel(
        ledger=ledger, resources={peer: ((-math.inf, has.get(peer, PeerResources())),) for peer in ledger.peers}
    )


def cpus(count: float) -> PeerResources:
    return PeerResources(cpus=count, validators=16)
