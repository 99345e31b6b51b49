"""Wire messages between apps, nodes and the tutor worker. Both ends import the same records.

Start with `rpc`, which defines `Request` and the framing of calls and replies. Then, by connection:

- `local`: between an app and the node on the same machine.
- `peers`, `consensus`: between nodes.
- `tutor`: between a node and its tutor worker.
- `gateway`: between a student's browser and the web server for home access.

`alarms` defines the faults that a node can report. The documentation site's message reference is
generated from the records' docstrings.
"""
