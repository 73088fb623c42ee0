// Loads Yjs servers, and prints the results as one JSON object.
// Usage: node yjs-load.mjs TRACE_FILE FIRST_REPLICA SECOND_REPLICA NODE_SERVER FIRST_PID NODE_PID
// Frames are built before a measurement and decoded after it, so that the clients cost almost nothing.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { get } from "node:http";
import { setTimeout } from "node:timers/promises";
import { gunzipSync } from "node:zlib";
import * as decoding from "lib0/decoding";
import * as encoding from "lib0/encoding";
import * as Y from "yjs";

const [traceFile, first, second, node, firstPid, nodePid] = process.argv.slice(2);
const median = (values) => values.sort((a, b) => a - b)[values.length >> 1];

// One WebSocket frame with one y-websocket message. Its mask is zero.
function frame(type, payload) {
  const body = encoding.encode((out) => {
    type.forEach((byte) => encoding.writeVarUint(out, byte));
    encoding.writeVarUint8Array(out, payload);
  });
  const length = body.length < 126 ? [0x80 | body.length] : [0xfe, body.length >> 8, body.length & 0xff];
  return Buffer.concat([Buffer.from([0x82, ...length, 0, 0, 0, 0]), body]);
}

// Resolves once the server has relayed the connection's first edit.
async function connect(host, room) {
  const headers = {
    Connection: "Upgrade", Upgrade: "websocket", "Sec-WebSocket-Version": 13, "Sec-WebSocket-Key": "A".repeat(22) + "==",
  };
  const request = get(`http://${host}/yjs/${room}`, { headers, agent: false });
  request.on("response", (response) => request.destroy(new Error(`${host} answered ${response.statusCode}`)));
  const [, socket, head] = await once(request, "upgrade");
  const chunks = [head];
  socket.setNoDelay().on("data", (chunk) => chunks.push(chunk));
  const sees = (marker) => new Promise((resolve, reject) => {
    let tail = Buffer.alloc(0);
    const closed = () => reject(new Error(`${host} closed the connection`));
    const look = (chunk) => {
      const joined = Buffer.concat([tail, chunk]);
      tail = joined.subarray(-marker.length);
      if (!joined.includes(marker)) return;
      socket.off("data", look).off("close", closed);
      resolve();
    };
    socket.on("data", look).on("close", closed);
  });
  const client = { socket, chunks, sees };
  await type(client, client, `hello ${room} ${Math.random()}`);
  return client;
}

// Sends text that the reader can find without decoding anything.
function marker(text) {
  const doc = new Y.Doc();
  doc.getText("markers").insert(0, text);
  return frame([0, 2], Y.encodeStateAsUpdate(doc));
}

async function type(writer, reader, text, before = []) {
  const [last, seen, start] = [marker(text), reader.sees(text), performance.now()];
  [...before, last].forEach((bytes) => writer.socket.write(bytes));
  await seen;
  return performance.now() - start;
}

function textOf({ chunks }) {
  const [bytes, doc] = [Buffer.concat(chunks), new Y.Doc()];
  doc.transact(() => {
    for (let at = 0; at + 2 <= bytes.length;) {
      const short = bytes[at + 1];
      const start = at + (short < 126 ? 2 : short === 126 ? 4 : 10);
      const end = start + (short < 126 ? short : bytes.readUIntBE(short === 126 ? at + 2 : at + 6, short === 126 ? 2 : 4));
      if (bytes[at] === 0x82 && end <= bytes.length && bytes[start] === 0 && bytes[start + 1] > 0) {
        Y.applyUpdate(doc, decoding.readVarUint8Array(decoding.createDecoder(bytes.subarray(start + 2, end))));
      }
      at = end;
    }
  });
  return doc.getText("t").toString();
}

function record() {
  const trace = JSON.parse(gunzipSync(readFileSync(traceFile)));
  const [doc, frames] = [new Y.Doc(), []];
  doc.clientID = 3_000_000_000;
  doc.on("update", (update) => frames.push(frame([0, 2], update)));
  const text = doc.getText("t");
  for (const [position, deleted, inserted] of trace.txns.flatMap((txn) => txn.patches)) {
    if (deleted > 0) text.delete(position, deleted);
    if (inserted !== "") text.insert(position, inserted);
  }
  return { bytes: Buffer.concat(frames), count: frames.length, end: trace.endContent, own: Y.encodeStateAsUpdate(doc) };
}

async function relay(trace, from, to, room) {
  const [writer, reader] = [await connect(from, room), await connect(to, room)];
  const cpu = process.cpuUsage();
  const ms = await type(writer, reader, "the end of the trace", [trace.bytes]);
  const { user, system } = process.cpuUsage(cpu);

  // The marker may share a message with edits, which has then not arrived completely.
  await type(writer, reader, "after the end");
  if (textOf(reader) !== trace.end) throw new Error(`the final text in ${room} is wrong`);
  const delays = [];
  for (let i = 0; i < 200; i++) delays.push(await type(writer, reader, `keystroke ${i}.`));
  [writer, reader].forEach(({ socket }) => socket.destroy());
  return { Rate: trace.count / ms * 1000, Delay: median(delays), Load: (user + system) / 10 / ms };
}

// Each room has one client, 2 KB of text and a presence state.
async function rooms(host, pid) {
  const resident = () => /VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))[1] / 1024;
  const presence = frame([1], Buffer.from([1, 7, 1, 14, ...Buffer.from('{"name":"ann"}')]));
  const open = async (room) => {
    const client = await connect(host, room);
    await type(client, client, `${room} is full`, [presence, marker("x".repeat(2000))]);
    return client;
  };
  for (let attempt = 1; ; attempt++) {
    const error = await open("first").then(({ socket }) => void socket.destroy(), (failure) => failure);
    if (error === undefined) break;
    if (attempt === 300) throw error;
    await setTimeout(100);
  }
  const [before, clients] = [resident(), []];
  while (clients.length < 1000) {
    clients.push(...await Promise.all(Array.from({ length: 20 }, (_, i) => open(`room-${clients.length + i}`))));
  }
  const after = resident();
  clients.forEach(({ socket }) => socket.destroy());
  return [before, after];
}

const results = {};
[results.oursIdle, results.oursRooms] = await rooms(first, firstPid);
[results.nodeIdle, results.nodeRooms] = await rooms(node, nodePid);

const trace = record();
const setups = { same: [first, first], other: [first, second], node: [node, node] };

// The first round warms up the servers, and the second replaces its figures.
for (const round of [0, 1]) {
  for (const [name, [from, to]] of Object.entries(setups)) {
    const figures = await relay(trace, from, to, `${name}-${round}`);
    for (const [key, value] of Object.entries(figures)) results[name + key] = value;
  }
}

// The room also holds the markers, which count against CoreEngine.
results.stored = await (await fetch(`http://${second}/stored/other-0`)).json();
results.own = trace.own.length;
console.log(JSON.stringify(results));
