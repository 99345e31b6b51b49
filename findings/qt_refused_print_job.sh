#!/usr/bin/env bash
# Qt reports success when CUPS refuses a print job.
#
# With PySide6 6.12.1 and a queue that is not accepting jobs, `QPainter.begin` and `end` return true and the printer's
# state is Idle, exactly as for a job that was queued. Needs root and Qt's system libraries.
set -euo pipefail
if ! command -v cupsd >/dev/null || ! command -v lpadmin >/dev/null; then
    apt-get install -qy --no-install-recommends cups-daemon cups-client >/dev/null
fi
folder=$(mktemp -d)
trap 'kill $(jobs -p); wait; rm -rf "$folder"' EXIT
python3.14 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check --no-compile PySide6-Essentials==6.12.1

export CUPS_SERVER=$folder/socket QT_QPA_PLATFORM=offscreen
printf 'Listen %s\n<Policy default>\n<Limit All>\nOrder deny,allow\n</Limit>\n</Policy>\n' "$CUPS_SERVER" >"$folder/cupsd.conf"
for name in ServerRoot RequestRoot CacheDir StateDir ErrorLog AccessLog PageLog Printcap; do
    echo "$name $folder/$name"
done >"$folder/files.conf"
mkdir "$folder"/{ServerRoot,RequestRoot,CacheDir,StateDir}
cupsd -f -c "$folder/cupsd.conf" -s "$folder/files.conf" &
until [ -S "$CUPS_SERVER" ]; do kill -0 $!; sleep 0.2; done
lpadmin -p Lab -E -v file:///dev/null

print_after() {
    "$1" Lab
    "$folder/venv/bin/python" - <<'PYTHON'
from PySide6.QtGui import QGuiApplication, QPainter
from PySide6.QtPrintSupport import QPrinter, QPrinterInfo

app = QGuiApplication([])
printer = QPrinter(QPrinterInfo.printerInfo("Lab"))
painter = QPainter()
print(printer.printerName(), painter.begin(printer), painter.end(), printer.printerState().name, end=", ")
PYTHON
    echo "jobs: $(lpstat -W all -o | wc -l)"
}
seen=$(print_after cupsreject && print_after cupsaccept)
echo "$seen"
[ "$seen" = "Lab True True Idle, jobs: 0
Lab True True Idle, jobs: 1" ]
