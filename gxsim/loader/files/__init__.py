"""Read files and archives into documents with line numbers.

Start with ``reader``. ``files`` finds and decodes the texts, ``json_documents`` and ``yaml_documents`` parse them, and
``documents`` defines the result.
"""
