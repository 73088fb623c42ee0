// Uses node-redis and ioredis with their default settings against the server at the given port.
import assert from "node:assert/strict";
import Redis from "ioredis";
import { createClient } from "redis";

const url = `redis://127.0.0.1:${process.argv[2]}`;

const client = await createClient({ url }).connect();
assert.deepEqual(await client.multi().set("n", "1").incr("n").mGet(["n", "none"]).exec(), ["OK", 2, ["2", null]]);
await assert.rejects(client.multi().incr("n").lPush("list", "1").exec());
assert.equal(await client.get("none"), null);
assert.equal((await client.configGet("databases")).databases, "1");
await client.close();

const io = new Redis(url);
assert.deepEqual(await io.multi().incr("n").get("none").exec(), [[null, 3], [null, null]]);
await assert.rejects(io.multi().incr("n").lpush("list", "1").exec(), /EXECABORT/);
assert.equal(await io.get("n"), "3");
await io.quit();
