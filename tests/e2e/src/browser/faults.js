// Returns the visible faults of the current page: text with too little contrast, and a page wider than the screen.
const [screenWidth] = arguments;
const CONTRAST_MIN = 4.5;

// The canvas converts every notation of CSS to red, green, blue and alpha.
const canvas = new OffscreenCanvas(1, 1).getContext("2d", { willReadFrequently: true });
const colours = new Map();
function colour(text) {
  if (!colours.has(text)) {
    canvas.clearRect(0, 0, 1, 1);
    canvas.fillStyle = text;
    canvas.fillRect(0, 0, 1, 1);
    const [red, green, blue, alpha] = canvas.getImageData(0, 0, 1, 1).data;
    colours.set(text, [red, green, blue, alpha / 255]);
  }
  return colours.get(text);
}

function over(top, bottom) {
  const alpha = top[3] + bottom[3] * (1 - top[3]);
  const mix = (index) => (top[index] * top[3] + bottom[index] * bottom[3] * (1 - top[3])) / (alpha || 1);
  return [mix(0), mix(1), mix(2), alpha];
}

// The colour on the screen of ink in an element, after the backgrounds and opacities of all its ancestors.
function painted(ink, element) {
  for (; element; element = element.parentElement) {
    const style = getComputedStyle(element);
    ink = over(ink, colour(style.backgroundColor));
    ink[3] *= Number(style.opacity);
  }
  const isDark = getComputedStyle(document.documentElement).colorScheme.includes("dark")
    && matchMedia("(prefers-color-scheme: dark)").matches;
  return over(ink, isDark ? [18, 18, 18, 1] : [255, 255, 255, 1]);
}

// As WCAG 2 defines it.
function luminance(pixel) {
  const linear = (value) => (value <= 0.04045 ? value / 12.92 : ((value + 0.055) / 1.055) ** 2.4);
  const [red, green, blue] = pixel.slice(0, 3).map((value) => linear(value / 255));
  return 0.2126 * red + 0.7152 * green + 0.0722 * blue;
}

const name = (element) => [element.localName, ...element.classList].join(".");
const faults = new Map();

function checkContrast(element, text, pseudo) {
  const style = getComputedStyle(element, pseudo);
  const ink = element instanceof SVGElement ? style.fill : style.color;
  const pair = [colour(ink), [0, 0, 0, 0]].map((paint) => luminance(painted(paint, element)) + 0.05);
  const ratio = Math.max(...pair) / Math.min(...pair);
  if (ratio < CONTRAST_MIN) {
    faults.set(name(element) + ink, `contrast ${ratio.toFixed(2)} of ${name(element)} "${text.trim().slice(0, 40)}"`);
  }
}

// A transition would give colours between the light and the dark ones.
document.getAnimations().filter((animation) => animation instanceof CSSTransition).forEach((one) => one.finish());

// Folded and hidden text counts too: people will see it later.
for (const element of document.querySelectorAll("body, body :not(script, style, noscript, title, desc, option)")) {
  const texts = [...element.childNodes].filter((node) => node.nodeType === Node.TEXT_NODE).map((node) => node.data);
  const isField = element.matches("input:not([type=hidden], [type=checkbox], [type=radio]), select, textarea");
  if (isField || texts.join("").trim()) checkContrast(element, isField ? element.name : texts.join(""));
  if (element.placeholder) checkContrast(element, element.placeholder, "::placeholder");
}

const pageWidth = document.documentElement.scrollWidth;
if (pageWidth > screenWidth) {
  const isClipped = (element) => element !== document.body
    && (getComputedStyle(element).overflowX !== "visible" || isClipped(element.parentElement));
  const sticksOut = (element) => element.getBoundingClientRect().right > screenWidth && !isClipped(element.parentElement);
  const first = [...document.querySelectorAll("body *")].filter(sticksOut).slice(0, 3).map(name);
  faults.set("width", `the page scrolls sideways: it is ${pageWidth} pixels wide, because of ${first}`);
}
// On a desktop, sentences in tables wrap instead of leaving their card.
for (const card of screenWidth >= 1280 ? document.querySelectorAll(".scrolls:has(.prose)") : []) {
  if (card.scrollWidth > card.clientWidth) faults.set("table", `a table is cut off: it is ${card.scrollWidth} pixels wide`);
}
return [...faults.values()];
