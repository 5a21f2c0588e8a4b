"""Compile the event loop with numba, unchanged, by laying out its dataclasses as C structs.

A struct is a row of 64-bit words. A number, a bool or a pointer to another struct (0 for None) takes one word. An array
or list takes its address and its shape. Arrays are not copied, so Python sees what the loop counts. Numba caches the
machine code on disk until a source file changes.

All functions go into one LLVM module, with the types of their annotations. ``numba.njit`` would optimise and assemble
each function together with everything that it calls, once per combination of literal and optional arguments. That takes
several times as long.
"""

import hashlib
import inspect
import logging
import operator
import sys
import types as python_types
import typing
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import cache, partial
from pathlib import Path
from typing import Any

import numba
import numpy as np
from llvmlite import ir
from numba.core import cgutils, compiler, types
from numba.core.imputils import lower_builtin, lower_cast, lower_getattr_generic, lower_setattr_generic
from numba.core.typeconv import Conversion
from numba.core.typing.templates import AbstractTemplate, AttributeTemplate, Signature, infer_global
from numba.extending import infer_getattr, intrinsic, models, register_model
from numpy.typing import NDArray

from gxsim.traffic.loop import events, structs
from gxsim.util.kernels import keyed
from gxsim.util.kernels.arrays import Floats, Ints
from gxsim.util.progress import step

WORD, ADDRESS = ir.IntType(64), ir.IntType(8).as_pointer()
SCALARS = {int: types.int64, float: types.float64, bool: types.boolean, type(None): types.none}
TRANSLATION_SHARE = 0.7  # of the compilation time; LLVM takes the rest and reports no progress
LoopEntry = Callable[[int, NDArray, NDArray, float], int]


class StructType(types.Type):
    """The numba type of a nullable pointer to an instance of one dataclass."""

    def __init__(self, struct: type):
        self.struct = struct
        super().__init__(f"{struct.__module__}.{struct.__name__}")

    def unify(self, context: Any, other: types.Type) -> StructType | None:
        return self if other == types.none else None

    def can_convert_from(self, context: Any, other: types.Type) -> Conversion | None:
        return Conversion.safe if other == types.none else None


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
    return SCALARS.get(hint) or StructType(hint)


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


def _allocate(context: Any, builder: Any, signature: Signature, arguments: Any) -> Any:
    """Emit a call to calloc for a zeroed struct of the return type."""
    calloc = cgutils.get_or_insert_function(builder.module, ir.FunctionType(ADDRESS, [WORD, WORD]), "calloc")
    address = builder.call(calloc, [WORD(layout(signature.return_type.struct)[1]), WORD(8)])
    with cgutils.if_unlikely(builder, cgutils.is_null(builder, address)):
        context.call_conv.return_user_exc(builder, MemoryError, ())
    return builder.bitcast(address, WORD.as_pointer())


def _free(context: Any, builder: Any, signature: Signature, arguments: Any) -> Any:
    """Emit a call to free for a struct that ``_allocate`` created."""
    free = cgutils.get_or_insert_function(builder.module, ir.FunctionType(ir.VoidType(), [ADDRESS]), "free")
    builder.call(free, [builder.bitcast(arguments[0], ADDRESS)])
    return context.get_dummy_value()


def _uniform(salt: int, ident: int, draw: int) -> float:
    """Compute ``keyed.uniform`` with unsigned 64-bit integers, which wrap around without masking."""
    hashed = np.uint64(ident) * keyed.GOLDEN + np.uint64(salt) + np.uint64(draw) * np.uint64(keyed.DRAW)
    hashed = (hashed ^ (hashed >> keyed.MIX[0][0])) * keyed.MIX[0][1]
    hashed = (hashed ^ (hashed >> keyed.MIX[1][0])) * keyed.MIX[1][1]
    return np.int64((hashed ^ (hashed >> keyed.LAST_SHIFT)) >> keyed.TO_53_BITS) * 2.0**-53


EMITTED: dict[Callable, Callable] = {structs.new_call: _allocate, structs.new_event: _allocate, structs.dispose: _free}
REPLACED: dict[Callable, Callable] = {keyed.uniform: _uniform}


# ---- compiling -------------------------------------------------------------------------------------------------------


def _signature(function: Callable, given: Sequence[types.Type]) -> Signature:
    """Return the signature of a call to *function* with arguments of the types *given*.

    The annotations decide. Only a parameter that accepts any array or several structs takes the type of its argument.
    """
    hints = typing.get_type_hints(function, include_extras=True)
    result = _numba_type(hints.pop("return"))
    parameters = []
    for hint, kind in zip(hints.values(), given, strict=True):
        is_generic = hint in (NDArray, structs.LoopCall | structs.LoopEvent)
        parameters.append(kind if is_generic else _numba_type(hint))
    return result(*parameters)


def _flags() -> compiler.Flags:
    """Return the options for a function that only compiled code calls."""
    flags = compiler.Flags()
    flags.no_compile = flags.no_cpython_wrapper = flags.no_cfunc_wrapper = True
    flags.nrt = False  # nothing here owns an array, so no references are counted
    flags.error_model = "numpy"  # no checks for division by zero
    return flags


