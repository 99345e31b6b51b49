"""What PyTorch can do with this computer's GPU. PyTorch is optional and imported lazily."""

import gc


def free_memory() -> int:
    """Return the free bytes of the first CUDA device, or 0 if PyTorch cannot compute on it.

    This runs a kernel, because PyTorch also lists a GPU that is too old for its build.
    """
    import torch

    if not torch.cuda.is_available():
        return 0
    try:
        torch.ones(1, device="cuda").sum().item()
        return int(torch.cuda.mem_get_info()[0])
    except RuntimeError:
        return 0


def release_memory() -> None:
    """Give the memory of unreachable tensors back to the driver."""
    import torch

    gc.collect()
    torch.cuda.empty_cache()


def is_out_of_memory(error: BaseException | None) -> bool:
    """Return whether an error means that memory ran out. CUDA and cuBLAS say so only in the message."""
    import torch

    if isinstance(error, torch.OutOfMemoryError | MemoryError):
        return True
    return any(text in str(error) for text in ("CUDA error: out of memory", "CUBLAS_STATUS_ALLOC_FAILED"))
