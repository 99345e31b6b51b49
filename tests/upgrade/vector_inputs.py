"""The inputs of the vectors that the next release freezes. Add each new question type and setting."""

from collections.abc import Iterator
from datetime import datetime
from itertools import product
from random import Random

from msgspec.structs import replace

from lms_desktop.assessment.attempt_scores import ResponseMark
from lms_desktop.assessment.grading_scheme import (
    NO_TERM,
    GradeCategory,
    GradeItemRule,
    GradingScheme,
    Holiday,
    LatePolicy,
    ScaleStep,
    TermWeight,
)
from lms_desktop.assessment.items import AnyBody, QuizItem
from lms_desktop.assessment.paper.responses import read_answers
from lms_desktop.assessment.prompts import AlgebraicForm, Response
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings, RandomDraw, build_quiz
from lms_desktop.assessment.rubrics import (
    AttemptScore,
    Criterion,
    CriterionKind,
    Rubric,
    RubricAssessment,
    RubricItem,
    RubricSelection,
    Scores,
    set_score,
)
from lms_desktop.assessment.scaling import UNSCALED, PointScale
from lms_desktop.assessment.types.algebraic import Algebraic
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.assessment.types.blanks import Blank, FillInBlanks
from lms_desktop.assessment.types.multiple_choice import MultipleChoice
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer, NumericUnit
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.assessment.types.true_false import TrueFalse
from lms_desktop.client.grading.rubric_scores import rescore_grade
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.school.courses.assignments import Assignment, SubmissionType
from lms_desktop.school.deadlines import DAY, HOUR, MINUTE, from_local, to_local
from lms_desktop.school.gradebook.terms import SchoolTerm
from tests.support.paper.answer_pages import scanned_page
from tests.support.quizzes.quiz_items import ITEMS, answers, sample_quiz
from tests.upgrade.vectors import Answer, Attempts, Draw, Inputs, PaperScript, RubricGrade, Total, Work

Named = Iterator[tuple[str, Inputs]]

