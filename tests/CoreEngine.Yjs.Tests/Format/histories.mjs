// Prints seeded random editing histories made by Yjs. Arguments: the first seed and their number.
import * as prng from "lib0/prng";
import * as Y from "yjs";

const base64 = (bytes) => Buffer.from(bytes).toString("base64");

function history(seed) {
  const random = prng.create(seed);
  const below = (n) => prng.uint32(random, 0, n - 1);
  const pick = (list) => list[below(list.length)];
  const word = () => pick(["a", "bc", "déf ", "😀", "x🎉y", "日本語", "\ufeff", "\n"]);
  const json = () => pick([null, true, -7, 0.1, 2 ** 40, word(), { a: [1, { b: word() }] }, [[], {}]]);
  const type = () => pick([() => new Y.Map(), () => new Y.Array(), () => new Y.Text(word())])();
  const subdocument = () => new Y.Doc({ guid: `doc${below(1e9)}`, autoLoad: true, meta: json() });
  const exotic = () => ({ big: -5n, none: undefined, half: 0.5, bytes: Uint8Array.of(1, 255), low: -(2 ** 31) + 1 });
  const value = () => pick([json, json, json, type, type, subdocument, exotic, () => Uint8Array.of(below(256))])();
  const style = () => pick([{ bold: true }, { bold: null }, { link: { to: word() } }]);
  const xml = () => pick([() => new Y.XmlElement("p"), () => new Y.XmlText(word()), () => new Y.XmlHook("h")])();

  const splitsPairs = seed % 4 === 0;
  function boundary(target, at) {
    if (splitsPairs || !(target instanceof Y.Text)) return at;
    const text = target.toDelta().map(({ insert }) => (typeof insert === "string" ? insert : " ")).join("");
    return /[\udc00-\udfff]/.test(text.charAt(at)) ? at + 1 : at;
  }

  function edit(target) {
    const children = target instanceof Y.Map ? [...target.values()] : (target.toArray?.() ?? []);
    const nested = children.filter((child) => child instanceof Y.AbstractType);
    if (nested.length > 0 && below(2) === 0) return edit(pick(nested));
    if (target instanceof Y.Map) return below(4) ? target.set(pick("abc"), value()) : target.delete(pick("abc"));
    const at = boundary(target, below(2) ? target.length : below(target.length + 1));
    const count = boundary(target, Math.min(at + 1 + below(4), target.length)) - at;
    if (count > 0 && below(2) === 0) return target.delete(at, count);
    if (target instanceof Y.Array) return target.insert(at, Array.from({ length: 1 + below(3) }, value));
    if (target instanceof Y.XmlElement && below(3) === 0) return target.setAttribute("class", word());
    if (target instanceof Y.XmlFragment) return target.insert(at, [xml()]);
    if (count > 0 && below(2) === 0) return target.format(at, count, style());
    if (below(8) === 0) return target.insertEmbed(at, below(2) ? { image: word() } : new Y.Map());
    for (let i = below(3); i >= 0; i--) target.insert(at, word(), below(5) ? undefined : style());
    return target.insert(target.length, word());
  }

  // Only old versions of Yjs write JSON content.
  function prependJson(doc) {
    const array = doc.getArray("array");
    const id = Y.createID(doc.clientID, Y.getState(doc.store, doc.clientID));
    const content = new Y.ContentJSON([json(), undefined, json()]);
    const item = new Y.Item(id, null, null, array._start, array._start?.id ?? null, array, null, content);
    doc.transact((transaction) => item.integrate(transaction, 0));
    array._searchMarker.length = 0;
  }

  const updates = [];
  const peers = Array.from({ length: 2 + below(3) }, (_, i) => {
    const doc = new Y.Doc({ gc: below(4) !== 0 });
    doc.clientID = pick([0, 200, 2 ** 32 - 9]) + i;
    doc.on("update", (update) => updates.push(update));
    const roots = [doc.getText("text"), doc.getArray("array"), doc.getMap("map"), doc.getXmlFragment("xml")];
    return { doc, roots, undo: below(2) ? new Y.UndoManager(roots, { captureTimeout: 0 }) : null };
  });
  for (let step = 20 + below(130); step > 0; step--) {
    const { doc, roots, undo } = pick(peers);
    const action = below(30);
    if (action < 4) Y.applyUpdate(doc, Y.encodeStateAsUpdate(pick(peers).doc, Y.encodeStateVector(doc)), "peer");
    else if (action < 5) updates.push(Y.encodeStateAsUpdate(doc));
    else if (action < 7) undo?.undo();
    else if (action < 8) undo?.redo();
    else if (action < 9) prependJson(doc);
    else if (action < 12) doc.transact(() => [0, 1, 2].forEach(() => edit(pick(roots))));
    else edit(pick(roots));
  }

  return {
    Seed: seed,
    SplitsPairs: splitsPairs,
    Updates: updates.map(base64),
    States: peers.map(({ doc }) => base64(Y.encodeStateAsUpdate(doc))),
    Vectors: peers.map(({ doc }) => base64(Y.encodeStateVector(doc))),
  };
}

const [first, count] = process.argv.slice(2).map(Number);
console.log(JSON.stringify(Array.from({ length: count }, (_, i) => history(first + i))));
