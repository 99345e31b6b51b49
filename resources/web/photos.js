// Reduces photos and combines them into a PDF, in the worker. See lms_desktop/web/photos.py.
// A decoded 12-megapixel photo takes 48 MB, so every bitmap and canvas is freed at once.

const JPEG_QUALITY = 0.8;
const THUMBNAIL_PIXELS = 50_000;
const PAGE_SIDE_PT = 842; // the long side of A4

/** Encode an image, reduced to at most `maxPixels` and turned clockwise by quarter `turns`. */
async function encode(image, type, maxPixels, turns) {
  const scale = Math.min(1, Math.sqrt(maxPixels / (image.width * image.height)));
  const width = Math.max(1, Math.round(image.width * scale));
  const height = Math.max(1, Math.round(image.height * scale));
  const canvas = turns % 2 ? new OffscreenCanvas(height, width) : new OffscreenCanvas(width, height);
  const context = canvas.getContext("2d", { willReadFrequently: true }); // avoids a copy on the GPU
  try {
    context.fillStyle = type === "image/jpeg" ? "white" : "transparent";
    context.fillRect(0, 0, canvas.width, canvas.height);
    context.imageSmoothingQuality = "high";
    context.translate(canvas.width / 2, canvas.height / 2);
    context.rotate((turns * Math.PI) / 2);
    context.drawImage(image, -width / 2, -height / 2, width, height);
    return await (await canvas.convertToBlob({ type, quality: JPEG_QUALITY })).arrayBuffer();
  } finally {
    canvas.width = 0;
  }
}

/** Return an upright copy without metadata, and its thumbnail. Rejects if the browser cannot decode the image. */
export async function reduce(data, type, maxPixels, turns) {
  const image = await createImageBitmap(new Blob([data])); // applies the Exif orientation
  try {
    return {
      isSmaller: image.width * image.height > maxPixels,
      data: await encode(image, type, maxPixels, turns),
      thumbnail: await encode(image, type, THUMBNAIL_PIXELS, turns),
    };
  } finally {
    image.close();
  }
}

/** Return a PDF with one page for each [bytes, media type] pair. Each page has the shape of its image.
 * If the first pair is a PDF, the others are appended to it. */
export async function combine(images) {
  const { PDFDocument } = await import("./vendor/pdf-lib.mjs");
  const options = { updateMetadata: false };
  const isAppending = images[0][1] === "application/pdf";
  const pdf = await (isAppending ? PDFDocument.load(images[0][0], options) : PDFDocument.create(options));
  for (const [data, type] of images.slice(isAppending ? 1 : 0)) {
    const image = await (type === "image/png" ? pdf.embedPng(data) : pdf.embedJpg(data));
    const { width, height } = image.scaleToFit(PAGE_SIDE_PT, PAGE_SIDE_PT);
    pdf.addPage([width, height]).drawImage(image, { width, height });
    await image.embed(); // frees a PNG's pixels
  }
  return pdf.save();
}
