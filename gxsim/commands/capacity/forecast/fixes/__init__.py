"""Choose and word the advice of a forecast.

Start with ``advise``, which joins that on the ``plan`` with that on storage and trends.
"""
