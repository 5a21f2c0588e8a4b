"""A cluster as one object, with tables, and changes that return a new cluster."""

from __future__ import annotations  # so that users can read signatures without the imports for type checking

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, Any, Unpack

lazy import pandas

from gxsim.analysis.fit.placement.devices import DEVICES, build_device_table
from gxsim.analysis.fit.placement.inventory import CLUSTER_TABLES
from gxsim.analysis.fixes.edits.edits import CHANGE_ORDER, Changes, list_changes
from gxsim.analysis.fixes.edits.function_edits import call_on_objects
from gxsim.analysis.inputs.case import Scheduler
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.fields import as_list
from gxsim.loader.files.in_memory import Document, File, InMemoryInputs
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.render.options import MODEL_PREFIX, RenderOptions
from gxsim.loader.render.path_patterns import Exclusions, exclusions_for
from gxsim.notebook.commands import ClusterCommands, Names, flatten_names, growth_text
from gxsim.notebook.names import attribute_error
from gxsim.notebook.python_advice import advising_in_python, find_variable
from gxsim.notebook.reply import Reply, frames_html, notes_frame
from gxsim.notebook.source import ClusterRecipe, LiveCluster, Prometheus, RecipeStep
from gxsim.util.atomic_write import check_output_file
from gxsim.util.gc_tuning import collector_paused, keep_freed_memory
lazy from gxsim.analysis.base.result import Size
lazy from gxsim.analysis.failures.targets.suite import SuiteInput
lazy from gxsim.commands.changes.diff.diff import diff_revisions
lazy from gxsim.commands.changes.diff.result import DiffResult
lazy from gxsim.commands.inputs.snapshot.saved_state import encode_cluster
lazy from gxsim.commands.inputs.snapshot.snapshot_file import check_name, write_lines
lazy from gxsim.notebook.pictures import draw_figure, nodes_image
lazy from gxsim.notebook.totals import totals_grid, totals_line
lazy from gxsim.report.common.answer import Answer
lazy from gxsim.report.html import answer_html
lazy from gxsim.report.page.files import list_inputs

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

    from gxsim.notebook.explorer import Explorer


