"""The names that each source file defines, imports, calls and reads."""

import ast
from collections import defaultdict
from functools import cache

from gxsim.util.gc_tuning import collector_paused
from tests.support.paths import ROOT


class Source:
    def __init__(self, path, text):
        tree, nodes = ast.parse(text), defaultdict(list)
        for node in ast.walk(tree):
            nodes[type(node)].append(node)
        self.path = path
        self.docstring = ast.get_docstring(tree)
        self.classes = [node.name for node in tree.body if isinstance(node, ast.ClassDef)]
        self.functions = [(function.name, parameter_names(function)) for function in nodes[ast.FunctionDef]]
        self.attributes_read = {node.attr for node in nodes[ast.Attribute] if isinstance(node.ctx, ast.Load)}
        self.calls = [dotted_name(call.func) for call in nodes[ast.Call]]
        annotations = [node.annotation for node in (*nodes[ast.arg], *nodes[ast.AnnAssign])]
        annotations += [function.returns for function in nodes[ast.FunctionDef]]
        annotations += [node.slice for node in nodes[ast.Subscript]]  # as in aliases and base classes
        self.bare_types = {name for annotation in annotations for name in list_bare_types(annotation)}
        self.imports = [alias.name for node in nodes[ast.Import] for alias in node.names]
        for_annotations = [
            node for block in nodes[ast.If] if dotted_name(block.test) == "TYPE_CHECKING" for node in block.body
        ]
        self.imports += [node.module for node in nodes[ast.ImportFrom] if node not in for_annotations]


def dotted_name(node):
    return f"{dotted_name(node.value)}.{node.attr}" if isinstance(node, ast.Attribute) else getattr(node, "id", "?")


def list_bare_types(node):
    """List the names without type arguments in a union or a list of types."""
    if isinstance(node, ast.BinOp | ast.Tuple | ast.List):
        return [name for child in ast.iter_child_nodes(node) for name in list_bare_types(child)]
    return [node.id] if isinstance(node, ast.Name) else []


def parameter_names(function):
    return {parameter.arg for parameter in (*function.args.posonlyargs, *function.args.args, *function.args.kwonlyargs)}


@cache
def read_sources():
    with collector_paused():
        return [
            Source(path.relative_to(ROOT).as_posix(), path.read_text("utf-8")) for path in ROOT.glob("gxsim/**/*.py")
        ]
