"""The demo's first window: one-click sign-in, a tour, a live picture of the cluster and the model button."""
