"""Render the demo's video from its subtitles. Needs ffmpeg and espeak-ng."""

import math
import subprocess
import tempfile
from pathlib import Path

from PIL import Image, ImageDraw, ImageFont

from lms_desktop.resources import resource
from lms_desktop.text.subtitles import parse_cues

SUBTITLES = resource("courses", "light-in-the-sea.vtt")
WIDTH = 960
HEIGHT = 540
FRAMES_PER_S = 12
SURFACE_Y = 120
PIXELS_PER_M = 1.6
MAX_DEPTH_M = 200
RAYS = {"Red": ("#ff5c5c", 10), "Orange": ("#ffa042", 30), "Yellow": ("#ffe45c", 55)}
RAYS |= {"Green": ("#5ce08a", 110), "Blue": ("#6cb4ff", 200)}
"""Each colour, and the approximate depth in metres that it reaches in clear water."""


def draw_frame(depth_m: float) -> Image.Image:
    image = Image.new("RGB", (WIDTH, HEIGHT), "#e8f3fb")
    pen = ImageDraw.Draw(image)
    font = ImageFont.truetype(resource("fonts", "Inter-SemiBold.otf"), 22)
    for y in range(SURFACE_Y, HEIGHT):
        light = math.exp((SURFACE_Y - y) / 190)
        pen.line((0, y, WIDTH, y), (round(16 * light), round(92 * light), round(20 + 130 * light)))
    pen.text((40, 22), "How deep does each colour reach?", "#1a2130", font.font_variant(size=34))
    for metres in range(50, MAX_DEPTH_M + 1, 50):
        pen.text((110, SURFACE_Y + metres * PIXELS_PER_M), f"{metres} m", "white", font, anchor="rm")
    for number, (name, (colour, reach_m)) in enumerate(RAYS.items()):
        x = 230 + 150 * number
        pen.text((x, SURFACE_Y - 10), name, "#1a2130", font, anchor="ms")
        pen.rectangle((x - 36, SURFACE_Y, x + 36, SURFACE_Y + min(depth_m, reach_m) * PIXELS_PER_M), colour)
    return image


def main(folder: Path) -> None:
    cues = parse_cues(SUBTITLES.read_text("utf-8"))
    count = cues[-1].end_ms * FRAMES_PER_S // 1000
    for number in range(count):
        draw_frame(MAX_DEPTH_M * (1.3 * number / count) ** 2).save(folder / f"{number}.bmp")
    command = ["ffmpeg", "-y", "-v", "error", "-r", str(FRAMES_PER_S), "-i", "%d.bmp"]
    pads = ""
    joined = ""
    for number, cue in enumerate(cues, start=1):
        subprocess.run(["espeak-ng", "-v", "en-gb", "-w", folder / f"{number}.wav", cue.text], check=True)
        command += ["-i", f"{number}.wav"]
        pads += f"[{number}]apad=whole_dur={cue.end_ms - cue.start_ms}ms[a{number}];"
        joined += f"[a{number}]"
    command += ["-filter_complex", f"{pads}{joined}concat=n={len(cues)}:v=0:a=1", "-b:a", "20k"]
    command += ["-pix_fmt", "yuv420p", "-crf", "38", "-b:v", "0", "-cpu-used", "5", "-g", "60"]
    subprocess.run([*command, SUBTITLES.with_suffix(".webm")], cwd=folder, check=True)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as name:
        main(Path(name))
