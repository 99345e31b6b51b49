"""Runs the standard turtle module on a stand-in for tkinter, which sends its canvas to the host."""

import itertools
import json
import sys
import types

from snapshot import LIBRARY
from wit_world import call


class Widget:
    """Accepts and ignores every call."""

    def __init__(self, *args, **kwargs):
        pass

    def __getattr__(self, name):
        return Widget


class Canvas(Widget):
    """Keeps Tk canvas items, from back to front."""

    def __init__(self):
        self.items, self.ids = {}, itertools.count(1)
        self.options = {"width": 800, "height": 600, "bg": "white"}
        self.updates = 0

    def create(self, kind, points, options):
        item = next(self.ids)
        self.items[item] = {"kind": kind, "points": points, **options}
        return item

    def create_line(self, *points, **options):
        return self.create("line", points, options)

    def create_polygon(self, points, **options):
        return self.create("polygon", points, options)

    def create_text(self, *points, font, **options):
        size = font[1] if not isinstance(font, str) and len(font) > 1 else 10
        return self.create("text", points, {**options, "width": size})

    def create_image(self, *points, **options):
        return self.create("image", points, {})

    def coords(self, item, *points):
        if points:
            self.itemconfigure(item, points=points)
        return list(self.items.get(item, {}).get("points", ()))

    def itemconfigure(self, item, **options):
        self.items.get(item, {}).update(options)

    def tag_raise(self, item):
        if item in self.items:
            self.items[item] = self.items.pop(item)

    def delete(self, item):
        if item == "all":
            self.items.clear()
        self.items.pop(item, None)

    def find_all(self):
        return list(self.items)

    def type(self, item):
        return self.items[item]["kind"]

    def bbox(self, item):
        text = self.items[item]
        x, y = text["points"]
        return x, y, x + 0.7 * float(text["width"]) * len(text["text"]), y

    def config(self, **options):
        self.options.update(options)

    def cget(self, name):
        return self.options[name]

    def winfo_width(self):
        return self.options["width"]

    def winfo_height(self):
        return self.options["height"]

    def update(self):
        self.updates += 1
        if self.updates.bit_count() == 1:  # ever more rarely, so that an endless loop shows something
            self.send()

    def send(self):
        shapes = [
            {**item, "width": float(item.get("width", 1))}
            for item in self.items.values()
            if item.get("fill") or item.get("outline")
        ]
        call("drawing", json.dumps({"background": self.options["bg"], "shapes": shapes}))


class Loader:
    """Imports turtle."""

    def __init__(self, refresh_hooks):
        self.refresh_hooks = refresh_hooks

    def create_module(self, spec):
        return None

    def exec_module(self, turtle):
        dialogs = types.SimpleNamespace(
            askstring=lambda title, prompt, **options: input(f"{prompt} "),
            askfloat=lambda title, prompt, **options: float(input(f"{prompt} ")),
        )
        widgets = dict.fromkeys(("Canvas", "Frame", "PhotoImage", "Tk"), Widget)
        sys.modules["tkinter"] = types.SimpleNamespace(
            **widgets, ROUND="round", TclError=ValueError, simpledialog=dialogs
        )
        try:
            LIBRARY.exec_module(turtle)
        finally:
            del sys.modules["tkinter"]
        canvas = Canvas()
        canvas.tk = Widget()
        turtle._Root.setupcanvas = Widget
        turtle._Root._getcanvas = lambda root: canvas
        turtle._Root.win_width, turtle._Root.win_height = lambda root: 1600, lambda root: 800
        turtle._Root.set_geometry = lambda root, width, height, *at: canvas.config(width=width, height=height)
        turtle.TPen._speed = property(lambda pen: 0, lambda pen, speed: None)  # no animation
        self.refresh_hooks.append(canvas.send)
