// The replica echoes this message once a majority has every edit that it received before.
const SAVED = 102;
const PAUSE_MS = 200;

// Calls show(false) after a local edit, and show(true) once all local edits are on a majority of disks.
// Returns a function that says for how many milliseconds the replica has owed a confirmation.
export function watchSaved(provider, show) {
  let edits = 0, saved = 0, asked = null, askedAt = 0;

  function ask() {
    if (provider.synced && asked === null && saved < edits) {
      [asked, askedAt] = [edits, Date.now()];
      provider.ws.send(Uint8Array.of(SAVED));
    }
  }

  provider.messageHandlers[SAVED] = () => {
    [saved, asked] = [asked, null];
    show(saved === edits);
    setTimeout(ask, PAUSE_MS);
  };
  provider.on("connection-close", () => { asked = null; });
  provider.on("sync", ask);
  provider.doc.on("update", (_, origin) => {
    if (origin === provider) return;
    edits++;
    show(false);
    setTimeout(ask, PAUSE_MS);
  });
  return () => asked === null ? 0 : Date.now() - askedAt;
}
