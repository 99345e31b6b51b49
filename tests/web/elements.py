"""Searches the element trees that the web page renders."""

from lms_desktop.web.elements import Element


def find(root: Element, tag: str) -> list[Element]:
    return [element for element in root.walk() if element.tag == tag]
