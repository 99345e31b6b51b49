#!/usr/bin/env bash
# A year cannot be typed into a Hindi or Arabic QDateEdit whose format starts with the weekday.
#
# In PySide6 6.12.1, typing 2015 over the year of "ddd d MMM yyyy" works in English and Spanish, whose short weekday
# names all have the same length. In Hindi and Arabic they do not, and the field usually ends with another year.
# Without "ddd" it works in all four.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3.14 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check PySide6-Essentials==6.12.1

QT_QPA_PLATFORM=offscreen QT_LOGGING_RULES="qt.text.*=false" "$folder/venv/bin/python" - <<'PYTHON'
from PySide6.QtCore import QDate, QLocale
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication, QDateEdit

app = QApplication([])
for name in ("en_GB", "es_ES", "hi_IN", "ar_EG"):
    QLocale.setDefault(QLocale(name))
    for pattern in ("ddd d MMM yyyy", "d MMM yyyy"):
        wrong = 0
        for month in range(1, 13):
            field = QDateEdit(QDate(2030, month, month))
            field.setDisplayFormat(pattern)
            field.show()
            field.setSelectedSection(QDateEdit.Section.YearSection)
            QTest.keyClicks(field, "2015")
            field.interpretText()
            wrong += field.date().year() != 2015
        print(f"{name} {pattern}: {wrong} of 12 wrong")
        assert bool(wrong) == (name in ("hi_IN", "ar_EG") and "ddd" in pattern)
PYTHON
