#!/usr/bin/env bash
# Without a PPD file, CUPS's pdftopdf filter ignores media=A4, and puts an A4 page on Letter paper.
#
# cups-filters 1.28.17 (Debian 12). A test that runs the filter on its own to imitate an A4 printer gets Letter pages
# instead. Check the size of the output.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
python3 -m venv venv
venv/bin/pip install -q --disable-pip-version-check pypdfium2==5.15.2 pillow==13.0.0
mapfile -t missing < <(apt-get -s install --no-install-recommends cups-filters-core-drivers | awk '/^Inst/ {print $2}')
apt-get download -qq cups-filters-core-drivers "${missing[@]}" 2>/dev/null
for package in ./*.deb; do dpkg-deb -x "$package" .; done
libraries=lib/$(uname -m)-linux-gnu
export LD_LIBRARY_PATH=$folder/$libraries:$folder/usr/$libraries

venv/bin/python -c 'from PIL import Image; Image.new("L", (595, 842)).save("a4.pdf")'
env -u PPD usr/lib/cups/filter/pdftopdf 1 user title 1 "media=A4 fit-to-page" a4.pdf >printed.pdf
size=$(venv/bin/python -c 'import pypdfium2; print(pypdfium2.PdfDocument("printed.pdf").get_page_size(0))')
echo "$size"
[ "$size" = "(612.0, 792.0)" ]
