// Lays out MathML as SVG. It runs after parse.js and MathJax's SVG output and font.
// lms_desktop/documents/preview/formulas.py provides readFontFile and measureText.

const { mathjax } = MathJax._.mathjax;
mathjax.asyncIsSynchronous = true;
mathjax.asyncLoad = (path) => (0, eval)(readFontFile(path.split("/").pop()));

const output = new MathJax._.output.svg_ts.SVG({
  fontData: MathJax._.output.fonts["mathjax-stix2"].svg_ts.MathJaxStix2Font,
  fontCache: "none",
  linebreaks: { inline: false },
});
output.setAdaptor(adaptor);
output.measureTextNode = (node) => JSON.parse(measureText(adaptor.textContent(node)));

/** Leave a token to Qt if the font lacks a part of it. In one piece, its letters join and its words keep their order. */
function markForeignText(node) {
  if (!node.isToken) return;
  const isKnown = [...node.getText()].every((char) => output.font.getChar("normal", char.codePointAt(0)));
  if (isKnown) return;
  node.attributes.unset("mathvariant");
  node.attributes.set("fontfamily", "text");
}

function layOut(source) {
  const item = compile(source, "mathml");
  item.root.walkTree(markForeignText);
  item.setMetrics(16, 16 * output.font.params.x_height, 1e6, 1);
  return adaptor.serializeXML(adaptor.firstChild(output.typeset(item, mathDocument)));
}

globalThis.mathmlToSvg = (source) => attempt(() => layOut(source));
