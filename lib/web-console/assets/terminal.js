// Shows a terminal's screen and sends its keys. The server emulates the terminal, and sends the lines that change.
"use strict";

const TEXT_MAX = 8000; // Characters in one request.
const RETRY_MS = 300;
const ARROWS = { ArrowUp: "A", ArrowDown: "B", ArrowRight: "C", ArrowLeft: "D", Home: "H", End: "F" };
const KEYS = {
  Enter: "\r", Backspace: "\x7f", Tab: "\t", Escape: "\x1b",
  Insert: "\x1b[2~", Delete: "\x1b[3~", PageUp: "\x1b[5~", PageDown: "\x1b[6~",
  F1: "\x1bOP", F2: "\x1bOQ", F3: "\x1bOR", F4: "\x1bOS", F5: "\x1b[15~",
  F6: "\x1b[17~", F7: "\x1b[18~", F8: "\x1b[19~", F9: "\x1b[20~", F10: "\x1b[21~",
};

// Pages that the master relays for other servers must not open terminals.
if (location.pathname.includes("/ui/via/")) throw new Error("only the master's own pages have terminals");

const box = document.querySelector(".terminal");
const [form, note, display, keyboard, ruler] =
  ["form", ".note", ".screen", "textarea", ".ruler"].map(part => box.querySelector(part));

// The open session: its id, its modes, and the input that waits to be sent.
let session = null;

function size() {
  const { width, height } = ruler.getBoundingClientRect();
  return {
    rows: Math.floor(display.clientHeight / height),
    columns: Math.floor(display.clientWidth / (width / ruler.textContent.length)),
  };
}

async function connect() {
  const body = new URLSearchParams({ ...Object.fromEntries(new FormData(form)), ...size() });
  const answer = await fetch(form.action, { method: "POST", body });
  if (!answer.ok) return `The terminal cannot be opened: ${(await answer.json()).error}.`;
  display.replaceChildren();
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ""; ;) {
    const { value, done } = await reader.read();
    if (done) throw new Error("the stream ends early");
    const lines = (rest + value).split("\n");
    rest = lines.pop();
    for (const line of lines.filter(line => line.startsWith("data:"))) {
      const event = JSON.parse(line.slice(5));
      if (event.session) begin(event.session);
      if (event.screen) draw(event.screen);
      if (event.end) return event.end;
    }
  }
}

function begin(id) {
  session = { id, waiting: [] };
  note.textContent = "Connected. Shift+Tab leaves the terminal.";
  keyboard.focus();
}

function draw({ rows, lines, application_cursor, bracketed_paste }) {
  Object.assign(session, { application_cursor, bracketed_paste });
  while (display.children.length > rows) display.lastChild.remove();
  while (display.children.length < rows) display.append(document.createElement("div"));
  for (const [row, spans] of lines) display.children[row].replaceChildren(...spans.map(span));
}

function span({ text, classes, color, background }) {
  const element = Object.assign(document.createElement("span"), { textContent: text, className: classes });
  Object.assign(element.style, { color, background });
  return element;
}

// Sends one request at a time, so that keys keep their order.
async function send(input) {
  const own = session;
  if (!own) return;
  const last = own.waiting.length > 1 && own.waiting.at(-1);
  if (last.text && input.text && last.text.length + input.text.length <= TEXT_MAX) last.text += input.text;
  else if (last.scroll && input.scroll) last.scroll += input.scroll;
  else if (own.waiting.push(input) === 1) await flush(own);
}

async function flush(own) {
  while (own === session && own.waiting.length) {
    const body = new URLSearchParams({ session: own.id, ...own.waiting[0] });
    const answer = await fetch(`${form.action}-input`, { method: "POST", body }).catch(() => null);
    if (answer?.status === 429) await new Promise(done => setTimeout(done, RETRY_MS));
    else if (answer?.ok) own.waiting.shift();
    else if (own === session) {
      // The rest of a command line must not run without its beginning.
      own.waiting.length = 0;
      note.textContent = "Some of your input did not arrive.";
    }
  }
}

function type(text) {
  const characters = [...text];
  for (let at = 0; at < characters.length; at += TEXT_MAX) send({ text: characters.slice(at, at + TEXT_MAX).join("") });
}

// The bytes of a key that is no plain text. Nothing: the browser handles it.
function sequence({ key, ctrlKey, altKey, shiftKey, metaKey }) {
  if (metaKey || shiftKey && (ctrlKey || key === "Tab" || key === "Insert")) return;
  if (ARROWS[key]) return (ctrlKey ? "\x1b[1;5" : session?.application_cursor ? "\x1bO" : "\x1b[") + ARROWS[key];
  if (KEYS[key]) return (altKey ? "\x1b" : "") + KEYS[key];
  if (ctrlKey && !altKey && key !== "v" && /^[a-z[\\\] ]$/i.test(key)) return String.fromCharCode(key.charCodeAt(0) & 31);
  if (altKey && !ctrlKey && /^[a-z.]$/.test(key)) return `\x1b${key}`;
}

function takeText({ isComposing }) {
  if (isComposing) return;
  type(keyboard.value);
  keyboard.value = "";
}

form.addEventListener("submit", async event => {
  event.preventDefault();
  const button = form.querySelector("button");
  button.disabled = true;
  note.textContent = "Connecting…";
  note.textContent = await connect().catch(() => "The connection was lost, which ends the session.");
  session = null;
  button.disabled = false;
});

keyboard.addEventListener("keydown", event => {
  const text = session && !event.isComposing && sequence(event);
  if (!text) return;
  event.preventDefault();
  send({ text });
});
keyboard.addEventListener("input", takeText);
keyboard.addEventListener("compositionend", takeText);
keyboard.addEventListener("paste", event => {
  event.preventDefault();
  const text = event.clipboardData.getData("text").replace(/\r?\n/g, "\r").replaceAll("\x1b", "");
  type(session?.bracketed_paste ? `\x1b[200~${text}\x1b[201~` : text);
});

// A selection keeps the focus, so that it can be copied.
display.addEventListener("click", () => getSelection().isCollapsed && keyboard.focus());
display.addEventListener("wheel", event => {
  if (!session || !event.deltaY) return;
  event.preventDefault();
  send({ scroll: -3 * Math.sign(event.deltaY) });
}, { passive: false });
new ResizeObserver(() => send(size())).observe(display);
form.querySelector("button").disabled = false;
