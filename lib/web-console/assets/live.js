// Keeps a page current, follows output, and filters while one types. Every page also works without this script.
"use strict";

const REFRESH_MS = 15000; // Usage and ages change without an event.
const RETRY_MS = 2000;
const BURST = 8; // So many updates may follow each other at once.
const SLOWDOWN = 40; // After that, updates are so many times their own duration apart, to spare a busy server.
const OUTPUT_MAX = 200000; // Characters kept of each stream.
const CHANGES = new URL("../changes", document.currentScript.src); // A proxy may put a path in front.

// Updating the page.

let allowance = BURST, counted = Date.now(), interval = 100, isLoading = false, isWanted = false;

async function refresh() {
  isWanted = true;
  if (isLoading || document.hidden) return;
  isLoading = true;
  while (isWanted && !document.hidden) {
    allowance = Math.min(BURST, allowance + (Date.now() - counted) / interval) - 1;
    counted = Date.now();
    if (allowance < 0) await new Promise(done => setTimeout(done, -allowance * interval));
    isWanted = false;
    const begun = Date.now();
    await load();
    interval = Math.min(Math.max(SLOWDOWN * (Date.now() - begun), 100), 2000);
  }
  isLoading = false;
}

async function load() {
  try {
    const headers = { Accept: "text/html", "Proffer-Refresh": "1" };
    const answer = await fetch(location.href, { headers, redirect: "manual", signal: AbortSignal.timeout(10000) });
    // Another instance leads now, or the viewer may no longer see this page.
    if (answer.type === "opaqueredirect" || [401, 403].includes(answer.status)) return location.reload();
    const fresh = new DOMParser().parseFromString(await answer.text(), "text/html");
    if (!answer.ok) return outdated(fresh.querySelector("main p")?.textContent ?? `The server answers ${answer.status}.`);
    // Another release answers, or something else that this script cannot merge.
    if (script(fresh) !== script(document)) return location.reload();
    document.title = fresh.title;
    document.body.classList.remove("outdated");
    merge(document.body, fresh.body);
    followOutput();
  } catch {
    outdated("This server does not answer.");
  }
}

function script(page) {
  return page.querySelector("script[src*='/ui/assets/']")?.getAttribute("src");
}

function outdated(why) {
  const banner = document.getElementById("outdated");
  banner.textContent = `${why} The page shows the last known state, and keeps trying.`;
  banner.hidden = false;
  document.body.classList.add("outdated");
}

// Changes only what differs, so that focus, selections and scroll positions stay.
function merge(old, fresh) {
  if (old.nodeType !== Node.ELEMENT_NODE) {
    if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
    return;
  }
  // A form that is being filled in, and output that is being followed.
  if (old.open || old.dataset.follow || old.isEqualNode(fresh)) return;
  for (const name of old.getAttributeNames()) if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of fresh.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  const wanted = [...fresh.childNodes], kinds = new Set(wanted.map(kind));
  for (const child of [...old.childNodes]) if (!kinds.has(kind(child))) child.remove();
  let next = old.firstChild;
  for (const child of wanted) {
    if (next?.nodeType === Node.TEXT_NODE && child.nodeType !== Node.TEXT_NODE) {
      // Text that is left over must not displace the element behind it.
      while (next?.nodeType === Node.TEXT_NODE) [next] = [next.nextSibling, next.remove()];
    }
    if (next && kind(next) === kind(child)) {
      merge(next, child);
      next = next.nextSibling;
    } else {
      old.insertBefore(child, next);
    }
  }
  while (next) [next] = [next.nextSibling, next.remove()];
}

// Nodes of the same kind are updated; others are replaced.
function kind(node) {
  return `${node.nodeName} ${node.dataset?.key ?? node.dataset?.follow ?? node.getAttribute?.("action") ?? ""}`;
}

// Browsers allow only six connections to a server, so hidden pages keep none.
let changes = null;

function listen() {
  changes?.close();
  if (document.hidden) return;
  const source = changes = new EventSource(CHANGES);
  source.onmessage = refresh;
  source.onerror = () => {
    source.close();
    // Leaving the page also ends the stream. The delay keeps that from looking like a failure.
    setTimeout(refresh, 200);
    setTimeout(() => source === changes && listen(), RETRY_MS);
  };
}

// Following output.

let following = null;

function followOutput() {
  const box = document.hidden ? null : document.querySelector("[data-follow]");
  if (following?.box === box) return;
  following?.source?.close();
  following = { box };
  if (box && !box.dataset.over) connect(following);
}

function connect(state) {
  const { box } = state, note = box.querySelector(".note"), logs = [...box.querySelectorAll("pre")];
  const offsets = logs.map(log => `&${log.dataset.stream}=${log.dataset.offset}`).join("");
  const source = state.source = new EventSource(box.dataset.follow + offsets);
  const again = delay => setTimeout(() => state === following && connect(state), delay);
  source.onmessage = ({ data }) => {
    const event = JSON.parse(data);
    if (!event.end) {
      note.textContent = "";
      return append(logs.find(log => log.dataset.stream === event.stream), event);
    }
    source.close();
    if (event.end === "skip") for (const log of logs) log.dataset.offset = -16384;
    if (event.note && !note.textContent.startsWith(event.note)) note.textContent = event.note;
    // A new leader does not know a running task until its agent is back.
    const isMissing = event.end === "missing" && logs.every(log => log.dataset.offset < 0);
    if (event.end === "over" || isMissing) box.dataset.over = "yes";
    else again(event.end === "skip" ? 500 : RETRY_MS);
  };
  source.onopen = () => {
    if (note.textContent.startsWith("Loading")) note.textContent = "";
    // A stream that stays open shows that an earlier error is over, even if the task writes nothing.
    setTimeout(() => source.readyState === EventSource.OPEN && (note.textContent = ""), RETRY_MS);
  };
  source.onerror = () => {
    source.close();
    again(RETRY_MS);
  };
}

function append(log, { text, offset }) {
  // A negative offset asks for the end of the output again.
  if (log.dataset.offset < 0) log.textContent = "";
  log.dataset.offset = offset;
  log.append(text);
  if (log.childNodes.length > 500 || log.textContent.length > 2 * OUTPUT_MAX) {
    log.textContent = log.textContent.slice(-OUTPUT_MAX);
  }
}

// The keyboard.

let typing;

document.addEventListener("input", ({ target }) => {
  if (!target.closest("form.filter")) return;
  clearTimeout(typing);
  typing = setTimeout(() => {
    history.replaceState(null, "", `?${new URLSearchParams(new FormData(target.form))}`);
    allowance = BURST;
    refresh();
  }, 150);
});

// The master forbids forms on the read-only pages that it relays. A search only leads to another address.
document.addEventListener("submit", event => {
  if (!event.target.matches("[role=search]")) return;
  event.preventDefault();
  const target = new URL(event.target.getAttribute("action") ?? "", location.href);
  target.search = new URLSearchParams(new FormData(event.target));
  if (target.origin === location.origin) location.assign(target);
});

document.addEventListener("keydown", event => {
  const open = document.querySelector("details[open]");
  if (event.key === "Escape" && open) {
    open.open = false;
    open.querySelector("summary").focus();
  } else if (event.key === "/" && !event.target.matches("input, textarea") && !event.ctrlKey && !event.metaKey) {
    event.preventDefault();
    (document.querySelector("form.filter [name=q]") ?? document.querySelector("header [name=q]"))?.focus();
  }
});

function start() {
  listen();
  followOutput();
}

document.addEventListener("visibilitychange", start);
setInterval(refresh, REFRESH_MS);
start();
