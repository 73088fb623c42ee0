using System;
using System.Security.Cryptography;

namespace CoreEngine.Model.Signing;

/// <summary>Computes a <see cref="Digest"/> incrementally. Reusable, and allocates only when created.</summary>
internal sealed class DigestBuilder : IDisposable
{
    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);

    public void Dispose() => _hash.Dispose();

    internal void Append(ReadOnlySpan<byte> content) => _hash.AppendData(content);

    /// <summary>Returns the digest of everything appended since the last call.</summary>
    internal Digest Finish()
    {
        Span<byte> bytes = stackalloc byte[Digest.Bytes];
        _hash.GetHashAndReset(bytes);
        return Digest.Read(bytes);
    }
}
