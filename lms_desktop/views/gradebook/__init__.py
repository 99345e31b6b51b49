"""The gradebook grid, its settings and charts, and the page that explains a total."""