def cluster(
    *inputs: Document | Sequence[Document] | pandas.DataFrame | Case,
    usage: File | pandas.DataFrame | Mapping[str, Any] | None = None,
    node_shapes: Names = (),
    scheduler: Scheduler | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
    live: bool = False,
    context: str = "",
    kubeconfig: File | None = None,
    namespace: str = "",
    prometheus: str = "",
    since: str | float = "",
    prometheus_selector: str = "",
    values: Document | Sequence[Document] = (),
    release: Names = (),
    fetch_charts: bool = False,
    destination: str = "",
    exclude: Names = (),
    **changes: Unpack[Changes],
) -> Cluster:
    """Load a cluster from files, or read a live one through kubectl.

    A live cluster is only read, and its snapshot stays in memory.

    Parameters
    ----------
    *inputs
        Snapshots, manifests, a Model, a Scenario or measured usage, as files, folders, archives or bundled names such
        as ``"gx"``. Alternatively, one Case. They apply on top of a live cluster. Charts, kustomizations and the
        objects of Flux and Argo CD are rendered. A dict stands for a file with that one object.
    usage
        Measured usage: a file, a DataFrame or a dict of columns. The columns are those of a usage CSV file, such as
        ``time``, ``workload``, ``cpu`` (in cores) and ``memory`` (in bytes). They may be index levels.
    node_shapes
        Nodes to add before any pod is placed, such as ``"count=4,cpu=16,memory=64Gi"``.
    scheduler
        A KubeSchedulerConfiguration, as a file or a dict, or a ``Policy``.
    variables
        Values for ``${NAME}`` in manifests.
    strict
        Fail on invalid objects instead of skipping them.
    live
        Read the cluster of the current kubectl context. Implied by *context*, by *kubeconfig*, and by a call without
        *inputs* and *node_shapes*.
    context, kubeconfig
        Select the live cluster, as kubectl's options do.
    namespace
        Read only this namespace of the live cluster, and the cluster-scoped objects.
    prometheus, since, prometheus_selector
        Read usage from this server: of the last period *since* (default 7d), for labels such as ``"cluster=prod"``.
    values, release
        Helm values for the charts in *inputs*, as files or dicts, and what each chart is installed as:
        ``"[CHART=]NAMESPACE[/NAME]"``.
    fetch_charts
        Download the remote charts that the chart cache lacks.
    destination
        The cluster to use if Argo CD deploys to several.
    exclude
        Files or subfolders to leave out of the folders in *inputs*, such as ``"samples"`` or ``"*.enc.yaml"``.
    **changes
        Changes to make, as for ``Cluster.change``.

    Returns
    -------
    Cluster

    Raises
    ------
    ScenarioError
        If the input is invalid or the cluster cannot be read.

    Examples
    --------
    >>> c = gxsim.cluster("gx")
    >>> len(c.nodes)
    4
    >>> prod = gxsim.cluster("model.yaml", context="prod")  # doctest: +SKIP
    """
    if unknown := next((name for name in changes if name not in CHANGE_ORDER), None):
        raise TypeError(f"cluster() got an unexpected keyword argument {unknown!r}")
    memory = InMemoryInputs()
    parts = map(memory.to_paths, inputs)
    sources = [item for part in parts for item in ([part] if isinstance(part, Case | PathLike) else as_list(part))]
    cases = [source for source in sources if isinstance(source, Case)]
    is_live = bool(live or context or kubeconfig) or not (inputs or node_shapes)
    reads_usage = bool(prometheus or since or prometheus_selector)
    if (inputs and not sources) or not all(isinstance(source, str | PathLike | Case) for source in sources):
        raise ScenarioError("cluster", 'expected files, folders or dicts, such as gxsim.cluster("cluster.json")')
    if cases and (sources[1:] or is_live or namespace):
        raise ScenarioError("cluster", "a Case cannot be combined with other input")
    if namespace and not is_live:
        problem = "applies only to a live cluster; pass it to a method such as lose() instead"
        raise ScenarioError(Argument("namespace", namespace), problem)
    if cases and reads_usage:
        raise ScenarioError(Argument("prometheus"), "cannot be added to a Case; pass the files to gxsim.cluster")
    if cases and usage is not None:
        raise ScenarioError(Argument("usage"), "cannot be added to a Case; pass the files to gxsim.cluster")
    if usage is not None:
        sources.append(memory.to_path(_usage_input(usage)))
    scheduling, value_files = memory.to_path(scheduler or ""), as_list(memory.to_paths(values))
    keep_freed_memory()
    source = ClusterRecipe(
        prometheus=Prometheus(prometheus, since, prometheus_selector) if reads_usage else None,
        inputs=cases[0] if cases else tuple(map(str, sources)),
        in_memory=memory.files,
        live=LiveCluster(context, str(kubeconfig or ""), namespace) if is_live else None,
        loading=LoadOptions(
            tuple(as_list(node_shapes)),
            str(scheduling) if isinstance(scheduling, PathLike) else scheduling or None,
            dict(variables or {}),
            strict=strict,
        ),
        rendering=RenderOptions(
            values=tuple(map(Path, value_files)),
            releases=tuple(as_list(release)),
            fetch_charts=fetch_charts,
            destination=destination,
            excluded=exclusions_for(as_list(exclude), sources) or Exclusions(),
        ),
    )
    return Cluster(source, source.load()).change(**changes)


