"""Compile the event loop with numba, unchanged, by laying out its dataclasses as C structs.

A struct is a row of 64-bit words. A number, a bool or a pointer to another struct (0 for None) takes one word. An array
or list takes its address and its shape. Arrays are not copied, so Python sees what the loop counts. Numba caches the
machine code on disk until a source file changes.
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

# Nothing here owns an array, so reference counting is off, and so are checks for division by zero. No function is
# called from C, and a C wrapper would be another copy of everything that is inlined.
OPTIONS = {"_nrt": False, "error_model": "numpy", "no_cfunc_wrapper": True}
WORD, ADDRESS = ir.IntType(64), ir.IntType(8).as_pointer()
NUMBERS = {int: types.int64, float: types.float64, bool: types.boolean}
LoopEntry = Callable[[int, NDArray, NDArray, float], int]


class StructType(types.Type):
    """The numba type of a nullable pointer to an instance of one dataclass."""

    def __init__(self, struct: type):
        self.struct = struct
        super().__init__(f"{struct.__module__}.{struct.__name__}")

    def unify(self, context: Any, other: types.Type) -> "StructType | None":
        return self if other == types.none else None


@cache
def layout(struct: Any) -> tuple[dict[str, tuple[int, types.Type]], int]:
    """Return the word offset and numba type of each field of the dataclass *struct*, and its size in words."""
    offsets, words = {}, 0
    for name, hint in typing.get_type_hints(struct, include_extras=True).items():
        offsets[name] = words, (kind := _numba_type(hint))
        words += 1 + kind.ndim if isinstance(kind, types.Array) else 1
    return offsets, words


def _numba_type(hint: Any) -> types.Type:
    origin, arguments = typing.get_origin(hint), typing.get_args(hint)
    if origin is typing.Annotated:
        return types.Array(numba.from_dtype(np.dtype(arguments[1])), arguments[2], "C")
    if origin is list:
        return types.Array(StructType(arguments[0]), 1, "C")
    if origin in (python_types.UnionType, typing.Union):
        return _numba_type(arguments[0])
    return NUMBERS.get(hint) or StructType(hint)


# ---- structs in memory -----------------------------------------------------------------------------------------------


class StructMemory:
    """A copy of *root* and everything that it references as C structs, valid while this object lives.

    The root is at ``address``.
    """

    def __init__(self, root: Any):
        self._words: dict[int, NDArray] = {}
        self._kept: list[Any] = [root]
        self._waiting: list[Any] = []
        self.address = self._address_of(root)
        while self._waiting:
            self._write(self._waiting.pop())

    def _address_of(self, value: Any) -> int:
        """Return the address of the struct or list *value*, allocating it on first use. None is 0."""
        if value is None:
            return 0
        if id(value) not in self._words:
            words = len(value) if isinstance(value, list) else layout(value.__class__)[1]
            self._words[id(value)] = np.zeros(words, np.int64)
            self._waiting.append(value)
        return self._words[id(value)].ctypes.data

    def _write(self, value: Any) -> None:
        """Fill the words allocated for *value* from its fields or elements."""
        words = self._words[id(value)]
        if isinstance(value, list):
            words[:] = [self._address_of(element) for element in value]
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


# ---- teaching numba to use structs ----------------------------------------------------------------------------------


@register_model(StructType)
class _Address(models.PrimitiveModel):
    def __init__(self, manager: Any, kind: StructType):
        super().__init__(manager, kind, WORD.as_pointer())


@infer_getattr
class _Fields(AttributeTemplate):
    key = StructType

    def generic_resolve(self, kind: StructType, name: str) -> types.Type:
        return layout(kind.struct)[0][name][1]


def _field_pointer(builder: Any, struct: Any, word: int, kind: Any) -> Any:
    """Emit a pointer of LLVM type *kind* to the word with offset *word* in *struct*."""
    return builder.bitcast(builder.gep(struct, [WORD(word)], inbounds=True), kind.as_pointer())


@lower_getattr_generic(StructType)
def _get(context: Any, builder: Any, struct_type: StructType, struct: Any, name: str) -> Any:
    """Emit the code that reads the field *name* of a struct. An array field becomes a view of its memory."""
    first, kind = layout(struct_type.struct)[0][name]
    if not isinstance(kind, types.Array):
        return context.unpack_value(builder, kind, _field_pointer(builder, struct, first, context.get_data_type(kind)))
    element_type = context.get_data_type(kind.dtype)
    shape = [builder.load(_field_pointer(builder, struct, first + 1 + axis, WORD)) for axis in range(kind.ndim)]
    strides = [WORD(context.get_abi_sizeof(element_type))]
    for length in reversed(shape[1:]):
        strides.insert(0, builder.mul(strides[0], length))
    array, data = (
        context.make_array(kind)(context, builder),
        builder.load(_field_pointer(builder, struct, first, element_type.as_pointer())),
    )
    context.populate_array(array, data=data, shape=shape, strides=strides, itemsize=strides[-1], meminfo=None)
    return array._getvalue()


@lower_setattr_generic(StructType)
def _set(context: Any, builder: Any, signature: Any, arguments: Any, name: str) -> None:
    """Emit the code that assigns to the field *name* of a struct."""
    (struct_type, given), (struct, value) = signature.args, arguments
    first, kind = layout(struct_type.struct)[0][name]
    pointer = _field_pointer(builder, struct, first, context.get_data_type(kind))
    context.pack_value(builder, kind, context.cast(builder, value, given, kind), pointer)


@lower_cast(types.none, StructType)
def _null(context: Any, builder: Any, given: Any, wanted: Any, value: Any) -> Any:
    return WORD.as_pointer()(None)


@lower_cast(StructType, types.Optional)
def _to_optional(context: Any, builder: Any, given: Any, wanted: Any, value: Any) -> Any:
    """Cast a struct pointer to numba's Optional, so that a null pointer is None.

    Numba needs this where a variable is None in one branch and a struct in another.
    """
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


# ---- functions that differ between Python and machine code ----------------------------------------------------------


def _allocation(struct: type) -> Any:
    """Return a numba overload that allocates a zeroed *struct* with calloc."""

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        calloc = cgutils.get_or_insert_function(builder.module, ir.FunctionType(ADDRESS, [WORD, WORD]), "calloc")
        address = builder.call(calloc, [WORD(layout(struct)[1]), WORD(8)])
        with cgutils.if_unlikely(builder, cgutils.is_null(builder, address)):
            context.call_conv.return_user_exc(builder, MemoryError, ())
        return builder.bitcast(address, WORD.as_pointer())

    allocate = intrinsic(lambda context: (StructType(struct)(), generate))
    return lambda: lambda: allocate()


@intrinsic
def _free(context: Any, struct_type: StructType) -> Any:
    """Emit a call to free for a struct that ``_allocation`` created."""

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        free = cgutils.get_or_insert_function(builder.module, ir.FunctionType(ir.VoidType(), [ADDRESS]), "free")
        builder.call(free, [builder.bitcast(arguments[0], ADDRESS)])
        return context.get_dummy_value()

    return types.none(struct_type), generate


@intrinsic
def _world_at(context: Any, address: types.Type) -> Any:
    """Emit a cast from the integer *address* to a pointer to the ``World`` struct."""

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        return builder.inttoptr(arguments[0], WORD.as_pointer())

    return StructType(structs.World)(address), generate


def _uniform(salt, ident, draw):  # type: ignore[no-untyped-def]  # numba requires the signature of the lambda below
    """Compute ``keyed.uniform`` with unsigned 64-bit integers, which wrap around without masking."""
    hashed = np.uint64(ident) * keyed.GOLDEN + np.uint64(salt) + np.uint64(draw) * np.uint64(keyed.DRAW)
    hashed = (hashed ^ (hashed >> keyed.MIX[0][0])) * keyed.MIX[0][1]
    hashed = (hashed ^ (hashed >> keyed.MIX[1][0])) * keyed.MIX[1][1]
    return np.int64((hashed ^ (hashed >> keyed.LAST_SHIFT)) >> keyed.TO_53_BITS) * 2.0**-53


REPLACED: dict[Callable, Callable] = {
    structs.new_call: _allocation(structs.LoopCall),
    structs.new_event: _allocation(structs.LoopEvent),
    structs.dispose: lambda made: lambda made: _free(made),
    keyed.uniform: lambda salt, ident, draw: _uniform,
}


# ---- compiling -------------------------------------------------------------------------------------------------------

# Inlining the loop into one function saves a third of its time. These functions are large, and either rare or called
# from many places, so inlining them would only slow down compilation.
NOT_INLINED = (
    *(
        agenda.reschedule_event,
        agenda.cancel,
        links.is_severed,
        upstream.choose_peer,
        upstream.set_peers,
        upstream.release_peer,
    ),
    *(calls.on_timeout, queues.on_change, queues.on_wake, queues.drop_calls, events.run),
)


def _reachable_functions(root: Callable) -> list[Callable]:
    """List *root* and all Python functions that it calls, directly or indirectly."""
    functions = [root]
    for function in functions:
        called = () if function in REPLACED else map(function.__globals__.get, function.__code__.co_names)
        functions += [callee for callee in dict.fromkeys(filter(inspect.isfunction, called)) if callee not in functions]
    return functions


def _sources(functions: list[Callable]) -> Iterator[bytes]:
    """Yield everything that determines the machine code: the source files of *functions*, and their constants."""
    for module in sorted({__name__, *(function.__module__ for function in functions)}):
        yield Path(inspect.getfile(sys.modules[module])).read_bytes()
    for function in functions:
        used = map(function.__globals__.get, function.__code__.co_names)
        yield repr([value for value in used if isinstance(value, int | float | tuple)]).encode()


class _CompileNotice(event.Listener):
    """Logs one warning when numba starts to compile."""

    is_logged = False

    def on_start(self, _: object) -> None:
        if not self.is_logged:
            logging.getLogger("gxsim").warning("compiling the request simulator (about 30s, first run only)")
        self.is_logged = True

    def on_end(self, _: object) -> None:
        """Do nothing; numba's listener interface requires this method."""


