// Judges the server's results with Yjs. The argument names a check; standard input holds a JSON list of its cases.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import * as Y from "yjs";

const bytes = (text) => new Uint8Array(Buffer.from(text, "base64"));
const base64 = (data) => Buffer.from(data).toString("base64");

// The transaction is marked local, because Yjs answers remote ones by deleting redundant formatting.
function apply(doc, update) {
  doc.transact((transaction) => {
    Y.applyUpdate(doc, update);
    transaction.local = true;
  });
}

function load(updates) {
  const doc = new Y.Doc();
  updates.forEach((update) => apply(doc, bytes(update)));
  return doc;
}

// A peer that looks into a surrogate pair replaces its halves in its own copy only, so Yjs itself diverges there.
let splitsPairs = false;

function show(value) {
  if (typeof value === "string" && splitsPairs) return value.replace(/[\ud800-\udfff]/g, "\ufffd");
  if (value instanceof Y.Doc) return [value.guid, value.meta, value.autoLoad];
  if (value instanceof Y.Text) return value.toDelta().map((part) => [show(part.insert), part.attributes]);
  if (value instanceof Y.Map) return Object.fromEntries([...value].map(([key, child]) => [key, show(child)]));
  if (value instanceof Y.AbstractType) return [value.nodeName, value.getAttributes?.(), value.toArray().map(show)];
  return value;
}

function contents(doc) {
  assert.equal(doc.store.pendingStructs ?? doc.store.pendingDs, null);
  const roots = [doc.getText("text"), doc.getArray("array"), doc.getMap("map"), doc.getXmlFragment("xml")];
  return [roots.map(show), base64(Y.encodeSnapshot(Y.snapshot(doc)))];
}

const structs = (update) => Y.decodeUpdate(bytes(update)).structs.filter((struct) => !(struct instanceof Y.Skip));
const clocks = (updates) => new Set(updates.flatMap(structs).flatMap(({ id, length }) =>
  Array.from({ length }, (_, i) => `${id.client}:${id.clock + i}`)));

const checks = {
  history({ History, Merged, Vector, Answers, Some, SomeMerged, SomeVector, Others }) {
    splitsPairs = History.SplitsPairs;
    const whole = load(History.Updates);
    const expected = contents(whole);
    assert.deepEqual(contents(load([Merged])), expected);
    assert.equal(Vector, base64(Y.encodeStateVector(whole)));

    const all = clocks(History.Updates);
    History.States.forEach((state, i) => {
      const known = clocks([state]);
      assert.deepEqual(clocks([Answers[i]]), new Set([...all].filter((clock) => !known.has(clock))));
      assert.deepEqual(contents(load([state, Answers[i]])), expected);
    });

    const held = clocks(Some);
    assert.deepEqual(clocks([SomeMerged]), held);
    for (const client of whole.store.clients.keys()) {
      let gap = 0;
      while (held.has(`${client}:${gap}`)) gap++;
      assert.equal(Y.decodeStateVector(bytes(SomeVector)).get(client) ?? 0, gap);
    }

    // Yjs can miss that postponed structs have become ready, also among its own updates (seed 1090). Retry them.
    const late = load([SomeMerged, ...Others]);
    const postponed = late.store.pendingStructs?.update;
    late.store.pendingStructs = null;
    if (postponed) apply(late, Y.convertUpdateFormatV2ToV1(postponed));
    assert.deepEqual(contents(late), expected);
    return "";
  },

  // Returns what a client throws when it applies the updates and saves the result, or nothing.
  load(updates) {
    try {
      const doc = new Y.Doc();
      updates.forEach((update) => Y.applyUpdate(doc, bytes(update)));
      Y.applyUpdate(new Y.Doc(), Y.encodeStateAsUpdate(doc));
      return "";
    } catch (error) {
      return String(error.stack);
    }
  },

  text: (update) => load([update]).getText("text").toString(),

  // Types a trace one character at a time. Returns the text, Yjs's encoding of it, and each update.
  trace(path) {
    const doc = new Y.Doc();
    const text = doc.getText("text");
    const updates = [];
    doc.clientID = 2 ** 32 - 1;
    doc.on("update", (update) => updates.push(base64(update)));
    for (const [at, count, typed] of JSON.parse(gunzipSync(readFileSync(path))).txns.flatMap((txn) => txn.patches)) {
      for (let i = count - 1; i >= 0; i--) text.delete(at + i, 1);
      [...typed].forEach((character, i) => text.insert(at + i, character));
    }
    return [base64(text.toString()), base64(Y.encodeStateAsUpdate(doc)), ...updates].join(" ");
  },
};

const chunks = await process.stdin.toArray();
console.log(JSON.stringify(JSON.parse(Buffer.concat(chunks)).map((one) => {
  try {
    return checks[process.argv[2]](one);
  } catch (error) {
    throw new Error(`failed on seed ${one.History?.Seed}: ${error.stack.slice(0, 3000)}`, { cause: error });
  }
})));
