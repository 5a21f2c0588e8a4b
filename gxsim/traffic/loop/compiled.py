"""The loop as machine code: its dataclasses become C structs, and numba compiles its functions as they are written.

A struct is a row of 64-bit words: one for a number, a truth value or the address of another struct (0: None); for an
array or a list its address and its shape. Arrays are not copied, so that Python sees what the loop counts. Numba keeps
the machine code in its cache on disk, until one of the source files changes.
"""

import hashlib
import inspect
import logging
import operator
import sys
import types as python_types
import typing
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any

import numba
import numpy as np
from llvmlite import ir
from numba.core import cgutils, event, types
from numba.core.imputils import lower_builtin, lower_cast, lower_getattr_generic, lower_setattr_generic
from numba.core.typing.templates import AttributeTemplate
from numba.extending import infer_getattr, intrinsic, models, overload, register_jitable, register_model
from numpy.typing import NDArray

from gxsim.traffic.loop import calls, events, links, queues, structs
from gxsim.traffic.loop import event_heap as agenda
from gxsim.util.kernels import keyed, upstream
from gxsim.util.kernels.arrays import Floats, Ints

# Nothing here owns an array, so that no reference is counted; a division by zero is not looked for. No function is
# called from C, and its wrapper for that would be one more copy of all that is inlined into it.
OPTIONS = {"_nrt": False, "error_model": "numpy", "no_cfunc_wrapper": True}
WORD, ADDRESS = ir.IntType(64), ir.IntType(8).as_pointer()
NUMBERS = {int: types.int64, float: types.float64, bool: types.boolean}
Run = Callable[[int, NDArray, NDArray, float], int]


class StructType(types.Type):
    """The address of an instance of one dataclass, or None."""

    def __init__(self, struct: type):
        self.struct = struct
        super().__init__(f"{struct.__module__}.{struct.__name__}")

    def unify(self, context: Any, other: types.Type) -> "StructType | None":
        return self if other == types.none else None


@cache
def layout(struct: Any) -> tuple[dict[str, tuple[int, types.Type]], int]:
    """The first word and the type of each field of *struct*, and how many words it has."""
    found, words = {}, 0
    for name, hint in typing.get_type_hints(struct, include_extras=True).items():
        found[name] = words, (kind := _type_of(hint))
        words += 1 + kind.ndim if isinstance(kind, types.Array) else 1
    return found, words


def _type_of(hint: Any) -> types.Type:
    origin, arguments = typing.get_origin(hint), typing.get_args(hint)
    if origin is typing.Annotated:
        return types.Array(numba.from_dtype(np.dtype(arguments[1])), arguments[2], "C")
    if origin is list:
        return types.Array(StructType(arguments[0]), 1, "C")
    if origin in (python_types.UnionType, typing.Union):
        return _type_of(arguments[0])
    return NUMBERS.get(hint) or StructType(hint)


# ---- structs in memory -----------------------------------------------------------------------------------------------


class Memory:
    """*root* and all that it refers to as structs, the first at ``address``; they last as long as this does."""

    def __init__(self, root: Any):
        self._words: dict[int, NDArray] = {}
        self._kept: list[Any] = [root]
        self._waiting: list[Any] = []
        self.address = self._address_of(root)
        while self._waiting:
            self._write(self._waiting.pop())

    def _address_of(self, value: Any) -> int:
        if value is None:
            return 0
        if id(value) not in self._words:
            words = len(value) if isinstance(value, list) else layout(value.__class__)[1]
            self._words[id(value)] = np.zeros(words, np.int64)
            self._waiting.append(value)
        return self._words[id(value)].ctypes.data

    def _write(self, value: Any) -> None:
        words = self._words[id(value)]
        if isinstance(value, list):
            words[:] = [self._address_of(item) for item in value]
            return
        for name, (first, kind) in layout(value.__class__)[0].items():
            field = getattr(value, name)
            if isinstance(kind, StructType):
                words[first] = self._address_of(field)
            elif isinstance(field, list):
                words[first : first + 2] = self._address_of(field), len(field)
            elif isinstance(field, np.ndarray):
                assert (numba.from_dtype(field.dtype), field.ndim, field.flags.c_contiguous) == (
                    kind.dtype,
                    kind.ndim,
                    True,
                ), name
                words[first : first + 1 + field.ndim] = field.ctypes.data, *field.shape
            elif field is not None:
                words.view(np.float64 if kind == types.float64 else np.int64)[first] = field


