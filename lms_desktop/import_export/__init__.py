"""The file formats in which whole courses and questions are imported and exported."""
