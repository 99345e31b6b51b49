"""Video and audio playback in a subprocess that holds no keys."""