class Cluster(ClusterCommands):
    """An immutable cluster. Create one with ``gxsim.cluster``.

    The properties are DataFrames. ``change`` and its short forms, such as ``scale`` and ``remove``, roll out a
    change and return a new cluster; unaffected pods stay on their nodes. The methods named after commands return a
    ``Reply``, which shows the command's answer and has its tables as DataFrames. Invalid names and values raise
    ScenarioError.

    A cluster keeps what it has loaded, so later edits of its files do not change it. It can be pickled, as can a
    ``Reply``, for use with the same release of gxsim.
    """

    __slots__ = ()

    # Tables and figures

    @property
    def nodes(self) -> pandas.DataFrame:
        """The nodes, with their allocatable, requested and free resources, their fullest limit and their cost.

        Examples
        --------
        >>> gxsim.cluster("gx").nodes.pods.tolist()
        [21, 21, 17, 2]
        """
        return self._build_frame("nodes")

    @property
    def workloads(self) -> pandas.DataFrame:
        """The workloads, with their pods, requests and usage, and their priority, HPA, PDB and schedule.

        Examples
        --------
        >>> gxsim.cluster("gx").workloads.set_index("workload").nodes["backend-mainnet/api-gateway"].item()
        3
        """
        return self._build_frame("workloads")

    @property
    def pods(self) -> pandas.DataFrame:
        """The pods, with their node or the reason for having none, their requests and their usage.

        Examples
        --------
        >>> gxsim.cluster("gx").pods.node.nunique()
        4
        """
        return self._build_frame("pods")

    @property
    def resources(self) -> pandas.DataFrame:
        """The requests, limits, usage and cost of each pod, and the idle cost of each node in namespace ``(idle)``.

        Examples
        --------
        >>> costs = gxsim.cluster("gx/busy-shop").resources.groupby("namespace").cost_per_month.sum()
        >>> costs.round().to_dict()
        {'(idle)': 494.0, 'shop': 347.0}
        """
        return self._build_frame("resources")

    @property
    def services(self) -> pandas.DataFrame:
        """The Services, with their endpoints and the number of nodes that these run on.

        Examples
        --------
        >>> len(gxsim.cluster("gx").services.query("nodes == 1"))
        34
        """
        return self._build_frame("services")

    @property
    def volumes(self) -> pandas.DataFrame:
        """The PVCs, with their PV, size and pods, and the nodes that can mount them.

        Examples
        --------
        >>> len(gxsim.cluster("gx").volumes)
        27
        """
        return self._build_frame("volumes")

    @property
    def quotas(self) -> pandas.DataFrame:
        """The limits of the ResourceQuotas, with what is ``used``, and what is ``wanted`` if they reject pods.

        Amounts are cores, bytes or counts.

        Examples
        --------
        >>> quotas = gxsim.cluster("gx").scale("backend-mainnet/api-gateway", 40).quotas
        >>> quotas.query("wanted > hard").namespace.unique().tolist()
        ['backend-mainnet']
        """
        return self._build_frame("quotas")

    @property
    def eligibility(self) -> pandas.DataFrame:
        """Each workload with each node, and whether its node selector, node affinity and tolerations allow that node.

        Capacity, volumes, other pods and cordons are ignored. ``explain`` takes them into account.

        Examples
        --------
        >>> allowed = gxsim.cluster("gx").eligibility.query("eligible").groupby("workload").node.count()
        >>> int(allowed["backend-mainnet/api-gateway"])
        3
        """
        return self._build_frame("eligibility")

    @property
    def usage_history(self) -> pandas.DataFrame:
        """The measured CPU and memory of each workload over time, summed over its pods. It is empty without history.

        Examples
        --------
        >>> times = ["2027-01-04T09:00Z", "2027-01-04T10:00Z"]
        >>> usage = {"time": times, "namespace": "shop", "workload": "web", "cpu": [0.1, 0.3]}
        >>> gxsim.cluster("gx/busy-shop", usage=usage).usage_history.usage_cpu_milli.tolist()
        [600.0, 1800.0]
        """
        history = self._build_frame("usage_history")
        return history.assign(time=pandas.to_datetime(history["time"], utc=True))

    def _build_frame(self, name: str) -> pandas.DataFrame:
        with collector_paused():
            return CLUSTER_TABLES[name](self._placed).frame()

    @property
    def devices(self) -> pandas.DataFrame:
        """The GPUs and other devices of each node: used, free, and stranded for lack of CPU or memory.

        Examples
        --------
        >>> gxsim.cluster("gx").add_nodes("g5.12xlarge").devices.free.tolist()
        [4]
        """
        return (build_device_table(self._placed.state) or DEVICES.build(())).frame()

    @property
    def notes(self) -> pandas.DataFrame:
        """The parts of the input and the changes that were skipped, assumed or not simulated.

        Examples
        --------
        >>> gxsim.cluster("gx").notes.columns.tolist()
        ['category', 'subject', 'value', 'reason', 'source']
        """
        return notes_frame(self._placed)

    def plot(self, size: Size = "notebook", *, ax: Axes | None = None) -> Figure:
        """Draw the pods as blocks on their nodes, and the GPUs of each node.

        Parameters
        ----------
        size
            ``"notebook"``, or ``"slide"`` for 16:9.
        ax
            Draw on these matplotlib axes instead.

        Examples
        --------
        >>> figure = gxsim.cluster("gx").plot("slide")
        >>> figure.get_size_inches().round(1).tolist()
        [13.3, 7.5]
        """
        return draw_figure(self._placed, repr(self), size=size, ax=ax)

    def save(self, path: File) -> None:
        """Write the cluster as a snapshot, for ``gxsim.cluster`` or ``-f``.

        As with ``gxsim snapshot``, Secrets are left out and credentials are redacted. Each pod keeps its mean usage.
        The Model and the history of usage are not saved, so pass them again with the file.

        Parameters
        ----------
        path
            A file whose name ends in ``.json`` or ``.json.gz``.

        Examples
        --------
        >>> gxsim.cluster("gx").remove("srv1117946").save("smaller.json")
        >>> len(gxsim.cluster("smaller.json").nodes)
        3
        """
        path, case = Path(path).expanduser(), self.case
        check_name(path)
        check_output_file(path, list_inputs(case))
        write_lines([encode_cluster(self._placed)], path, private=True)

    def explore(self, view: str = "pods") -> Explorer:
        """Show widgets that raise the demand, fail or add nodes, and scale workloads. Requires ipywidgets.

        Parameters
        ----------
        view
            The first view: ``"pods"`` on their nodes, how full the ``"limits"`` are, ``"latency"`` against load,
            ``"storage"`` over time, or the ``"plan"`` for growth.

        Notes
        -----
        The growth of the view Plan is your guess, so its verdict counts only from when you open that view until you
        press Reset. ``repr(explorer)`` waits for the final headline.
        The findings without the failure still count, so failing a node never improves the headline.

        Examples
        --------
        >>> explorer = gxsim.cluster("gx").explore()
        >>> explorer.command
        'gxsim place -f gx'
        >>> explorer.view.value = "limits"
        >>> explorer.load.value = 1.5
        >>> explorer.command
        'gxsim headroom -f gx --load 1.5x'
        """
        try:
            from gxsim.notebook.explorer import Explorer
        except ModuleNotFoundError as error:
            raise ModuleNotFoundError("explore() needs ipywidgets: pip install ipywidgets", name=error.name) from None
        return Explorer(self, self._placed, view)

    # Changes

    def change(
        self,
        *,
        add_node: Names = (),
        apply: Document | Sequence[Document] = (),
        set: Names = (),
        scale: Names = (),
        changes: Names = (),
        grow: Names = (),
        load: Names = (),
        remove_node: Names = (),
    ) -> Cluster:
        """Make changes as the command line does: with the same values, and in the same order.

        Parameters
        ----------
        add_node, apply, set, scale, grow, load, remove_node
            The values of the options of those names.
        changes
            The values of ``--with``.

        Examples
        --------
        >>> c = gxsim.cluster("gx")
        >>> changed = c.change(add_node="like=srv1089624", changes="replica=kube-system/coredns")
        >>> len(changed.nodes), int(changed.workloads.set_index("workload").replicas["kube-system/coredns"])
        (5, 2)
        """
        source, paths = self._source.with_inputs(apply)
        given = {"add_node": add_node, "apply": paths, "set": set, "scale": scale, "changes": changes}
        step = RecipeStep.of_changes(given | {"grow": grow, "load": load, "remove_node": remove_node})
        return Cluster(source, self._revision)._with_step(step) if step else self

    def scale(self, workload: str, replicas: float) -> Cluster:
        """Scale a workload.

        Parameters
        ----------
        workload
            A name such as ``"shop/web"``.
        replicas
            The new count. An HPA keeps it within its bounds.

        Examples
        --------
        >>> c = gxsim.cluster("gx")
        >>> len(c.scale("backend-mainnet/api-gateway", 4).pods) - len(c.pods)
        1
        """
        if isinstance(replicas, float) and replicas.is_integer():  # as taken from a DataFrame
            replicas = int(replicas)
        return self._changed(f".scale({workload!r}, {replicas})", "scale", f"{workload}={replicas}")

    def set(self, name: str, field: Any = "", value: Any = None) -> Cluster:
        """Set fields of an object, or of the Model.

        Parameters
        ----------
        name
            The object, or ``"model"``. Without *field*, the whole argument of ``gxsim whatif --set``, which may
            calculate with ``+=``, ``-=`` or ``*=``.
        field, value
            A dotted path and its value, or a mapping of several.

        Examples
        --------
        >>> c = gxsim.cluster("gx")
        >>> changed = c.set("node/srv1089624", "metadata.labels.rack", "a")
        >>> [node.name for node in changed.case.cluster.nodes if "rack" in node.labels]
        ['srv1089624']
        >>> c.set("model:kubelet.start", "10s").case.model.kubelet.start_s
        10.0
        """
        if name.startswith(MODEL_PREFIX) and "=" not in name:  # a path as sweep takes it, followed by its value
            return self.set("model", {name.removeprefix(MODEL_PREFIX): field if value is None else value})
        if not field:
            return self._changed(f".set({name!r})", "set", name)
        values = dict(field) if isinstance(field, Mapping) else {field: value}
        texts = [f"{name}:{path}={_set_argument(new)}" for path, new in values.items()]
        return self._changed(f".set({name!r}, {values!r})", "set", *texts)

    def edit(self, names: Names, function: Callable[[dict[str, Any]], object]) -> Cluster:
        """Change objects with a function, and roll them all out at once.

        Parameters
        ----------
        names
            One or more names or patterns, as for ``set``: ``"shop/*"``, ``"team-*/deploy/*"``, ``"hpa/*"`` or
            ``"pool/web"``.
        function
            Changes a copy of one object's manifest in place. It is called now, once for each object.

        Examples
        --------
        >>> def add_shipper(workload):
        ...     shipper = {"name": "shipper", "image": "fluent-bit", "resources": {"requests": {"cpu": "50m"}}}
        ...     workload["spec"]["template"]["spec"]["containers"].append(shipper)
        >>> c = gxsim.cluster("gx/busy-shop")
        >>> (c.edit("shop/*", add_shipper).workloads.pod_cpu_milli - c.workloads.pod_cpu_milli).max().item()
        50
        """
        if not callable(function):
            raise ScenarioError("edit", 'expected names and a function, such as edit("shop/*", add_sidecar)')
        if not (selected := flatten_names([names])):
            return self
        call = f".edit({names if isinstance(names, str) else selected!r}, {getattr(function, '__name__', 'function')})"
        with collector_paused():
            return self._with_step(RecipeStep(call, (), edited=call_on_objects(self._revision, selected, function)))

    def apply(self, *manifests: Document) -> Cluster:
        """Apply manifests, as ``kubectl apply`` does.

        Parameters
        ----------
        *manifests
            Files, folders or dicts.

        Notes
        -----
        The changes of a plan apply together, in the usual order of options, and after your own options of the same
        kind. A step waits for the rollout of its ``needs`` if that order would put it first, and so does each stage of
        a migration. More than 20 changes of one kind share a rollout, and beyond 20 such waits a step waits only for a
        change of the same object.
        A step may also change the Model, with ``set: model:...``.

        Examples
        --------
        >>> spec = {"containers": [{"name": "sh", "image": "busybox"}]}
        >>> pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "debug"}, "spec": spec}
        >>> "default/debug" in set(gxsim.cluster("gx").apply(pod).pods.pod)
        True
        """
        source, paths = self._source.with_inputs(manifests)
        if not paths or not all(isinstance(path, str | PathLike) for path in paths):
            raise ScenarioError("apply", 'expected files, folders or dicts, such as apply("web.yaml")')
        texts = [*map(str, paths)]
        return Cluster(source, self._revision)._changed(f".apply({', '.join(map(repr, texts))})", "apply", *texts)

    def grow(self, growth: str | float, of: str = "") -> Cluster:
        """Add replicas in proportion.

        Parameters
        ----------
        growth
            A percentage such as ``"20%"``, or a factor such as ``1.5``.
        of
            A namespace or a workload. By default, all Deployments outside kube-system grow.

        Examples
        --------
        >>> c = gxsim.cluster("gx")
        >>> len(c.grow("100%", of="backend-mainnet/api-gateway").pods) - len(c.pods)
        3
        """
        amount = growth_text(growth, "grow")
        if of:
            return self._changed(f".grow({amount!r}, {of!r})", "grow", f"{of}={amount}")
        return self._changed(f".grow({amount!r})", "grow", amount)

    def load(self, factor: str | float, of: str = "") -> Cluster:
        """Multiply the CPU usage and the Model's request rates, and let HPAs follow.

        Parameters
        ----------
        factor
            A factor such as ``3`` or ``"3x"``, or a change such as ``"+50%"``.
        of
            A namespace or a workload. By default, the load of the whole cluster changes.

        Examples
        --------
        >>> gxsim.cluster("gx").load(2).case.cluster.load.cluster
        2.0
        """
        amount = factor if isinstance(factor, str) else f"{factor:g}x"
        if of:
            return self._changed(f".load({amount!r}, {of!r})", "load", f"{of}={amount}")
        return self._changed(f".load({amount!r})", "load", amount)

    def add_nodes(self, shape: str, count: int = 1) -> Cluster:
        """Add nodes. Only Pending pods move to them.

        Parameters
        ----------
        shape
            A machine type (``"m6i.xlarge"``), a node shape (``"cpu=8,memory=32Gi"``) or a node or ``"pool/NAME"`` to
            copy. If the cluster has nodes of that machine type, they are copied.
        count
            The number of nodes. With 0, the cluster is unchanged.

        Examples
        --------
        >>> len(gxsim.cluster("gx").add_nodes("m6i.xlarge", 2).nodes)
        6
        """
        if count == 0:
            return self
        text = shape if count == 1 else f"{shape},count={count}"
        if not self._revision.has_nodes:  # nothing is placed yet, so this is part of the input
            loading = self._source.loading
            source = replace(self._source, loading=replace(loading, node_shapes=(*loading.node_shapes, text)))
            return Cluster(source, source.load())
        return self._changed(f".add_nodes({shape!r}, {count})", "add_node", text)

    def remove(self, *nodes: Names) -> Cluster:
        """Remove nodes permanently. Their pods are rescheduled where possible.

        Parameters
        ----------
        *nodes
            Node names, ``"zone/NAME"``, patterns such as ``"web-*"``, or lists of them. ``"pool/NAME"`` retires a pool
            with its autoscaler's groups. With an empty list, the cluster is unchanged.

        Examples
        --------
        >>> len(gxsim.cluster("gx").remove("srv1117946").nodes)
        3
        """
        if not nodes:
            raise ScenarioError("remove", 'expected a node name, such as remove("worker-2")')
        if not (names := flatten_names(nodes)):
            return self
        return self._changed(f".remove({', '.join(map(repr, names))})", "remove_node", *names)

    def _changed(self, python: str, change: str, *texts: str) -> Cluster:
        """Return a new cluster with one more change rolled out.

        *change* is a keyword of ``whatif``, such as ``scale``, and *texts* are its values. *python* is the method call
        that reproduces it.
        """
        return self._with_step(RecipeStep(python, tuple(list_changes({change: texts}))))

    def _with_step(self, step: RecipeStep) -> Cluster:
        source = self._source.with_step(step)
        return Cluster(
            source, source.load() if source.list_model_fields(step) else self._source.apply(self._revision, step)
        )

    def diff(
        self, other: Cluster, *, suite: SuiteInput = None, max_downtime: float | str | None = None
    ) -> Reply[DiffResult]:
        """Check whether the change from this cluster to another is safe.

        Parameters
        ----------
        other
            The cluster after the change.
        suite, max_downtime
            As for ``gxsim.diff``.

        Examples
        --------
        >>> c = gxsim.cluster("gx")
        >>> c.diff(c.scale("backend-mainnet/api-gateway", 4)).fails
        False
        """
        if not isinstance(other, Cluster):
            raise ScenarioError("diff", f"expected another cluster, such as c.scale(…), got {type(other).__name__}")
        review = diff_revisions(self._revision, other._revision, suite, max_downtime)
        return Reply(review, sides=(self._placed, other._placed), after=other)

    if not TYPE_CHECKING:  # a type checker would accept any name

        def __getattr__(self, name: str) -> Any:
            raise attribute_error("a cluster", name, dir(type(self)))

    def __repr__(self) -> str:
        return totals_line(self._placed) if self._revision.has_nodes else "No nodes. Add some with add_nodes()."

    def _repr_html_(self) -> str | None:
        """Render the resource totals and a picture of the nodes for Jupyter. Return None without nodes."""
        if not self._revision.has_nodes:
            return None
        placed = self._placed
        beginning = placed.beginning.with_portable_paths()
        summary = Answer(headline=repr(self), table=totals_grid(placed), document=dict, beginning=beginning)
        frames = [*CLUSTER_TABLES]
        footer = frames_html([*frames, "devices"] if build_device_table(placed.state) else frames)
        with advising_in_python(find_variable(self)):
            return answer_html(summary, figure=nodes_image(placed), footer=footer)


def _usage_input(usage: Any) -> Any:
    """Return *usage* as a file name or a DataFrame. Raises ScenarioError."""
    if isinstance(usage, str | PathLike) or (isinstance(usage, Mapping) and "apiVersion" in usage):
        return usage
    try:
        return pandas.DataFrame(usage)
    except ValueError:
        raise ScenarioError(
            Argument("usage"), "expected a file, a DataFrame or a dict of equally long columns"
        ) from None


def _set_argument(value: Any) -> str:
    """Format *value* as an argument of ``--set``. A string is quoted only if it would otherwise parse as JSON."""
    if isinstance(value, str):
        try:
            json.loads(value)
        except ValueError:
            return value
    return json.dumps(value, default=lambda number: number.item())