class _ModuleBuilder:
    """Translates *functions* as numba meets calls to them, and adds them to the LLVM module of the entry point."""

    def __init__(self, functions: list[Callable]):
        self.functions = functions
        self.translated: dict[tuple[Callable, tuple[types.Type, ...]], Any] = {}

    def share_done(self) -> float:
        """Estimate how much of the compilation is done."""
        return TRANSLATION_SHARE * len(self.translated) / len(self.functions)

    def emit_entry(self, context: Any, builder: Any, signature: Signature, arguments: Any) -> Any:
        """Emit a call to ``events.run``, whose first argument is given as an address."""
        logging.getLogger("gxsim").warning("compiling the request simulator (first run only)")
        for function in self.functions:
            self._declare(function)
        world = builder.inttoptr(arguments[0], WORD.as_pointer())
        signature = _signature(events.run, signature.args)
        result = self._emit_call(events.run, context, builder, signature, [world, *arguments[1:]])
        # LLVM inlines an internal function into its only caller, and does not assemble it separately.
        for (function, _), descriptor in self.translated.items():
            if function is not events.run:
                context.active_code_library.get_function(descriptor.mangled_name).linkage = "internal"
        return result

    def _declare(self, function: Callable) -> None:
        """Tell numba how to type and emit calls to *function*."""

        @infer_global(function)
        class Template(AbstractTemplate):
            def generic(self, given: Sequence[types.Type], keywords: object) -> Signature:
                return _signature(function, given)

        emit = EMITTED.get(function) or partial(self._emit_call, function)
        lower_builtin(function, types.VarArg(types.Any))(emit)

    def _emit_call(self, function: Callable, context: Any, builder: Any, signature: Signature, arguments: Any) -> Any:
        key = function, signature.args
        if key not in self.translated:
            self.translated[key] = compiler.compile_extra(
                context.typing_context,
                context,
                REPLACED.get(function, function),
                signature.args,
                signature.return_type,
                _flags(),
                locals={},
                library=context.active_code_library,
            ).fndesc
        return context.call_internal(builder, self.translated[key], signature, arguments)


def _reachable_functions(root: Callable) -> list[Callable]:
    """List *root* and all Python functions that it calls, directly or indirectly."""
    functions = [root]
    for function in functions:
        called = () if function in EMITTED | REPLACED else map(function.__globals__.get, function.__code__.co_names)
        functions += [callee for callee in dict.fromkeys(filter(inspect.isfunction, called)) if callee not in functions]
    return functions


def _sources(functions: list[Callable]) -> Iterator[bytes]:
    """Yield everything that determines the machine code: the source files of *functions*, and their constants."""
    for module in sorted({__name__, *(function.__module__ for function in functions)}):
        yield Path(inspect.getfile(sys.modules[module])).read_bytes()
    for function in functions:
        used = map(function.__globals__.get, function.__code__.co_names)
        yield repr([value for value in used if isinstance(value, int | float | tuple)]).encode()


_MODULE = _ModuleBuilder(_reachable_functions(events.run))
ENTRY_SIGNATURE = types.int64(types.int64, types.int64, _numba_type(Floats), _numba_type(Ints), types.float64)


@intrinsic
def _run(context: Any, address: Any, job: Any, times_s: Any, idents: Any, until_s: Any) -> Any:
    """Stand for ``events.run`` in the entry point, as a global name because numba cannot cache closures."""
    return ENTRY_SIGNATURE, _MODULE.emit_entry


@cache
def _create_dispatcher() -> Any:
    """Return the entry point as numba's dispatcher, without compiling it. Its name identifies its machine code."""
    versions = f"{numba.__version__} {sys.implementation.cache_tag}".encode()
    digest = hashlib.sha256(b"".join((versions, *_sources(_MODULE.functions)))).hexdigest()

    def run_at(address: int, job: int, times_s: NDArray, idents: NDArray, until_s: float) -> int:
        return _run(address, job, times_s, idents, until_s)

    run_at.__name__ = run_at.__qualname__ = f"run_at_{digest[:16]}"  # numba itself checks only this file for changes
    dispatcher = numba.njit(error_model="numpy", no_cfunc_wrapper=True)(run_at)
    with suppress(RuntimeError):  # no writable cache folder: each process compiles for itself
        dispatcher.enable_caching()
    return dispatcher


def is_cached() -> bool:
    """Return True if numba's cache has machine code for these sources. One for another CPU model is compiled again."""
    dispatcher = _create_dispatcher()
    folder = dispatcher.stats.cache_path
    return folder is not None and any(Path(folder).glob(f"*.{dispatcher.__name__}-*.nbc"))


@cache
def compile_entry_point() -> Any:
    """Compile ``events.run`` to take the address of a ``World``, or load it from numba's cache."""
    dispatcher = _create_dispatcher()
    with step("compile", "the request simulator", _MODULE.share_done):
        dispatcher.compile(ENTRY_SIGNATURE.args)
    return dispatcher


def compiled_run(world: structs.World) -> LoopEntry:
    """Return the compiled ``events.run``, bound to a C copy of *world* that shares its arrays."""
    memory, run_at = StructMemory(world), compile_entry_point()
    return lambda job, times_s, idents, until_s: run_at(memory.address, job, times_s, idents, until_s)