# Responses are separated by semicolons.
NUMBERS = {
    "12": "12;12.0;13;;twelve;12 cm;12cm²;12 m/s^2;12 J/(kg·K);12 °C;12 µF;1200%;12%;12²;12π;12pi;12x;12x+5;"
    "12e;12k;12 legs;12 élèves;12 кг;$12;12 or 13;12 million;12 thirds;$12m;12 squared;12 au carré;12 h 30;"
    "12万;12!;12 and a half;12 sqrt2;12√2;12 cm + 1;13 cm",
    "1.5": "1,5;1.5;3/2;1 1/2;15e-1;1.500;1,500;+1.5;1½;1 ½ m;v=1.5;v_0 = 1,5 m/s;f(2) = 3/2;= 1.5;Δt ≈ 1.5;"
    "2v=1.5;v²=1.5;v<1.5;1.5=2;1.5½;1/0;1,2,3;nan",
    "1500": "1,500;1 500;1.500,0;1,500.0;1'500;1.500;1.5e3;1 5",
    "3e8": "3x10^8;3 × 10⁸;3*10**8;3E8;3·10^(8);300.000.000;300,000,000;3x4;1e99999",
    "2.5": "2 100/200;1 000/400;2 500/1 000;2100/200",
    "5": "5;$5;5 K;5 dollars;$5K;5 millones;5 Millionen;cost(2) = 5;sqrt(x)=5;2+3",
    "-500": "-500;−5⋅10^2;-$500;500",
    "-0.75": "-¾;¾;-,75;3/-4",
    "0.30000000000000004": "0.3;3/10;0.3001;0.300000000001",
    "434.99999999999994": "435;434",
    "3": "3.0000000000000004;3.0000001",
    "1.6e-19": "1.6e-19;0;1.7e-19",
    "9007199254740992": "9007199254740992;9007199254740993",
}
PERCENTAGES = "0.5;50;50%;0.5%;0,5 %;500‰;0.5 percent"
TEXTS = {
    "2x+3": "2x + 3;2x+ 3;2x 3;3+2x",
    "y = 2 * (x - 1)": "y=2*(x−1);y=2*(x+1)",
    "x-1": "x – 1;x 1",
    "A∪B⇌a⋅b": "A ∪ B ⇌ a ⋅ b;A ∩ B ⇌ a ⋅ b",
    "[1,2)": "[1, 2);[ 1 , 2 );(1, 2);[12)",
    "1,2": "1,2;1, 2",
    "ice cream": "Ice  cream; ICE CREAM ;icecream;",
    "* cat": "a cat;pet - cat;bobcat",
    "1 1/2": "1 1 / 2;11/2;1½",
    "*sun*": "sun;the sun rises;moon",
    "a*b*b": "abb;a b c b;ab;acb",
    "l'été": "L’été;l'e\u0301te\u0301;l'ete",
    "H₂O": "H₂O;H2O;H²O;HO",
    "10²": "10²;102;10^2",
    "A → B": "A→B;A -> B;A <- B;B -> A",
    "x ≤ 2": "x≤2;x <= 2;x < 2",
    "fin": "ﬁn;ｆｉｎ",
}
EXPRESSIONS: dict[tuple[str, AlgebraicForm], str] = {
    ("2x+3", "any"): "2x + 3;3+2x;y = x+x+3;f(x)=2(x+1½);2×[x+1,5];2x+3.000000001;2X+3;x2+3;2x+3=0;2(x;",
    ("12ab", "any"): "3(4)ba;a*12b;7ab;12;1 2ab",
    ("-x^2/2", "any"): "-½x²;-1/2x^2;-2^-1x^2;(-x)^2/2;-1/(2x^2)",
    ("x+1", "any"): "(x²-1)/(x-1);x+sin(y)^2+cos(y)^2;ln(e^x)+tan(pi/4);sqrt(x²)+1;|x+1|;x+1+0/0",
    ("sqrt(xy)", "any"): "√x√y;(xy)^0.5;√xy",
    ("sqrt(1-x²)", "any"): "sqrt((1-x)(1+x));1-x;sqrt(x²-1)",
    ("|x-50|", "any"): "abs(50-x);50-x",
    ("abs(x)", "any"): "sqrt(x²);sqrt(x)^2;x",
    ("ln(abs(x))", "any"): "ln(|x|);ln(x²)/2;ln(x)",
    ("ln(x)", "any"): "ln(x);ln(abs(x));log(x)",
    ("x^200+6*10^-34", "any"): "6/10^34+x^200;x^200",
    ("0", "any"): "x/3*3-x;x^100;9^9^9^9",
    ("x²+2x+1", "expanded"): "1+2x+x*x;x²+x+x+1;(x+1)²;x(x+2)+1;x²-(-2x-1);x^(1+1)+2x+1;(x+1)^(4/2)",
    ("6x²+2πx", "collected"): "2xπ+x²*6;2x*3x+2πx;2*3x²+2πx;6x*x+2πx",
    ("x^5/2", "collected"): "½x^5;0.5x^5;1/2x^5;x²x³/2;x^6/(2x)",
    ("(x+1)(x+2)", "factorised"): "(2+x)(x+1);(-x-1)(-x-2);x²+3x+2;1(x²+3x+2);x(x+3)+2;x(x+3+2/x)",
    ("4x(x+2)", "factorised"): "(x+2)4x;2x(2x+4);4(x²+2x);2x(x+x+4)",
    ("(x²+1)(x²-1)", "factorised"): "(x²+1)(x-1)(x+1);-(1-x²)(1+x²);(x-1)(x³+x²+x+1)",
}
LOCALES = ("en_US", "es_ES", "es_MX", "pt_BR", "fr_FR", "de_CH", "ar_EG", "ar_MA", "hi_IN")
LOCAL_NUMBERS = {
    "25000": "25.000;25,000;25 000;25'000;25.000.;25.000,0;25,000.0;٢٥٬٠٠٠;२५,०००",
    "1.5": "1,5;1.5;1,500;1.500;١٫٥;१.५",
    "150000": "1,50,000",
}
LOCAL_TEXTS = {
    "Pérou": "Perou;PÉROU;Pèrou",
    "año": "ano;AÑO",
    "أحمد": "احمد;أَحْمَد;أحـمد",
    "مدرسة": "مدرسه",
    "ज़मीन": "जमीन;जमन",
    "3.5": "٣٫٥;३.५",
    "90°": "90º",
}
CHOICE = SingleChoice(answers(right=100, half=50, wrong=0, penalised=-50))
SCALES = (UNSCALED, UNSCALED, PointScale(1, 3), PointScale(5, 2), PointScale(7, 10))
RUBRIC = Rubric(
    (
        Criterion(1, "", CriterionKind.LEVELS, 400, (RubricItem(1, "", 400), RubricItem(2, "", 125))),
        Criterion(2, "", CriterionKind.DEDUCTIONS, 300, (RubricItem(1, "", -75), RubricItem(2, "", -250))),
        Criterion(3, "", CriterionKind.ADDITIONS, 200, (RubricItem(1, "", 150), RubricItem(2, "", 100))),
        Criterion(4, "", CriterionKind.DEDUCTIONS, 0, (RubricItem(1, "", -50), RubricItem(2, "", -900))),
        Criterion(5, "", CriterionKind.POINTS, 100),
    )
)


