"""The dashboard shown after signing in."""
