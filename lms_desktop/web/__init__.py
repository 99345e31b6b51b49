"""The Python half of the students' web page. It runs in Pyodide, in a web worker.

The page uses the same `client` library as the desktop app, over a connection to the gateway. Its JavaScript
half, in `resources/web/`, displays the `elements.Element` trees that `screens` return.

Start with `app.App`, which holds the pairing and the session, and then `screens.shell`. `browser` connects
them to the browser's APIs. `selections` and `uploads` keep a student's work on the device until the school
has it.
"""
