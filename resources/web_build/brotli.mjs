// Run by lms_desktop/gateway/precompile.py in Node.js. Compresses its standard input.

import { constants, createBrotliCompress } from "node:zlib";

const params = { [constants.BROTLI_PARAM_QUALITY]: 8, [constants.BROTLI_PARAM_LGWIN]: 24 };
process.stdin.pipe(createBrotliCompress({ params })).pipe(process.stdout);
