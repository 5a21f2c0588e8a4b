"""Small records for the tests of fixes and their trials. Nothing here simulates."""

from gxsim.analysis.base.change import WITH, Change
from gxsim.analysis.base.fix_table import Effort, Fix, Label, Measure, TrialTerms
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.targets.applications import Application, ApplicationKind
from gxsim.analysis.failures.targets.judge import Judgement, Status
from gxsim.analysis.failures.targets.root_causes import Harm, RootCause
from gxsim.analysis.fixes.advice.candidate import TrialFinding
from gxsim.analysis.fixes.advice.fix_sentences import Attempt
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.suite import Disruption
from tests.support import builders as k8s

SHOP = Application(ApplicationKind.APP, "shop", "shop")


def change(text):
    """Build a change from ``scale shop/web=2``, or from a value of ``--with``."""
    option, _, value = text.rpartition(" ")
    return Change(option or WITH, value)


def candidate(*changes, of=(), effort=Effort.SETTING, **terms):
    """Build an untried fix with *changes* to the workloads in shop that *of* names."""
    workloads = frozenset(f"shop/{name}" for name in of)
    options = tuple(map(change, changes))
    return Fix(Label.TO_DO, "do it", changes=options, workloads=workloads, effort=effort, terms=TrialTerms(**terms))


def downtime_of(name, table="root_causes"):
    return Measure(table, "downtime_s", (("object", f"shop/{name}"),))


def finding(name, *candidates, table="root_causes"):
    return TrialFinding((name,), (downtime_of(name, table),), candidates)


def attempt(*changes, **options):
    fix = candidate(*changes, **options)
    return Attempt(fix, [finding("web", fix)])


def ref(name="web", kind="Service"):
    return ObjectRef(kind, "shop", name)


def impact(name="web", downtime_s=300.0, effect=Effect.DOWN, kind="Service", **fields):
    return Impact(ref(name, kind), effect, downtime_s=downtime_s, **fields)


def judgement(harm, status=Status.UNTARGETED, failure=Disruption.NODE):
    return Judgement(impact=harm, application=SHOP, failure=failure, status=status, downtime_s=harm.downtime_s)


def root_cause(own, harm=Harm.OUTAGE, failure=Disruption.NODE, failed=("a",), kind="Deployment"):
    """Build the root cause of the impact *own*, in the workload of the same name."""
    subject, judged = ref(own.object.name, kind), (judgement(own, failure=failure),)
    return RootCause(
        object=subject, application=SHOP, harm=harm, failure=failure, failed=failed, own=judged, dependants=()
    )


def app(name, on, cpu="1", **options):
    """Build a Deployment in shop with a Ready pod on each node in *on*, and its Service."""
    return [*k8s.running(k8s.deployment(f"shop/{name}", len(on), cpu=cpu, **options), on), k8s.service(f"shop/{name}")]


def cluster(*objects, **cpus):
    """Build a snapshot of *objects*, on nodes with the names and the CPUs in *cpus*."""
    return k8s.snapshot(*(k8s.node(name, cpu=cpu) for name, cpu in cpus.items()), *objects)
