using System;
using System.IO;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Tests.Checkpoints;

/// <summary>Concatenates its commands. Its digest is only their length, so it cannot vouch for a snapshot.</summary>
internal sealed class BlobMachine : IStateMachine
{
    public bool InlineSafe => false;

    public ulong StateDigest => (ulong)State.Length + DigestError;

    internal byte[] State { get; private set; } = [];

    internal ulong DigestError { get; init; }

    /// <summary>A byte of the snapshot that is not part of the state, like the order of a dictionary.</summary>
    internal byte Layout { get; set; }

    public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
    {
        foreach (CommittedEntry entry in batch)
        {
            State = [.. State, .. entry.Command];
        }
    }

    public ISnapshot Capture() => new View((byte[])[Layout, .. State]);

    public async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        using var bytes = new MemoryStream();
        await reader.CopyToAsync(bytes, cancellationToken);
        State = bytes.ToArray()[1..];
    }

    private sealed class View(ReadOnlyMemory<byte> bytes) : ISnapshot
    {
        public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken) =>
            await writer.WriteAsync(bytes, cancellationToken);
    }
}
