"""The ``survive`` command: the damage of each failure of a node, a pair of nodes, a zone or a region."""

import math
from collections.abc import Callable, Sequence
from dataclasses import replace

from gxsim.analysis.base.arguments import parse_seconds
from gxsim.analysis.base.runs.parallel import use_workers
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.failures.targets.suite import SuiteInput, resolve_suite
from gxsim.analysis.inputs.case import Input, resolve_case
from gxsim.commands.failures.survive.assess import HORIZON_S, AssessOptions, assess, create_sweep
from gxsim.commands.failures.survive.result import Survival
from gxsim.commands.failures.survive.score_fixes import ScoreTables
from gxsim.loader.files.fields import as_list
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.snapshot.missing_nodes import MissingNodes


def survive(
    case: Input,
    *,
    sizes: int | Sequence[int] = (1, 2),
    label: str = "",
    zones: bool | None = None,
    horizon_s: float | str = HORIZON_S,
    duration_s: float | str | None = None,
    most: int = 0,
    jobs: int = 0,
    dask: str = "",
    owner_label: str = "",
    namespace: str = "",
    score: bool | None = None,
    advise: bool | None = None,
    changes: str | Sequence[str] = (),
    progress: Callable[[int, int], None] | None = None,
    after_singles: Callable[[Survival], None] | None = None,
    on_verdict: Callable[[Survival], None] | None = None,
    autoscaling: bool = True,
    suite: SuiteInput = None,
    max_downtime: float | str | None = None,
    brief: bool = False,
    with_plan: bool = False,
) -> Survival:
    """Find the nodes, pairs of nodes, zones and regions whose failure causes an outage.

    Small clusters are simulated exhaustively. At any size, every zone is simulated and every outage gets a duration.
    A budget of simulated work goes to the nodes whose harm the dependency graph may hide, and then to pairs and the
    score. Nodes beyond the budget get the downtimes of similar pods in the runs, if their pods are sure to fit
    elsewhere. Such an estimate decides a target only with a margin; otherwise the failure is simulated.
    In a snapshot without Nodes, single nodes are only screened, and recovery is unknown.

    Parameters
    ----------
    case : Case, str, Path or sequence of paths
        The cluster. The faults of its Scenario are ignored.
    sizes : int or sequence of int, default (1, 2)
        How many nodes fail at once.
    label : str, optional
        The node label that defines regions. By default it is that of the Model or of Kubernetes.
    zones : bool, optional
        Also fail each zone. This is the default unless *sizes* is 1.
    horizon_s, duration_s : float or str, optional
        When each run ends, and how long the nodes are down (None: until repair). Seconds, or text such as ``6h``.
        With recovery targets, nodes always stay down.
    most : int, optional
        Simulate this many failures of each size, the riskiest first. 0 chooses by risk, within the budget.
    jobs : int, optional
        The most worker processes to use, also for the score and the fixes. With 0, workers start if they save time.
    dask : str, optional
        The address of a Dask scheduler to use instead. See ``use_workers``.
    owner_label : str, optional
        The label that names the owner of an object, such as ``team``.
    namespace : str, optional
        Count only the objects of this namespace and cluster-wide ones, such as the control plane.
    score, advise : bool, optional
        Compute the score, and what fixes add to it. By default the score is computed if the budget allows. With
        ``advise=False``, the result has no ``plan`` either.
    changes : str or sequence of str, optional
        Fixes to apply first, as in ``lose``.
    progress : callable, optional
        Called with the number of finished and of planned simulations.
    after_singles : callable, optional
        Called with the result for single nodes, if further simulations follow.
    on_verdict : callable, optional
        Called once with a partial result when the verdict is certain, if much remains to be simulated.
    autoscaling : bool, default True
        Let node pools add and replace nodes, and also reclaim all Spot nodes of each pool at once.
    suite : str, Path, dict or sequence of these, optional
        Suites with recovery targets and exceptions, besides those in *case*.
    max_downtime : float or str, optional
        The recovery target for node failures wherever no suite has one. Seconds, or text such as ``2m``.
    brief : bool, default False
        Once single nodes make the verdict an error, leave out the sets of nodes. Propose fixes only for the risks that
        can get a block, and leave the durations of outages outside production to the budget. The default screen of the
        command does so.
    with_plan : bool, default False
        Pass True if you will read ``plan``. It then shares its runs, and the fixes of all risks are tried.

    Returns
    -------
    Survival
        Its table ``applications`` has the worst outcome for each application, and ``survival`` one row per failure.
        ``fails_on()`` is True if ``gxsim survive`` would exit with 1, and takes a choice of ``--fail-on``.

    Raises
    ------
    ScenarioError
        If the input has no node, or lacks the namespace or a label.

    Notes
    -----
    Reports order workloads by the first of six classes that fits, which is the column ``importance``. 1, declared: a
    Model's users, a recovery target or a critical workload needs it. 2, foundation: it is DNS, the control plane, an
    ingress, a mesh or a webhook that admits pods. 3, relied on: it has two replicas or an HPA, or such a production
    workload seems to call it; a datastore without known clients counts if they share its namespace. 4, ordinary: there
    is no evidence either way. 5, tool: it is known platform software, runs in ``kube-system`` or is part of
    OpenShift. 6, not production: its label ``env`` or ``environment``, or else its namespace or the ending of its
    name, has a word such as ``dev``, ``qa``, ``staging`` or ``pr-482``. The annotation ``gxsim/impact-class`` gives
    class 1 for ``critical``, 4 for ``ordinary`` and 5 for ``background``. Lost data that never had a PVC follows the
    outages of classes 1 to 3.

    A downtime is estimated only for pods that wait for nothing else, such as a quorum or an operator. A pod with a
    field on which estimates were not tested, such as a required spread constraint or an ephemeral volume, needs a run
    of its own. An estimate decides a target only with a margin of at least 40 seconds plus 10%. Unless *max_losses* is
    set, no node that could violate a target is left out.

    A fix for Pending pods prefers a setting to a node. Its nodes are the cheapest copies of the workers that suffice. A
    pod with a zonal volume gets a node in that zone, and an autoscaled pool gets a higher limit instead.

    ``survive`` first checks every failure on the dependency graph. It then simulates one failure for each class of
    similar pods, and estimates the downtime of others from those runs. If a failure is neither simulated nor proven
    harmless, an OK becomes UNKNOWN. *max_losses* simulates more, and the column ``method`` of the table ``survival``
    says how each row was obtained.

    Once a failure is an error, the default output skips pairs of nodes, and repeats fewer failures in other scheduling
    orders. It tries the fixes of its blocks. ``--advise`` and ``--out`` try those of all risks.

    If pods stay Pending, the fix lists every setting and new node that they need, and names what blocks them. That
    search stops early in a large cluster, and then says what remains. ``size`` counts all nodes.

    In a GitOps repository, ``--out`` writes its fixes to files that only this cluster uses, such as its overlay. It
    checks that the repository's other environments render as before.

    Examples
    --------
    >>> result = gxsim.survive("shop.yaml", sizes=1)
    >>> [damage.nodes for damage in result.unsafe()]
    [('worker-2',), ('worker-1',)]
    """
    sizes = sorted(as_list(sizes))
    options = AssessOptions(
        sizes=sizes,
        label=label,
        with_zones=sizes != [1] if zones is None else zones,
        horizon_s=parse_seconds("horizon_s", horizon_s),
        duration_s=None if duration_s is None else parse_seconds("duration_s", duration_s),
        most=most,
        owner_label=owner_label,
        namespace=namespace,
        changes=changes,
        has_advice=False not in (score, advise),
        advise=advise,
        has_plan=advise is not False,
        needs_plan=with_plan,
        has_drift=True,
        has_estimates=True,
        is_brief=brief and not most,
        progress=progress,
        after_singles=after_singles,
        on_verdict=on_verdict,
    )
    missing_nodes = MissingNodes.REJECT if changes or label or score or advise else MissingNodes.PLACEHOLDERS
    loaded = resolve_case(case, LoadOptions(autoscaling=autoscaling), missing_nodes=missing_nodes)
    suite = resolve_suite(loaded, suite, max_downtime)
    with use_workers(jobs, dask):
        survival, search = assess(loaded, suite, options, create_sweep(loaded, suite, options, case))
        if score is False or survival.lacks_nodes:
            return survival
        scoring = ScoreTables(
            search.sweep.start,
            namespace,
            budget=WorkBudget(math.inf) if score or advise else search.budget,
            known=search.impacts_for_score(),
            planning=survival.planning,
            advise=advise,
        )
        return replace(survival, scoring=scoring)
