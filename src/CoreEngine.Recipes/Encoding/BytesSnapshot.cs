using System;
using System.IO;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Recipes.Encoding;

/// <summary>A snapshot that was encoded when it was captured. It suits a small, bounded state.</summary>
internal sealed class BytesSnapshot(ReadOnlyMemory<byte> bytes) : ISnapshot
{
    /// <summary>Reads the rest of a snapshot into memory.</summary>
    internal static async ValueTask<ReadOnlyMemory<byte>> ReadAsync(
        PipeReader reader, CancellationToken cancellationToken)
    {
        using var copy = new MemoryStream();
        await reader.CopyToAsync(copy, cancellationToken).ConfigureAwait(false);
        return copy.GetBuffer().AsMemory(0, (int)copy.Length);
    }

    public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken) =>
        await writer.WriteAsync(bytes, cancellationToken).ConfigureAwait(false);
}
