using System.Threading.Tasks;

namespace CoreEngine.Recipes.Transactions;

/// <summary>Decides whether a snapshot includes every commit that was acknowledged before a call began. All attempts
/// of the call share it.</summary>
/// <remarks>Only a snapshot that stays before a change can miss one. The bound is the highest clock of any group,
/// taken after the call began. Taken after that change it would be too high, so it helps only the next attempt.
/// </remarks>
internal sealed class StartBound(StoreClient client)
{
    private Task<SnapshotTime>? _bound = client.TrustedWait() is null
        ? null
        : Task.FromResult(new SnapshotTime(client.Clock.Now));

    /// <summary>Asks for the bound, unless it is known or on its way.</summary>
    internal void Request()
    {
        if (_bound is null or { IsCompletedSuccessfully: true, Result.Refusal: not null })
        {
            _bound = client.Probes.ShareAsync();
        }
    }

    internal async ValueTask<bool> IsReachedByAsync(ulong timestamp)
    {
        if (_bound is { } bound)
        {
            // While a group is down, the caller runs again instead, and needs only the groups that it reads.
            await ((Task)bound).WaitAsync(ClockProbes.HoldMax, client.Router.Time)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (bound.IsCompleted && await bound.ConfigureAwait(false) is { Refusal: null } time)
            {
                return time.Timestamp <= timestamp;
            }
        }

        Request();
        return false;
    }
}
