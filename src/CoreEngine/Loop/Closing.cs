using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Proposals;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Loop;

/// <summary>The orderly end of a shard.</summary>
internal static class Closing
{
    /// <summary>
    /// The end begins: nothing new is taken, and where this replica leads another one shall, so that nobody has to
    /// notice our silence first.
    /// </summary>
    internal static void Begin(EngineLoop loop)
    {
        foreach (GroupRuntime group in loop.Groups)
        {
            group.BeginClose();
        }
    }

    /// <summary>
    /// True when no proposal waits in any group: decided, or still in a queue that is refused anyway, or without any
    /// member that could decide it.
    /// </summary>
    internal static bool IsDrained(EngineLoop loop)
    {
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

        return IsHopeless(loop, loop.Proposals.Undecided) && IsHopeless(loop, loop.Proposals.Retrying);
    }

    private static bool IsHopeless(EngineLoop loop, UndecidedProposals proposals)
    {
        GroupProposals? known = null;
        for (ProposalSource? waiting = proposals.First; waiting is not null; waiting = waiting.Note.Later)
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

    /// <summary>Nobody else has been linked for a while, and the group needs others: the last one of a cluster to end
    /// does not wait for those that have ended before.</summary>
    private static bool IsAlone(EngineLoop loop, GroupContext group)
    {
        if (loop.Shard.Now - loop.Shard.LinksChangedNs < loop.Shard.LeaderlessPatienceNs)
        {
            return false;
        }

        Configuration configuration = group.Configuration;
        int self = configuration.PlaceOf(loop.Shard.Replica);
        foreach (ConfigurationMember member in configuration.Members)
        {
            if (loop.Peers.IsLinked(member.Replica))
            {
                return false;
            }
        }

        return self < 0 || !new QuorumSystem(configuration).IsQuorum(1UL << self);
    }

    /// <summary>
    /// Ends what is undecided as Unknown and marks the log as closed in good order, as far as the medium lets it.
    /// </summary>
    internal static void Seal(EngineLoop loop)
    {
        foreach (GroupRuntime group in loop.Groups)
        {
            loop.Proposals.EndAll(group.Proposals);
        }

        if (!loop.Shard.Log.Seal())
        {
            loop.Shard.Options.Report(
                LogEvent.ShutdownIncomplete,
                "the log could not be sealed; the next start will look for its end, and loses nothing");
        }
    }
}
