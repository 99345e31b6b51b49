"""Finds and explains a Python traceback or Java stack trace in text that a student pasted."""

import re
from dataclasses import dataclass
from typing import Final

from lms_desktop.i18n import N_, _

_ERROR: Final = re.compile(
    r"\b(?P<name>[A-Z]\w{0,60}(?:Error|Exception))(?:: *(?P<message>\S.{0,200})|[ \t]*$)", re.MULTILINE
)
# OCR turns straight quotation marks into curly ones.
_PYTHON_FRAME: Final = re.compile(r"File [\"“”'](?P<path>[^\n\"“”]{1,300})[\"“”'], line (?P<line>\d{1,7})")
_JAVA_FRAME: Final = re.compile(r"\bat (?!javax?\.|jdk\.)\S{1,200}\((?P<path>\w+\.java):(?P<line>\d{1,7})\)")
_LIBRARY_PATH: Final = re.compile(r"-packages|<frozen|lib/python\d|Python[\d-]*\\lib\\", re.IGNORECASE)
_MAX_CODE_CHARS: Final = 200

_COMMON_MISTAKES: Final = {
    r"ValueError: invalid literal for int\(\) with base 10": N_(
        "int() needs a whole number, such as 12. The text in quotation marks is not one."
    ),
    r"ValueError: could not convert string to float": N_(
        "float() needs a number, such as 1.5. The text in quotation marks is not one."
    ),
    r"ValueError: (not enough|too many) values to unpack": N_(
        "The number of names is not the number of values. Print the values, and look for an empty line."
    ),
    r"""TypeError: (can only concatenate str \(not "(int|float)"|"""
    r""".*('str' and '(int|float)'|'(int|float)' and 'str'))""": N_(
        "Text and a number are mixed. input() always gives text: int() or float() turns text into a number, "
        "and str() turns a number into text."
    ),
    r"SyntaxError: .*'==' .*instead of '='": N_(
        "One = gives a name a value. To compare two values, write ==."
    ),
    r"IndentationError: expected an indented block": N_(
        "After a line that ends with a colon, the next line must be indented further."
    ),
    r"UnboundLocalError: ": N_(
        "This function's own variable has no value yet. Give it one first. If you mean a variable from "
        "outside the function, declare it with global."
    ),
    r"EOFError: EOF when reading a line": N_("The program called input(), but there was no more input."),
}
"""By CPython's message, for beginners' errors whose kind alone says too little."""

_EXPLANATIONS: Final = {
    ("NameError",): N_("A name is used before it has a value. Check its spelling and where you define it."),
    ("SyntaxError",): N_(
        "The line cannot be read. Look for a missing colon, bracket or quotation mark, here or just above."
    ),
    ("IndentationError", "TabError"): N_(
        "The indentation is wrong. All lines of a block must start with the same number of spaces."
    ),
    ("TypeError",): N_(
        "A value has the wrong type, such as text instead of a number, or a call has the wrong arguments."
    ),
    ("ValueError", "NumberFormatException"): N_(
        "A function received a value that it cannot use. Print the value just before this line."
    ),
    (
        "IndexError",
        "IndexOutOfBoundsException",
        "ArrayIndexOutOfBoundsException",
        "StringIndexOutOfBoundsException",
    ): N_("There is no item at this index. Indexes start at 0 and end at the length minus 1."),
    ("KeyError",): N_("The dictionary has no such key. Check its spelling and that it was added."),
    ("AttributeError",): N_("The value has no such attribute or method. Check its type and your spelling."),
    ("ZeroDivisionError",): N_("A number is divided by zero. Find out why the divisor is 0."),
    ("FileNotFoundError", "FileNotFoundException"): N_(
        "The file was not found. Check its name and the folder that the program runs in."
    ),
    ("ImportError", "ModuleNotFoundError"): N_(
        "The import failed. Check its spelling and that the module is installed."
    ),
    ("RecursionError", "StackOverflowError"): N_(
        "A function keeps calling itself. Check that it reaches its base case."
    ),
    ("NullPointerException",): N_("A variable is null. Check where it should get its value."),
    ("AssertionError",): N_(
        "The result is not what the test expects. Follow your code by hand with the test's values, and find "
        "the first step that goes wrong."
    ),
    ("TimeoutError",): N_("The program ran for too long. Check that every loop reaches its end."),
}


@dataclass(frozen=True, slots=True)
class Traceback:
    """The error that stopped a program, and the innermost frame in the student's own code.

    Attributes:
        file: The file's name without its folder, or "" if only the error message was pasted.
        code: The source line, if the traceback shows it.
    """

    name: str
    message: str
    file: str = ""
    line: int = 0
    code: str = ""

    @property
    def summary(self) -> str:
        """The error's name and message, such as "KeyError: 'gold'"."""
        return f"{self.name}: {self.message}" if self.message else self.name

    @property
    def is_test_failure(self) -> bool:
        """Whether the error only reports a wrong or missing result, and says nothing about the cause."""
        return self.name in ("AssertionError", "TimeoutError")

    @property
    def meaning(self) -> str:
        """A translated sentence or two on what this kind of error usually means, or "" for an unusual one."""
        for pattern, text in _COMMON_MISTAKES.items():
            if re.match(pattern, f"{self.name}: {self.message}"):
                return _(text)
        return next((_(text) for names, text in _EXPLANATIONS.items() if self.name in names), "")

    def explain(self) -> str:
        """Return translated plain text that says where the program stopped and what the error means."""
        location = _("Your program stopped at line {line} of {file}:").format(line=self.line, file=self.file)
        lines = (location if self.file else "", self.code and f"    {self.code}", self.summary, self.meaning)
        return "\n".join(filter(None, lines))


def find_traceback(*texts: str) -> Traceback | None:
    """Return the last Python or Java error that was pasted into the texts, or None.

    A mere mention of an error's name, as in a question or an `except` clause, does not count.
    """
    text = "\n".join(line for part in texts for line in part.splitlines())
    for error in reversed([*_ERROR.finditer(text)]):
        before = text[: error.start()]
        name = error["name"]
        message = (error["message"] or "").strip()
        line_start = before.rpartition("\n")[2].strip()
        is_in_sentence = line_start and not line_start.endswith(".")  # unlike "java.lang."
        if line_start.startswith(("except", "raise", "class")) or (not message and is_in_sentence):
            continue
        if frame := _JAVA_FRAME.search(text, error.end("name")):
            return Traceback(name, message, frame["path"], int(frame["line"]))
        if frames := [*_PYTHON_FRAME.finditer(before)]:
            frame = next((own for own in frames[::-1] if not _LIBRARY_PATH.search(own["path"])), frames[-1])
            code = next(iter(before[frame.end() :].split("\n")[1:-1]), "").strip()[:_MAX_CODE_CHARS]
            file = re.split(r"[/\\]", frame["path"])[-1]
            return Traceback(
                name, message, file, int(frame["line"]), "" if code.startswith("File ") else code
            )
        if message:
            return Traceback(name, message)
    return None
