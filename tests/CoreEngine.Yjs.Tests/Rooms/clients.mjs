// Unmodified y-websocket clients. Usage: node clients.mjs URL1 URL2 URL3
// Prints a request to the test, such as "stop 1", and waits for a line in answer.
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import WebSocket from "ws";
import { WebsocketProvider } from "y-websocket";
import * as Y from "yjs";
import { watchSaved } from "./saved.js";

const urls = process.argv.slice(2);
const answers = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const ask = (request) => (console.log(request), answers.next());

async function until(condition) {
  for (const end = Date.now() + 60_000; !condition(); await setTimeout(10)) {
    if (Date.now() > end) throw new Error(`timed out waiting for ${condition}`);
  }
}

function join(url, name) {
  const doc = new Y.Doc();
  const provider = new WebsocketProvider(url, "room", doc, { WebSocketPolyfill: WebSocket, disableBc: true });
  provider.awareness.setLocalState({ name });
  const sees = (other) => [...provider.awareness.getStates().values()].some((state) => state.name === other);
  return { provider, sees, text: doc.getText("t") };
}

const [ann, bob, eve] = [join(urls[0], "ann"), join(urls[1], "bob"), join(urls[2], "eve")];
const agree = (length) => [ann, bob, eve].every(({ text }) => text.length === length && `${text}` === `${ann.text}`);

for (let i = 0; i < 200; i++) {
  for (const { text } of [ann, bob, eve]) text.insert((i * 7) % (text.length + 1), "abc"[i % 3]);
  if (i % 10 === 0) await setTimeout(1);
}
await until(() => agree(600) && ann.sees("eve") && eve.sees("bob") && bob.sees("ann"));

// Offline edits, among them a deletion, arrive on reconnecting. The client's presence resumes.
bob.provider.disconnect();
await until(() => !ann.sees("bob"));
bob.text.delete(0, 100);
bob.text.insert(0, "offline");
eve.text.insert(600, "online");
bob.provider.connect();
await until(() => agree(513) && ann.sees("bob"));

// A client of a stopped replica keeps typing, and moves to another.
let isSaved;
watchSaved(ann.provider, (saved) => { isSaved = saved; });
await ask("stop 1");
ann.text.insert(0, "moved");
if (isSaved !== false) throw new Error("an unsent edit counts as saved");
ann.provider.serverUrl = urls[2];
await until(() => isSaved && agree(518) && bob.sees("ann") && eve.sees("ann"));

bob.text.insert(300, "0123456789".repeat(500_000));
await until(() => agree(5_000_518));

await ask("start 1");
const late = join(urls[0], "late");
await until(() => late.text.length === 5_000_518 && `${late.text}` === `${ann.text}` && late.sees("bob"));

// A client that was away while the room was deleted and created again does not bring its copy back.
for (const { provider } of [ann, bob, eve, late]) provider.disconnect();
await ask("recreate");
let code;
bob.provider.on("closed", (event) => { ({ code } = event); });
bob.provider.connect();
const fresh = join(urls[1], "fresh");
await until(() => code === 4404 && fresh.provider.synced);
fresh.provider.disconnect();
fresh.text.insert(3, "!");
fresh.provider.connect();
const witness = join(urls[2], "witness");
await until(() => `${witness.text}` === "new!");
console.log("done");
process.exit(0);
