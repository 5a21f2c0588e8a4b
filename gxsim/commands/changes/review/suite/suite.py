"""Load the cases of a suite from manifests, charts or traces."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import cache, partial
from pathlib import Path

from gxsim.analysis.base.change import Change
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fixes.edits.keep_placement import roll_out_change
from gxsim.analysis.fixes.edits.revisions import Revision, apply_changes
from gxsim.analysis.inputs.case import resolve_case
from gxsim.commands.changes.review.source.sides import load_rendered_case
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.apply.storage_classes import assume_platform_classes
from gxsim.loader.case import Case
from gxsim.loader.files.csv_tables import read_table
from gxsim.loader.files.documents import Document
from gxsim.loader.files.files import nearest_file
from gxsim.loader.files.size_limits import check_growth
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.render.chart_releases import ReleaseOptions, parse_release
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import HOSTNAME, Node
from gxsim.model.k8s.pod import Container, Pod, PodTemplate
from gxsim.model.k8s.selectors import NodeSelector, NodeSelectorTerm, Requirement
from gxsim.model.spec.model import Model
from gxsim.model.spec.scenario import Scenario
from gxsim.model.spec.suite import BenchCase, BenchSuite
from gxsim.util.csv_table import CsvTable
from gxsim.util.sentences import Option, Part, map_parts

GPU, GPU_MODEL = "alibabacloud.com/gpu-milli", "alibabacloud.com/gpu-card-model"
NODE_COLUMNS = ("sn", "cpu_milli", "memory_mib", "gpu")
POD_COLUMNS = ("name", "cpu_milli", "memory_mib", "num_gpu", "gpu_milli")
MEBIBYTE = 2**20


class BenchCaseError(ScenarioError):
    """An invalid *field* in one case of a BenchSuite."""

    case_name: str
    field: str

    @classmethod
    def at(cls, case: BenchCase, field: str, *problem: str | Argument) -> BenchCaseError:
        """Build the error for *field* of *case*."""
        error = cls(f"{case.name}: {field}", *problem)
        error.case_name, error.field = case.name, field
        return error


@contextmanager
def locate_case_errors(document: Document, suite: BenchSuite) -> Iterator[None]:
    """Give each BenchCaseError the file and line of its field in *document*."""
    try:
        yield
    except BenchCaseError as error:
        index = [case.name for case in suite.cases].index(error.case_name)
        raise document.error(("spec", "cases", index, error.field), error.problem) from None


def load_case(case: BenchCase, folder: Path, changes: Sequence[Change] = ()) -> Case:
    """Load *case* from files relative to *folder*, make the *changes*, then remove nodes and grow it as requested.

    Raises ScenarioError for invalid input.
    """
    if case.trace_nodes and changes:
        raise BenchCaseError.at(case, "traceNodes", f"a trace has no objects that {changes[0].flag} could change")
    if case.trace_nodes:
        cluster = _load_trace(folder / case.trace_nodes, folder / case.trace_pods)
        return Case(scenario=Scenario(name=case.name, manifests=()), cluster=cluster, model=Model())
    loaded = apply_changes(_render_case(case, folder), changes)
    if case.remove_nodes:
        try:
            loaded = _without_nodes(loaded, case.remove_nodes)
        except ScenarioError as error:
            raise BenchCaseError.at(case, "removeNodes", error.problem) from None
    if not loaded.cluster.nodes:
        example = 'nodeShapes: ["count=4,cpu=16,memory=64Gi"]'
        raise BenchCaseError.at(case, "files", f"the case has no node; add the cluster's Nodes, or {example}")
    cluster = sort_cluster(loaded.cluster)
    if case.grow > 1:
        try:
            check_growth(cluster, case.grow, "grow")
        except ScenarioError as error:
            raise BenchCaseError.at(case, "grow", error.problem) from None
        cluster = grow_cluster(cluster, case.grow)
    return replace(loaded, cluster=cluster, placement=loaded.placement if case.grow == 1 else None)


def _render_case(case: BenchCase, folder: Path) -> Case:
    """Load the files of *case*, rendering kustomizations and charts. Messages name its fields instead of options."""
    paths, values = ([folder / name for name in names] for names in (case.files, case.values))
    if missing := next((file for file in values if not file.is_file()), None):
        raise BenchCaseError.at(case, "values", f"there is no file {missing}{nearest_file(missing)}")
    try:
        releases = ReleaseOptions([*map(parse_release, case.releases)])
        with assume_platform_classes():
            loaded = load_rendered_case(
                paths, partial(resolve_case, options=LoadOptions(case.node_shapes)), values, releases
            )
    except ScenarioError as error:
        where = error.args[0]
        if isinstance(where, Argument) and (field := {"values": "values", "release": "releases"}.get(where.name)):
            raise BenchCaseError.at(case, field, *error.args[1:]) from None
        if isinstance(last := error.args[-1], Argument) and last.name == "values":
            raise ScenarioError(*error.args[:-1], f"values: [FILE] in the case {case.name}") from None
        raise
    notes = (replace(note, reason=map_parts(note.reason, _name_field)) for note in loaded.notes)
    return replace(loaded, notes=tuple(notes))


def _name_field(part: Part) -> Part:
    """Replace an option by the field of a case that takes its place."""
    field = {"--release": "releases", "--values": "values"}.get(part.name) if isinstance(part, Option) else None
    return f"the field {field}" if field else part


def _without_nodes(case: Case, names: Sequence[str]) -> Case:
    """Remove nodes as ``gxsim whatif --remove-node`` does. If no pod is bound yet, all are placed from scratch."""
    cluster = Revision.first(case).apply_changes({"remove_node": names}).case_before_rollout.cluster
    if any(pod.node_name for pod in case.cluster.pods):
        return roll_out_change(place_case(case), cluster).placed.case
    return replace(case, cluster=cluster, placement=None)


def sort_cluster(cluster: Cluster) -> Cluster:
    """Sort the workloads and pods of *cluster* by name, so that the order of files has no effect."""
    workloads = tuple(
        sorted(cluster.workloads, key=lambda workload: (workload.namespace, workload.kind, workload.name))
    )
    pods = tuple(sorted(cluster.pods, key=lambda pod: (pod.template.namespace, pod.name)))
    return replace(cluster, workloads=workloads, pods=pods)


def grow_cluster(cluster: Cluster, factor: int) -> Cluster:
    """Multiply the nodes and replicas of *cluster* by *factor*, and drop its quotas. DaemonSets follow the nodes."""
    nodes = [_copy(node, number) for number in range(factor) for node in cluster.nodes]
    workloads = tuple(replace(workload, replicas=workload.replicas * factor) for workload in cluster.workloads)
    return replace(cluster, nodes=tuple(nodes), workloads=workloads, quotas=())


def _copy(node: Node, number: int) -> Node:
    """Return *node* renamed to ``NAME-number``, with a matching hostname label. Number 0 is the original."""
    if number == 0:
        return node
    name = f"{node.name}-{number}"
    return replace(node, name=name, labels={**node.labels, HOSTNAME: name})


# ---- traces ---------------------------------------------------------------------------------------------------------


def _load_trace(nodes: Path, pods: Path) -> Cluster:
    """Load a trace in Alibaba's openb format. The GPUs of a node form one pool, counted in thousandths."""
    return Cluster(nodes=_trace_nodes(read_table(nodes, NODE_COLUMNS)), pods=_trace_pods(read_table(pods, POD_COLUMNS)))


