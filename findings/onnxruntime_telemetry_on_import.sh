#!/usr/bin/env bash
# ONNX Runtime starts its telemetry on import, on Linux too, before `disable_telemetry_events()` can be called.
#
# onnxruntime 1.32.0 stores a persistent device ID and a queue of events for Microsoft in the user's cache folder.
# Setting ORT_DISABLE_TELEMETRY=1 before the import prevents it. Python runs in an empty network namespace here, so
# nothing leaves the machine.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3.14 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check --no-deps --no-compile onnxruntime==1.32.0 numpy==2.6.0

run() {
    home=$(mktemp -d -p "$folder")
    unshare --map-root-user --net env -i HOME="$home" "$@" "$folder/venv/bin/python" -c \
        'import onnxruntime; onnxruntime.disable_telemetry_events()'
    find "$home" -name deviceid -o -name onnxruntime.db | wc -l
}
seen="telemetry files: $(run) with the call, $(run ORT_DISABLE_TELEMETRY=1) with the variable"
echo "$seen"
[ "$seen" = "telemetry files: 2 with the call, 0 with the variable" ]
