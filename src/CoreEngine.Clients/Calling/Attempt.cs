using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using CoreEngine.IO;

namespace CoreEngine.Clients.Calling;

/// <summary>One call on one connection. Its result is null if it was sent and got no reply.</summary>
/// <param name="mayRepeat">Running it twice does no harm.</param>
internal sealed class Attempt(Call call, int bytes, bool mayRepeat)
    : TaskCompletionSource<Reply?>(TaskCreationOptions.RunContinuationsAsynchronously)
{
    internal const string TooManyWatches = "this client has too many live queries and queued locks";

    /// <summary>0 until it is sent.</summary>
    internal ulong Id { get; set; }

    internal int Bytes => bytes;

    internal bool MayRepeat => mayRepeat;

    internal bool IsWatch { get; } = call.IsWatch;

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

    internal Call TakeCall()
    {
        call.Id = Id;
        return call;
    }
}
