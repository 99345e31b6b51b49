"""Arabic course content with the kinds of left-to-right text that it commonly holds."""

TITLE = "علم الأحياء"
TABLE = """\
| العضو | الوظيفة |
|---|---|
| القلب | ضخ الدم |
"""
PAGE = f"""\
DNA هو الحمض النووي في الخلية.

ترجم: The **cell** is alive

احسب 3 - 5 = -2 ثم اكتب `len("a")` و $x^2 - 1$ في الدفتر.

{TABLE}
1. النواة
2. RNA

Wholly in English.

```
print("مرحبا بكم جميعا")
```
"""
