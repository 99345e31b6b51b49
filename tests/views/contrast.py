"""WCAG contrast ratios, and the foreground and background pairs that the theme uses."""

MIN_CONTRAST = 4.5
"""WCAG 2.2 AA, for normal text."""

TONES = ("success", "warning", "danger")
COLOUR_PAIRS: tuple[tuple[str, str], ...] = (
    *((fg, bg) for fg in ("text", "muted") for bg in ("window", "surface", "sidebar", "hover")),
    *(("accent", bg) for bg in ("window", "surface", "sidebar", "hover", "accent_soft")),
    ("text", "accent_soft"), ("muted", "accent_soft"), ("on_accent", "accent"), ("on_accent", "accent_hover"),
    *((tone, bg) for tone in TONES for bg in ("surface", "window", f"{tone}_soft")),
    *(("text", f"{tone}_soft") for tone in TONES), ("on_danger", "danger"), ("surface", "success"),
)  # fmt: skip


def contrast_ratio(first: str, second: str) -> float:
    """Return the WCAG contrast ratio of two `#rrggbb` colours, 1.0 to 21.0."""
    light, dark = sorted((_luminance(first), _luminance(second)), reverse=True)
    return (light + 0.05) / (dark + 0.05)


def _luminance(colour: str) -> float:
    channels = (int(colour[i : i + 2], 16) / 255 for i in (1, 3, 5))
    red, green, blue = (c / 12.92 if c <= 0.04045 else ((c + 0.055) / 1.055) ** 2.4 for c in channels)
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue
