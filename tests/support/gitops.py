"""Builders for GitOps repositories, which tests write into the working directory."""

import shutil
from pathlib import Path

import pytest

import gxsim
from gxsim.loader.case import Case, load_case
from gxsim.loader.files.documents import Document
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.render.chart_cache import CACHE_VARIABLE
from gxsim.loader.render.options import use_render_options
from tests.support.builders import dump_yaml, write_files
from tests.support.cases.diffs import git

URL = "https://git.example.com/team/fleet.git"
MEMORY = ("spec", "template", "spec", "containers", 0, "resources", "requests", "memory")
needs_git = pytest.mark.skipif(not shutil.which("git"), reason="git is not installed")


def deployment(name="web", replicas=2, memory="1Gi", namespace=""):
    place = f", namespace: {namespace}" if namespace else ""
    return f"""apiVersion: apps/v1
kind: Deployment
metadata: {{name: "{name}"{place}}}
spec:
  replicas: {replicas}
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec:
      containers:
        - name: web
          image: web:1
          resources:
            requests:
              memory: {memory}
"""


def chart(folder="charts/app", version="1.0.0", more=""):
    """Return the files of a chart with a Deployment that is named after the release."""
    return {
        f"{folder}/Chart.yaml": f"apiVersion: v2\nname: {Path(folder).name}\nversion: {version}\n{more}",
        f"{folder}/values.yaml": "replicaCount: 1\nmemory: 64Mi\n",
        f"{folder}/templates/web.yaml": deployment(
            "{{ .Release.Name }}", "{{ .Values.replicaCount }}", "{{ .Values.memory }}"
        ),
    }


def manifest(api_version, kind, name, namespace, **fields):
    value = {"apiVersion": api_version, "kind": kind, "metadata": {"name": name, "namespace": namespace}, **fields}
    return "---\n" + dump_yaml([value], sort_keys=False)


def flux_kustomization(name, path, **spec):
    spec = {"path": path, "sourceRef": {"kind": "GitRepository", "name": "flux-system"}, **spec}
    return manifest("kustomize.toolkit.fluxcd.io/v1", "Kustomization", name, "flux-system", spec=spec)


def flux_source(kind, name="charts", **spec):
    return manifest("source.toolkit.fluxcd.io/v1", kind, name, "shop", spec=spec)


def helm_release(name="web", template=None, **spec):
    """Return a HelmRelease, by default of the chart that `chart` writes."""
    template = template or {"chart": "./charts/app", "sourceRef": {"kind": "GitRepository", "name": "flux-system"}}
    spec = spec if "chartRef" in spec else {"chart": {"spec": template}, **spec}
    return manifest("helm.toolkit.fluxcd.io/v2", "HelmRelease", name, "shop", spec=spec)


def application_spec(path="", cluster="in-cluster", namespace="shop", sources=(), **source):
    origin = {"sources": [*sources]} if sources else {"source": {"repoURL": URL, "path": path, **source}}
    return {**origin, "destination": {"name": cluster, "namespace": namespace}}


def application(name, path="", **settings):
    return manifest("argoproj.io/v1alpha1", "Application", name, "argocd", spec=application_spec(path, **settings))


def application_set(generator, name, template_spec, **spec):
    spec = {"generators": [generator], "template": {"metadata": {"name": name}, "spec": template_spec}, **spec}
    return manifest("argoproj.io/v1alpha1", "ApplicationSet", "apps", "argocd", spec=spec)


@pytest.fixture
def repository(tmp_path, monkeypatch):
    """Work in an empty clone of URL, with an empty chart cache beside it."""
    (tmp_path / "fleet").mkdir()
    monkeypatch.chdir(tmp_path / "fleet")
    monkeypatch.setenv(CACHE_VARIABLE, str(tmp_path / "cache"))
    git("init -b main")
    git(f"remote add origin {URL}")


def load(files, *paths, variables=None, **options) -> Case:
    write_files(files)
    with use_render_options(**options):
        return load_case(paths or ".", LoadOptions(variables=variables), allow_all_rejected=True)


def review(files, edits, *paths, **options):
    """Commit *files* and all earlier edits, make the *edits*, and return the diff of *paths*. None deletes a file."""
    write_files(files)
    for command in ("add -A", "commit --allow-empty -m base"):
        git(command)
    write_files({name: text for name, text in edits.items() if text is not None})
    for name in (name for name, text in edits.items() if text is None):
        Path(name).unlink()
    return gxsim.diff([*paths], base="main", **options)


def rules(result):
    return {(finding.rule, finding.object, finding.severity) for finding in result.all_findings}


def replicas(case):
    return {workload.key: workload.replicas for workload in case.cluster.workloads}


def causes(case):
    return [(entry.name, entry.cause.name) for entry in case.unrendered]


def only_deployment(case) -> Document:
    [document] = (document for document in case.objects if document.kind == "Deployment")
    return document


def line_at(place):
    """Return the file and the text of the line at *place*, which is ``file:line``."""
    file, _, line = place.rpartition(":")
    return file, Path(file).read_text().splitlines()[int(line) - 1].strip()
