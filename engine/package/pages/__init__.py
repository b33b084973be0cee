"""The generators that reference.py runs: one module for each page, and `markup` for all."""
