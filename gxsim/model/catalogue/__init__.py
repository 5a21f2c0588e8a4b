"""The catalogue of third-party software: what gxsim knows about a program that it recognises by its image.

``software`` declares the fields of an entry, and ``lookup`` finds the entry of an image or a pod template. The entries
are in ``datastores``, ``infrastructure`` and ``controllers``. They are Python literals, which load fastest.
``store_rules`` declares what decides the availability of a datastore, and ``store_settings`` has those values.
``lookup`` also suspects a datastore in an unknown image, by the ``store_signs``.
``injectors`` describes the webhooks that add sidecars, and ``diagnostic_pods`` the collectors of dumps.
"""
