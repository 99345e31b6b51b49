"""Makes PDF previews of Office Open XML and OpenDocument files, and extracts their text.

Start with `conversion.convert_document`, which the app calls. It runs `converter` in a resource-limited
subprocess. There, `package.OfficePackage` removes hidden content such as speaker notes, `reader` extracts the
text, and LibreOffice or office2pdf draws the pages.

`odf_html` has a separate job: it converts content that is pasted from LibreOffice to HTML.
"""
