using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model;

namespace CoreEngine.Hosting.Farm;

/// <summary>Remembers that a group did not answer, so that only one probe waits for it. Thread-safe.</summary>
/// <param name="engine">The group's engine.</param>
/// <param name="group">The service's group.</param>
/// <param name="monitor">Holds and reports the outage.</param>
internal sealed class QuorumWatch(Engine engine, Group group, ServiceMonitor monitor)
{
    private static readonly TimeSpan ProbePause = TimeSpan.FromMilliseconds(200);

    private volatile bool _hasFormed;

    internal bool IsDown => monitor.Outage is not null;

    internal bool HasFormed => _hasFormed || (_hasFormed = group.Members.Epoch != 0);

    internal void Fail(string consequence, string cause)
    {
        if (monitor.TryBeginOutage($"{consequence} until its group answers. {cause}"))
        {
            _ = ProbeAsync();
        }
    }

    /// <summary>Asks if a majority has never had the group, as during the release that adds it. It is then empty.
    /// </summary>
    /// <returns>Null if not. Otherwise the peers' replies.</returns>
    internal async Task<Rollout?> AskIfNewAsync()
    {
        if (HasFormed || !engine.Host.Standing.Current.MayServe)
        {
            return null;
        }

        uint[] voters = [.. engine.Members.Where(static it => it.Kind != MemberKind.Learner).Select(it => it.Replica)];
        uint[] up = [.. engine.Peers.Where(static it => it.IsReachable).Select(it => it.Replica).Intersect(voters)];
        Rollout rollout = await Rollout.AskAsync(engine, up).ConfigureAwait(false);
        int answers = rollout.Answers + voters.Count(id => id == engine.Replica);
        return rollout.IsNew(group.Name) && 2 * answers > voters.Length ? rollout : null;
    }

    private async Task ProbeAsync()
    {
        while (IsDown && !group.Stopped.IsCompleted)
        {
            await Ambient.Delay(ProbePause).ConfigureAwait(false);
            if ((await group.ReadAsync(Read.Probe).ConfigureAwait(false)).IsGranted)
            {
                monitor.EndOutage();
                return;
            }
        }
    }
}
