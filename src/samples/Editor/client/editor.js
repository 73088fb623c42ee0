import { defaultKeymap } from "@codemirror/commands";
import { EditorState } from "@codemirror/state";
import { EditorView, drawSelection, keymap, lineNumbers, placeholder } from "@codemirror/view";
import { yCollab, yUndoManagerKeymap } from "y-codemirror.next";
import { IndexeddbPersistence, clearDocument } from "y-indexeddb";
import { WebsocketProvider } from "y-websocket";
import * as Y from "yjs";
import { endpointOf, failOver } from "./failover.js";
import { withUsers } from "./people.js";
import { watchSaved } from "./saved.js";

// A shorter wait is normal, as when the page moves to another replica.
const NOTICE_AFTER_MS = 2000;

const byId = (id) => document.getElementById(id);
const element = (tag, properties) => Object.assign(document.createElement(tag), properties);

const room = new URLSearchParams(location.search).get("room") || "welcome";
const replicas = await (await fetch("replicas")).json();
if (replicas.length === 0) replicas.push(location.origin);

// The other instances accept only the listed origins, so a page opened as 127.0.0.1 could not move to them.
const first = Math.max(0, replicas.findIndex((url) => new URL(url).port === location.port));
if (replicas[first] !== location.origin) location.replace(`${replicas[first]}/${location.search}`);

// Without disableBc, tabs of one browser would also exchange their edits directly.
const doc = new Y.Doc();
const provider = new WebsocketProvider(
  endpointOf(replicas[first]), encodeURIComponent(room), doc, { disableBc: true, connect: false });
const currentReplica = failOver(provider, replicas, first);
const awareness = withUsers(provider.awareness);

// Why the room takes nothing more from this page. A browser would drop these two names from the address.
let refusal = [".", ".."].includes(room) ? "A room name cannot be one or two dots." : null;
let isSaved = true;
let connectedAt = Date.now();
let copy;

// The browser keeps a copy of the room, so edits outlive their tab and are sent when the room is next opened.
function keepCopy() {
  copy = new IndexeddbPersistence(`room/${room}`, doc);
  copy.whenSynced.then(() => copy.db.addEventListener("versionchange", () => {
    // Another tab has discarded the copy, which also held this tab's edits.
    copy.destroy();
    if (!refusal) keepCopy();
  }));
}

async function discardCopy() {
  await copy.destroy();
  await clearDocument(copy.name);
  isSaved = true;
  location.reload();
}

function notice() {
  if (refusal) return `Not saved. ${refusal}`;
  const kept = copy.synced ? "Your edits are kept in this browser." : "Your edits exist only in this tab.";
  if (Date.now() - connectedAt > NOTICE_AFTER_MS && !provider.wsconnected) {
    return `${isSaved ? "" : "Not saved yet. "}No replica answers, and the page keeps trying. ${kept}`;
  }
  return waitedMs() > NOTICE_AFTER_MS ? `Not saved yet: too few replicas have confirmed it. ${kept}` : "";
}

// Unchanged text is left alone, so that a screen reader does not repeat it.
function show(id, text) {
  if (byId(id).textContent !== text) byId(id).textContent = text;
}

function showStatus() {
  if (provider.wsconnected) connectedAt = Date.now();
  document.body.className = refusal ? "refused" : provider.synced ? "connected" : "";
  show("status", refusal ? "Disconnected"
    : `${provider.synced ? "Connected" : "Connecting"} to replica ${currentReplica() + 1}`);
  show("saved", refusal ? "Not saved" : !isSaved ? "Not saved yet" : provider.synced ? "Saved" : "");
  show("reason", notice());
  byId("notice").hidden = !byId("reason").textContent;
  byId("recovery").hidden = !refusal || doc.store.clients.size === 0;
}

function showPeople() {
  byId("people").replaceChildren(...[...awareness.getStates()].map(([client, { user }]) => {
    const item = element("li", { textContent: `${user.name}${client === doc.clientID ? " (you)" : ""}` });
    item.style.backgroundColor = user.color;
    return item;
  }));
}

function announce() {
  sessionStorage.setItem("name", byId("name").value);
  awareness.setLocalStateField("user", { name: byId("name").value || "Guest" });
}

const waitedMs = watchSaved(provider, (saved) => {
  isSaved = saved;
  showStatus();
});
keepCopy();
provider.on("status", showStatus);
provider.on("sync", showStatus);
provider.on("closed", ({ reason }) => {
  refusal = reason;
  showStatus();
});
setInterval(showStatus, 500);
awareness.on("change", showPeople);
addEventListener("beforeunload", (event) => { if (!isSaved) event.preventDefault(); });
byId("discard").addEventListener("click", discardCopy);
byId("name").addEventListener("input", announce);
byId("name").value = sessionStorage.getItem("name") ?? `Guest ${doc.clientID % 1000}`;
byId("room").textContent = room;
byId("replicas").append(...replicas.map((url, i) =>
  element("a", { href: `${url}/${location.search}`, target: "_blank", textContent: `replica ${i + 1}` })));
announce();
showStatus();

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
    // After a refusal, the text can be copied but not typed in.
    EditorState.changeFilter.of((change) => !refusal || !(change.isUserEvent("input") || change.isUserEvent("delete"))),
    yCollab(text, awareness),
  ],
}).focus();

// The copy loads first, so that the page asks for a confirmation of all that it holds. Storage may be turned off.
await Promise.race([copy.whenSynced, new Promise((resolve) => setTimeout(resolve, 1000))]);
if (!refusal) provider.connect();
