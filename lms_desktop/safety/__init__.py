"""The model-free part of the safety check, shared by the app and the tutor."""
