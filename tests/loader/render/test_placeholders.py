"""A made-up value never gets a manifest rejected, and never hides the user's own error."""

import pytest

import gxsim
from gxsim.loader.render.placeholders import placeholder_for
from gxsim.model.base.notes import LEFT_OUT
from tests.support import builders as b
from tests.support.gitops import (
    chart,
    flux_kustomization,
    helm_release,
    load,
    needs_git,
    replicas,
    repository,  # noqa: F401
)

pytestmark = [needs_git, pytest.mark.usefixtures("repository")]
FLUX = {
    "prod/apps.yaml": flux_kustomization(
        "apps", "./apps", postBuild={"substituteFrom": [{"kind": "Secret", "name": "vars"}]}
    )
}
HEAD = "{{apiVersion: {}, kind: {}, metadata: {{name: web, namespace: shop}}, {}}}"


def written(version, kind, fields):
    return HEAD.format(version, kind, fields).replace("<", '"${').replace(">", '}"')


def web(container="", pod="", spec=""):
    template = (
        f"{{metadata: {{labels: {{app: web}}}}, spec: {{{pod} containers: [{{{container} name: a, image: a}}]}}}}"
    )
    return written(
        "apps/v1", "Deployment", f"spec: {{{spec} selector: {{matchLabels: {{app: web}}}}, template: {template}}}"
    )


def cron_job(fields):
    pod = "{spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}"
    return written("batch/v1", "CronJob", f"spec: {{{fields}, jobTemplate: {{spec: {{template: {pod}}}}}}}")


MANIFESTS = {
    "a number as text": written(
        "storage.k8s.io/v1", "StorageClass", "provisioner: a.io, parameters: {a: <A_PORT>, b: <B_PORT>}"
    ),
    "one variable of two types": web("ports: [{containerPort: <DB_PORT>}], env: [{name: A, value: <DB_PORT>}],"),
    "numbers": web(pod="securityContext: {runAsUser: <PUID>, fsGroup: <PGID>},", spec="replicas: <WORKERS>,"),
    "switch and choice": web("imagePullPolicy: <PULL>,", pod="hostNetwork: <HOST>,"),
    "limit below request": web("resources: {requests: {memory: 4Gi}, limits: {memory: <MEMORY>}},"),
    "request above limit": web("resources: {requests: {cpu: <CPU>}, limits: {cpu: 50m}},"),
    "path": web(pod="volumes: [{name: a, nfs: {server: <NAS>, path: <EXPORT>}}],"),
    "part of a quantity": web('resources: {requests: {memory: "${GIGABYTES}Gi"}},'),
    "ports": written(
        "v1",
        "Service",
        "spec: {type: NodePort, externalIPs: [<LB>], ports: [{name: a, port: <A_PORT>, nodePort: <NODE_PORT>},"
        " {name: b, port: <B_PORT>}]}",
    ),
    "network": written(
        "networking.k8s.io/v1",
        "NetworkPolicy",
        'spec: {podSelector: {}, egress: [{to: [{ipBlock: {cidr: <LAN>}}, {ipBlock: {cidr: "${NAS}/32"}}]}]}',
    ),
    "volume": written(
        "v1", "PersistentVolumeClaim", "spec: {accessModes: [<MODE>], resources: {requests: {storage: <DISK>}}}"
    ),
    "schedule": cron_job("schedule: <BACKUP>, timeZone: <TZ>"),
    "bounds": written(
        "autoscaling/v2",
        "HorizontalPodAutoscaler",
        "spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web},"
        " minReplicas: 5, maxReplicas: <MAX_REPLICAS>}",
    ),
}


def list_rejected_fields(case):
    return [note.field_path for note in case.notes if note.category == LEFT_OUT]


@pytest.mark.parametrize(
    ("name", "text"),
    [("NFS_EXPORT", "stand-in"), ("account", "stand-in"), ("DB_PORT", "1"), ("nodePort", "1"), ("replicaCount", "2")],
)
def test_only_a_whole_word_suggests_a_type(name, text):
    assert placeholder_for(name) == text


@pytest.mark.parametrize("name", MANIFESTS)
def test_an_unknown_variable_of_flux_leaves_a_manifest_valid(name):
    assert list_rejected_fields(load(FLUX | {"apps/web.yaml": MANIFESTS[name]}, "prod")) == []


@pytest.mark.parametrize(
    ("manifest", "field"),
    [
        (web("env: [{name: A, value: <DB_PORT>}, {name: B, value: 1}],"), "value"),
        (web(pod='hostname: "Bad_${HOST}",'), "hostname"),
        (web("imagePullPolicy: Sometimes,", spec="replicas: <WORKERS>,"), "imagePullPolicy"),
    ],
)
def test_the_errors_of_the_user_remain(manifest, field):
    assert [path[-1] for path in list_rejected_fields(load(FLUX | {"apps/web.yaml": manifest}, "prod"))] == [field]


@pytest.mark.slow
def test_a_variable_stays_valid_on_its_way_through_a_chart(helm):
    release = helm_release(values={"replicaCount": "${WORKERS}", "memory": "${HEAP}"})
    assert replicas(load(FLUX | chart() | {"apps/web.yaml": release}, "prod")) == {"shop/web": 2}


@pytest.mark.slow
def test_a_required_value_of_a_chart_is_valid(helm):
    files = chart() | {"charts/app/templates/job.yaml": cron_job('schedule: {{ required "set it" .Values.when }} ')}
    assert list_rejected_fields(load(files, "charts/app")) == []


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", ["schedule", "network", "part of a quantity"])
def test_diff_rejects_no_new_manifest_for_its_placeholders(name):
    b.write_yaml("old/api.yaml", [b.deployment("shop/api")])
    b.write_yaml("new/api.yaml", [b.deployment("shop/api")])
    b.write_text("new/web.yaml", MANIFESTS[name])
    assert list_rejected_fields(gxsim.diff("old", "new").final_state.case) == []
