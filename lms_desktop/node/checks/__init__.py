"""The checks with which a node finds damage before anyone needs the data.

- `service`: `CheckService` runs them, and answers apps' requests. Start here.
- `files`: a storage node verifies its blobs, and downloads the damaged ones again.
- `tables`: a node compares its tables with a replay of its log, and rebuilds them if they differ.
- `pacing`: keeps the checks out of the users' way.
- `state`: what is stored about them across restarts.
"""
