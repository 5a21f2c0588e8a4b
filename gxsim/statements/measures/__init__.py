"""What a statement can be held against, a file for each subject; ``statements.registry`` joins them."""
