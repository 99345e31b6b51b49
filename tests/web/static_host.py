"""A web server for a folder of static files."""

import contextlib
import mimetypes
from collections.abc import AsyncIterator
from pathlib import Path

from aiohttp import web
from aiohttp.test_utils import TestServer


@contextlib.asynccontextmanager
async def static_host(folder: Path) -> AsyncIterator[str]:
    async def serve(request: web.Request) -> web.Response:
        path = folder / (request.match_info["path"] or "index.html")
        if not path.is_file():
            raise web.HTTPNotFound
        return web.Response(body=path.read_bytes(), content_type=mimetypes.guess_type(path)[0])

    app = web.Application()
    app.add_routes([web.get("/{path:.*}", serve)])
    async with TestServer(app) as server:
        yield f"http://127.0.0.1:{server.port}"
