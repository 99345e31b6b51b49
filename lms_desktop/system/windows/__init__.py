"""Windows integration: ACLs, the event log, job objects and the desktop session.

These modules load only on Windows. Import them inside a function, guarded by `os.name == "nt"`.
"""
