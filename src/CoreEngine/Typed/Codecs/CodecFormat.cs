using System;
using System.Buffers;
using System.Linq;
using System.Text.Json;
using CoreEngine.Apply;
using CoreEngine.Model;

namespace CoreEngine.Typed.Codecs;

/// <summary>Gives a codec the variants that a group needs of its commands and replies. Thread-safe.</summary>
internal sealed class CodecFormat<T>(Codec<T> codec, JsonUse use) : IJsonFormat<T>
{
    private bool? _hasKeys;

    public byte[] Shape => field ??= Structure.ToBytes();

    internal Shape Structure => field ??= codec.Describe(new(use));

    /// <inheritdoc cref="ShapeTable.IsFormer"/>
    internal Shape FormerStructure => field ??= codec.Describe(new(use) { IsFormer = true });

    /// <summary>Set before the first use.</summary>
    internal StoredForm Form { get; set; }

    /// <summary>For a method's replies: the exceptions that it declares. Set before the first use.</summary>
    internal DeclaredRejection[] Rejections { get; set; } = [];

    /// <summary>Set for the commands of a group, which it then reads as before strict mode.</summary>
    internal JsonUse? UseBeforeStrictMode { get; set; }

    public void Serialize(T value, IBufferWriter<byte> writer)
    {
        ArrayBufferWriter<byte>? json = Form.Writes is null ? null : new();
        if (JsonSink.Write(
            json ?? writer, codec, value, use, namesInstances: UseBeforeStrictMode is null,
            hasHints: use == JsonUse.Reply) is { } loss)
        {
            throw new ArgumentException(loss, nameof(value));
        }

        WriteStored(json, writer);
    }

    /// <exception cref="FormatException">No JSON context has read these bytes as a command either.</exception>
    public T Deserialize(ReadOnlySpan<byte> bytes)
    {
        ReadOnlySpan<byte> json = Form.ToJson(bytes);
        return UseBeforeStrictMode is null || IsJsonValue(json)
            ? codec.Read(json, UseBeforeStrictMode ?? use)
            : throw new FormatException("The command is null, or is not JSON.");
    }

    public ISerializer<T> Strict(CommandReaders readers)
    {
        // No shape describes the bytes of the application's own conversion.
        (Shape? baseline, (uint, Shape)[] peers) =
            CommandFitter.FindOthers(Structure, FormerStructure, Form.Writes is null ? readers : CommandReaders.Any);
        FormerCommands? former = readers.Writer is [] ? null : FormerCommands.Of(readers.Writer, Structure);
        (uint, Shape, bool)[] others =
        [
            .. from member in Form.Writes is null ? readers.Members : []
               where !member.Shape.AsSpan().SequenceEqual(Shape)
               let shape = Codecs.Shape.Parse(member.Shape)
               where shape is not null
               let differs = CommandComparers.Differ(Structure, shape)
               orderby differs descending
               select (member.Replica, shape, differs),
        ];
        bool names = others.All(static it => it.Item2.Reachable().Keys.Any(part => part.Instances is not []));
        bool isCompact = Form.Writes is null && (readers.Spelling == Spelling.Compact
            || (readers.Spelling == Spelling.Preferred && UseBeforeStrictMode != JsonUse.OldCommand));
        return new FunctionFormat<T>(
            (value, writer) =>
            {
                ArrayBufferWriter<byte>? json = Form.Writes is null ? null : new();
                WriteCommand(value, json ?? writer, baseline, peers, others, (names, isCompact));
                WriteStored(json, writer);
            },
            bytes => Form.ToJson(bytes) is var json && former is not null && json.SequenceEqual(bytes)
                ? codec.Read(former.Adapt(json), use)
                : codec.Read(json, use));
    }

    public ISerializer<T> ForReplies(Func<ApplyRules> rules) => new FunctionFormat<T>(
        (value, writer) => WriteReply(value, writer, rules().SortsReplies, rules().Secret is not null), Deserialize);

    /// <param name="sorts">Replicas sign the reply, so hash tables must give equal bytes.</param>
    /// <param name="names">No replica of 0.6.0 has to give the same bytes.</param>
    /// <param name="isStored">False for a query's result, which needs no hints.</param>
    internal void WriteReply(T value, IBufferWriter<byte> writer, bool sorts, bool names, bool isStored = true)
    {
        _hasKeys ??= Structure.Reachable().Keys.Any(static it => it.Kind is Codecs.Shape.Map or Codecs.Shape.Set);
        ArrayBufferWriter<byte>? unsorted = sorts && _hasKeys.Value ? new() : null;

        // A rename changes a hint, and replicas of both releases must sign the same bytes.
        bool hasHints = names && isStored && !sorts;
        if (JsonSink.Write(unsorted ?? writer, codec, value, use, names, isCompact: names, hasHints) is { } loss)
        {
            throw new UnserializableException(loss);
        }

        if (unsorted is not null)
        {
            SortedJson.Write(writer, unsorted.WrittenSpan, Structure);
        }
    }

    /// <summary>Allows what the options of a JSON context could.</summary>
    private static bool IsJsonValue(ReadOnlySpan<byte> bytes)
    {
        var reader = new Utf8JsonReader(
            bytes,
            new() { MaxDepth = int.MaxValue, AllowTrailingCommas = true, CommentHandling = JsonCommentHandling.Skip });
        try
        {
            return reader.Read() && reader.TokenType != JsonTokenType.Null && reader.TrySkip() && !reader.Read();
        }
        catch (JsonException)
        {
            return false;
        }
    }

    private void WriteStored(ArrayBufferWriter<byte>? json, IBufferWriter<byte> writer)
    {
        if (json is not null)
        {
            writer.Write(Form.Writes!(json.WrittenSpan));
        }
    }

    /// <param name="peers">The members whose commands have another structure.</param>
    /// <param name="others">Those, and the members that differ only in comparers. True where an unmarked
    /// collection would get another.</param>
    /// <param name="style">Whether every member announces static instances, which 0.6.0 never does, and the spelling.
    /// </param>
    private void WriteCommand(
        T value, IBufferWriter<byte> writer, Shape? baseline, (uint, Shape)[] peers, (uint, Shape, bool)[] others,
        (bool Names, bool IsCompact) style)
    {
        ArrayBufferWriter<byte>? whole = baseline is null && others is [] ? null : new();
        if (JsonSink.Write(
            whole ?? writer, codec, value, use, out bool hasMarks, namesInstances: style.Names,
            isCompact: style.IsCompact) is { } loss)
        {
            throw new CommandRefusedException(new Refusal(RefusalCode.NotSerializable), loss);
        }

        if (whole is null)
        {
            return;
        }

        ReadOnlyMemory<byte> fitted = whole.WrittenMemory;
        foreach ((uint replica, Shape shape, bool differs) in others)
        {
            hasMarks |= differs;
            fitted = hasMarks ? CommandComparers.Fit(fitted.Span, Structure, replica, shape) : fitted;
        }

        if (baseline is null)
        {
            writer.Write(fitted.Span);
            return;
        }

        using var document = JsonDocument.Parse(fitted, JsonTree.Deep);
        JsonOutput.Write(writer, (document.RootElement, Structure, baseline, peers), static (json, it) =>
            new CommandFitter(json).Write(it.RootElement, CommandFitter.Root, it.Structure, it.baseline!, it.peers));
    }
}
