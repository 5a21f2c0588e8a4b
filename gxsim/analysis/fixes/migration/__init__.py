"""Build the files of a migration, which a plan writes and its trial applies. Start with ``store_migration``.

``old_store`` reads what a new store takes over, and ``files`` words the commands.
``volume_migration`` moves a pod to new PVCs. No file of a plan has a value from the environment of a pod, and none
deletes a PVC. Copying the data is not simulated.
"""
