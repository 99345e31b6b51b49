"""The students' gateway: serves the web page, and relays what is allowed to this machine's node."""
