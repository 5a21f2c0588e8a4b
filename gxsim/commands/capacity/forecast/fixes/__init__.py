"""Choose and word the advice of a forecast.

Start with ``advise``, which joins that on the ``plan``, on ``storage`` and on ``trends``.
"""
