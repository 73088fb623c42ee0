using System;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Encoding;

namespace CoreEngine.Recipes.Locks;

/// <summary>A state machine that contains a lock table.</summary>
internal interface ILockHost : IStateMachine
{
    LockTable Locks { get; }
}

/// <summary>The state machine of a group of locks. Open a group with it on every replica, and use the group through a
/// <see cref="LockProvider"/>.</summary>
public sealed class LockStateMachine : IStateMachine, ILockHost
{
    private readonly LockTable _table = new();

    /// <inheritdoc/>
    public bool InlineSafe => true;

    /// <inheritdoc/>
    public ulong StateDigest => _table.Digest;

    LockTable ILockHost.Locks => _table;

    /// <inheritdoc/>
    public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
    {
        Span<byte> reply = stackalloc byte[LockReply.Bytes];
        foreach (CommittedEntry entry in batch)
        {
            _table.Apply(entry.Command, entry.Index, entry.Stamp).Write(reply);
            replies.Reply(entry, reply);
        }
    }

    /// <inheritdoc/>
    public ISnapshot? Capture() => new BytesSnapshot(_table.Capture());

    /// <inheritdoc/>
    public async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken) =>
        _table.Restore((await BytesSnapshot.ReadAsync(reader, cancellationToken).ConfigureAwait(false)).Span);
}
