"""Load the input of a command as a Case, including the rollout of manifests that change a snapshot."""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Protocol

from gxsim.errors import ScenarioError
from gxsim.kube.scheduler.registry import with_policy
from gxsim.loader import case as reading
from gxsim.loader.case import Case
from gxsim.loader.files.damaged_files import require_intact_files
from gxsim.loader.files.fields import as_list
from gxsim.loader.files.files import STDIN
from gxsim.loader.files.in_memory import (
    Document,
    Frame,
    InMemoryInputs,
    OneOrMoreDocuments,
    accepts_in_memory,
    expand_home,
)
from gxsim.loader.load_options import DEFAULT_OPTIONS, LoadOptions
from gxsim.loader.node_pools.pools import ABOUT_NODE_POOLS, without_node_pools
from gxsim.loader.objects.hpa import with_replicas_for_demand
from gxsim.loader.reading import ParsedInput
from gxsim.loader.render.options import use_render_options
from gxsim.loader.render.path_patterns import exclusions_for
from gxsim.loader.render.unrendered import unrendered_error
from gxsim.loader.scenario.kinds import find_scenario
from gxsim.loader.scenario_apply import with_scenario_manifests
from gxsim.loader.snapshot.missing_nodes import MissingNodes
from gxsim.model.base.notes import NO_EFFECT, Note, NoteCode
from gxsim.model.k8s.scheduler_policy import Policy
from gxsim.model.spec.rates import has_changing_rate
from gxsim.model.spec.request_paths import TracedPath
from gxsim.util.memory_files import mounted
from gxsim.util.progress import LOAD, step
lazy from gxsim.analysis.inputs.input_errors import raise_all_load_errors
lazy from gxsim.analysis.inputs.rbac.privilege_diff import describe_applied_privileges
lazy from gxsim.analysis.inputs.rollout import roll_out
lazy from gxsim.analysis.inputs.traced_requests import with_traced_requests
lazy from gxsim.simulation.faults.parameters import ineffective_parameter_notes


class HasCase(Protocol):
    """An object that stands for its Case, such as a ``Cluster``."""

    @property
    def case(self) -> Case: ...


Input = Case | HasCase | Document | Sequence[Document | Frame]
Scheduler = Document | Policy


def resolve_case(
    inputs: Input | ParsedInput,
    options: LoadOptions = DEFAULT_OPTIONS,
    *,
    former_nodes: Collection[str] = (),
    missing_nodes: MissingNodes = MissingNodes.REJECT,
    allow_all_rejected: bool = False,
    allow_unrendered: bool = False,
    allow_damaged: bool = True,
    rolls_out: bool = True,
) -> Case:
    """Load *inputs* with ``gxsim.loader.case``, then roll out the manifests that change a snapshot.

    A Case, or the Case of a ``gxsim.cluster``, is returned unchanged. With ``rolls_out=False`` the rollout is left to
    the caller. If no workload could be rendered, raise ScenarioError unless *allow_unrendered* is set. A gate turns
    *allow_damaged* off, so that a damaged file in a dump raises too.
    """
    memory, scheduler, strict = InMemoryInputs(), options.scheduler, options.strict
    if callable(scheduler):
        raise ScenarioError("scheduler", "got a function; pass gxsim.Policy(filter=…) or gxsim.Policy(score=…)")
    policy = scheduler if isinstance(scheduler, Policy) else None
    paths, options = memory.to_paths(inputs), replace(options, scheduler=memory.to_path(scheduler))
    inputs = getattr(paths, "case", paths)
    if isinstance(inputs, Case):
        if options.needs_files:
            raise ScenarioError(
                "case", "is already loaded; pass node shapes, variables and the scheduler to gxsim.load"
            )
        inputs = inputs if allow_unrendered else _require_workloads(inputs)
        return inputs if options.autoscaling else without_autoscaling(inputs)
    with step(LOAD), mounted(*memory.files):
        case = reading.load_case(
            paths,
            options,
            former_nodes=former_nodes,
            missing_nodes=missing_nodes,
            allow_all_rejected=allow_all_rejected,
            diagnose=_diagnose,
        )
        if strict or not allow_damaged:
            require_intact_files(case.notes)
        if strict:
            _require_all_read(case)
        if policy:
            case = replace(case, profile=with_policy(case.profile, policy))
        if scheduler is not None:
            case = _add_note_on_fixed_pods(case, "the Policy" if policy else "the scheduler configuration")
        case = case if allow_unrendered else _require_workloads(case)
        case = case if options.autoscaling else without_autoscaling(case)
        return complete_case(case, options.variables or {}, strict=strict, rolls_out=rolls_out)


