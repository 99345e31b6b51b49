#!/usr/bin/env bash
# `import openvino` contacts a telemetry server without asking.
#
# OpenVINO 2026.4.1 requires openvino-telemetry 2026.5.1. On import, a background thread sends an event, and Python
# waits up to 3 seconds for it at exit (8 on Windows). OpenVINO still works if the telemetry module is blocked. The
# script intercepts the DNS lookup, so nothing leaves the machine.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check openvino==2026.4.1 openvino-telemetry==2026.5.1

cat >"$folder/look.py" <<'PYTHON'
import socket
import sys
import threading

asked = threading.Event()


def look_up(*_where: object, **_more: object) -> None:
    asked.set()
    raise socket.gaierror("no network here")


socket.getaddrinfo = look_up
if "without" in sys.argv:
    sys.modules["openvino_telemetry"] = None
import openvino

print("a server is looked up:", asked.wait(10))
print("OpenVINO works:", bool(openvino.Core().available_devices))
PYTHON

run() {
    env -u CI HOME="$folder" "$folder/venv/bin/python" "$folder/look.py" "$@"
}
seen="$(run)
$(run without)"
echo "$seen"
[ "$seen" = "a server is looked up: True
OpenVINO works: True
a server is looked up: False
OpenVINO works: True" ]
