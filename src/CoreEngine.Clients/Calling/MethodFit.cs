using System;
using System.Buffers;
using CoreEngine.Clients.Wire;
using CoreEngine.Model;
using CoreEngine.Typed;
using CoreEngine.Typed.Codecs;
using Google.Protobuf;

namespace CoreEngine.Clients.Calling;

/// <summary>Writes one method's arguments so that the replica's release reads them whole. Thread-safe.</summary>
internal sealed class MethodFit<T>(string name, CodecFormat<T> format)
{
    private readonly ISerializer<T> _whole = format.Strict(CommandReaders.Any with { Spelling = Spelling.Compact });
    private volatile Reader? _last;

    /// <summary>Writes them at once, because the caller may change them when its call returns.</summary>
    /// <exception cref="CommandRefusedException">JSON cannot carry them, or they are too large.</exception>
    internal ByteString Write(T arguments)
    {
        ByteString json = Write(_whole, arguments);
        var refusal = new Refusal(RefusalCode.EntryTooLarge, (ulong)json.Length, Limits.EntryBytesMax);
        return json.Length <= Limits.EntryBytesMax ? json
            : throw new CommandRefusedException(refusal, refusal.Statement);
    }

    /// <summary>Leaves out the members that the replica lacks, while they have their default values.</summary>
    /// <exception cref="CommandRefusedException">The replica would lose or misread a part.</exception>
    internal ByteString Fit(ByteString json, ServiceState service, uint replica)
    {
        if (_last is not { } reader || !ReferenceEquals(reader.Service, service))
        {
            _last = reader = ReaderOf(service, replica);
        }

        return reader.Misreading is { } cause
            ? throw new CommandRefusedException(new(RefusalCode.NotDeployed, replica), $"On this client, {cause}.")
            : reader.Fitted is { } fitted ? Write(fitted, format.Deserialize(json.Span)) : json;
    }

    private static ByteString Write(ISerializer<T> serializer, T arguments)
    {
        var json = new ArrayBufferWriter<byte>();
        serializer.Serialize(arguments, json);
        return Bytes.Share(json.WrittenMemory);
    }

    private Reader ReaderOf(ServiceState service, uint replica)
    {
        byte[] shape = service.Shapes.TryGetValue(name, out ByteString? theirs) ? theirs.ToByteArray() : format.Shape;
        return shape.AsSpan().SequenceEqual(format.Shape)
            ? new(service, null, null)
            : new(service, format.Strict(new([], [(replica, shape)]) { Spelling = Spelling.Compact }),
                EnumNumbers.FindChange(format.Structure, shape));
    }

    /// <param name="Fitted">Null if the replica has the same arguments, or lacks the method.</param>
    private sealed record Reader(ServiceState Service, ISerializer<T>? Fitted, string? Misreading);
}
