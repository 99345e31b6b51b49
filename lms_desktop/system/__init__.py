"""Operating system support: files, logging, subprocesses and event loops.

The modules are small and mostly independent. Start with `filesystem`, for durable writes, or with
`subprocesses`, through which child processes are started. `limited_process` runs parsers of untrusted files
under CPU and memory limits, `process_timer` has timeouts that allow for a busy computer, `logs` keeps
personal data out of log files, and `zmq_loop` reads ZeroMQ sockets on an asyncio loop. `windows` wraps the
Windows APIs.
"""
