"""A three-node demo school on one computer, run interactively or as a headless scenario."""
