using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Sqlite;

namespace CoreEngine;

/// <content>Removes deleted rows from the file and its WAL.</content>
public abstract partial class SqliteStateMachine<TCommand, TReply> : IErasableDatabase
{
    /// <summary>The index of the last erasure for which only the WAL is left to do.</summary>
    private ulong _rewrittenAt;

    async ValueTask<bool> IErasableDatabase.TryEraseAsync(ulong index, CancellationToken cancellationToken)
    {
        bool isTruncated;
        try
        {
            if (_rewrittenAt != index)
            {
                await RewriteAsync(index, cancellationToken).ConfigureAwait(false);
                _rewrittenAt = index;
            }
        }
        finally
        {
            // After a failure this returns the WAL's space to a disk that may be full.
            using CommandRunner.EngineScope scope = Runner.Enter();
            _isReset = false;
            PrepareConnection();
            isTruncated = SqliteErasure.TryTruncateWal(Connection);
        }

        return isTruncated;
    }

    private async Task RewriteAsync(ulong index, CancellationToken cancellationToken)
    {
        using (Runner.Enter())
        {
            Runner.VerifyFile();
            SqliteErasure.ZeroFreePages(Connection, index);
        }

        using var view = (SqliteSnapshot)Capture();
        using CommandRunner.EngineScope scope = Runner.Enter();
        await SqliteErasure.RewriteAsync(Connection, view, cancellationToken).ConfigureAwait(false);
        Load();
    }
}
