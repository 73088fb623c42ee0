"""Calls a replica with the stubs that protoc has generated from its .proto file, and prints what came back.

Arguments: the address, the name in the replica's certificate, then the root, key and certificate.
"""
import json
import sys
import time
from pathlib import Path

import grpc
from coreengine_pb2 import CommandReply, CommandRequest, Key, QueryRequest
from coreengine_pb2_grpc import ReplicaStub

address, name, *pem = sys.argv[1:]
channel = grpc.secure_channel(address, grpc.ssl_channel_credentials(*(Path(file).read_bytes() for file in pem)), [
    ("grpc.ssl_target_name_override", name),
    ("grpc.enable_http_proxy", 0),
    ("grpc.max_receive_message_length", 5 * 1024 * 1024),
])
replica = ReplicaStub(channel)


def command(method, values, key=None):
    reply = replica.Command(CommandRequest(
        group="notes", method=method, arguments=json.dumps(values).encode(), key=key,
        not_after_unix_ms=int((time.time() + 60) * 1000)))
    text = reply.error.split(":")[0] if reply.error else json.loads(reply.result)
    return f"{CommandReply.Outcome.Name(reply.outcome)} {text}", reply.token


def query(method, values, token=""):
    return replica.Query(QueryRequest(group="notes", method=method, arguments=json.dumps(values).encode(), token=token))


once = Key(text="request-1", retention_seconds=300)
commands = [
    command("Append", {"Key": "k", "Text": "a"}, once),
    command("Append", {"Text": "a", "Key": "k"}, once),
    command("Append", {"Key": "k", "Text": "!"}),
    command("Append", {"Key": "k", "Text": "b", "Typo": 1}),
    command("Missing", {}),
]
read = query("Find", {"Key": "k"}, commands[0][1])
results = [text for text, _ in commands] + [json.loads(read.result)]
try:
    query("Require", {"Key": "none"})
except grpc.RpcError as error:
    results.append(error.code().name)
largest = len(query("Padding", {"Length": 4 * 1024 * 1024 - 3}).result)
print(json.dumps({"results": results, "guarantee": read.guarantee, "largest": largest}))
channel.close()
