"""Detects an NVIDIA GPU through the CUDA driver API, without PyTorch."""

import ctypes
import os


def gpu_memory() -> int:
    """Return the total memory of the first CUDA device in bytes, or 0 if there is none."""
    try:
        driver = ctypes.CDLL("nvcuda.dll" if os.name == "nt" else "libcuda.so.1")
    except OSError:
        return 0
    device = ctypes.c_int()
    size = ctypes.c_size_t()
    failed = (
        driver.cuInit(0)
        or driver.cuDeviceGet(ctypes.byref(device), 0)
        or driver.cuDeviceTotalMem_v2(ctypes.byref(size), device)
    )
    return 0 if failed else size.value
