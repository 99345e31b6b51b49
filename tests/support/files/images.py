"""Image files for tests."""

from base64 import b64decode
from io import BytesIO
from random import Random

from PIL import Image

HEIC = b64decode(
    "AAAAHGZ0eXBoZWljAAAAAG1pZjFoZWljbWlhZgAAAX1tZXRhAAAAAAAAACFoZGxyAAAAAAAAAABwaWN0AAAAAAAAAAAAAAAAAAAAACJpbG9jAA"
    "AAAERAAAEAAQAAAAABoQABAAAAAAAAAIcAAAAjaWluZgAAAAAAAQAAABVpbmZlAgAAAAABAABodmMxAAAAAA5waXRtAAAAAAABAAAA/WlwcnAA"
    "AADdaXBjbwAAAHZodmNDAQNwAAAAkAAAAAAAHvAA/P34+AAADwNgAAEAGEABDAH//wNwAAADAJAAAAMAAAMAHroCQGEAAQAqQgEBA3AAAAMAkA"
    "AAAwAAAwAeoCCBBZbq5Ka5uAhoMCAAAAMDIAAAAwAhYgABAAZEAcFzwIkAAAATY29scm5jbHgAAQANAAaAAAAAFGlzcGUAAAAAAAAAQAAAAEAA"
    "AAAoY2xhcAAAAEAAAAABAAAAIAAAAAEAAAAAAAAAAv///+AAAAACAAAAEHBpeGkAAAAAAwgICAAAABhpcG1hAAAAAAAAAAEAAQWBAgMFhAAAAI"
    "9tZGF0AAAAgygBrwngOSMkv//9WO/e/4wGf/9oNnBOP62DP/+pLA3/yCr1FdlYVscuLkwEEXsEjsOWscloL1uLFhY/kryUD1uhWNoYD0D8dAGX"
    "qALnjb7ljBPSMiNfiG4oLlE9kKocGWsnyuJ5+XUS0Isf4Pb7kOzCIBneXqx9a8gRdwqQhS5P+xeA"
)
"""A 64 x 32 image whose left half is blue and right half is red."""


def png(seed: int = 0) -> bytes:
    """Return 40 by 30 pixels of noise, which storing leaves unchanged."""
    Image.frombytes("RGB", (40, 30), Random(seed).randbytes(3_600)).save(file := BytesIO(), "PNG")
    return file.getvalue()


def blank_page_png() -> bytes:
    """Return a white image of 601 by 403 pixels."""
    result = BytesIO()
    Image.new("RGB", (601, 403), "white").save(result, "PNG")
    return result.getvalue()
