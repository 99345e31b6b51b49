// Reads TeX and MathML with MathJax, in QuickJS and in the web page's worker. See lms_desktop/text/mathjax.py.
// It runs after mathjax/input.js. MathJax's own start-up is asynchronous, so this uses its classes directly.

const MAX_NODES = 20000;
const { tex: texModules } = MathJax._.input;
const adaptor = MathJax._.adaptors.liteAdaptor.liteAdaptor();
MathJax._.handlers.html_ts.RegisterHTMLHandler(adaptor);
MathJax._.components.package = {}; // the SVG output refers to this part of the loader, but never uses it here

/** An error that names the command or element which is at fault. */
class UnknownNameError extends Error {}

function rejectCommand(_parser, name) {
  throw new UnknownNameError(name.startsWith("\\") ? name : `\\${name}`);
}

function rejectEnvironment(_parser, name) {
  throw new UnknownNameError(`\\begin{${name}}`);
}

/** Keep the words of scripts such as Arabic and Devanagari whole. TeX would make each letter a variable. */
function readCharacter(parser, char) {
  const start = parser.i - char.length;
  const [words] = parser.string.slice(start).match(/^\p{Lo}( ?[\p{Lo}\p{M}\p{Join_Control}])*/u) ?? [];
  if (!words) return texModules.base.BaseConfiguration.Other(parser, char);
  parser.i = start + words.length;
  parser.Push(parser.create("token", "mtext", {}, words));
}

// In \text, these stand for themselves, as they do in Moodle and Canvas.
function keepCharacter(parser, char) {
  parser.text += char;
}
new texModules.TokenMap.MacroMap("literal", Object.fromEntries([..."#%&^_"].map((char) => [char, keepCharacter])));
texModules.Configuration.Configuration.create("literal", {
  parser: "text",
  handler: { character: ["literal"] },
  priority: 0.5,
});

// Definitions would outlive their formula, and references would lead to other formulas.
const REJECTED = [
  "DeclareMathOperator", "DeclarePairedDelimiter", "DeclarePairedDelimiterX", "DeclarePairedDelimiterXPP",
  "DeclarePairedDelimiters", "DeclarePairedDelimitersX", "DeclarePairedDelimitersXPP", "definecolor", "mathtoolsset",
  "newcolumntype", "newtagform", "renewtagform", "usetagform", "ref", "eqref", "refeq", "Newextarrow",
];
new texModules.TokenMap.CommandMap("rejected", Object.fromEntries(REJECTED.map((name) => [name, rejectCommand])));
texModules.Configuration.Configuration.create("strict", {
  handler: { macro: ["rejected"] },
  fallback: { character: readCharacter, macro: rejectCommand, environment: rejectEnvironment },
  priority: 1,
});

