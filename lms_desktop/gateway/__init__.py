"""The gateway, through which students reach the school from a web browser.

It serves the web page (`lms_desktop.web`), and relays the requests that a student is allowed to make to this
machine's node. Signing and decryption happen in the browser.

Start with `server`, the HTTP server. `hub.Hub` authenticates each WebSocket, and `requests.StudentRequests`
handles its calls within the quotas of `limits`. `site` builds the page's static files.
"""