def vector_inputs() -> dict[str, Inputs]:
    random = Random(1)
    return dict(
        [
            *_draws(),
            *_typed_answers(),
            *_numeric_settings(),
            *_local_answers(),
            *_chosen_answers(),
            *_scripts(),
            *_attempts(random),
            *_grades(random),
        ]
    )


def _draws() -> Named:
    bank = dict(enumerate(ITEMS.values()))
    for number in range(100, 120):
        bank[number] = QuizItem("?", CHOICE, category="a/b" if number < 106 else "a")
    plans: dict[str, tuple[FixedQuestion | RandomDraw, ...]] = {
        "fixed": tuple(map(FixedQuestion, range(len(ITEMS)))),
        "random": (RandomDraw("a", 10),),
        "overlapping": (RandomDraw("a", 3, 50), FixedQuestion(11), RandomDraw("a/b", 2), FixedQuestion(100)),
    }
    for name, questions, options in product(plans, (False, True), (False, True)):
        settings = QuizSettings(shuffle_questions=questions, shuffle_options=options)
        content = build_quiz(QuizPlan(plans[name], settings), bank, b"secret").content()
        for student in (3, 70_000):
            draw = Draw(content, bytes([student % 256]) * 32, student, (1, 2))
            yield f"{name} draw, shuffling {questions=} {options=}, {student=}", draw


def _typed(
    name: str, body: AnyBody, texts: str, question: str = "?", *, comma: bool = False, locale: str = ""
) -> Named:
    item = QuizItem(question, body, 1000)
    for text in texts.split(";"):
        yield f"{name}: {text}", Answer(item, Response(0, (text,), decimal_comma=comma, locale=locale))


