#!/usr/bin/env bash
# With CURVE, a ZeroMQ socket does not take a message of exactly `MAXMSGSIZE` bytes, nor one of 32 fewer.
#
# libzmq 4.3.5 (in pyzmq 27.3.0) holds the limit against the encrypted frame, which is 33 bytes longer than what the
# sender gave. Without CURVE the same message arrives. Neither end gets an error: the connection ends, and the message
# is lost. So a sender that fills its messages up to the receiver's limit works in every test without encryption, and
# fails with it only when a message is within 33 bytes of full. Set `MAXMSGSIZE` 33 above the largest message.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3 -m venv "$folder/venv"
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
