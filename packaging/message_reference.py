"""An MkDocs hook that appends a table of every wire message to the page `messages.md`."""

import importlib
import inspect
import pkgutil
import re
from types import ModuleType, NoneType, UnionType
from typing import Annotated, Any, Union, get_args, get_origin, get_type_hints

import msgspec
from mkdocs.structure.pages import Page

from lms_desktop import protocol
from lms_desktop.errors import Text
from lms_desktop.protocol.rpc import Request, response_type
from lms_desktop.wire import Record, Since

PAGE = "messages.md"
MODULES = [
    importlib.import_module(module.name)
    for module in pkgutil.iter_modules(protocol.__path__, f"{protocol.__name__}.")
]


def list_records(module: ModuleType) -> list[type[Record]]:
    """Return a module's records in definition order, excluding base classes."""
    return [
        record
        for record in vars(module).values()
        if isinstance(record, type)
        and issubclass(record, Record)
        and record.__module__ == module.__name__
        and not record.__subclasses__()
    ]


def format_type(kind: Any) -> str:
    if kind == Text:
        return "Text"
    origin, parts = get_origin(kind), get_args(kind)
    if origin is Annotated:
        *others, meta = parts
        if isinstance(meta, Since):
            plain: Any = Annotated[*others] if len(others) > 1 else others[0]
            return f"{format_type(plain)} (since {meta.version})"
        exact = f" {meta.max_length}" if meta.max_length and meta.min_length == meta.max_length else ""
        return format_type(parts[0]) + exact
    if origin in (Union, UnionType):
        return " or ".join(map(format_type, parts))
    if origin is tuple and parts[-1] is Ellipsis:
        return f"[{format_type(parts[0])}…]"
    if origin is tuple:
        return f"[{', '.join(map(format_type, parts))}]"
    return {NoneType: "nil", msgspec.Raw: "any"}.get(kind) or str(kind.__name__)


def format_row(record: type[Record]) -> str:
    """Format a record as a Markdown row: tag and name, fields, response and description."""
    tag = record.__struct_config__.tag
    hints = get_type_hints(record, include_extras=True)
    fields = ", ".join(f"{name}: {format_type(hints[name])}" for name in record.__struct_fields__)
    cells = [f"{tag} {record.__name__}" if isinstance(tag, int) else record.__name__, fields]
    if issubclass(record, Request):
        cells.append(format_type(response_type(record)))
    prose, _, attributes = inspect.cleandoc(record.__doc__ or "").partition("Attributes:")
    description = " ".join((prose + re.sub(r"\n {4}(\w+):", r"<br>`\1`:", attributes)).split())
    return "".join(f"| {cell} " for cell in (*cells, description)) + "|\n"


def format_tables(module: ModuleType) -> str:
    """Format a module's requests and its other records as Markdown tables."""
    all_records = list_records(module)
    requests = [format_row(record) for record in all_records if issubclass(record, Request)]
    others = [format_row(record) for record in all_records if not issubclass(record, Request)]
    request_table = (
        "| Request | Fields | Response | Description |\n|---|---|---|---|\n" + "".join(requests) + "\n"
    )
    return (
        (request_table if requests else "")
        + ("| Record | Fields | Description |\n|---|---|---|\n" if others else "")
        + "".join(others)
    )


def format_reference() -> str:
    """Format one section for each module of `protocol` that defines records."""
    return "".join(
        f"\n## `{module.__name__.removeprefix('lms_desktop.')}`\n\n{format_tables(module)}"
        for module in MODULES
        if list_records(module)
    )


def on_page_markdown(markdown: str, page: Page, **_context: object) -> str:
    return markdown + format_reference() if page.file.src_uri == PAGE else markdown
