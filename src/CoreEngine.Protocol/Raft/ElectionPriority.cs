using CoreEngine.Protocol.Membership;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// Delays a member's campaign by one step for each distinct higher priority, so that preferred members campaign first.
/// It can still win if they cannot.
/// </summary>
internal static class ElectionPriority
{
    /// <summary>The maximum number of steps.</summary>
    internal const int RanksMax = 3;

    /// <summary>The delay added to the election timeout; 0 if all priorities are equal.</summary>
    internal static long DelayNs(RaftState state)
    {
        if (state.Self < 0)
        {
            return 0;
        }

        byte own = state.Configuration.Members[state.Self].Priority;
        int ranks = 0;
        for (int i = 0; i < state.Configuration.Members.Length && ranks < RanksMax; i++)
        {
            ConfigurationMember member = state.Configuration.Members[i];
            ranks += member.MayLead && member.Priority > own && IsFirstOf(state.Configuration, i) ? 1 : 0;
        }

        return ranks * (state.Options.ElectionMaxNs - state.Options.ElectionMinNs);
    }

    private static bool IsFirstOf(Configuration configuration, int index)
    {
        for (int i = 0; i < index; i++)
        {
            ConfigurationMember member = configuration.Members[i];
            if (member.MayLead && member.Priority == configuration.Members[index].Priority)
            {
                return false;
            }
        }

        return true;
    }
}
