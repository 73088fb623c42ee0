// @y/websocket-server, in memory. Its own launcher does the same with an older ws. Usage: node yjs-server.mjs PORT
import { setupWSConnection } from "@y/websocket-server/utils";
import { WebSocketServer } from "ws";

new WebSocketServer({ host: "127.0.0.1", port: Number(process.argv[2]) }).on("connection", setupWSConnection);
