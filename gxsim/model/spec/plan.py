"""The Plan document: the fixes that ``--out`` writes to ``plan.yaml``, and that ``--apply`` replays."""

from dataclasses import dataclass, fields

from gxsim.model.base.fields import spec

KIND = "Plan"
EFFORTS = SETTING, MIGRATION = "Setting", "Migration"


@dataclass(frozen=True, slots=True, kw_only=True)
class PlanChange:
    """One change option of the command line, without its dashes, and its value."""

    add_node: str = spec("", name="add-node", doc="Nodes to add, such as `like=worker-1`")
    apply: str = spec("", doc="File or folder with manifests to apply, relative to the plan")
    set: str = spec("", doc="Field to set, such as `shop/quota/cap:spec.hard[pods]=12`")
    scale: str = spec("", doc="Workload to scale, such as `shop/web=3`")
    changes: str = spec("", name="with", doc="Fix to apply, such as `spread=shop/web`")
    remove_node: str = spec("", name="remove-node", doc="Nodes to drain and delete, such as `worker-3`")

    def __post_init__(self) -> None:
        count = sum(bool(getattr(self, field.name)) for field in fields(self))
        if count != 1:
            raise ValueError(f"expected one option with its value, such as 'with: spread=shop/web', got {count}")

    @property
    def option(self) -> str:
        """The name of the option's argument in Python."""
        return next(field.name for field in fields(self) if getattr(self, field.name))

    @property
    def value(self) -> str:
        return str(getattr(self, self.option))


@dataclass(frozen=True, slots=True, kw_only=True)
class PlannedFix:
    """One fix."""

    text: str = spec("", doc="What to do, in words. It has no effect on the simulation")
    effort: str = spec(SETTING, doc="A migration moves data, so no patch makes it", choices=EFFORTS)
    assumes: tuple[str, ...] = spec((), doc="What must be true for the step to work, such as `shop/web is stateless`")
    changes: tuple[PlanChange, ...] = spec(doc="The changes that simulate the step")

    def __post_init__(self) -> None:
        if not self.changes:
            raise ValueError("changes: expected at least one, such as 'with: spread=shop/web'; or delete the step")


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """Fixes that `--out` writes to `plan.yaml`, and that `--apply` simulates on any command."""

    steps: tuple[PlannedFix, ...] = spec(
        doc="The fixes, most important first. Their changes apply together, in the same order as on the command line"
    )
