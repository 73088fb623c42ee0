using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using CoreEngine.IO;

namespace CoreEngine.Clients.Calling;

/// <summary>One call on one connection. Its result is null if it was sent and got no reply.</summary>
/// <param name="mayRepeat">Running it twice does no harm.</param>
internal sealed class Attempt(Call call, int bytes, bool mayRepeat)
    : TaskCompletionSource<Reply?>(TaskCreationOptions.RunContinuationsAsynchronously), IThreadPoolWorkItem
{
    private Reply? _reply;

    /// <summary>0 until it is sent.</summary>
    internal ulong Id { get; set; }

    /// <summary>The <see cref="Ambient.TickCount"/> at which it was sent.</summary>
    internal long SentMs { get; set; }

    /// <summary>Its caller no longer waits.</summary>
    internal bool IsCancelled { get; set; }

    internal CallKind Kind { get; } = new(call.Service, call.Method);

    internal int Bytes => bytes;

    internal bool MayRepeat => mayRepeat;

    internal bool IsWatch { get; } = call.IsWatch;

    /// <summary>A watch, unless it asks for a first result, which is due at once.</summary>
    internal bool AwaitsChange => IsWatch && call.Query?.Unless.IsEmpty != true;

    /// <inheritdoc cref="CallTerms.Renew"/>
    internal Action<Call>? Renew { get; init; }

    /// <summary>It does not wait for the slots of ordinary calls.</summary>
    internal bool IsUrgent { get; init; }

    /// <summary>The <see cref="Ambient.TickCount"/> until which it waits for a slot. Later, its key may have expired.
    /// </summary>
    internal long DueMs { get; init; }

    internal void Decline(string cause) => TrySetResult(new() { Declined = cause });

    /// <returns>Whether it has ended, now or earlier.</returns>
    internal bool EndIfOverdue()
    {
        if (Ambient.TickCount > DueMs)
        {
            Decline(Answer.Overloaded);
        }

        return Task.IsCompleted;
    }

    /// <summary>Resumes the caller through the pool's shared queue. The next send waits there too, so it comes after
    /// all callers of one batch, and takes their next calls together.</summary>
    /// <param name="isAlone">The batch has no other reply, so the caller resumes at once.</param>
    internal void Complete(Reply reply, bool isAlone)
    {
        _reply = reply;
        _ = isAlone ? TrySetResult(reply) : ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: Ambient.IsSimulated);
    }

    void IThreadPoolWorkItem.Execute() => TrySetResult(_reply);

    internal Call TakeCall()
    {
        call.Id = Id;
        Renew?.Invoke(call);
        return call;
    }
}
