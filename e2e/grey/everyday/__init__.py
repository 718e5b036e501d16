"""The table of everyday disturbances, which e2e/grey/README.md describes."""
