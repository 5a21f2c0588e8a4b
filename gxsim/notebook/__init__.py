"""The notebook interface. Start at ``cluster.py``, whose methods return the ``Reply`` of ``reply.py``."""
