"""Operator profiles: read them (``documents``), and find the pods that they describe (``detection``).

The built-in profiles are in the folder ``profiles``. ``storage_systems`` recognises their volumes by the CSI driver.
"""
