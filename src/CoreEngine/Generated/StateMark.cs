using System;
using System.Buffers;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Generated;

/// <summary>Two of these, taken on one replica around a command, show what the command did to the state.</summary>
/// <param name="Version">Differs after a change.</param>
/// <param name="Size">The values in memory. For a database, its rows, counted from an arbitrary origin.</param>
/// <param name="ItemsMax">The state has at most this many items.</param>
/// <param name="IsWhole">False if it covers only the start of a large field.</param>
internal readonly record struct StateMark(ulong Version, long Size, long ItemsMax, bool IsWhole)
{
    /// <summary>Hashes the JSON of each field, up to a length. It throws nothing, because only one replica runs it.
    /// </summary>
    internal static StateMark Of<TMachine>(TMachine machine, ObjectCodec<TMachine> codec, long fieldBytesMax)
    {
        var hasher = new Hasher();
        bool isWhole = true;
        foreach (FieldCodec<TMachine> each in codec.Fields)
        {
            // As a reply, it needs no set of the objects that it has seen.
            var sink = new JsonSink { Use = JsonUse.Reply };
            hasher.BytesLeft = fieldBytesMax;
            sink.Writer.Reset(hasher);
            try
            {
                each.Write(sink, machine);
                sink.Writer.Flush();
            }
            catch (Exception)
            {
                // The length is reached, or the application's converter fails, which a snapshot reports.
                isWhole = false;
            }
        }

        return new(hasher.Hash, hasher.Commas, hasher.Commas + codec.Fields.Count, isWhole);
    }

    private sealed class Hasher : IBufferWriter<byte>
    {
        private byte[] _buffer = new byte[4096];

        internal long BytesLeft { get; set; }

        internal ulong Hash { get; private set; }

        internal long Commas { get; private set; }

        public void Advance(int count)
        {
            ReadOnlySpan<byte> bytes = _buffer.AsSpan(0, count);
            Hash = JsonTree.Mix(Hash, JsonTree.Hash(bytes));
            Commas += bytes.Count((byte)',');
            BytesLeft -= count;
        }

        public Memory<byte> GetMemory(int sizeHint = 0) => BytesLeft < 0 ? throw new OperationCanceledException()
            : sizeHint <= _buffer.Length ? _buffer
            : _buffer = new byte[sizeHint];

        public Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;
    }
}
