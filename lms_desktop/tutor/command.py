"""`lms-desktop tutor`: the language models of this machine, by an administrator at its keyboard; and what the
tutor says to questions on a folder of documents."""

import argparse
import shutil
import sys
import textwrap
import time
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import msgspec

from lms_desktop import files
from lms_desktop.csvfile import BadTable
from lms_desktop.protocol.trials import VERDICTS, read_questions
from lms_desktop.translation import N_, _, decimal, whole
from lms_desktop.tutor import models
from lms_desktop.tutor.download import discard, fetch, get
from lms_desktop.tutor.encoder import EncoderError, is_kept, keep
from lms_desktop.tutor.endpoint import choose, find_service, read_service
from lms_desktop.tutor.loading import lacks, on_processor
from lms_desktop.tutor.models import ModelError, ModelFacts
from lms_desktop.tutor.published import MINILM, MINILM_FOLDER, PUBLISHED
from lms_desktop.tutor.trial import Trial, TrialFailed, TrialResult, find_course

EXTRACTIVE: Final = "extractive"
_NEXT: Final = N_("Where this machine is the GPU host, its tutor loads it within seconds.")


def main(arguments: Sequence[str], *, data: Path) -> int:
    """Run one verb on this machine's `data` folder, unless --data names another; returns the exit status."""
    options = _parser(data).parse_args(arguments)
    try:
        _run(options, options.data / "tutor")
    except (ModelError, EncoderError, TrialFailed, BadTable) as error:
        print(f"lms-desktop tutor: {error}", file=sys.stderr)
        return 1
    except OSError as error:
        place = error.filename or options.data
        words = _("lms-desktop tutor: {filename}: {strerror}.").format(
            filename=place, strerror=error.strerror or error
        )
        if isinstance(error, PermissionError):
            words += " " + _("Run this as the account that the node runs as.")
        print(words, file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        words = (
            _("\nStopped.")
            if options.verb == "try"
            else _("\nStopped. What had come is kept for the next time.")
        )
        print(words, file=sys.stderr)
        return 130
    return 0


def _run(options: argparse.Namespace, folder: Path) -> None:
    match options.verb:
        case "models":
            _list(folder)
        case "add-model":
            progress = _Progress(_("Copying {name}").format(name=options.source.name))
            facts = models.add_model(options.source, folder, progress, for_processor=on_processor())
            progress.end()
            _say_added(facts)
        case "use" if options.name.startswith(("http://", "https://")):
            service = find_service(options.name, options.model, outside=options.outside)
            choose(service, folder)
            words = _("Within seconds the tutor of this machine uses {model} at {address}.")
            print(words.format(model=service.model, address=service.address))
        case "use":
            models.activate(folder, None if options.name == EXTRACTIVE else options.name)
            words = (
                _("Within seconds the tutor of this machine answers with quoted passages alone.")
                if options.name == EXTRACTIVE
                else _("Within seconds the tutor of this machine uses {name}.").format(name=options.name)
            )
            print(words)
        case "remove":
            models.remove(folder, options.name)
            discard(folder, options.name)
            print(_("{name} is no longer on this machine.").format(name=options.name))
        case "get" if options.name == MINILM.name and is_kept(MINILM_FOLDER):
            print(_("The tutor's encoder is in {folder}.").format(folder=MINILM_FOLDER))
        case "get":
            published = PUBLISHED[options.name]
            address = options.address or published.address
            print(
                _("{name}, {size:.0f} MB, from {address}").format(
                    name=published.name, size=published.size / 1e6, address=address
                )
            )
            progress = _Progress(_("Fetching {name}").format(name=published.name))
            if published is MINILM:
                arriving = MINILM_FOLDER.with_name(f"{published.name}.part")
                fetch(published, arriving, address=address, progress=progress)
                keep(arriving, MINILM_FOLDER)
                files.remove_folder(arriving)
                progress.end()
                print(_("The tutor's encoder is in {folder}.").format(folder=MINILM_FOLDER))
            else:
                facts = get(
                    published, folder, address=address, for_processor=on_processor(), progress=progress
                )
                progress.end()
                _say_added(facts)
        case "try":
            _try(options, folder)
        case "make-sample-model":
            from lms_desktop.tutor.sample import make_sample_model

            make_sample_model(options.folder, lambda line: print(line, flush=True))
            print(_("Add it with: lms-desktop tutor add-model {folder}").format(folder=options.folder))


def _try(options: argparse.Namespace, tutor_dir: Path) -> None:
    """Put the questions of a file to a folder of documents, and tell what came of them."""
    questions = read_questions(options.questions)
    course = find_course(options.folder)
    if options.json is not None:
        options.json.touch()  # what cannot be written is told before the work
    try:
        model = models.active(tutor_dir)
    except PermissionError:  # a teacher's account
        model = None
        print(_("This account cannot use the language model of this machine."), file=sys.stderr)
    outcomes = []
    with TemporaryDirectory(prefix="lms-desktop-", ignore_cleanup_errors=True) as scratch:
        trial = Trial(course, Path(scratch), model)
        try:
            progress = _Progress(_("Reading {folder}").format(folder=course.folder.name), _COUNTED)
            trial.read(progress)
            progress.end()
            progress = _Progress(_("Asking"), _COUNTED)
            for number, question in enumerate(questions, 1):
                outcomes.append(trial.ask(question))
                progress(number, len(questions))
            progress.end()
        finally:
            trial.close()
    if options.json is not None:
        result = {
            "folder": str(course.folder),
            "others": list(course.others),
            "model": trial.model,
            "problems": trial.problems,
            "questions": outcomes,
        }
        options.json.write_bytes(msgspec.json.format(msgspec.json.encode(result), indent=2) + b"\n")
    else:
        _tell(outcomes)
    for problem in trial.problems:
        print(problem, file=sys.stderr)
    counts = Counter(each.verdict for each in outcomes)
    print(", ".join(f"{verdict}: {counts[verdict]}" for verdict in VERDICTS.values() if counts[verdict]))


def _tell(outcomes: Sequence[TrialResult]) -> None:
    """Print each verdict beside its question; below it the reason, the quotes and the answer."""
    width = min(shutil.get_terminal_size().columns, 110)
    margin = " " * 9
    for each in outcomes:
        quotes = (
            _("{document}, page {page}: “{quote}”").format(
                document=one.document, page=one.page, quote=one.quote
            )
            for one in each.quotes
        )
        safety = _("Students see the safety message first, and no refusal.") if each.safety_message else ""
        lines = (each.question, safety, f"({each.reason})", *quotes, each.answer, each.problem)
        text = "\n".join(
            textwrap.fill(line, width, initial_indent=margin, subsequent_indent=margin)
            for line in lines
            if line
        )
        print(f"{each.verdict:9}{text[len(margin) :]}\n")


def _say_added(facts: ModelFacts) -> None:
    print(_described(facts))
    lacking = lacks(facts)
    print(_("It cannot answer yet: {reason}").format(reason=_(lacking)) if lacking else _(_NEXT))


def _list(folder: Path) -> None:
    active = models.active(folder)
    print(
        _("{mark} {name}: quoted passages, no language model").format(
            mark="*" if active is None else " ", name=EXTRACTIVE
        )
    )
    if active is not None and active.name == models.ENDPOINT:
        service = read_service(active)
        print(_("* {model}, served at {address}").format(model=service.model, address=service.address))
    for name in models.installed(folder):
        place = folder / "models" / name
        try:
            words = _described(models.check(place))
        except ModelError as error:
            words = _("{name}: cannot be used. {error}").format(name=name, error=error)
        print(f"{'*' if place == active else ' '} {words}")


def _described(facts: ModelFacts) -> str:
    return _(
        "{name}: {architecture}, {parameters} million parameters, "
        "reads {context} tokens, needs {needed} GB of memory"
    ).format(
        name=facts.name,
        architecture=facts.architecture,
        parameters=whole(round(facts.parameters / 1e6)),
        context=whole(facts.context),
        needed=decimal(facts.needed_bytes / 1e9),
    )


_MEGABYTES: Final = N_("{words}: {percent} % of {megabytes} MB")
_COUNTED: Final = N_("{words}: {done} of {total}")


class _Progress:
    """A line that counts, on standard error; where that is no screen, a line for each tenth."""

    def __init__(self, words: str, counted: str = _MEGABYTES) -> None:
        self._words = words
        self._counted = counted
        self._screen = sys.stderr.isatty()
        self._shown = -1
        self._last = 0.0

    def __call__(self, done: int, total: int) -> None:
        percent = 100 * done // max(1, total)
        step = percent if self._screen else percent // 10
        if step == self._shown and (not self._screen or time.monotonic() - self._last < 1):
            return
        self._shown, self._last = step, time.monotonic()
        text = _(self._counted).format(
            words=self._words, percent=percent, megabytes=round(total / 1e6), done=done, total=total
        )
        print(
            f"\r{text}" if self._screen else text,
            end="" if self._screen else "\n",
            file=sys.stderr,
            flush=True,
        )

    def end(self) -> None:
        if self._screen and self._shown >= 0:
            print(file=sys.stderr)


def _parser(data: Path) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="lms-desktop tutor",
        description=_("The language models of this machine. Without one the tutor quotes passages."),
    )
    common = argparse.ArgumentParser(add_help=False)
    common.add_argument(
        "--data",
        type=Path,
        default=data,
        metavar="DIR",
        help=_("the node's data folder (now: {data})").format(data=data),
    )
    verbs = parser.add_subparsers(dest="verb", required=True, metavar="VERB")

    def verb(name: str, words: str) -> argparse.ArgumentParser:
        return verbs.add_parser(name, help=words, description=words, parents=[common])

    verb("models", _("list the models on this machine; * marks the one in use"))
    add = verb("add-model", _("check a model's folder, copy it here and use it"))
    add.add_argument(
        "source", type=Path, metavar="DIR", help=_("a Hugging Face causal language model: safetensors")
    )
    use = verb(
        "use",
        _("choose a model of this machine, an address that serves one, or {name!r}").format(name=EXTRACTIVE),
    )
    use.add_argument("name", metavar="NAME")
    use.add_argument("--model", default="", metavar="NAME", help=_("of an address: which of its models"))
    use.add_argument(
        "--outside", action="store_true", help=_("allow an address on the Internet: questions go there")
    )
    remove = verb("remove", _("delete a model from this machine"))
    remove.add_argument("name", metavar="NAME")
    fetch = verb(
        "get", _("fetch a published model, or the tutor's encoder, over the internet, and verify it")
    )
    fetch.add_argument("name", choices=sorted(PUBLISHED))
    fetch.add_argument(
        "--from", dest="address", default="", metavar="URL", help=_("a mirror's folder of the files")
    )
    trial = verb("try", _("put questions to a folder of documents, as if it were a course"))
    trial.add_argument(
        "folder",
        type=Path,
        metavar="FOLDER",
        help=_("PDFs and texts; “assignment.*” is the assignment, folders beside it are other courses"),
    )
    trial.add_argument(
        "questions",
        type=Path,
        metavar="QUESTIONS.csv",
        help=_("with the column question, and previous for the question before a follow-up"),
    )
    trial.add_argument("--json", type=Path, metavar="FILE", help=_("write the outcome there as JSON"))
    sample = verb(
        "make-sample-model",
        _("train a toy model on the demo courses' pages, within a minute (needs the add-on)"),
    )
    sample.add_argument("folder", type=Path, metavar="DIR", help=_("where to save it; must not exist yet"))
    return parser
