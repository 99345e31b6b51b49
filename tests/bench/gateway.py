"""Home access: the CPU time of a visit to the web page, and the gateway's effect on the lab.

Both halves measure their own baselines, so run this without `--against`.
"""

from collections.abc import Mapping

from tests.bench import gateway_load, gateway_visit


def measure(quick: bool) -> Mapping[str, float]:
    """Return the metrics of `gateway_visit` and `gateway_load`."""
    return {**gateway_visit.measure(quick), **gateway_load.measure(quick)}
