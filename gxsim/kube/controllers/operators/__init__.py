"""What operators do, as their profiles describe it: move roles, release PDBs and replace pods.

Start with ``controller``. Nothing here is specific to one operator.
"""
