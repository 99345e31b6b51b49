"""Windows integration: ACLs, the event log, job objects and the desktop session.

Start with `acl`, which protects the data folder. `job_objects` limits subprocesses, `event_log` writes to the
Application log, `session` integrates with the desktop, and `selector` lifts asyncio's limit on sockets.

These modules load only on Windows. Import them inside a function, guarded by `os.name == "nt"`.
"""
