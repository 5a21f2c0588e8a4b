"""Ask gxsim about an action as a user would, and read the prediction from the JSON of its default answer."""

import json
import os
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path

from typer.testing import CliRunner

from gxsim.cli import app
from tests.e2e import control_plane, kubelets
from tests.e2e.generator import DRAIN_TIMEOUT_S, NAMESPACE, SUBJECT, Kind
from tests.e2e.scoring import Prediction

HORIZON_S, LOAD_AT_S = 180, 10
MODEL = {
    "controlPlane": {
        "nodeMonitorPeriod": f"{control_plane.NODE_MONITOR_PERIOD_S}s",
        "nodeMonitorGracePeriod": f"{control_plane.NODE_MONITOR_GRACE_PERIOD_S}s",
        "leaseDuration": f"{control_plane.LEASE_DURATION_S}s",
        "renewDeadline": f"{control_plane.RENEW_DEADLINE_S}s",
        "retryPeriod": f"{control_plane.RETRY_PERIOD_S}s",
        "supervisorRestart": f"{control_plane.SUPERVISOR_RESTART_S}s",
        "horizontalPodAutoscalerSyncPeriod": f"{control_plane.HPA_SYNC_PERIOD_S}s",
        "horizontalPodAutoscalerDownscaleStabilization": f"{control_plane.HPA_DOWNSCALE_STABILIZATION_S}s",
        "provision": "0.1s",
    },
    "kubelet": {
        "leaseRenew": f"{kubelets.LEASE_RENEW_S}s",
        "statusPeriod": f"{kubelets.LEASE_RENEW_S}s",
        "relist": "0s",
        "resync": "0s",
    },
    "podTimings": [  # the kubelets notice a change within one tick, and act within the next
        {
            "start": [f"{kubelets.START_S}s", f"{kubelets.START_S + 2 * kubelets.TICK_S}s"],
            "ready": "0s",
            "stop": [f"{kubelets.STOP_S}s", f"{kubelets.STOP_S + 2 * kubelets.TICK_S}s"],
        }
    ],
}


class CommandError(Exception):
    """gxsim gave no answer."""


def run_gxsim(arguments, environment=os.environ):
    """Run gxsim in its own process and return its output."""
    command = [sys.executable, "-m", "gxsim", *map(str, arguments)]
    process = subprocess.run(command, env={**environment, "GXSIM_PROGRESS": "0"}, capture_output=True, text=True)
    if process.returncode not in (0, 1):  # 1 is a negative verdict
        raise CommandError(f"gxsim {arguments[0]} exited with {process.returncode}: {process.stderr[-300:].strip()}")
    return process.stdout


def run_gxsim_in_process(arguments):
    """Like ``run_gxsim``, but without the cost of starting Python again."""
    result = CliRunner().invoke(app, list(map(str, arguments)), catch_exceptions=False)
    if result.exit_code not in (0, 1):
        raise CommandError(f"gxsim {arguments[0]} exited with {result.exit_code}: {result.stderr[-300:].strip()}")
    return result.stdout


def predict(action, source, run=run_gxsim):
    """Return gxsim's Prediction for *action*. *source* holds the options that name the cluster, such as ``-f FILE``."""
    with tempfile.TemporaryDirectory() as folder:
        try:
            answer = json.loads(run([*write_question(action, Path(folder)), *source, "-o", "rows"]))
        except (CommandError, json.JSONDecodeError) as error:
            return Prediction(failure=str(error))
    return read_prediction(answer)


def write_model(folder):
    """Write the Model of the harness into *folder*, and return the options that read it."""
    return ["-f", _write_document(folder, "Model", MODEL)]


