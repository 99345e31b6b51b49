#!/usr/bin/env bash
# With CURVE, a ZeroMQ socket drops a message of exactly `MAXMSGSIZE` bytes, or up to 32 fewer.
#
# libzmq 4.3.5 (pyzmq 27.3.0) applies the limit to the encrypted frame, which is 33 bytes longer than the payload.
# Without CURVE the same message arrives. Neither side gets an error: the connection closes and the message is lost.
# Set `MAXMSGSIZE` 33 bytes above the largest payload.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3.14 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check pyzmq==27.3.0

cat >"$folder/limit.py" <<'PYTHON'
import zmq

LIMIT = 10_000


def fate(size: int, *, curve: bool) -> str:
    with zmq.Context() as context, context.socket(zmq.PULL) as taker, context.socket(zmq.PUSH) as giver:
        taker.maxmsgsize, giver.linger = LIMIT, 0
        if curve:
            giver.curve_serverkey, taker.curve_secretkey = zmq.curve_keypair()
            giver.curve_publickey, giver.curve_secretkey = zmq.curve_keypair()
            taker.curve_server = True
        with giver.get_monitor_socket(zmq.EVENT_DISCONNECTED) as ended:
            giver.connect(f"tcp://127.0.0.1:{taker.bind_to_random_port('tcp://127.0.0.1')}")
            giver.send(bytes(size))
            ready = zmq.select([taker, ended], [], [], 30)[0]
            giver.disable_monitor()
        return "arrives" if taker in ready else "the connection ends" if ready else "nothing happens"


print("libzmq", zmq.zmq_version())
for curve, less in ((False, 0), (True, 0), (True, 32), (True, 33)):
    print(f"{'CURVE' if curve else 'plain'}, the limit less {less}: {fate(LIMIT - less, curve=curve)}")
PYTHON

seen=$("$folder/venv/bin/python" "$folder/limit.py")
echo "$seen"
[ "$seen" = "libzmq 4.3.5
plain, the limit less 0: arrives
CURVE, the limit less 0: the connection ends
CURVE, the limit less 32: the connection ends
CURVE, the limit less 33: arrives" ]
