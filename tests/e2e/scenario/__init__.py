"""An end-to-end scenario, from bootstrapping a cluster to a power failure on all its machines."""
