"""Build risks without a cluster."""

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.failures.targets.applications import Application, ApplicationKind
from gxsim.analysis.failures.targets.importance import ORDINARY, Evidence, ImportanceClass, Rating
from gxsim.analysis.failures.targets.stakes import Stake, Urgency
from gxsim.model.base.object_ref import ObjectRef
from gxsim.report.common.risk import Risk

KEY = Rating(ImportanceClass.RELIED_ON, Evidence.REPLICATED)
TOOL = Rating(ImportanceClass.TOOL, Evidence.TOOL)
STAGING = Rating(ImportanceClass.NOT_PRODUCTION, Evidence.NAMESPACE_NAME)


def risk(key, rating=ORDINARY, urgency=Urgency.OUTAGE, stake=None, **fields):
    """Return a risk to the Deployment *key*. *stake* has further fields of its Stake."""
    namespace, _, name = key.partition("/")
    defaults = {"name": key, "harm": "down", "why": "It has one pod.", "keys": frozenset([key])}
    defaults["fixes"] = (Fix(Label.TO_DO, "Add a pod."),)
    return Risk(
        subject=ObjectRef("Deployment", namespace, name),
        application=Application(ApplicationKind.APP, namespace, name),
        stake=Stake(rating, urgency, **stake or {}),
        **defaults | fields,
    )
