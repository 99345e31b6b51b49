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


def hide() -> None:
    """Make this process's PyTorch and transformers behave as if there were no GPU from now on.

    Whenever CUDA is available, transformers sizes its cache by the GPU's free memory and pins its buffers,
    even for a model on the CPU. `CUDA_VISIBLE_DEVICES` has no effect once the driver is initialised. Tensors
    that are already on the GPU, such as the encoder's, keep working.
    """
    import torch
    from transformers import utils

    torch.cuda.is_available = lambda: False  # `torch.accelerator` asks it too
    utils.is_torch_cuda_available.cache_clear()
    utils.get_available_devices.cache_clear()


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
