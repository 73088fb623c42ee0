using System.Threading.Tasks;
using CoreEngine.Clients.Wire;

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

    internal void Decline(string cause) => TrySetResult(new() { Declined = cause });

    internal Call TakeCall()
    {
        call.Id = Id;
        return call;
    }
}