def _diagnose(error: ScenarioError, parsed: ParsedInput, build: Callable[[ParsedInput], Case]) -> None:
    if error.invalid_field:
        raise_all_load_errors(error, parsed, build)


def _add_note_on_fixed_pods(case: Case, subject: str) -> Case:
    """Return *case* with a note if the input fixes the nodes of pods, so that the scheduler does not place them."""
    if case.placement and case.placement.pods:
        pods = f"the pods that the Placement {case.placement.name} lists"
    elif any(pod.uid and pod.node_name for pod in case.cluster.pods):
        pods = "running pods"
    else:
        return case
    reason = f"{pods} keep their nodes; it decides only where new and rescheduled pods go"
    return replace(case, notes=(*case.notes, Note(category=NO_EFFECT, subject=subject, reason=reason, first=True)))


def _require_all_read(case: Case) -> None:
    for note in case.notes:
        if note.code is NoteCode.UNREAD:
            raise ScenarioError(note.subject, note.reason)


def _require_workloads(case: Case) -> Case:
    """Return *case*. Raise ScenarioError if releases are unrendered and nothing but one-off Jobs is left."""
    if case.unrendered and not case.cluster.pods and all(workload.kind == "Job" for workload in case.cluster.workloads):
        raise unrendered_error(case.unrendered, "the input has no workload")
    return case


def without_autoscaling(case: Case) -> Case:
    """Return *case* with a cluster of fixed size, in which nothing adds or replaces nodes."""
    if not case.model.autoscaling:
        return case
    notes = tuple(note for note in case.notes if note.about != ABOUT_NODE_POOLS)
    model = replace(case.model, autoscaling=False)
    return replace(case, cluster=without_node_pools(case.cluster), model=model, notes=notes)


def with_settled_hpas(case: Case, *, at_peak: bool = False) -> Case:
    """Return *case* once its HPAs have added the pods that the CPU demand calls for, so that a failure hits those.

    If the request rate changes over time, the HPAs follow it during the run instead, unless it stays *at_peak*.
    """
    is_constant = all(users.rate for users in case.model.populations) and not has_changing_rate(case.model)
    if not (is_constant or at_peak) or case.cluster.has_placeholder_nodes:
        return case
    cluster, notes = with_replicas_for_demand(case.cluster, case.model)
    return _roll_out_if_changed(replace(case, cluster=cluster, notes=(*case.notes, *notes))) if notes else case


def complete_case(case: Case, variables: Mapping[str, str], *, strict: bool, rolls_out: bool = True) -> Case:
    """Finish a freshly loaded Case: read the manifests that its faults apply, add notes, and run its rollouts."""
    case = _add_fault_notes(_add_rbac_notes(with_scenario_manifests(case, variables, strict=strict)))
    if case.cluster.measured.traces is not None:
        case = with_traced_requests(case)
    if rolls_out:
        case = _roll_out_if_changed(case)
    is_traced = any(isinstance(path, TracedPath) for path in case.model.paths)
    return replace(case, as_traced=case) if is_traced else case