// MathJax would give mhchem's arrows and bonds private code points, which browsers and screen readers do not know.
// Its replacements also break some reactions (findings/mathjax_mhchem_oxidation_number.sh).
texModules.mhchem.MhchemConfiguration.MhchemReplacements.clear();
const arrow = (symbol) => `\\mmlToken{mo}[stretchy="true"]{${symbol}}`;
const CHEMISTRY = {
  longrightleftharpoons: arrow("⇌"),
  longleftrightarrows: arrow("⇄"),
  longRightleftharpoons: arrow("⥂"),
  longLeftrightharpoons: arrow("⥃"),
  tripledash: "{\\kern.05em\\raise.13em{\\tiny\\text{-}\\kern.15em\\text{-}\\kern.15em\\text{-}}\\kern.05em}",
};
// Names of functions outside English-speaking countries, as in babel and KaTeX. \ch is left out: it also
// starts a chemical formula in chemformula.
const FUNCTIONS = [
  "arccot", "arccsc", "arcctg", "arcsec", "arcsen", "arctg", "cosec", "cotg", "ctg", "cth", "sen", "sh", "tg", "th",
];
// Symbols of school mathematics and science from unicode-math, wasysym and txfonts.
const SYMBOLS = {
  Angstrom: "\\text{Å}", cent: "¢", corresponds: "≙", diameter: "⌀", eqdef: "≝", equilibrium: "⇌", female: "♀",
  increment: "∆", lightning: "↯", llbracket: "⟦", male: "♂", mapsfrom: "↤", measuredrightangle: "⊾", minus: "−",
  napprox: "≉", nequiv: "≢", nin: "∉", notni: "∌", nsimeq: "≄", nsubset: "⊄", nsupset: "⊅", parallelogram: "▱",
  percent: "\\%", plus: "+", QED: "∎", questeq: "≟", rightangle: "∟", rrbracket: "⟧", slash: "/", sterling: "£",
  wedgeq: "≙",
};
// Commands of LaTeX, Wikipedia, KaTeX and PreTeXt that MathJax lacks.
const ALIASES = {
  ...Object.fromEntries([..."CNQRZ"].map((letter) => [letter, `\\mathbb{${letter}}`])),
  ...Object.fromEntries(FUNCTIONS.map((name) => [name, `\\operatorname{${name}}`])),
  AA: "\\text{Å}",
  amp: "&",
  argmax: "\\operatorname*{arg\\,max}",
  argmin: "\\operatorname*{arg\\,min}",
  bm: "\\boldsymbol",
  bold: "\\mathbf",
  emph: "\\textit",
  euro: "\\text{€}",
  mathds: "\\mathbb",
  medspace: "\\:",
  overbar: "\\overline",
  pounds: "\\text{£}",
  require: ["", 1], // every supported package is already loaded
  sout: "\\enclose{horizontalstrike}",
  textmd: "\\text",
  thickspace: "\\;",
  underbar: "\\underline",
  wideparen: "\\overparen",
};

function rethrow(_jax, error) {
  throw error;
}

const tex = new MathJax._.input.tex_ts.TeX({
  packages: [
    "base", "ams", "boldsymbol", "braket", "cancel", "color", "configmacros", "enclose", "gensymb", "mathtools",
    "mhchem", "textmacros", "textcomp", "unicode", "upgreek", "verb", "extpfeil", "strict",
  ],
  textmacros: { packages: ["text-base", "textcomp", "literal"] },
  macros: { ...CHEMISTRY, ...SYMBOLS, ...ALIASES },
  maxBuffer: 50000, // mhchem writes about 20 characters for each one that it reads
  formatError: rethrow,
});
const mathml = new MathJax._.input.mathml_ts.MathML({ parseAs: "xml" });
const mathDocument = MathJax._.mathjax.mathjax.document("", { InputJax: [tex, mathml] });

// Some commands repeat their argument, so the length of the source does not bound the work.
let nodesLeft = 0;
const createNode = mathDocument.mmlFactory.create.bind(mathDocument.mmlFactory);
mathDocument.mmlFactory.create = (...parts) => {
  if (nodesLeft-- < 0) throw new RangeError("too many nodes");
  return createNode(...parts);
};

/** Return a MathItem whose `root` is the formula's tree. `format` is "inline", "display" or "mathml". */
function compile(source, format) {
  nodesLeft = MAX_NODES;
  tex.reset();
  const item = new mathDocument.options.MathItem(source, format === "mathml" ? mathml : tex, format === "display");
  item.compile(mathDocument);
  return item;
}

/** Return the JSON of {xml}, or of {unknown} if `action` fails. That is "" unless a name is at fault. */
function attempt(action) {
  try {
    return JSON.stringify({ xml: action() });
  } catch (error) {
    return JSON.stringify({ unknown: error instanceof UnknownNameError ? error.message : "" });
  }
}

const serializer = new MathJax._.core.MmlTree.SerializedMmlVisitor.SerializedMmlVisitor();
globalThis.texToMathml = (source, format) => attempt(() => serializer.visitTree(compile(source, format).root));
