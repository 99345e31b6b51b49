"""Home access: what the web page costs a phone, and the gateway's effect on the lab.

`--against` compares only the first, since the second measures its own baseline.
"""

from collections.abc import Mapping

from tests.bench.web import gateway_load, gateway_visit


def measure(quick: bool) -> Mapping[str, float]:
    """Return the metrics of `gateway_visit` and `gateway_load`."""
    return {**gateway_visit.measure(quick), **gateway_load.measure(quick)}
