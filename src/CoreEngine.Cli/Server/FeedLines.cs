using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Globalization;
using System.Text.Json;
using System.Text.Unicode;
using CoreEngine.Cli.KeyValue;

namespace CoreEngine.Cli.Server;

/// <summary>Writes the store's change feed as lines of JSON. Only lines after which a reader can resume have a
/// position.</summary>
internal sealed class FeedLines(IBufferWriter<byte> output, bool hasTransactions) : IDisposable
{
    private readonly Utf8JsonWriter _json = new(output);

    /// <summary>Releases up to 0.6.0 log this before their first transaction. It changes nothing.</summary>
    internal static ReadOnlySpan<byte> LevelRequest =>
    [
        (byte)KeyValueOperation.Expire, 0, Expiry.Bytes, (byte)(ExpiryOptions.IfAbsent | ExpiryOptions.IfPresent),
        0, 0, 0, 0, 0, 0, 0, 0,
    ];

    public void Dispose() => _json.Dispose();

    internal void Command(in FeedItem item)
    {
        if (ReadMarkers.IsMarker(item.Command.Span))
        {
            return;
        }

        Begin("command", item, isResumable: true);
        long nowMs = item.Timestamp.ToUnixTimeMilliseconds();
        if (item.Command.Span.SequenceEqual(LevelRequest))
        {
            _json.WriteString("op", NameOf(KeyValueOperation.Tick));
        }
        else if (KeyValueCommand.TryRead(item.Command.Span, out KeyValueCommand command))
        {
            WriteCommand(command, nowMs);
        }
        else if (hasTransactions && KeyValueTransaction.TryRead(item.Command.Span, out KeyValueParts parts, out _))
        {
            WriteTransaction(parts, nowMs);
        }
        else if (item.Command.Span is [(byte)KeyValueOperation.Lock, ..])
        {
            _json.WriteString("op", "lock");
        }
        else
        {
            _json.WriteString("op", "unknown");
            _json.WriteBase64String("base64", item.Command.Span);
        }

        End();
    }

    internal void SnapshotBegin(in FeedItem item)
    {
        Begin("snapshot-begin", item, isResumable: false);
        End();
    }

    /// <inheritdoc cref="KeyValueSnapshot.Visitor"/>
    internal void SnapshotKey(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, bool isDeadline)
    {
        _json.WriteStartObject();
        _json.WriteString("type", isDeadline ? "snapshot-expiry" : "snapshot-key");
        WriteBytes("key", key);
        if (isDeadline)
        {
            _json.WriteNumber("expiresAtMs", BinaryPrimitives.ReadInt64LittleEndian(value));
        }
        else
        {
            WriteBytes("value", value);
        }

        End();
    }

    internal void SnapshotEnd(in FeedItem item)
    {
        Begin("snapshot-end", item, isResumable: true);
        End();
    }

    /// <summary>Programs depend on these names, so they do not follow those of the enum.</summary>
    private static string NameOf(KeyValueOperation operation) => operation switch
    {
        KeyValueOperation.Set or KeyValueOperation.SetExpiring => "set",
        KeyValueOperation.SetIfAbsent or KeyValueOperation.SetIfPresent => "set",
        KeyValueOperation.Delete => "del",
        KeyValueOperation.Increment or KeyValueOperation.IncrementBy => "incrby",
        KeyValueOperation.Append => "append",
        KeyValueOperation.CompareAndSet => "cas",
        KeyValueOperation.SetMany => "mset",
        KeyValueOperation.SetManyIfAbsent => "msetnx",
        KeyValueOperation.Expire => "expire",
        KeyValueOperation.Persist => "persist",
        KeyValueOperation.Tick => "tick",
        _ => throw new ArgumentOutOfRangeException(nameof(operation)),
    };

    private void Begin(string type, in FeedItem item, bool isResumable)
    {
        _json.WriteStartObject();
        _json.WriteString("type", type);
        if (isResumable)
        {
            _json.WriteString("position", item.Position.ToString());
        }

        _json.WriteNumber("index", item.Index);
        _json.WriteString("time", item.Timestamp.ToString("yyyy-MM-dd'T'HH:mm:ss.fffZ", CultureInfo.InvariantCulture));
    }

