"""Previews files and renders rich text. Files are parsed in a resource-limited subprocess.

Start with `document.PreviewDocument`, the app's handle to one open file. It sends the requests in `messages`
to `server`, which chooses a handler from `pdf_render`, `image_render` or `decoders`. Only text, numbers and
pixels come back; see `content`.

For rich text, `sanitizer` turns Markdown and HTML into safe markup, and `embeds` renders the formulas, code
blocks and images in it.
"""
