"""File previews. `document` is the app's side; `server` and its handlers run in a subprocess."""
