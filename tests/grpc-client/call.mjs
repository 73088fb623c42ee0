// Calls a replica with nothing but its .proto file, and prints what came back.
// Arguments: the .proto file, the address, the name in the replica's certificate, then the root, key and certificate.
import { readFileSync } from "node:fs";
import { promisify } from "node:util";
import grpc from "@grpc/grpc-js";
import loader from "@grpc/proto-loader";

const [proto, address, name, ...pem] = process.argv.slice(2);
const { Replica } = grpc.loadPackageDefinition(loader.loadSync(proto, { enums: String, defaults: true })).coreengine.v1;
const replica = new Replica(address, grpc.credentials.createSsl(...pem.map((file) => readFileSync(file))), {
  "grpc.ssl_target_name_override": name,
  "grpc.enable_http_proxy": 0,
  "grpc.max_receive_message_length": 5 * 1024 * 1024,
});
const call = (kind, method, values, rest) =>
  promisify(replica[kind]).call(replica, {
    group: "notes",
    method,
    arguments: Buffer.from(JSON.stringify(values)),
    ...(kind === "Command" && { notAfterUnixMs: Date.now() + 60_000 }),
    ...rest,
  });

const key = { text: "request-1", retentionSeconds: 300 };
const commands = [
  await call("Command", "Append", { Key: "k", Text: "a" }, { key }),
  await call("Command", "Append", { Text: "a", Key: "k" }, { key }),
  await call("Command", "Append", { Key: "k", Text: "!" }),
  await call("Command", "Append", { Key: "k", Text: "b", Typo: 1 }),
  await call("Command", "Missing", {}),
];
const read = await call("Query", "Find", { Key: "k" }, { token: commands[0].token });
const thrown = await call("Query", "Require", { Key: "none" }).catch((error) => grpc.status[error.code]);
const largest = (await call("Query", "Padding", { Length: 4 * 1024 * 1024 - 3 })).result.length;
const describe = (it) => `${it.outcome} ${it.error ? it.error.split(":")[0] : JSON.parse(it.result)}`;
const results = [...commands.map(describe), JSON.parse(read.result), thrown];
console.log(JSON.stringify({ results, guarantee: read.guarantee, largest }));
replica.close();
