using System;
using System.IO;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Typed.Rows;

/// <summary>The snapshot from which a class has filled its tables. Nothing changes them before the first transaction,
/// so until then these bytes are its own snapshot too, and the former release can still read it.</summary>
internal sealed record FormerSnapshot(ReadOnlyMemory<byte> Bytes) : IComparableState
{
    private const int ChunkBytes = 64 * 1024;

    internal static async Task<FormerSnapshot> ReadAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        using var bytes = new MemoryStream();
        await reader.CopyToAsync(bytes, cancellationToken).ConfigureAwait(false);
        return new(bytes.ToArray());
    }

    public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken)
    {
        for (ReadOnlyMemory<byte> rest = Bytes; !rest.IsEmpty; rest = rest[int.Min(rest.Length, ChunkBytes)..])
        {
            _ = await writer.WriteAsync(rest[..int.Min(rest.Length, ChunkBytes)], cancellationToken)
                .ConfigureAwait(false);
        }
    }

    /// <summary>That of any rows before the first transaction, because equal states may have different bytes.</summary>
    public StateSummary Hash(CancellationToken cancellationToken) => new RowSnapshot(new(), []).Hash(cancellationToken);
}
