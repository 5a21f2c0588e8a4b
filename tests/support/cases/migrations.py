"""A store with all that its migration has to handle, and the folders that a plan writes for its stages."""

from pathlib import Path

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.stage import StageFileRole
from gxsim.analysis.fixes.remediation.remedy_finder import RemedyFinder
from gxsim.model.k8s.remedy_entry import LOCAL_VOLUME, NO_FAILOVER, ONE_COPY
from gxsim.report.common.patch_files import stage_files
from tests.support import builders as k8s
from tests.support.cases.remedy_clusters import DISKS, NODES

PASSWORD = "planted-7c1e"
ENGINES = {  # the image, its port, and the variable with its password
    "cloudnative-pg": ("postgres:16.4", 5432, "POSTGRES_PASSWORD"),
    "redis-ha": ("redis:7", 6379, "REDIS_PASSWORD"),
    "mongodb-operator": ("mongo:8.0.4", 27017, "MONGO_INITDB_ROOT_PASSWORD"),
    "mariadb-operator": ("mariadb:11.4", 3306, "MARIADB_ROOT_PASSWORD"),
    "new-cluster": ("rabbitmq:4", 5672, "RABBITMQ_DEFAULT_PASS"),
}
SIZE = {"requests": {"cpu": "1", "memory": "2Gi"}, "limits": {"cpu": "2", "memory": "3Gi"}}
ON_LINUX = {"key": "kubernetes.io/os", "operator": "NotIn", "values": ["windows"]}
PLACEMENT = {
    "priorityClassName": "data",
    "tolerations": [{"key": "data", "operator": "Exists", "effect": "NoSchedule"}],
    "affinity": {
        "nodeAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [{"matchExpressions": [ON_LINUX]}]}
        }
    },
}


def old_store(remedy, *, port=0, password=None, pod_spec=None, **spec):
    """Build shop/db, whose Service targets a port by its name. *password* is the rest of its variable."""
    image, usual_port, variable = ENGINES[remedy]
    server = k8s.container(
        image=image,
        resources=SIZE,
        ports=[{"name": "client", "containerPort": port or usual_port}],
        env=[{"name": variable, **(password or {"value": PASSWORD})}],
        volumeMounts=[{"name": "data", "mountPath": "/data"}],
    )
    storage = k8s.pvc_spec("7Gi", storageClassName="disks")
    workload = k8s.stateful_set("shop/db", 1, storage=storage, containers=[server], pod_spec=pod_spec or PLACEMENT)
    workload["spec"] |= spec
    service = k8s.service("shop/db", ports=[{"port": usual_port, "targetPort": "client"}])
    return [k8s.priority_class("data", 1000), workload, service]


def network_policy(key, pods=None, **rules):
    """Build a policy for the pods with the labels *pods*, which covers the directions that have *rules*."""
    spec = {"podSelector": {"matchLabels": pods} if pods else {}, "policyTypes": [side.title() for side in rules]}
    return k8s.resource("NetworkPolicy", key, "networking.k8s.io/v1", spec=spec | rules)


def load(*objects):
    return gxsim.load([*NODES, DISKS, *objects])


def find_migration(case, key="shop/db"):
    state = SimulationStart(case).state
    workload = next(owner.workload for owner in state.owners if owner.key == key)
    return RemedyFinder(state, case.objects).for_workload(workload, (NO_FAILOVER, ONE_COPY, LOCAL_VOLUME))[0]


def list_documents(remedy, *roles: StageFileRole):
    files = (file for stage in remedy.stages for file in stage.files if file.role in roles)
    return [document for file in files for document in file.documents]


def write_stages(remedy, top: Path) -> list[Path]:
    """Write a folder for each stage of *remedy* below *top*, and return them in their order."""
    for stage in remedy.stages:
        k8s.write_files(stage_files(stage), top / stage.name)
    return [top / stage.name for stage in remedy.stages]
