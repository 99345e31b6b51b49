"""The demo's first window: one-click sign-in, a tour, a live picture of the cluster and the model button.

Start with `window.DemoLauncherWindow`, which opens an `app_window.DemoAppWindow` for each person. `tour`
defines the steps to try. `cluster_watcher` polls the nodes, and `cluster_picture` draws their state.
"""
