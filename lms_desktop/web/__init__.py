"""The Python half of the students' web page. It runs in Pyodide, in a web worker."""
