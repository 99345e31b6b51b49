"""A stub of an OpenAI-compatible model server on loopback."""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, HTTPServer

DONE = b"data: [DONE]\n\n"


@contextmanager
def stub_server(respond: Callable[[bytes], tuple[int, bytes]]) -> Iterator[str]:
    """Answer each POST to /v1 with the status and body that `respond` returns for it. Yields the URL."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            request = self.rfile.read(int(self.headers["Content-Length"]))
            status, body = respond(request) if self.path.startswith("/v1/") else (404, b"")
            self.send_response(status)
            self.send_header("Location", "http://127.0.0.1:9/")
            self.end_headers()
            with suppress(ConnectionError):
                self.wfile.write(body)

        def log_message(self, *_arguments: object) -> None:
            """Keep requests out of a benchmark's output."""

    with HTTPServer(("127.0.0.1", 0), Handler) as stub:
        threading.Thread(target=stub.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield f"http://127.0.0.1:{stub.server_port}"
        finally:
            stub.shutdown()
