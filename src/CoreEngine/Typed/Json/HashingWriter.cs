using System;
using System.Buffers;
using System.Security.Cryptography;

namespace CoreEngine.Typed.Json;

/// <summary>Compares what is written with a text, without keeping it.</summary>
internal sealed class HashingWriter : IBufferWriter<byte>, IDisposable
{
    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private readonly ArrayBufferWriter<byte> _piece = new(16 * 1024);

    public Memory<byte> GetMemory(int sizeHint = 0) => _piece.GetMemory(sizeHint);

    public Span<byte> GetSpan(int sizeHint = 0) => _piece.GetSpan(sizeHint);

    public void Advance(int count) => _hash.AppendData(_piece.GetSpan()[..count]);

    public void Dispose() => _hash.Dispose();

    internal bool Matches(ReadOnlySpan<byte> text) => SHA256.HashData(text).SequenceEqual(_hash.GetCurrentHash());
}
