"""Label and node selectors, with the matching rules of the Kubernetes API."""

from collections.abc import Mapping
from dataclasses import dataclass

LABEL_OPERATORS = ("In", "NotIn", "Exists", "DoesNotExist")


@dataclass(frozen=True, slots=True)
class Requirement:
    """One expression. ``operator`` is In, NotIn, Exists, DoesNotExist or, for nodes only, Gt or Lt."""

    key: str
    operator: str
    values: tuple[str, ...] = ()

    def matches(self, labels: Mapping[str, str]) -> bool:
        """Return True if *labels* satisfy the expression. A missing key satisfies NotIn."""
        value = labels.get(self.key)
        match self.operator:
            case "In":
                return value is not None and value in self.values
            case "NotIn":
                return value is None or value not in self.values
            case "Exists":
                return value is not None
            case "DoesNotExist":
                return value is None
        return value is not None and _compares(self.operator, value, self.values)


def _compares(operator: str, value: str, values: tuple[str, ...]) -> bool:
    """Evaluate Gt or Lt on integers. Any other value does not match."""
    try:
        left, right = int(value), int(values[0])
    except ValueError, IndexError:
        return False
    return left > right if operator == "Gt" else left < right


@dataclass(frozen=True, slots=True)
class LabelSelector:
    """Requirements that must all hold; the empty selector matches everything."""

    requirements: tuple[Requirement, ...] = ()

    def matches(self, labels: Mapping[str, str]) -> bool:
        for requirement in self.requirements:  # noqa: SIM110  twice as fast as all(), for one or two
            if not requirement.matches(labels):
                return False
        return True


@dataclass(frozen=True, slots=True)
class NodeSelectorTerm:
    """Label and field (``metadata.name``) expressions that must all match. An empty term matches nothing."""

    expressions: tuple[Requirement, ...] = ()
    fields: tuple[Requirement, ...] = ()

    def matches(self, name: str, labels: Mapping[str, str]) -> bool:
        if not self.expressions and not self.fields:
            return False
        return all(e.matches(labels) for e in self.expressions) and all(
            f.matches({"metadata.name": name}) for f in self.fields
        )


@dataclass(frozen=True, slots=True)
class NodeSelector:
    """Terms of which at least one must match. An empty selector matches nothing."""

    terms: tuple[NodeSelectorTerm, ...] = ()

    def matches(self, name: str, labels: Mapping[str, str]) -> bool:
        return any(term.matches(name, labels) for term in self.terms)
