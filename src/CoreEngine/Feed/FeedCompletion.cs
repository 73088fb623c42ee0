using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Threading;

namespace CoreEngine.Feed;

/// <summary>A result that the shard produces. The consumer continues on a worker, never on the shard's thread.
/// </summary>
internal sealed class FeedCompletion<T>(IWorkers workers) : IThreadPoolWorkItem
{
    private readonly TaskCompletionSource<(T? Value, Refusal Refusal)> _source = new();
    private (T? Value, Refusal Refusal) _result;

    internal void Complete(T? value)
    {
        _result = (value, default);
        workers.Run(this);
    }

    internal void Refuse(Refusal refusal)
    {
        _result = (default, refusal);
        workers.Run(this);
    }

    /// <exception cref="FeedException">It was refused.</exception>
    internal async ValueTask<T?> WaitAsync(CancellationToken cancellationToken)
    {
        (T? value, Refusal refusal) = await _source.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        return refusal.Code == RefusalCode.None ? value : throw new FeedException(refusal);
    }

    public void Execute() => _source.SetResult(_result);
}
