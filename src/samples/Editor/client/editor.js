import { defaultKeymap } from "@codemirror/commands";
import { EditorView, drawSelection, keymap, lineNumbers, placeholder } from "@codemirror/view";
import { yCollab, yUndoManagerKeymap } from "y-codemirror.next";
import { WebsocketProvider } from "y-websocket";
import * as Y from "yjs";
import { watchSaved } from "./saved.js";

const colors = ["#1d4ed8", "#be185d", "#0f766e", "#7e22ce", "#b45309", "#4d7c0f"];
const byId = (id) => document.getElementById(id);
const element = (tag, properties) => Object.assign(document.createElement(tag), properties);

const room = new URLSearchParams(location.search).get("room") || "welcome";
const replicas = await (await fetch("replicas")).json();
if (replicas.length === 0) replicas.push(location.origin);

// The other instances accept only the listed origins, so a page opened as 127.0.0.1 could not move to them.
const first = Math.max(0, replicas.findIndex((url) => new URL(url).port === location.port));
if (replicas[first] !== location.origin) location.replace(`${replicas[first]}/${location.search}`);
let current = first;
const endpoint = () => `${replicas[current].replace(/^http/, "ws")}/yjs`;

// Without disableBc, tabs of one browser would also exchange their edits directly.
const doc = new Y.Doc();
const provider = new WebsocketProvider(endpoint(), encodeURIComponent(room), doc, { disableBc: true });
const { awareness } = provider;

// The provider retries by itself, and sends whatever the next replica lacks.
provider.on("connection-close", () => {
  current = (current + 1) % replicas.length;
  provider.serverUrl = endpoint();
});

function showStatus() {
  byId("status").className = provider.synced ? "connected" : "";
  byId("status").textContent = provider.synced
    ? `Connected to replica ${current + 1}`
    : `Connecting to replica ${current + 1}. Edits wait in this tab.`;
}

function showPeople() {
  byId("people").replaceChildren(...[...awareness.getStates()].map(([client, { user }]) => {
    const item = element("li", { textContent: `${user?.name ?? "Guest"}${client === doc.clientID ? " (you)" : ""}` });
    item.style.backgroundColor = user?.color;
    return item;
  }));
}

function announce() {
  const color = colors[doc.clientID % colors.length];
  sessionStorage.setItem("name", byId("name").value);
  awareness.setLocalStateField("user", { name: byId("name").value || "Guest", color, colorLight: `${color}33` });
}

provider.on("status", showStatus);
provider.on("sync", showStatus);
awareness.on("change", showPeople);
byId("name").addEventListener("input", announce);
byId("name").value = sessionStorage.getItem("name") ?? `Guest ${doc.clientID % 1000}`;
byId("room").textContent = room;
byId("replicas").append(...replicas.map((url, i) =>
  element("a", { href: `${url}/${location.search}`, target: "_blank", textContent: `replica ${i + 1}` })));
announce();
showStatus();

let isSaved = true;
watchSaved(provider, (saved) => {
  isSaved = saved;
  byId("saved").textContent = saved ? "Saved" : "Not saved yet";
});
addEventListener("beforeunload", (event) => { if (!isSaved) event.preventDefault(); });

const text = doc.getText("text");
new EditorView({
  parent: byId("editor"),
  doc: text.toString(),
  extensions: [
    keymap.of([...yUndoManagerKeymap, ...defaultKeymap]),
    lineNumbers(),
    drawSelection(),
    placeholder("Type here, and open this room in another tab."),
    EditorView.lineWrapping,
    EditorView.contentAttributes.of({ "aria-label": "Shared text" }),
    yCollab(text, awareness),
  ],
}).focus();
