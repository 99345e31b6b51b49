"""What students see of their own grades and answers."""
