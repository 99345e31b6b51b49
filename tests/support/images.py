"""Image files for tests."""

from io import BytesIO
from random import Random

from PIL import Image


def png(seed: int = 0) -> bytes:
    """Return 40 by 30 pixels of noise, which storing leaves unchanged."""
    Image.frombytes("RGB", (40, 30), Random(seed).randbytes(3_600)).save(file := BytesIO(), "PNG")
    return file.getvalue()