@cache
def compile_entry_point() -> Any:
    """Compile ``events.run`` to take the address of a ``World``, or load it from numba's cache."""
    functions = _reachable_functions(events.run)
    for function in functions:
        if function in REPLACED:
            overload(function, jit_options=OPTIONS)(REPLACED[function])
        else:
            register_jitable(**OPTIONS, forceinline=function not in NOT_INLINED)(function)
    digest = hashlib.sha256(b"".join(_sources(functions))).hexdigest()

    def run_at(address: int, job: int, times_s: NDArray, idents: NDArray, until_s: float) -> int:
        return events.run(_world_at(address), job, times_s, idents, until_s)

    run_at.__qualname__ += f"_{digest[:16]}"  # numba keys its cache by this name, and checks only this file's age
    compiled = numba.njit(error_model="numpy", no_cfunc_wrapper=True)(run_at)
    with suppress(RuntimeError):  # no writable cache folder: each process compiles for itself
        compiled.enable_caching()
    with event.install_listener("numba:compile", _CompileNotice()):
        compiled.compile((types.int64, types.int64, _numba_type(Floats), _numba_type(Ints), types.float64))
    return compiled


def compiled_run(world: structs.World) -> LoopEntry:
    """Return the compiled ``events.run``, bound to a C copy of *world* that shares its arrays."""
    memory, run_at = StructMemory(world), compile_entry_point()
    return lambda job, times_s, idents, until_s: run_at(memory.address, job, times_s, idents, until_s)
