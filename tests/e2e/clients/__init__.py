"""Compare gxsim's predictions with what clients see in a cluster with real kubelets, containers and kube-proxy.

Start reading at ``__main__``. It checks the ``requirements``, unpacks the ``tools`` and opens a ``sandbox``, in which
``trials`` runs the ``applications`` and a ``client``. ``measure`` summarises the requests, and ``scoring`` judges them.
"""
