// Replays the public editing traces in Yjs and Loro. Prints milliseconds and bytes as one JSON object.
// Usage: node text.mjs TRACE_DIRECTORY
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { LoroDoc } from "loro-crdt";
import * as Y from "yjs";

const read = (name) => JSON.parse(gunzipSync(readFileSync(`${process.argv[2]}/${name}.json.gz`)));
const paper = read("automerge-paper");
const friends = read("friendsforever");
const patches = paper.txns.flatMap((txn) => txn.patches);

// The median of the later half of the rounds that fit in 2 s, as in TextRows.cs. Every round's text is checked.
function measure(expected, round) {
  const times = [];
  for (let total = 0; total < 2000; total += times.at(-1)) {
    const start = performance.now();
    const text = round();
    times.push(performance.now() - start);
    if (text !== expected) throw new Error("the final text is wrong");
  }
  const late = times.slice(times.length >> 1).sort((a, b) => a - b);
  return late[late.length >> 1];
}

// Both traces are free of surrogate pairs, so their offsets are valid in both libraries.
function edit(text, [position, deleted, inserted]) {
  if (deleted > 0) text.delete(position, deleted);
  if (inserted !== "") text.insert(position, inserted);
}

// Small client IDs, as in TextRows.cs, keep the encodings comparable.
function yjs(client) {
  const doc = new Y.Doc();
  doc.clientID = client;
  return doc;
}

function editYjs(edits, updatePerEdit) {
  const doc = yjs(1);
  const text = doc.getText("t");
  doc.on("update", () => {});
  if (updatePerEdit) edits.forEach((patch) => doc.transact(() => edit(text, patch)));
  else doc.transact(() => edits.forEach((patch) => edit(text, patch)));
  return doc;
}

function editLoro(edits, updatePerEdit) {
  const doc = new LoroDoc();
  const text = doc.getText("t");
  doc.setPeerId(1);
  const unsubscribe = doc.subscribeLocalUpdates(() => {});
  for (const patch of edits) {
    edit(text, patch);
    if (updatePerEdit) doc.commit();
  }
  doc.commit();
  unsubscribe();
  return doc;
}

// Each agent receives the ancestors of its next transaction, and then makes it.
function concurrentUpdates() {
  const updates = [];
  const agents = Array.from({ length: friends.numAgents }, (_, i) => ({ doc: yjs(i + 1), seen: new Set() }));
  friends.txns.forEach((txn, index) => {
    const { doc, seen } = agents[txn.agent];
    const missing = [];
    for (const open = [...txn.parents]; open.length > 0; ) {
      const parent = open.pop();
      if (seen.has(parent)) continue;
      seen.add(parent);
      missing.push(parent);
      open.push(...friends.txns[parent].parents);
    }
    missing.sort((a, b) => a - b).forEach((i) => Y.applyUpdate(doc, updates[i]));
    doc.once("update", (update) => (updates[index] = update));
    doc.transact(() => txn.patches.forEach((patch) => edit(doc.getText("t"), patch)));
    seen.add(index);
  });
  return updates;
}

const content = (doc) => doc.getText("t").toString();
const result = {};
const docs = {};
for (const [name, replay] of [["yjs", editYjs], ["loro", editLoro]]) {
  for (const [row, updatePerEdit] of [["Each", true], ["Batch", false]]) {
    replay(patches.slice(0, 30000), updatePerEdit);
    result[name + row] = measure(paper.endContent, () => content((docs[name] = replay(patches, updatePerEdit))));
  }
}

const yjsSaved = Y.encodeStateAsUpdateV2(docs.yjs);
result.yjsBytes = yjsSaved.length;
result.yjsLoad = measure(paper.endContent, () => {
  const doc = yjs(9);
  Y.applyUpdateV2(doc, yjsSaved);
  return content(doc);
});

const loroSaved = docs.loro.export({ mode: "snapshot" });
result.loroBytes = loroSaved.length;
result.loroLoad = measure(paper.endContent, () => content(LoroDoc.fromSnapshot(loroSaved)));

const updates = concurrentUpdates();
result.yjsRemote = measure(friends.endContent, () => {
  const doc = yjs(9);
  updates.forEach((update) => Y.applyUpdate(doc, update));
  return content(doc);
});

console.log(JSON.stringify(result));
