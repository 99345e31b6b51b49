"""A model server and sample messages for the tutor."""