# ---- what numba does with structs ------------------------------------------------------------------------------------


@register_model(StructType)
class _Address(models.PrimitiveModel):
    def __init__(self, manager: Any, kind: StructType):
        super().__init__(manager, kind, WORD.as_pointer())


@infer_getattr
class _Fields(AttributeTemplate):
    key = StructType

    def generic_resolve(self, kind: StructType, name: str) -> types.Type:
        return layout(kind.struct)[0][name][1]


def _place(builder: Any, struct: Any, word: int, kind: Any) -> Any:
    return builder.bitcast(builder.gep(struct, [WORD(word)], inbounds=True), kind.as_pointer())


@lower_getattr_generic(StructType)
def _get(context: Any, builder: Any, struct_type: StructType, struct: Any, name: str) -> Any:
    first, kind = layout(struct_type.struct)[0][name]
    if not isinstance(kind, types.Array):
        return context.unpack_value(builder, kind, _place(builder, struct, first, context.get_data_type(kind)))
    item = context.get_data_type(kind.dtype)
    shape = [builder.load(_place(builder, struct, first + 1 + axis, WORD)) for axis in range(kind.ndim)]
    strides = [WORD(context.get_abi_sizeof(item))]
    for length in reversed(shape[1:]):
        strides.insert(0, builder.mul(strides[0], length))
    array, data = (
        context.make_array(kind)(context, builder),
        builder.load(_place(builder, struct, first, item.as_pointer())),
    )
    context.populate_array(array, data=data, shape=shape, strides=strides, itemsize=strides[-1], meminfo=None)
    return array._getvalue()


@lower_setattr_generic(StructType)
def _set(context: Any, builder: Any, signature: Any, arguments: Any, name: str) -> None:
    (struct_type, given), (struct, value) = signature.args, arguments
    first, kind = layout(struct_type.struct)[0][name]
    place = _place(builder, struct, first, context.get_data_type(kind))
    context.pack_value(builder, kind, context.cast(builder, value, given, kind), place)


@lower_cast(types.none, StructType)
def _null(context: Any, builder: Any, given: Any, wanted: Any, value: Any) -> Any:
    return WORD.as_pointer()(None)


@lower_cast(StructType, types.Optional)
def _to_optional(context: Any, builder: Any, given: Any, wanted: Any, value: Any) -> Any:
    """Numba wraps what is None on one way and a struct on another, and has to know that 0 is None."""
    optional = context.make_helper(builder, wanted)
    optional.data, optional.valid = value, cgutils.is_not_null(builder, value)
    return optional._getvalue()


@lower_cast(types.Optional, StructType)
def _from_optional(context: Any, builder: Any, given: Any, wanted: Any, value: Any) -> Any:
    optional = context.make_helper(builder, given, value)
    return builder.select(cgutils.as_bool_bit(builder, optional.valid), optional.data, WORD.as_pointer()(None))


