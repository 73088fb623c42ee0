using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Text;

namespace CoreEngine.Typed.Codecs;

/// <summary>Hashes the small fields of a replicated class. For the state machine's thread.</summary>
/// <remarks>A field that has its initial value is left out, also of the format. So a release that adds one can still
/// be compared with the release before it.</remarks>
internal sealed class FieldPrints<TMachine>
{
    private const int FieldBytesMax = 64 * 1024;

    private readonly TMachine _machine;
    private readonly Field[] _fields;
    private readonly BoundedBuffer _json = new();
    private readonly HashSet<Field> _large = [];

    /// <summary>Call it before the first command.</summary>
    /// <param name="shape">The structure by which the state is hashed.</param>
    /// <param name="nameless">The same without the names of enum values.</param>
    internal FieldPrints(TMachine machine, ObjectCodec<TMachine> codec, Shape shape, Shape nameless)
    {
        _machine = machine;
        _fields =
        [
            .. from field in codec.Fields
               let own = field.Name is "" ? shape : shape.Members[field.Name].Shape
               let plain = field.Name is "" ? nameless : nameless.Members[field.Name].Shape
               select new Field(field, own, FormatOf(field.Name, own), FormatOf(field.Name, plain)),
        ];
        foreach (Field field in _fields)
        {
            field.Initial = TryHash(field)?.Hash;
        }
    }

    /// <summary>The fields may have become small again.</summary>
    internal void Restored() => _large.Clear();

    internal FieldSummary Hash()
    {
        FieldSummary sum = default;
        foreach (Field field in _fields.Where(it => !_large.Contains(it)))
        {
            (ulong format, ulong hash) = TryHash(field) is { } print && print.Hash != field.Initial ? print : default;
            sum = unchecked(new(
                sum.Format + format, sum.Hash + (format == 0 ? 0 : JsonTree.Mix(format, hash)),
                sum.Bytes + _json.Written.Length, IsWhole: false));
        }

        return sum with { IsWhole = _large.Count == 0 };
    }

    private static ulong FormatOf(string name, Shape shape) =>
        JsonTree.Hash([.. Encoding.UTF8.GetBytes(name), .. shape.ToFormatBytes()]);

    /// <returns>Null if the field is too large, or has no hash that is equal in all processes.</returns>
    private (ulong Format, ulong Hash)? TryHash(Field field)
    {
        var sink = new JsonSink { Use = JsonUse.State };
        var tree = new JsonTree();
        _json.Clear();
        sink.Writer.Reset(_json);
        try
        {
            field.Codec.Write(sink, _machine);
            sink.Writer.Flush();
            ulong hash = tree.Hash(_json.Written, field.Shape);
            if (tree.IsConclusive && !sink.HasLoss)
            {
                return (tree.IsUnsettled ? field.Format : field.NamelessFormat, hash);
            }
        }
        catch (OperationCanceledException)
        {
            // The buffer is full.
        }

        _ = _large.Add(field);
        return null;
    }

    private sealed class Field(FieldCodec<TMachine> codec, Shape shape, ulong format, ulong namelessFormat)
    {
        internal FieldCodec<TMachine> Codec => codec;

        internal Shape Shape => shape;

        internal ulong Format => format;

        internal ulong NamelessFormat => namelessFormat;

        internal ulong? Initial { get; set; }
    }

    private sealed class BoundedBuffer : IBufferWriter<byte>
    {
        private readonly ArrayBufferWriter<byte> _bytes = new();

        internal ReadOnlySpan<byte> Written => _bytes.WrittenSpan;

        public void Advance(int count) => _bytes.Advance(count);

        // A writer asks for three bytes for each character of a text.
        public Memory<byte> GetMemory(int sizeHint = 0) => _bytes.WrittenCount + (sizeHint / 3) > FieldBytesMax
            ? throw new OperationCanceledException()
            : _bytes.GetMemory(sizeHint);

        public Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

        internal void Clear() => _bytes.ResetWrittenCount();
    }
}

/// <param name="Format">Only hashes of the same format are compared.</param>
/// <param name="Bytes">How much was read.</param>
/// <param name="IsWhole">No field was too large.</param>
internal readonly record struct FieldSummary(ulong Format, ulong Hash, long Bytes, bool IsWhole);