def _trace_nodes(table: CsvTable) -> tuple[Node, ...]:
    names, models = table.names("sn"), table.texts("model", optional=True)
    amounts, nodes = map(table.whole_numbers, ("cpu_milli", "memory_mib", "gpu")), []
    for name, model, cpu_milli, memory_mib, gpus in zip(names, models, *amounts, strict=True):
        capacity = {"cpu": cpu_milli, "memory": memory_mib * MEBIBYTE, "pods": 10_000, GPU: 1000 * gpus}
        labels = {HOSTNAME: name} | ({GPU_MODEL: model} if model else {})
        nodes.append(Node(name=name, labels=labels, allocatable=capacity, capacity=capacity))
    return tuple(nodes)


def _trace_pods(table: CsvTable) -> tuple[Pod, ...]:
    template = cache(_trace_template)  # identical pods share one template
    amounts = map(table.whole_numbers, ("cpu_milli", "memory_mib", "num_gpu", "gpu_milli"))
    columns = zip(table.names("name"), table.texts("gpu_spec", optional=True), *amounts, strict=True)
    return tuple(Pod(name=name, template=template(*described)) for name, *described in columns)


def _trace_template(gpu_spec: str, cpu_milli: int, memory_mib: int, num_gpu: int, gpu_milli: int) -> PodTemplate:
    """Build the pod template for one row of a trace. *gpu_spec* lists the allowed GPU models, separated by ``|``.

    The pod requests *num_gpu* GPUs, and *gpu_milli* thousandths of each.
    """
    requests = {"cpu": cpu_milli, "memory": memory_mib * MEBIBYTE}
    if num_gpu * gpu_milli:
        requests[GPU] = num_gpu * gpu_milli
    models = tuple(gpu_spec.split("|")) if gpu_spec else ()
    term = NodeSelectorTerm((Requirement(GPU_MODEL, "In", models),))
    return PodTemplate(
        namespace="openb",
        containers=(Container(name="main", requests=requests),),
        requests=requests,
        scored_requests=(requests["cpu"], requests["memory"]),
        node_affinity=NodeSelector((term,)) if models else None,
    )