@lower_builtin(operator.is_, StructType, types.none)
def _is_none(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
    return cgutils.is_null(builder, arguments[0])


@lower_builtin(operator.is_, StructType, StructType)
def _is_same(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
    return builder.icmp_unsigned("==", *arguments)


# ---- what Python and machine code do in ways of their own ------------------------------------------------------------


def _allocation(struct: type) -> Any:
    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        calloc = cgutils.get_or_insert_function(builder.module, ir.FunctionType(ADDRESS, [WORD, WORD]), "calloc")
        address = builder.call(calloc, [WORD(layout(struct)[1]), WORD(8)])
        with cgutils.if_unlikely(builder, cgutils.is_null(builder, address)):
            context.call_conv.return_user_exc(builder, MemoryError, ())
        return builder.bitcast(address, WORD.as_pointer())

    allocate = intrinsic(lambda context: (StructType(struct)(), generate))
    return lambda: lambda: allocate()


@intrinsic
def _free(context: Any, made: StructType) -> Any:
    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        free = cgutils.get_or_insert_function(builder.module, ir.FunctionType(ir.VoidType(), [ADDRESS]), "free")
        builder.call(free, [builder.bitcast(arguments[0], ADDRESS)])
        return context.get_dummy_value()

    return types.none(made), generate


@intrinsic
def _world_at(context: Any, address: types.Type) -> Any:
    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        return builder.inttoptr(arguments[0], WORD.as_pointer())

    return StructType(structs.World)(address), generate


def _uniform(salt, ident, draw):  # type: ignore[no-untyped-def]  # numba wants the signature of the lambda below
    """``keyed.uniform`` in numbers that wrap round by themselves."""
    hashed = np.uint64(ident) * keyed.GOLDEN + np.uint64(salt) + np.uint64(draw) * np.uint64(keyed.DRAW)
    hashed = (hashed ^ (hashed >> keyed.MIX[0][0])) * keyed.MIX[0][1]
    hashed = (hashed ^ (hashed >> keyed.MIX[1][0])) * keyed.MIX[1][1]
    return np.int64((hashed ^ (hashed >> keyed.LAST_SHIFT)) >> keyed.TO_53_BITS) * 2.0**-53


REPLACED: dict[Callable, Callable] = {
    structs.new_call: _allocation(structs.Call),
    structs.new_event: _allocation(structs.Event),
    structs.dispose: lambda made: lambda made: _free(made),
    keyed.uniform: lambda salt, ident, draw: _uniform,
}


# ---- compiling -------------------------------------------------------------------------------------------------------

# The loop is one function in the end, which saves a third of its time. These are large, and rare or called from many
# places: copies of them would only take longer to compile.
NOT_INLINED = (
    *(agenda.move, agenda.remove, links.is_severed, upstream.choose, upstream.meet, upstream.done),
    *(calls.time_out, queues.change, queues.wake, queues.lose, events.run),
)


def _functions_of(first: Callable) -> list[Callable]:
    """*first* and all functions of gxsim that it calls, itself or through others."""
    found = [first]
    for function in found:
        called = () if function in REPLACED else map(function.__globals__.get, function.__code__.co_names)
        found += [one for one in dict.fromkeys(filter(inspect.isfunction, called)) if one not in found]
    return found


def _sources(functions: list[Callable]) -> Iterator[bytes]:
    """All that decides the machine code: the files of *functions* and of the structs, and the constants they use."""
    for module in sorted({__name__, *(function.__module__ for function in functions)}):
        yield Path(inspect.getfile(sys.modules[module])).read_bytes()
    for function in functions:
        used = map(function.__globals__.get, function.__code__.co_names)
        yield repr([value for value in used if isinstance(value, int | float | tuple)]).encode()


class _Notice(event.Listener):
    """Says once that compiling has begun."""

    is_said = False

    def on_start(self, _: object) -> None:
        if not self.is_said:
            logging.getLogger("gxsim").warning("compiling the request simulator (about 30s, first run only)")
        self.is_said = True

    def on_end(self, _: object) -> None:
        """Its end needs no word."""


@cache
def entry() -> Any:
    """``events.run`` for the address of a world, compiled or read from the cache."""
    functions = _functions_of(events.run)
    for function in functions:
        if function in REPLACED:
            overload(function, jit_options=OPTIONS)(REPLACED[function])
        else:
            register_jitable(**OPTIONS, forceinline=function not in NOT_INLINED)(function)
    digest = hashlib.sha256(b"".join(_sources(functions))).hexdigest()

    def run_at(address: int, job: int, times_s: NDArray, idents: NDArray, until_s: float) -> int:
        return events.run(_world_at(address), job, times_s, idents, until_s)

    run_at.__qualname__ += f"_{digest[:16]}"  # numba names its cache after this, and looks only at this file's age
    compiled = numba.njit(error_model="numpy", no_cfunc_wrapper=True)(run_at)
    with suppress(RuntimeError):  # no folder can be written: every process compiles for itself
        compiled.enable_caching()
    with event.install_listener("numba:compile", _Notice()):
        compiled.compile((types.int64, types.int64, _type_of(Floats), _type_of(Ints), types.float64))
    return compiled


def compiled_run(world: structs.World) -> Run:
    """``events.run`` on a copy of *world* that shares its arrays."""
    memory, run_at = Memory(world), entry()
    return lambda job, times_s, idents, until_s: run_at(memory.address, job, times_s, idents, until_s)
