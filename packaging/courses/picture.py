"""Draw the picture on the demo's page about light."""

import math

from PIL import Image, ImageDraw, ImageFont

from lms_desktop.resources import resource

WIDTH = 1200
HEIGHT = 330
SURFACE_Y = 60
PIXELS_PER_M = 1.15
ATTENUATION_PER_M = 0.023


def draw() -> Image.Image:
    image = Image.new("RGB", (WIDTH, HEIGHT), "#dff0fb")
    pen = ImageDraw.Draw(image)
    font = ImageFont.truetype(resource("fonts", "Inter-SemiBold.otf"), 26)
    pen.ellipse((1060, 12, 1160, 112), "#ffc933")
    for row in range(SURFACE_Y, HEIGHT):
        light = math.exp((SURFACE_Y - row) / 120)
        pen.line((0, row, WIDTH, row), (round(20 * light), round(125 * light), round(15 + 185 * light)))
    pen.text((30, 30), "Sunlight left in the clearest ocean", "#1a2130", font, anchor="lm")
    for metres in (20, 50, 100, 150, 200):
        y = SURFACE_Y + metres * PIXELS_PER_M
        left = math.exp(-ATTENUATION_PER_M * metres)
        pen.text((120, y), f"{metres} m", "white", font, anchor="rm")
        pen.rectangle((145, y - 10, 145 + 1300 * left, y + 10), "#ffe45c")
        pen.text((160 + 1300 * left, y), f"{left:.0%}", "white", font, anchor="lm")
    return image


if __name__ == "__main__":
    draw().save(resource("courses") / "light-in-the-sea.png", optimize=True)
