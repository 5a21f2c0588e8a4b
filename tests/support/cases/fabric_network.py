"""The recorded Fabric network of ``tests/truth/fabric_network`` as a cluster, with one node per process."""

import csv
import gzip

import numpy as np

import gxsim
from gxsim.analysis.base.runs.runner import RunSpec, simulate_failures
from gxsim.analysis.questions.scenario.channels import build_channels
from gxsim.analysis.questions.scenario.data_plane import simulate_consensus
from gxsim.fabric.channel import poisson_arrivals
from gxsim.fabric.series import ledger_series
from gxsim.simulation.dependencies.health import Health
from tests.support.paths import ROOT

PEERS = ("peer0-org1", "peer1-org1", "peer0-org2", "peer1-org2")
ORDERERS = ("orderer0", "orderer1", "orderer2")
DELAYS_MS = {"ab": 110, "ac": 75, "bc": 45}
FAULT_AT_S = 30
SOURCE = {"source": "recording"}
DEFAULTS = {"client_site": "a", "peer_sites": "aaaa", "orderer_sites": "aaa", "chaincode_site": "a", "victim": ""}
DEFAULTS |= {"rate": 4, "batch_timeout": "1s", "max_message_count": 500, "keys": 0, "keys_per_tx": 1}


def read_recording(name):
    with gzip.open(ROOT / f"tests/truth/fabric_network/{name}.csv.gz", "rt") as file:
        return list(csv.DictReader(file))


def fault(how, victim, duration_s=100):
    """The fault that stands for ``kill``, ``freeze`` or ``vanish`` of the process *victim*."""
    timing = {"at": f"{FAULT_AT_S}s", "duration": f"{duration_s}s"}
    if how == "vanish":
        return timing | {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": [victim]}}
    action = "pod-failure" if how == "kill" else "pod-unresponsive"
    return timing | {"kind": "PodChaos", "action": action, "selector": {"labelSelectors": {"app": victim}}}


def network(faults=(), horizon_s=200, routing=None, ledger=None, **row):
    """The Case for a *row* of a recording. Each letter of ``chaincode_site`` is one replica."""
    row = DEFAULTS | row
    letters = row["client_site"] + row["peer_sites"] + row["orderer_sites"]
    sites = dict(zip(("client", *PEERS, *ORDERERS), letters, strict=True))
    objects, channel = [_service("gateway", {"part": "org1"})], _ledger(row) | (ledger or {})
    if row["chaincode_site"] != "local":
        replicas = "aa" if row["victim"] == "replica" else row["chaincode_site"]
        sites |= {f"chaincode{number}": site for number, site in enumerate(replicas)}
        objects.append(_service("chaincode", {"part": "chaincode"}, **routing or {}))
        channel["chaincode"] = "default/chaincode"
    for name, site in sites.items():
        objects += _process(name, site)
    used = set(sites.values())
    links = [
        {"between": list(ends), "delay": f"{ms}ms"} | SOURCE for ends, ms in DELAYS_MS.items() if set(ends) <= used
    ]
    regions = [{"name": site, "latitude": 0, "longitude": 0} | SOURCE for site in sorted(used)]
    orderers = {"name": "orderers", "protocol": "fabric", "namespace": "default", "podSelector": {"part": "orderer"}}
    model = {
        "network": {"sameNodeDelay": "100us", "sameRegionDelay": "500us", "regions": regions, "links": links} | SOURCE,
        "consensusGroups": [orderers | SOURCE],
        "ledgers": [channel],
    }
    scenario = {"horizon": f"{horizon_s}s", "faults": list(faults), "dataPlane": ["ledger"]}
    objects.append(_object("gxsim/v1alpha1", "Model", "recorded", model))
    return gxsim.load([*objects, _object("gxsim/v1alpha1", "Scenario", "recorded", scenario)])


def observe_channel(case):
    """The channel of *case* under its faults."""
    run = next(simulate_failures(case, (), [RunSpec(faults=case.scenario.faults, horizon_s=case.scenario.horizon_s)]))
    histories, _ = simulate_consensus(case, run.timeline, run.streams, with_answers=False)
    return next(build_channels(case, Health(run.timeline, case.model), histories, run.streams))


def simulate_writes(channel, horizon_s=200):
    return ledger_series(channel, poisson_arrivals(channel.rate, horizon_s, np.random.default_rng(1)), horizon_s)


def _ledger(row):
    return SOURCE | {
        "name": "trade",
        "rate": float(row["rate"]),
        "submitter": "default/client",
        "poll": "1ms",
        "costs": {"submitters": 500},
        "endorsers": {org: [f"default/{peer}" for peer in PEERS if peer.endswith(org)] for org in ("org1", "org2")},
        "orderers": "orderers",
        "batchTimeout": row["batch_timeout"],
        "maxMessageCount": int(row["max_message_count"]),
        "keys": int(row["keys"]),
        "keysWritten": int(row["keys_per_tx"]),
        "gossip": True,
        "eventPeer": "default/gateway" if row["victim"] == "gateway" else "default/peer0-org1",
    }


def _object(api, kind, name, spec, **metadata):
    return {"apiVersion": api, "kind": kind, "metadata": {"name": name, **metadata}, "spec": spec}


def _service(name, selector, **spec):
    return _object("v1", "Service", name, {"selector": selector, "ports": [{"port": 7051}], **spec})


def _process(name, site):
    host, size = {"kubernetes.io/hostname": name}, {"cpu": "2", "memory": "8Gi", "pods": "110"}
    place = {"topology.kubernetes.io/region": site, "topology.kubernetes.io/zone": site}
    node = _object("v1", "Node", name, {}, labels=host | place) | {"status": {"capacity": size, "allocatable": size}}
    labels = {"app": name, "part": name[-4:] if name in PEERS else name.rstrip("012")}
    container = {"name": "main", "image": "hyperledger/fabric-peer:2.5.15" if name in PEERS else "example/app:1"}
    pod = {"metadata": {"labels": labels}, "spec": {"nodeSelector": host, "containers": [container]}}
    spec = {"serviceName": name, "selector": {"matchLabels": labels}, "template": pod}
    return [node, _object("apps/v1", "StatefulSet", name, spec), _service(name, {"app": name})]
