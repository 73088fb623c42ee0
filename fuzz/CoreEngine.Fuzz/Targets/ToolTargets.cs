using System;
using System.Collections.Generic;
using System.IO;
using System.Text;
using CoreEngine.Cli.Config;
using CoreEngine.Cli.KeyValue;
using CoreEngine.Cli.Resp;
using CoreEngine.Model;
using CoreEngine.Simulation.Histories;

namespace CoreEngine.Fuzz.Targets;

/// <summary>What clients, operators and recorded files give to the tool.</summary>
internal static class ToolTargets
{
    private static readonly KeyValueStore Store = new(new KeyValueStoreOptions { KeysExpected = 16 });

    internal static IReadOnlyList<Target> List { get; } =
    [
        new("resp", Resp,
        [
            Text("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n*1\r\n$4\r\nPING\r\n"), Text("get \"a b\" 'c'\r\n"),
        ]),
        new("commands", Commands, [Command()]),
        new("transactions", Transaction,
        [
            [33, 5, 1, 1, 107, 1, 49, 2, 34, 107, 5, 6, 1, 107, 1, 50, 3, 5, 1, 107, 2, 34, 107, 2, 35, 107, 1, 36],
        ])
        {
            // The store allocates a slab of 4 MiB for its first key.
            IsStateful = true,
        },
        new("replies", static bytes => KeyValueReply.TryRead(bytes, out _), [[1], [2], [3, 1, 0, 0, 0, 0, 0, 0, 0]]),
        new("settings", Settings,
        [
            Text("""{ "replica": 1, "directory": "d", "listen": "127.0.0.1:1", "client": "[::1]:2", "peers": [] }"""),
            Text("""{ "peers": [ { "replica": 2, "address": "127.0.0.1:1" } ], "join": true, "heartbeatMs": 5 }"""),
        ]),
        new("history", History,
        [
            Text("""{"index":0,"time":1,"process":1,"type":"invoke","f":"write","key":"a","value":"1"}""" + "\n"),
            Text("""{"index":0,"time":1,"process":1,"type":"ok","f":"cas","key":"a","value":["1","2"]}""" + "\n"),
        ]),
    ];

    private static byte[] Text(string text) => Encoding.UTF8.GetBytes(text);

    /// <summary>Commands that come in one piece and in two are the same.</summary>
    private static bool Resp(ReadOnlySpan<byte> bytes)
    {
        int cut = bytes.IsEmpty ? 0 : bytes[^1] % (bytes.Length + 1);
        uint whole = Read(bytes, default, out int count);
        uint pieces = Read(bytes[..cut], bytes[cut..], out int again);
        Invariant.Holds(whole == pieces);
        Invariant.Holds(count == again);
        return count > 0;
    }

    private static uint Read(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second, out int count)
    {
        using var reader = new RespReader(new RespLimits());
        uint digest = 0;
        count = 0;
        bool isBroken = Read(reader, first, ref digest, ref count) || Read(reader, second, ref digest, ref count);
        return isBroken ? ~digest : digest;
    }

    /// <returns>True when nothing can follow.</returns>
    private static bool Read(RespReader reader, ReadOnlySpan<byte> bytes, ref uint digest, ref int count)
    {
        while (true)
        {
            switch (reader.Read(ref bytes))
            {
                case RespReadStatus.NeedMore:
                    return false;
                case RespReadStatus.ProtocolError:
                    digest = Crc32C.Compute(reader.Problem, digest);
                    return true;
                case RespReadStatus.Oversize:
                    digest = Crc32C.Compute(reader.Problem, digest);
                    break;
                default:
                    count++;
                    for (int i = 0; i < reader.Count; i++)
                    {
                        digest = Crc32C.Compute(reader.Argument(i), digest);
                    }

                    break;
            }
        }
    }

    /// <summary>The parts of what makes sense are read to the end.</summary>
    private static bool Commands(ReadOnlySpan<byte> bytes)
    {
        if (!KeyValueCommand.TryRead(bytes, out KeyValueCommand command))
        {
            return false;
        }

        KeyValueParts parts = command.Keys;
        while (parts.TryRead(out _))
        {
            // Each of them was found sound before.
        }

        Invariant.Holds(parts.IsAtEnd);
        return true;
    }

    /// <summary>A valid transaction gets a valid reply for each part, with no more values than predicted.</summary>
    private static bool Transaction(ReadOnlySpan<byte> bytes)
    {
        if (!KeyValueTransaction.TryRead(bytes, out KeyValueParts parts, out int spareBytes))
        {
            return false;
        }

        Store.Clear();
        long valueBytes = KeyValueTransaction.ValueBytesOf(Store, parts, []);
        byte[] buffer = new byte[KeyValueTransaction.BufferBytes];
        var replies = new KeyValueParts(buffer.AsSpan(1..KeyValueTransaction.Apply(Store, parts, spareBytes, buffer)));
        while (parts.TryRead(out _))
        {
            Invariant.Holds(replies.TryRead(out ReadOnlySpan<byte> part));
            Invariant.Holds(KeyValueReply.TryRead(part, out KeyValueReply reply));
            valueBytes -= reply.Bulk.Length;
        }

        Invariant.Holds(replies.IsAtEnd && valueBytes >= 0);
        return true;
    }

    private static byte[] Command()
    {
        byte[] bytes = new byte[32];
        var writer = new KeyValueCommandWriter(bytes, KeyValueOperation.Set);
        Invariant.Holds(writer.TryAdd("key"u8) && writer.TryAdd("value"u8));
        return bytes[..writer.Written];
    }

    private static bool Settings(ReadOnlySpan<byte> bytes)
    {
        var complaints = new Complaints("settings");
        _ = ReplicaConfigReader.Read(bytes.ToArray(), complaints);
        return !complaints.Any;
    }

    private static bool History(ReadOnlySpan<byte> bytes)
    {
        using var stream = new MemoryStream(bytes.ToArray());
        return HistoryReader.TryRead(stream, out RecordedHistory? history, out _) && history.Events.Count > 0;
    }
}
