using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Lifecycle;

namespace CoreEngine.Histories;

/// <summary>A group or document that is stored here, but not open. It can neither pass on what it has nor catch up.
/// </summary>
/// <remarks>It leaves this replica ready: the one that lacks it is unready, and the rest must still be served.
/// </remarks>
internal sealed class ClosedHistory(UnopenedGroup stored, string? problem) : IHistory
{
    private const string OnlyCopy = "it was closed with changes that no other replica has confirmed. Keep this "
        + "replica's disk. If that lasts, open the document here and on another replica. " + DocumentHistory.NoSpare;

    public uint? Id => stored.Id;

    public string Name => stored.Label;

    public string? Declaration => null;

    public bool HoldsData => true;

    public EngineFault? Fault => null;

    public IEnumerable<string> Problems => problem is null ? [] : [problem];

    /// <summary>Lists those that need attention.</summary>
    internal static async Task<IHistory[]> ListAsync(IEngineHost host, CancellationToken cancellationToken)
    {
        UnopenedGroup[] closed = await host.ListClosedAsync(cancellationToken).ConfigureAwait(false);
        return closed is [] ? [] : await host.Loop.Requests.CallAsync<IHistory[]>(
            () =>
            {
                uint[] members = [.. host.Members.Select(static it => it.Replica)];
                return [.. closed.Select(it => new ClosedHistory(it, FindProblem(host, it, members)))
                    .Where(static it => it.Problems.Any())];
            },
            static () => [],
            cancellationToken).ConfigureAwait(false);
    }

    public Task<Finding> ProbeAsync(CancellationToken timeout) => Task.FromResult(new Finding(true, null));

    /// <summary>The members hold a newcomer back for their closed state, and its own is no copy yet.</summary>
    public ValueTask<string?> FindLackAsync(IReadOnlyDictionary<uint, int> holders, CancellationToken timeout) =>
        default;

    /// <summary>First shard's thread.</summary>
    private static string? FindProblem(IEngineHost host, UnopenedGroup stored, uint[] members)
    {
        if (host.Loop.Service<DocumentTurns>().OnlyCopies.Contains(stored.Id))
        {
            return members is [_] ? null : OnlyCopy;
        }

        uint[] lost = stored.FindLostCopies(host.Options.Replica, members, host.Loop.Peers.LinkedIncarnation);
        return lost is [] ? null
            : $"it is closed, and has lost its copy on replica {string.Join(", ", lost)}. Keep the remaining disks, "
                + "and open it on every replica, or delete it";
    }
}
