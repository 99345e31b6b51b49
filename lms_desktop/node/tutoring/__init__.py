"""The node's side of the tutor: worker supervision, authorisation, and routing of questions."""
