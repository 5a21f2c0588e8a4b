"""The Plan document: the fixes that ``--out`` writes to ``plan.yaml``, and that ``--apply`` replays."""

from collections.abc import Mapping
from dataclasses import dataclass, fields

from gxsim.model.base.fields import spec
from gxsim.util.units import read_quantity

KIND = "Plan"
EFFORTS = SETTING, MIGRATION = "Setting", "Migration"


@dataclass(frozen=True, slots=True, kw_only=True)
class PlanChange:
    """One change option of the command line, without its dashes, and its value."""

    add_node: str = spec("", name="add-node", doc="Nodes to add, such as `like=worker-1`")
    apply: str = spec("", doc="File or folder with manifests to apply, relative to the plan")
    set: str = spec("", doc="Field to set, such as `shop/quota/cap:spec.hard[pods]=12` or `model:dns.ttl=1m`")
    scale: str = spec("", doc="Workload to scale, such as `shop/web=3`")
    changes: str = spec("", name="with", doc="Fix to apply, such as `spread=shop/web`")
    grow: str = spec("", doc="Growth of replicas, such as `shop=20%`")
    load: str = spec("", doc="Factor on the load, such as `2x`")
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
    """One step."""

    name: str = spec("", doc="The name by which other steps and the table `fixes` refer to it")
    needs: tuple[str, ...] = spec((), doc="The names of the steps that come first")
    text: str = spec("", doc="What to do, in words. It has no effect on the simulation")
    effort: str = spec(SETTING, doc="A migration moves data, so no patch makes it", choices=EFFORTS)
    assumes: tuple[str, ...] = spec((), doc="What must be true for the step to work, such as `shop/web is stateless`")
    total_nodes: int = spec(
        0,
        ge=0,
        doc="How many nodes there are after the step, without those that the plan removes. It adds only what is "
        "missing. With 0, it always adds its nodes",
    )
    node_labels: Mapping[str, str] = spec(factory=dict, doc="The labels of the nodes that `totalNodes` counts")
    node_taints: tuple[str, ...] | None = spec(
        None, doc="All permanent taints that keep pods off them, such as `db=true:NoSchedule`. By default, any"
    )
    node_resources: Mapping[str, str] = spec(factory=dict, doc="Their allocatable resources or capacity, within 10%")
    changes: tuple[PlanChange, ...] = spec(doc="The changes that simulate the step")

    def __post_init__(self) -> None:
        if not self.changes:
            raise ValueError("changes: expected at least one, such as 'with: spread=shop/web'; or delete the step")
        for name, amount in self.node_resources.items():
            try:
                read_quantity(amount)
            except ValueError as error:
                raise ValueError(f"nodeResources: {name}: {error}") from None


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """Fixes that `--out` writes to `plan.yaml`, and that `--apply` simulates on any command."""

    steps: tuple[PlannedFix, ...] = spec(
        doc="The steps. Their changes apply together, in the order of the command line, unless `needs` asks for another"
    )
