"""Home access and school sign-in."""
