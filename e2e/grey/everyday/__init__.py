"""The table of everyday disturbances, which e2e/README.md describes."""
