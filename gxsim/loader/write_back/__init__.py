"""Turn changes of objects into edits of the files that define them. Nothing here writes to the user's files.

Start with ``SourceEditor`` in ``editor.py``. ``environments.py`` finds who else uses a file, ``chart_values.py`` finds
Helm values, ``kustomize_patches.py`` builds patches, ``yaml_text.py`` edits the text, and ``edited_source.py`` renders
the result.

This package decides:

- Which other environments use a file? ``OtherEnvironments`` in ``environments``.
- Which file or Helm value takes a fix? ``SourceEditor`` in ``editor``, confirmed by ``analysis.fixes.edits.at_source``.
- Which lines may a diff quote? ``shareable_lines``.
"""