@accepts_in_memory("values")
def load(
    path: Input,
    node_shapes: str | Sequence[str] = (),
    *,
    scheduler: Scheduler | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
    autoscaling: bool = True,
    values: OneOrMoreDocuments = (),
    release: str | Sequence[str] = (),
    fetch_charts: bool = False,
    destination: str = "",
    exclude: str | Sequence[str] = (),
) -> Case:
    """Load the input once, so that several functions can use it.

    Parameters
    ----------
    path : str, Path, dict or sequence of these
        Files, folders, archives or the name of a bundled scenario such as ``gx/node-loss``. They may hold any mix of
        a snapshot, manifests, a Scenario and a Model. Charts, kustomizations and the objects of Flux and Argo CD are
        rendered.
    node_shapes : str or sequence of str, optional
        Nodes to add, such as ``count=4,cpu=16,memory=64Gi``.
    scheduler : str, Path, dict or Policy, optional
        A KubeSchedulerConfiguration, or a placement policy in Python.
    variables : mapping, optional
        Values for ``${NAME}`` placeholders in manifests.
    strict : bool, default False
        Raise an error for an object that would otherwise be left out with a note.
    autoscaling : bool, default True
        Let node pools add and replace nodes. With False, the cluster has a fixed size in every function.
    values : str, Path, dict or sequence of these, optional
        Helm values for the charts in `path`.
    release : str or sequence of str, optional
        What each chart in `path` is installed as: ``[CHART=]NAMESPACE[/NAME]``.
    fetch_charts : bool, default False
        Download the remote charts that the chart cache lacks.
    destination : str, optional
        The cluster to use if Argo CD deploys to several.
    exclude : str or sequence of str, optional
        Files or subfolders to leave out of the folders and archives in `path`, such as
        ``"samples"`` or ``"*.enc.yaml"``.

    Returns
    -------
    Case
        The loaded input, which any function of gxsim accepts in place of paths.

    Raises
    ------
    ScenarioError
        If the input is invalid. The error names the file, line and field.

    Notes
    -----
    **Snapshots.** Every snapshot settles before it is judged. Terminating pods on Ready nodes leave, their controllers
    replace them, and the pods that waited for them start. A pod is stuck only if its grace period ended over five
    minutes before the snapshot.

    **Manifests beside a snapshot.** A manifest without a namespace goes where the snapshot runs the workloads of the
    same folder. If that is ambiguous, pass ``-n``. Of Helm and Argo CD hooks, gxsim checks only that their pods can
    start. A field that your manifest omits keeps its live value, unless the snapshot records who set it.

    **Sidecars.** New pods get the sidecars of Istio, Linkerd and Vault's agent. Their requests come from annotations,
    or else from the injector's configuration, running pods or its defaults. Other injectors make capacity UNKNOWN
    unless a snapshot has the workload's pods. So do policies that set requests, limits or placement, a namespace's node
    selector, and Istio objects without their Namespace.

    **Charts.** The APIs that a chart tests for come from a snapshot or ``--api-versions``. Otherwise they are assumed
    to exist, except OpenShift's.

    **GitOps.** Files that nothing deploys are skipped, except snapshots and gxsim's own documents. Beside a snapshot,
    an unrendered release makes the answer UNKNOWN only if the snapshot shows no sign that it runs already. Variables
    from an encrypted or external Secret get placeholders. Helm values from such a Secret are left out, which makes the
    answer UNKNOWN.

    **Incomplete input.** A missing ConfigMap, Secret or ServiceAccount is assumed to exist, unless the input lists all
    of its kind. A volume without a PV is assumed to be a zonal disk, and a few missing nodes to be deleted.
    Documentation, logs, Helm values, CI workflows, other programs' settings (even invalid ones in a folder) and common
    custom resources without pods do not change the verdict. An UNKNOWN fails a command that has recovery targets,
    because they stay undecided. The exceptions are an empty file, and an unknown kind that has no replicas, image or
    pod template.

    **Files.** CSV files work as spreadsheets save them, with semicolons, title lines or decimal commas. Files from
    older releases of gxsim still open. A file from a newer format gives exit code 2. gxsim rejects input beyond 100,000
    nodes, 1,000,000 pods, 2,000,000 spans, 10,000,000 CSV lines or ten simulated years. Rarer limits are named in their
    errors. ``GXSIM_LIMITS=10`` raises them tenfold.

    **Usage.** In a series, CPU counts at each workload's busiest 15 minutes. A throttled pod needs more than its
    measurement shows. The replicas of a Deployment usually share their load, while DaemonSets, StatefulSets and
    databases keep each pod's own usage.

    Memory counts at the time when the pods of a node use the most together. Two pods that peak at 02:00 add up, while
    peaks at 02:00 and 14:00 do not. Memory grows with ``--load`` only if the series shows that it follows CPU.

    An answer that relies on usage is UNKNOWN if the usage omits a workload outside ``kube-system``, mixes clusters, or
    covers fewer than half of a workload's pods. It is also UNKNOWN if it covers less than a day and less than half of
    the requested period.

    A busy node can hold a pod below its limit. The pod then gets a share in proportion to its requests, plus what the
    others leave idle.

    **Operators.** Pods that are generated from a custom resource get their operator's default requests. Any other
    manifest with ``scaleTargetRef`` and ``maxReplicas`` counts as an HPA whose metric is unknown. The following
    resources stay UNKNOWN if the input lacks one that they refer to, if you add them to a snapshot, or if they have
    these settings:

    - Envoy Gateway's ``Gateway``, with its ``GatewayClass`` and ``EnvoyProxy``: ``mergeGateways``, ``mergeType``,
      ``envoyDaemonSet`` or a ``patch``.
    - ``RabbitmqCluster``: an ``override`` of replicas, PVCs or the rollout.
    - Strimzi's ``Kafka`` and ``KafkaNodePool``: ``jmxTrans``.
    - ``MariaDB``: no Galera, MaxScale, containers of its own, or a ``volumeClaimTemplate``.
    - ``MongoDBCommunity``: arbiters, ``memberConfig``, or an override of replicas, selector or serviceName.
    - ECK's ``Elasticsearch`` and ``Kibana``: ``zoneAwareness``, ``monitoring``, or a Service with its own selector.
    - ``OpenTelemetryCollector``: a sidecar with ``resources``, or a ``hostPort`` outside a DaemonSet.

    **helmfile.** helmfile prints no namespace unless the chart sets one, so two releases can yield objects of the same
    name. The answer is then UNKNOWN. Pipe in one namespace at a time, as in
    ``helmfile -l namespace=shop template | gxsim survive -f -``.

    **Dumps.** A dump is a folder or archive in which most files were exported from a cluster. In a damaged file, the
    objects before any stray text at its end count. The pods of a collector or of ``kubectl debug`` take capacity, but
    are no risks. Pods without a status are assumed to be Ready, unless their workload's status counts fewer.

    **Patches.** A Node that only sets labels or taints is a patch, unless it has what only a cluster sets, such as a
    ``uid`` or the label ``kubernetes.io/hostname``. So is an incomplete workload or StorageClass that is annotated for
    the server-side apply of Flux or Argo CD. A patch without its object has no effect, and ``diff`` cannot judge it.

    **Credentials.** Those in an older snapshot without digests are assumed to equal those in your manifests. Of what
    Flux takes from a Secret, amounts, plain words and the names of objects, nodes and classes get no pseudonym.
    ``graph`` shows an external host that a pod reads from a Secret itself, but ``init`` does not write it.

    Examples
    --------
    >>> case = gxsim.load("shop.yaml")
    >>> [node.name for node in case.cluster.nodes]
    ['worker-1', 'worker-2', 'worker-3']
    """
    path = expand_home(path)
    if isinstance(path, str | Path) and str(path) != STDIN and not Path(path).exists():
        find_scenario(path)  # raises an error that suggests the closest name
    with use_render_options(
        values=as_list(values),
        releases=as_list(release),
        fetch_charts=fetch_charts,
        destination=destination,
        excluded=exclusions_for(as_list(exclude), path if isinstance(path, list | tuple) else [path]),
    ):
        return resolve_case(
            path,
            LoadOptions(node_shapes, scheduler, variables, strict=strict, autoscaling=autoscaling),
            allow_unrendered=True,
        )


def _add_rbac_notes(case: Case) -> Case:
    """Add notes on the RBAC permissions that the Scenario's ``apply`` operations grant."""
    if not any(manifests.access_objects for manifests in case.cluster.later_manifests.values()):
        return case
    return replace(case, notes=describe_applied_privileges(case.cluster, case.notes))


def _add_fault_notes(case: Case) -> Case:
    """Add a note for each fault parameter that is set but has no effect."""
    if case.document is None or not case.scenario.faults:
        return case
    notes = ineffective_parameter_notes(case.scenario.faults, case.document)
    return replace(case, notes=(*case.notes, *notes))


def _roll_out_if_changed(case: Case) -> Case:
    """Simulate the rollout of the manifests that change the snapshot of *case*. Without any, return *case*."""
    if not case.cluster.changes_snapshot:
        return case
    return roll_out(case)
