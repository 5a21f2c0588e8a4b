"""The availability of a system of parts that fail and are repaired: numbers in, numbers out."""