def _typed_answers() -> Named:
    for key, texts in NUMBERS.items():
        yield from _typed(f"number {key}", Numeric((NumericAnswer(key),)), texts)
    yield from _typed("French 1.5", Numeric((NumericAnswer("1.5"),)), "1,500;1,5;1.5;1,500.0", comma=True)
    for lower, upper in product((False, True), repeat=2):
        body = Numeric((NumericAnswer("0.3", "0.1", excludes_lower=lower, excludes_upper=upper),))
        yield from _typed(f"range excluding {lower=} {upper=}", body, "0.19;0.2;0.3;0.4;0.41")
    ranked = (NumericAnswer("2", credit=0), NumericAnswer("3", "1"), NumericAnswer("*", credit=2_500_000))
    for percent in (0, 50, 100):
        body = Numeric(ranked, (NumericUnit("cm", "100"), NumericUnit("m")), percent * FULL_CREDIT // 100)
        yield from _typed(f"unit penalty {percent}%", body, "2 m;400 cm;4m;4;4 kg;4 M;4π;9 m;many")
    half = Numeric((NumericAnswer("0.5"),))
    yield from _typed("probability 0.5", half, PERCENTAGES, "What is the probability of heads?")
    yield from _typed("percentage 0.5", half, PERCENTAGES, "What percentage of 200 is 1?")
    yield from _typed("efficiency 0.5", half, PERCENTAGES, "What is its efficiency?")
    yield from _typed("declared percentage 0.5", replace(half, is_percentage=True), PERCENTAGES)
    for key, texts in TEXTS.items():
        yield from _typed(f"text {key}", ShortAnswer(_accepting(key), wildcards=True), texts)
    exact = ShortAnswer(answers(**{"Co": 100, "CO": 50, "a*": 25}), case_sensitive=True)
    yield from _typed("exact text", exact, "Co;CO;co;a*;ab")
    for (key, form), texts in EXPRESSIONS.items():
        yield from _typed(f"{form} {key}", Algebraic(_accepting(key), "x y a b", form), texts)
    positive = Algebraic(_accepting("ln(x^2 abs(y))"), "x y", domains=(("x", "positive"),))
    yield from _typed("positive x", positive, "2ln(x)+ln(|y|);2ln(x)+ln(y)")
    whole = Algebraic(_accepting("3(-2)^(n-1)"), "n", domains=(("n", "whole"),))
    yield from _typed("whole n", whole, "-1.5(-2)^n;3*2^(n-1)")
    simplified = Algebraic(_accepting("2(x+1)²/3"), simplified=True)
    yield from _typed("simplified", simplified, "⅔(1+x)^2;4(x+1)²/6;(2x²+4x+2)/3")


def _numeric_settings() -> Named:
    hundredths = Numeric((NumericAnswer("0.5"),), percent_is_hundredths=True)
    yield from _typed("hundredths 0.5", hundredths, PERCENTAGES)
    relative = Numeric((NumericAnswer("-200", "5", is_relative=True),))
    yield from _typed("within 5%", relative, "-211;-210;-190;-189;200")
    for percent in (0, 25, 100):
        penalty = percent * FULL_CREDIT // 100
        body = Numeric((NumericAnswer("1204.5"),), significant_figures=3, figures_penalty=penalty)
        yield from _typed(f"figures penalty {percent}%", body, "1.20e3;1200;1.2e3;1204.5;1210;2409/2")


def _local_answers() -> Named:
    for locale, (key, texts) in product(LOCALES, LOCAL_NUMBERS.items()):
        yield from _typed(f"{locale} number {key}", Numeric((NumericAnswer(key),)), texts, locale=locale)
    for locale in LOCALES:
        expression = Algebraic(_accepting("3x/2"))
        yield from _typed(f"{locale} 3x/2", expression, "1,5x;1.500x;1,500x;٣x/٢", locale=locale)
    price = Numeric((NumericAnswer("12"),), (NumericUnit("S/"),))
    yield from _typed("es_PE price", price, "S/12;S/ 12.00;S/.12;$12", locale="es_PE")
    for ignore_accents, (key, texts) in product((False, True), LOCAL_TEXTS.items()):
        body = ShortAnswer(_accepting(key), ignore_accents=ignore_accents)
        yield from _typed(f"{ignore_accents=} {key}", body, texts)
    item = QuizItem("?", Numeric((NumericAnswer("25000"),)))
    response = Response(0, ("25.000",), locale="es_MX")
    attempts = tuple(((response, ResponseMark(locale=locale)),) for locale in ("", "es_ES"))
    yield "locale of a mark", Attempts(QuizSettings(), (item,), (), attempts)


def _scripts() -> Named:
    settings = QuizSettings(shuffle_questions=True, shuffle_options=True)
    content = sample_quiz("single_choice", "matching", "essay", settings=settings).content()
    seed = bytes(32)
    prompts = content.draw(seed)
    clear = scanned_page(1, prompts, {"single_choice": "Venus"})
    scans = {
        "clear": (clear,),
        "unclear": (scanned_page(1, prompts, {"single_choice": "Venus"}, ["single_choice"]),),
        "two marks": (scanned_page(1, prompts, {"single_choice": "Venus Mercury"}),),
        "rescanned": (replace(clear, id=2),),
        "scanned twice": (clear, replace(clear, id=2)),
        "missing": (),
    }
    decisions = tuple(
        field.decide([0]) for answer in read_answers(prompts, [clear]) for field in answer.bubbles
    )
    for name, pages in scans.items():
        yield f"script: {name}", PaperScript(content, seed, pages)
        yield f"decided script: {name}", PaperScript(content, seed, pages, decisions)


def _accepting(key: str) -> tuple[WeightedAnswer, ...]:
    return (WeightedAnswer(key, FULL_CREDIT),)


def _chosen_answers() -> Named:
    """Also blanks, essays and passages. The values of a response are separated by bars."""
    sorting = "0|0|0|0;0|2|1|0;0|2|1|1;0|2||0;1|1|1|1;"
    questions: dict[str, tuple[AnyBody, str]] = {
        "single choice": (CHOICE, "0;1;2;3;4;0,1;"),
        "true": (TrueFalse(True), "0;1;0,1;"),
        "false": (TrueFalse(False), "0;1;"),
        "multiple choice": (
            MultipleChoice(answers(bat=60, whale=60, stone=0, owl=-50)),
            "1,0;0;0,0;0,1,2;0,1,3;3;",
        ),
        "thirds": (MultipleChoice(tuple(WeightedAnswer(text, 3_330_000) for text in "abc")), "0;0,1;0,1,2"),
        "drop-downs": (FillInBlanks((Blank(CHOICE, 3), Blank(CHOICE, 1))), "0|0;0|1;0;0|3;3|0"),
        "blanks": (ITEMS["blanks"].body, "100|ice|0;101|snow|0;102|ICE|1;100 °C|ice|0;hot|ice|0;||"),
        "matching": (ITEMS["matching"].body, "2|1;2|0;|1;1|2"),
        "categorisation": (ITEMS["categorisation"].body, sorting),
        "whole categories": (replace(ITEMS["categorisation"].body, by_category=True), sorting),
        "essay": (ITEMS["essay"].body, "Tilt; "),
        "file upload": (ITEMS["file_upload"].body, ""),
        "text only": (ITEMS["text_only"].body, "stray;"),
    }
    for name, (body, texts) in questions.items():
        variants = {name: body}
        if hasattr(body, "all_or_nothing"):
            variants[f"all or nothing {name}"] = replace(body, all_or_nothing=True)
        for (label, variant), text in product(variants.items(), texts.split(";")):
            yield f"{label}: {text}", Answer(QuizItem("?", variant, 1001), Response(0, (*text.split("|"),)))


def _attempts(random: Random) -> Named:
    items = (QuizItem("?", CHOICE, 125), QuizItem("?", CHOICE, 300), QuizItem("?", CHOICE, 75))

    def respond(item: int) -> tuple[Response, ResponseMark]:
        mark = ResponseMark(random.choice((None, None, None, 0, 200)))
        return Response(item, (random.choice("01233"),)), mark

    for number in range(30):
        settings = QuizSettings(counted_attempt="highest" if number % 3 else "latest")
        withdrawn = () if number % 4 else (2,)
        attempts = tuple(tuple(map(respond, range(len(items)))) for _ in range(3))
        yield f"attempts {number}", Attempts(settings, items, withdrawn, attempts)


def _grades(random: Random) -> Named:
    for number in range(40):
        grade = replace(_rubric_grade(random), scale=random.choice(SCALES))
        yield f"rubric {number}", RubricGrade(_assignment(random, 0, "UTC", RUBRIC.points), grade)
        assert grade.rubric is not None
        criteria = tuple(
            replace(old, points=old.points * 2 // 3).keeping_share(old) for old in RUBRIC.criteria
        )
        reweighted = replace(grade.rubric, rubric=Rubric(criteria))
        assignment = _assignment(Random(number), 0, "UTC", RUBRIC.points)
        yield f"reweighted rubric {number}", RubricGrade(assignment, replace(grade, rubric=reweighted))
    for number in range(80):
        zone = random.choice(("Europe/Oslo", "America/New_York", "UTC"))
        friday = from_local(random.choice((datetime(2025, 3, 28, 9), datetime(2025, 10, 24, 23, 59))), zone)
        work = tuple(_work(random, friday + week * 7 * DAY, zone) for week in (-3, -1, 0, 0, 1, 9))
        absences = () if number % 8 else ((friday - 8 * DAY, friday - DAY),)
        total = Total(_scheme(random, len(work)), zone, friday + 30 * DAY, absences, work)
        yield f"total {number}", total
        yield f"total {number} with a calendar", _with_calendar(Random(number), total, friday)


def _with_calendar(random: Random, total: Total, friday: int) -> Total:
    """Add terms, skipped days, granted time and other ways to hand in. A term ends on `friday`."""
    day = to_local(friday, total.zone).toordinal()
    terms = (SchoolTerm(101, "Year", "1", day - 14, day), SchoolTerm(102, "Year", "2", day + 7, day + 90))
    late = replace(
        total.scheme.late,
        zone=total.zone,
        excuses_granted_time=random.random() < 0.7,
        skipped_weekdays=random.choice(((), (5, 6), (4, 5))),
        holidays=random.choice(((), (Holiday(day + 3, day + 8),))),
    )
    chosen_terms = (None, None, None, NO_TERM, 101, 102)
    scheme = replace(
        total.scheme,
        late=late,
        rules=tuple(replace(rule, term=random.choice(chosen_terms)) for rule in total.scheme.rules),
        weighted_by_term=random.random() < 0.6,
        term_weights=(TermWeight(101, 3500), TermWeight(102, 6000))[: random.choice((1, 2, 2, 2))],
    )

    def vary(work: Work) -> Work:
        if random.random() < 0.3:
            submission_type = SubmissionType(random.choice(range(5)))  # those of rules version 1
            return replace(work, assignment=replace(work.assignment, submission_type=submission_type))
        return replace(work, granted=((work.submitted, work.submitted - HOUR),)) if work.submitted else work

    overrides = tuple((term, random.choice((None, None, None, 8150))) for term in terms)
    return replace(total, scheme=scheme, work=tuple(map(vary, total.work)), terms=overrides)


def _assignment(random: Random, due: int, zone: str, points: int) -> Assignment:
    scale = random.choice(SCALES)
    return Assignment("Work", "", None, due, zone, scale.apply(points), scale=scale)


def _rubric_grade(random: Random) -> GradeContent:
    scores: Scores = ()
    for criterion in RUBRIC.criteria:
        if criterion.kind is CriterionKind.POINTS:
            selection = RubricSelection(points=random.randrange(120))
        elif criterion.kind is CriterionKind.LEVELS:
            selection = RubricSelection((random.choice((1, 2)),))
        else:
            selection = RubricSelection(random.choice(((), (), (1,), (1,), (1, 2))))
        scores = set_score(scores, criterion.id, 1, selection)
    assessment = RubricAssessment(RUBRIC, scores, adjustment=random.choice((0, 0, 55, -30)))
    return rescore_grade(GradeContent(rubric=assessment), RUBRIC.points)


def _work(random: Random, due: int, zone: str) -> Work:
    def submit() -> int:
        days = random.choice((-1, 0, 0, 1, 3, 3, 12))
        return due + days * DAY + random.choice((-HOUR // 2, 0, MINUTE - 1, MINUTE, HOUR // 2))

    possible = random.choice((0, 700, 1000, 1000, 2000, 10_000))
    assignment = _assignment(random, due, zone, possible)
    extended = random.choice((None, None, None, due + 2 * DAY, due - DAY))
    if random.random() < 0.2:
        return Work(assignment, None, random.choice((None, None, due)), extended, random.random() < 0.3)
    grade = GradeContent(random.randrange(possible + 50))
    if random.random() < 0.3:
        others = [AttemptScore(submit(), random.randrange(possible + 1)) for _ in range(2)]
        attempts = (AttemptScore(submit(), grade.points), *others)
        assessment = RubricAssessment(Rubric(), adjustment=random.choice((0, 40)), attempts=attempts)
        grade = replace(grade, rubric=assessment)
    return Work(assignment, grade, submit(), extended, random.random() < 0.05)


def _scheme(random: Random, items: int) -> GradingScheme:
    categories = tuple(GradeCategory("", weight, random.choice((0, 0, 1, 2))) for weight in (3000, 5500))
    rules = tuple(
        GradeItemRule(item, random.choice((0, 0, 0, 1, 1, 1, None)), random.random() < 0.1)
        for item in range(1, items + 1)
    )
    return GradingScheme(
        categories,
        weighted=random.random() < 0.5,
        rules=rules,
        late=LatePolicy(random.choice((0, 333, 1000)), random.choice((2500, 10_000))),
        missing_as_zero=random.random() < 0.5,
        scale=(ScaleStep("A", 7000), ScaleStep("B", 4000)),
    )
