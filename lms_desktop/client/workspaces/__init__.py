"""Workspaces: folders of unfinished work that follow a student between computers.

Start with `state`, whose `WorkspaceState` lists the files of one version and which merges concurrent
versions. `workspace.Workspace` syncs the files on disk (`folder`) with the cluster (`storage`), and
`manager.WorkspaceManager` keeps that running in the background.

Staff see who is working through `presence`, and turn workspaces into submissions through `collecting`.
"""
