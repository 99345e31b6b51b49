"""Health checks for `lms-desktop doctor`. Each finding comes with a suggested fix."""
