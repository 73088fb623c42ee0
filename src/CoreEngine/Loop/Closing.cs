using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Proposals;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Loop;

/// <summary>A shard's orderly shutdown.</summary>
internal static class Closing
{
    /// <summary>Refuses new calls and transfers leadership, to spare peers an election timeout.</summary>
    internal static void Begin(EngineLoop loop)
    {
        foreach (GroupRuntime group in loop.Groups)
        {
            group.BeginClose();
        }
    }

    /// <summary>
    /// Whether no proposal, leadership transfer, handover of a document or last snapshot is pending, apart from those
    /// in groups that can no longer reach a quorum.
    /// </summary>
    internal static bool IsDrained(EngineLoop loop)
    {
        // Ask every document, because each continues its handover when it is asked.
        bool owesPeers = false;
        foreach (GroupRuntime group in loop.Groups)
        {
            owesPeers |= group.Fault is null && group.OwesPeers?.Invoke() == true;
        }

        foreach (GroupRuntime group in loop.Groups)
        {
            if (group.Fault is null && (group.Driver.DelaysClose || group.Queue.Bytes > 0)
                && !IsAlone(loop, group.Context))
            {
                return false;
            }
        }

        foreach (GroupProposals group in loop.Proposals.Proposing.Waiting())
        {
            if (!IsAlone(loop, group.Context))
            {
                return false;
            }
        }

        return IsHopeless(loop, loop.Proposals.Undecided) && IsHopeless(loop, loop.Proposals.Retrying)
            && !IsDelayed(loop) && !owesPeers;
    }

    private static bool IsDelayed(EngineLoop loop)
    {
        bool isDelayed = false;
        foreach (GroupRuntime group in loop.Groups)
        {
            isDelayed |= group.Fault is null && group.DelaysStop?.Invoke() == true;
        }

        return isDelayed;
    }

    private static bool IsHopeless(EngineLoop loop, UndecidedProposals proposals)
    {
        GroupProposals? known = null;
        for (ProposalSource? waiting = proposals.First; waiting is not null; waiting = waiting.Details.Later)
        {
            GroupProposals group = waiting.Owner!.Group;
            if (group != known && !IsAlone(loop, group.Context))
            {
                return false;
            }

            known = group;
        }

        return true;
    }

    /// <summary>
    /// Whether the group needs other members and none has been connected for a while. The last replica of a cluster to
    /// shut down must not wait for the others.
    /// </summary>
    private static bool IsAlone(EngineLoop loop, GroupContext group)
    {
        if (loop.Shard.Now - loop.Shard.LinksChangedNs < loop.Shard.LeaderlessTimeoutNs)
        {
            return false;
        }

        Configuration configuration = group.Configuration;
        int self = configuration.IndexOf(loop.Shard.Replica);
        foreach (ConfigurationMember member in configuration.Members)
        {
            if (loop.Peers.IsLinked(member.Replica))
            {
                return false;
            }
        }

        return self < 0 || !new QuorumSystem(configuration).IsQuorum(1UL << self);
    }

    /// <summary>Completes undecided proposals as Unknown and tries to mark the log as cleanly closed.</summary>
    internal static void Seal(EngineLoop loop)
    {
        foreach (GroupRuntime group in loop.Groups)
        {
            if (group.Fault is null && group.DelaysStop?.Invoke() == true)
            {
                group.Context.Report(
                    LogEvent.SnapshotSkipped,
                    "stopping without a snapshot, because CloseTimeout has passed. The next start replays the commands "
                    + "since the last one");
            }

            loop.Proposals.EndAll(group.Proposals);
            bool canWrite = true;
            while (canWrite && !Persister.TryStageStop(loop, group))
            {
                canWrite = loop.Shard.Log.TryFlush();
            }
        }

        if (!loop.Shard.Log.Seal())
        {
            loop.Shard.Options.Report(
                LogEvent.ShutdownIncomplete,
                "the log could not be sealed; the next start will look for its end, and loses nothing");
        }
    }
}
