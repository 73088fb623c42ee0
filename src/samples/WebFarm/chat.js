/* global signalR */
const status = document.querySelector("#status");
const summary = document.querySelector("#summary");

async function showSummary() {
  summary.textContent = await (await fetch("/chat/summary")).text();
}

document.querySelector("form").addEventListener("submit", async (event) => {
  event.preventDefault();
  const body = JSON.stringify(event.target.text.value);
  event.target.reset();
  status.textContent = "Sending";
  const reply = await fetch("/chat", { method: "POST", headers: { "Content-Type": "application/json" }, body });
  const problem = await reply.json().catch(() => null);
  status.textContent = reply.ok ? "Sent" : `${reply.status}: ${problem?.detail ?? reply.statusText}`;
});

const connection = new signalR.HubConnectionBuilder().withUrl("/chat/hub").withAutomaticReconnect().build();
connection.on("posted", (post) => {
  const item = document.createElement("li");
  item.textContent = `${post.author}: ${post.text}`;
  document.querySelector("ul").prepend(item);
  showSummary();
});
await connection.start();
await showSummary();
status.textContent = "Connected";
