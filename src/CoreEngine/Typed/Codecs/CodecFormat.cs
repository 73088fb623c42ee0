using System;
using System.Buffers;
using System.Linq;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using CoreEngine.Apply;
using CoreEngine.Model;
using CoreEngine.Typed.Json;

namespace CoreEngine.Typed.Codecs;

/// <summary>Gives a codec the variants that a group needs of its commands and replies. Thread-safe.</summary>
internal sealed class CodecFormat<T>(Codec<T> codec, JsonUse use) : IJsonFormat<T>
{
    private bool? _hasKeys;

    public byte[] Shape => field ??= Structure.ToBytes();

    public JsonTypeInfo? Type => null;

    internal Shape Structure => field ??= codec.Describe(new(use));

    public void Serialize(T value, IBufferWriter<byte> writer)
    {
        if (JsonSink.Write(writer, codec, value, use) is { } loss)
        {
            throw new ArgumentException(loss, nameof(value));
        }
    }

    public T Deserialize(ReadOnlySpan<byte> bytes) => codec.Read(bytes, use);

    public ISerializer<T> Strict(CommandReaders readers)
    {
        (Shape? baseline, (uint, Shape)[] peers) = CommandFitter.FindOthers(Structure, readers);
        return new FunctionFormat<T>((value, writer) => WriteCommand(value, writer, baseline, peers), Deserialize);
    }

    public ISerializer<T> ForReplies(Func<ApplyRules> rules) =>
        new FunctionFormat<T>((value, writer) => WriteReply(value, writer, rules().SortsReplies), Deserialize);

    /// <param name="sorts">Replicas sign the reply, so hash tables must give equal bytes.</param>
    internal void WriteReply(T value, IBufferWriter<byte> writer, bool sorts)
    {
        _hasKeys ??= Structure.Reachable().Keys.Any(static it => it.Kind is Json.Shape.Map or Json.Shape.Set);
        ArrayBufferWriter<byte>? unsorted = sorts && _hasKeys.Value ? new() : null;
        if (JsonSink.Write(unsorted ?? writer, codec, value, use) is { } loss)
        {
            throw new UnserializableException(loss);
        }

        if (unsorted is not null)
        {
            SortedJson.Write(writer, unsorted.WrittenSpan, Structure);
        }
    }

    private void WriteCommand(T value, IBufferWriter<byte> writer, Shape? baseline, (uint, Shape)[] peers)
    {
        ArrayBufferWriter<byte>? whole = baseline is null ? null : new();
        if (JsonSink.Write(whole ?? writer, codec, value, use) is { } loss)
        {
            throw new CommandRefusedException(new Refusal(RefusalCode.NotSerializable), loss);
        }

        if (whole is not null)
        {
            using var document = JsonDocument.Parse(whole.WrittenMemory, JsonTree.Deep);
            JsonOutput.Write(writer, (document.RootElement, Structure, baseline, peers), static (json, it) =>
                new CommandFitter(json, static _ => true)
                    .Write(it.RootElement, "command", it.Structure, it.baseline!, it.peers));
        }
    }
}