    private void End()
    {
        _json.WriteEndObject();
        _json.Flush();
        _json.Reset();
        output.Write("\n"u8);
    }

    private void WriteTransaction(KeyValueParts parts, long nowMs)
    {
        _json.WriteString("op", "multi");
        _json.WriteStartArray("commands");
        while (parts.TryRead(out ReadOnlySpan<byte> part))
        {
            if (KeyValueCommand.TryRead(part, out KeyValueCommand write))
            {
                _json.WriteStartObject();
                WriteCommand(write, nowMs);
                _json.WriteEndObject();
            }
        }

        _json.WriteEndArray();
    }

    private void WriteCommand(in KeyValueCommand command, long nowMs)
    {
        _json.WriteString("op", NameOf(command.Operation));
        switch (command.Operation)
        {
            case KeyValueOperation.Tick:
                return;
            case KeyValueOperation.Delete or KeyValueOperation.SetMany or KeyValueOperation.SetManyIfAbsent:
                WriteParts("keys", command, areKeys: true);
                if (command.Operation != KeyValueOperation.Delete)
                {
                    WriteParts("values", command, areKeys: false);
                }

                return;
            default:
                WriteBytes("key", command.Key);
                WriteOperands(command, nowMs);
                return;
        }
    }

    private void WriteOperands(in KeyValueCommand command, long nowMs)
    {
        switch (command.Operation)
        {
            case KeyValueOperation.Persist:
                break;
            case KeyValueOperation.Increment or KeyValueOperation.IncrementBy:
                _json.WriteNumber(
                    "amount", command.Second.IsEmpty ? 1 : BinaryPrimitives.ReadInt64LittleEndian(command.Second));
                break;
            case KeyValueOperation.CompareAndSet:
                WriteBytes("expected", command.Second);
                WriteBytes("value", command.Third);
                break;
            case KeyValueOperation.Expire:
                WriteExpiry(Expiry.Read(command.Second), nowMs);
                break;
            case KeyValueOperation.SetExpiring:
                WriteBytes("value", command.Second);
                WriteExpiry(Expiry.Read(command.Third), nowMs);
                break;
            default:
                WriteBytes("value", command.Second);
                WriteFlag("nx", command.Operation == KeyValueOperation.SetIfAbsent);
                WriteFlag("xx", command.Operation == KeyValueOperation.SetIfPresent);
                break;
        }
    }

    private void WriteExpiry(Expiry expiry, long nowMs)
    {
        if (!expiry.Has(ExpiryOptions.Keep))
        {
            _json.WriteNumber("expiresAtMs", expiry.DeadlineAt(nowMs));
        }

        WriteFlag("keepTtl", expiry.Has(ExpiryOptions.Keep));
        WriteFlag("nx", expiry.Has(ExpiryOptions.IfAbsent));
        WriteFlag("xx", expiry.Has(ExpiryOptions.IfPresent));
        WriteFlag("gt", expiry.Has(ExpiryOptions.IfLater));
        WriteFlag("lt", expiry.Has(ExpiryOptions.IfEarlier));
    }

    private void WriteFlag(string name, bool isSet)
    {
        if (isSet)
        {
            _json.WriteBoolean(name, true);
        }
    }

    private void WriteParts(string name, in KeyValueCommand command, bool areKeys)
    {
        _json.WriteStartArray(name);
        KeyValueParts parts = command.Keys;
        for (int i = 0; parts.TryRead(out ReadOnlySpan<byte> part); i++)
        {
            if (KeyValueCommand.IsKey(command.Operation, i) == areKeys)
            {
                WriteBytes(part);
            }
        }

        _json.WriteEndArray();
    }

    private void WriteBytes(string name, ReadOnlySpan<byte> bytes)
    {
        _json.WritePropertyName(name);
        WriteBytes(bytes);
    }

    private void WriteBytes(ReadOnlySpan<byte> bytes)
    {
        if (Utf8.IsValid(bytes))
        {
            _json.WriteStringValue(bytes);
            return;
        }

        _json.WriteStartObject();
        _json.WriteBase64String("base64", bytes);
        _json.WriteEndObject();
    }
}
