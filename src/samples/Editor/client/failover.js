const PROBE_PAUSE_MS = 1000;
const PROBE_TIMEOUT_MS = 3000;

export const endpointOf = (replica) => `${replica.replace(/^http/, "ws")}/yjs`;

// Moves the provider to the next replica when its own closes the connection or stops answering. The provider then
// sends whatever that replica lacks. Returns a function that gives the index of the current replica.
export function failOver(provider, replicas, first) {
  let current = first;

  provider.on("connection-close", () => {
    current = (current + 1) % replicas.length;
    provider.serverUrl = endpointOf(replicas[current]);
  });

  // y-websocket forgets the other people but keeps their clocks, and would ignore them until they renew their state.
  provider.on("status", ({ status }) => {
    if (status !== "disconnected") return;
    for (const client of provider.awareness.meta.keys()) {
      if (client !== provider.doc.clientID) provider.awareness.meta.delete(client);
    }
  });

  // y-websocket itself waits 30 seconds for a silent replica. A probe over HTTP does not queue behind a large edit.
  async function probe() {
    const socket = provider.ws;
    if (socket) {
      const options = { mode: "no-cors", cache: "no-store", signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) };
      const hasAnswered = await fetch(`${replicas[current]}/replicas`, options).then(() => true, () => false);
      if (!hasAnswered && provider.ws === socket && Date.now() - provider.wsLastMessageReceived > PROBE_TIMEOUT_MS) {
        provider.disconnect();
        provider.connect();
      }
    }
    setTimeout(probe, PROBE_PAUSE_MS);
  }

  probe();
  return () => current;
}
