"""The file viewer: widgets that display, search, print and save files and cited passages."""
