"""Health checks for `lms-desktop doctor`. Each finding comes with a suggested fix.

Start with `checks.run_checks`. `local_checks` inspects the data folder and ports without a running node,
`node_checks` queries the node about the cluster, and `gateway_checks` tests home access. `report` formats the
findings as text, as JSON or as a support bundle.
"""
