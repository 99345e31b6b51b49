"""ZeroMQ networking: authentication, connections between peers, and the local API for the app.

Start with `peer_transport.PeerTransport` for traffic between nodes, or `local_server.LocalServer` for
requests from apps. `authenticator` decides who may connect, `parts` splits long messages for slow links, and
`discovery` finds peers over mDNS. `usage` and `flood_guard` enforce rate limits. The messages themselves are
defined in `lms_desktop.protocol`.
"""
