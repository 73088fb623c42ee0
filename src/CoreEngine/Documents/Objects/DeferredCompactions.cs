using System.Collections.Concurrent;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Text;

namespace CoreEngine.Documents;

/// <summary>Compacts texts once a large deletion is in the closed cut, because no further edit may come to do it.
/// Thread-safe.</summary>
internal sealed class DeferredCompactions
{
    /// <summary>Smaller deletions in one flush or import wait for further edits.</summary>
    internal const int DeletedMin = 256;

    private const int TextsMax = 4096;
    private const int AttemptsMax = 4;

    private readonly ConcurrentDictionary<DocumentText, (DocumentToken After, int Attempt)> _waiting = new();
    private VersionVector? _checkedAt;
    private Task _running = Task.CompletedTask;

    /// <summary>Checks a text once the token's changes are closed.</summary>
    internal void Add(DocumentText text, DocumentToken after, int attempt = 1)
    {
        if (_waiting.Count < TextsMax || _waiting.ContainsKey(text))
        {
            _waiting[text] = (after, attempt);
            Volatile.Write(ref _checkedAt, null);
            text.Handle.Document.Replication.WakeFromAnyThread();
        }
    }

    /// <summary>Shard's thread only. Starts on the texts that a new cut has released, one text at a time.</summary>
    internal void Turn(DocumentReplication document)
    {
        if (!_running.IsCompleted || _waiting.IsEmpty)
        {
            return;
        }

        VersionVector closed = document.Machine.State.Closed;
        if (!closed.Equals(Interlocked.Exchange(ref _checkedAt, closed)))
        {
            var copy = new VersionVector(closed);
            _running = Task.Run(() => CompactAsync(copy));
            _running.ConfigureAwait(false).GetAwaiter().OnCompleted(document.WakeFromAnyThread);
        }
    }

    private async Task CompactAsync(VersionVector closed)
    {
        foreach ((DocumentText text, (DocumentToken After, int Attempt) wait) in _waiting)
        {
            if (!wait.After.IsCoveredBy(closed) || !_waiting.TryRemove(new(text, wait)))
            {
                continue;
            }

            Reading<bool> isDue = await text.Handle.Document.ReadAsync(
                text.Handle.Path, (_, row) => TextCompaction.IsDue(text.Handle.Document.State, row), default, default)
                .ConfigureAwait(false);
            if (!isDue.IsGranted || !isDue.Value)
            {
                continue;
            }

            DocumentReceipt? written = await text.CompactCoreAsync(default).ConfigureAwait(false);

            // The snapshot may have had to wait for later batches, or a concurrent removal may leave it behind.
            if (wait.Attempt < AttemptsMax)
            {
                Add(text, written is { Token.IsValid: true } ? written.Value.Token : isDue.Token, wait.Attempt + 1);
            }
        }
    }
}
