"""Tells a unit after a number, as in `12 cm` or `8 legs`, from text that changes its value, as in `12x`.

Symbols must be known ones. Words can name anything that is counted, so they are accepted unless they are
English or French words for numbers, operations or alternatives.
"""

import re
import unicodedata
from typing import Final

_SYMBOL: Final = re.compile(
    r"[dhptuBHST%‰°$€£¥¢]|[°o] ?[CFKNESWcf]|[pnμumcdhkMGT]?[mgslLACFJKNVWΩ]|[jvw]"
    r"|(?i:[kmcd][mgl]s?|[km][jnwv]|[μmhkgt]?(?:hz|pa|ev|wh|ah|mol|bq|sv|gy|wb|cal|bar|bps)|[kmgt]i?[bo]"
    r"|k?n[ms]|js|kgms?|[gj]mol|[jn]kg|gcm|km?p?h|mp[hgs]|[rbp]pm|fps|psi|atm|mmhg|rad|deg|sec|min|mn|amu|ohm"
    r"|(?:hr|yr|wk|lb|yd|pt|pc)s?|in|ft|mi|oz|fl|qt|tb?sp|sq|cu|cc|ha|au|ly|db|cd|lm|lx|hp|px|gbp|chf|usd|eur"
    r"|an|ad|bc|ce|of|de|[mμ]t)"
)
_VALUE_WORD: Final = re.compile(
    r"(?:zero|one|two|three|four|five|six|seven|eight|nine|ten|eleven|twelve|\w+teen"
    r"|(?:twen|thir|for|fif|six|seven|eigh|nine)t(?:y|ie)|hundred|thousand|\w+illi(?:on|ard)|mil|mio|grand"
    r"|lakh|crore|dozen|half|halve[sd]|third|quarter|fifth|eighth|ninth|twelfth|twice|doubled?|tripled?"
    r"|and|not|maybe|plus|minus|negative|over|divided|multiplied|power|root|factorial|recurring|repeating"
    r"|remainder|than|least|most|infinity|pie|pir|tau|phi|theta|alpha|beta|lambda"
    r"|(?:sqrt|log|exp|abs|(?:arc)?(?:sin|cos|tan))[a-z]?"
    r"|une|deux|trois|quatre|cinq|sept|huit|neuf|dix|onze|douze|treize|quatorze|quinze|seize|vingt|trente"
    r"|quarante|cinquante|soixante|mille|millier|(?:diz|douz|cent)aine|demie?|tiers|quart|\w+ieme"
    r"|moins|sur|divise|puissance|exposant|racine|factorielle|reste|pas)(?:th)?s?"
)
_POWER_WORD: Final = re.compile(r"(?:squared|cubed|au (?:carre|cube))\b|(?:square|carre|sq)$")
_MONEY_MULTIPLE: Final = re.compile(r"(?:[kmbt]|m[mn]) ?(?:[$€£¥]|usd|eur|gbp|chf|dollar|pound)")
_EXPONENT: Final = re.compile(r"(?<=[^\W\d])(?:(?:\^|\*\*)[({]?[-−]?\d[)}]?|[-−][1-4]|[23])(?!\d)")


def is_unit(text: str) -> bool:
    """Return whether the text after a number leaves its value as it is."""
    if text and unicodedata.category(text[0]) == "Lm":  # a superscript letter
        return False
    text = "".join(char for char in unicodedata.normalize("NFKD", text) if not unicodedata.combining(char))
    if _POWER_WORD.match(text.lower()) or _MONEY_MULTIPLE.match(text.lower()):
        return False
    parts = re.split(r"[ /*·⋅.()']|(?<=\w{3})-(?=\w{3})", _EXPONENT.sub(" ", text))
    return all(_SYMBOL.fullmatch(part) or _is_noun(part.lower()) for part in parts if part)


def _is_noun(word: str) -> bool:
    if not word.isalpha() or any(map(str.isnumeric, word)) or _VALUE_WORD.fullmatch(word):
        return False
    if min(word) >= "\N{CYRILLIC SMALL LETTER A}":  # Variables are Latin or Greek letters.
        return True
    is_product = len(word) < 3 or set(word) <= set("abcxyz")
    return not is_product and re.search("[aeiouαεηιου]", word) is not None
