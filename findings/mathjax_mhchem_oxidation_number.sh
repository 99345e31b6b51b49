#!/usr/bin/env bash
# MathJax rejects a reaction that has both an oxidation number and an equilibrium with a condition.
#
# MathJax 4.1.3 rewrites mhchem's output with a regular expression that runs from the first \overset to the arrow.
# \ce{\overset{+2}{Fe} <=>[a] B} gives "Missing argument for \overset", although each half works by itself. Clearing
# MhchemReplacements, and defining the arrows as macros, avoids it.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent mathjax@4.1.3 @mathjax/mathjax-mhchem-font-extension@4.1.0

seen=$(node - <<'JS'
const options = { loader: { load: ["input/tex", "output/chtml", "[tex]/mhchem"] }, tex: { packages: { "[+]": ["mhchem"] } } };
require("mathjax").init(options).then((MathJax) => {
  const reactions = ["\\overset{+2}{Fe} <=> B", "Fe <=>[a] B", "\\overset{+2}{Fe} <=>[a] B"];
  console.log(...reactions.map((text) => (MathJax.tex2mml(`\\ce{${text}}`).includes("<merror") ? "error" : "ok")));
});
JS
)
echo "$seen"
[ "$seen" = "ok ok error" ]
