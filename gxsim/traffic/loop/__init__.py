"""The event loop for requests whose fate changes what other requests meet; ``run.Loop`` drives it.

Its functions are plain Python over the dataclasses of ``structs``. ``compiled`` turns the same functions into machine
code, so they keep to what numba takes: numbers, arrays, those dataclasses, and no recursion.
"""