def write_question(action, folder, advice_options=("--no-advise",)):
    """Write the files that gxsim needs besides the cluster into *folder*, and return the command's arguments.

    *advice_options* are passed to ``drain`` and ``lose``.
    """
    if action.load_factor:
        return _write_load_question(action, folder)
    model = write_model(folder)
    if action.kind is Kind.DRAIN:
        return ["drain", action.node, "--timeout", f"{DRAIN_TIMEOUT_S}s", *advice_options, *model]
    if action.kind is Kind.SCALE_UP:
        metadata, replicas = action.manifest["metadata"], action.manifest["spec"]["replicas"]
        return ["whatif", "--scale", f"{metadata['namespace']}/{metadata['name']}={replicas}", *model]
    if action.manifest:
        (folder / "change.json").write_text(json.dumps(action.manifest))
        return ["whatif", "--apply", folder / "change.json", *model]
    duration = {} if action.node_down_s is None else {"duration": f"{action.node_down_s}s"}
    if not action.component:
        return ["lose", action.node, *(["--for", duration["duration"]] if duration else []), *advice_options, *model]
    faults = [
        {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": [action.node]}}
        | {"at": f"{1 + action.node_at_s}s", **duration},
        {"kind": "ComponentChaos", "action": "component-stop", "parameters": {"component": action.component}}
        | {"at": f"{1 + action.component_at_s}s", "duration": f"{action.component_down_s}s"},
    ]
    scenario = _write_document(folder, "Scenario", {"horizon": f"{HORIZON_S}s", "faults": faults})
    return ["run", "-f", scenario, "--no-advise", *model]


def _write_load_question(action, folder):
    """Describe the change of load as a burst of requests. The CPU that they need comes from the snapshot."""
    burst = {"at": f"{LOAD_AT_S}s", "duration": f"{2 * HORIZON_S}s", "factor": action.load_factor}
    step, source = f"{NAMESPACE}/{SUBJECT}", {"source": "e2e"}
    load = {
        "populations": [{"name": "users", "latitude": 0, "longitude": 0, "rate": 1, "bursts": [burst], **source}],
        "paths": [{"name": "page", "steps": [step], "share": 1, **source}],
        "stations": [{"step": step, "serviceTime": "1ms", "servers": 100, **source}],
    }
    failure = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": [action.node]}}
    faults = [failure | {"at": f"{LOAD_AT_S + action.node_at_s}s"}] if action.node else []
    scenario = _write_document(folder, "Scenario", {"horizon": f"{HORIZON_S}s", "faults": faults})
    return ["run", "-f", scenario, "--no-advise", "-f", _write_document(folder, "Model", MODEL | load)]


def _write_document(folder, kind, spec):
    path = folder / f"{kind.lower()}.json"
    path.write_text(
        json.dumps({"apiVersion": "gxsim/v1alpha1", "kind": kind, "metadata": {"name": "e2e"}, "spec": spec})
    )
    return path


def read_prediction(answer):
    """Convert the JSON document *answer* to a Prediction: the reported run, widened by the table ``races``."""
    tables = answer["tables"]
    downtime_s, pending = READERS[answer["kind"]](tables)
    possible = {
        "goes down": {service: [True] for service in downtime_s},
        "stays down": {service: [True] for service, time_s in downtime_s.items() if time_s is None},
        "Pending pods": {workload: [pods] for workload, pods in pending.items()},
        "is drained": {drain["node"]: [drain["ends_s"] is not None] for drain in tables.get("drains", ())},
    }
    for race in tables["races"]:
        if race["outcome"] in possible:
            values = dict.fromkeys((race["value"], *range(race["min"], race["max"] + 1)))
            convert = int if race["outcome"] == "Pending pods" else bool
            possible[race["outcome"]][race["object"]] = list(map(convert, values))
    return Prediction(
        goes_down=possible["goes down"],
        stays_down=possible["stays down"],
        pending=possible["Pending pods"],
        drain_finishes=next(iter(possible["is drained"].values()), []),
        downtime_s={service: round(time_s, 1) for service, time_s in downtime_s.items() if time_s is not None},
        replicas=_changed_replicas(tables.get("scalings", ())),
    )


def _changed_replicas(scalings):
    """Return the final replicas of each workload that ends with another count than it had."""
    first = {row["workload"]: row["replicas_before"] for row in reversed(scalings)}
    last = {row["workload"]: row["replicas"] for row in scalings}
    return {workload: replicas for workload, replicas in last.items() if replicas != first[workload]}


# Each reader returns the downtime by Service, which is None if it stays down, and the Pending pods by workload.


def _read_drain(tables):
    outages = (row for row in tables["services_away"] if row["outages"])
    return {row["service"]: None if row["lasts"] else row["away_s"] for row in outages}, _pending_at_end(tables)


def _read_lose(tables):
    return _downtime_s(tables), _pending_at_end(tables)


def _read_run(tables):
    unscheduled = (row for row in tables["unrecovered"] if row["pod"] and not row["node"])
    return _downtime_s(tables), Counter(row["workload"] for row in unscheduled)


def _read_whatif(tables):
    pending = Counter()
    for move in tables["moves"]:
        if move["new"] == "Pending":
            pending[move["workload"]] += move["pods"]
    outages = [row for row in tables["interrupted_services"] if row["effect"] == "down"]
    return {row["service"]: None if row["for_good"] else row["none_s"] for row in outages}, pending


def _downtime_s(tables):
    outages = (row for row in tables["services"] if row["answering_at_start"] and row["none_s"])
    return {row["service"]: None if row["none_to_s"] is None else row["none_s"] for row in outages}


def _pending_at_end(tables):
    return {row["workload"]: row["pods"] for row in tables["pending_at_end"]}


READERS = {"DrainResult": _read_drain, "LoseResult": _read_lose, "Result": _read_run, "WhatIfResult": _read_whatif}
