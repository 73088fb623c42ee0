using System;
using System.Globalization;

namespace CoreEngine.Simulation.Tracing;

/// <summary>Checks what must be durable before a send, and what a restart recovers (Raft paper, figure 2).</summary>
internal static class SpecDurability
{
    /// <summary>Checks the durable state that an event reports.</summary>
    internal static (string, string)? Judge(SpecReplica replica, ProtocolEvent e)
    {
        if (e.Name == EventNames.Persisted)
        {
            return JudgeWrite(replica, e);
        }

        if ((e.DurableTerm, e.DurableVote) != (replica.DurableTerm, replica.DurableVote))
        {
            return ("persisted", "term or vote became durable without a write");
        }

        // A leader's message may truncate the end of the log, on disk too.
        bool isTakenBack = e.DurableIndex < replica.DurableIndex
            && replica.Receiving?.Name == EventNames.ReceiveAppend;
        return isTakenBack || e.DurableIndex == replica.DurableIndex
            ? null
            : ("persisted", Text($"durable to {e.DurableIndex} after {replica.DurableIndex} without a write"));
    }

    /// <summary>Checks that no message is sent in a term that is not yet durable.</summary>
    internal static (string, string)? Send(SpecReplica replica, TracedMessage message) =>
        message.Term > replica.DurableTerm
            ? ("persisted-first", Text($"{message.Type} in term {message.Term}, durable is {replica.DurableTerm}"))
            : null;

    /// <summary>Checks that a restart recovers the durable state.</summary>
    internal static (string, string)? Recover(SpecReplica replica, ProtocolEvent e)
    {
        if (e.Term < replica.DurableTerm)
        {
            return ("recovery", Text($"term {e.Term} recovered, {replica.DurableTerm} was durable"));
        }

        if (e.Term == replica.DurableTerm && replica.DurableVote != 0 && e.Vote != replica.DurableVote)
        {
            return ("recovery", Text($"vote {e.Vote} recovered, {replica.DurableVote} was durable in term {e.Term}"));
        }

        if ((ulong)e.Terms.Count < replica.DurableIndex)
        {
            return ("recovery", Text($"{e.Terms.Count} entries recovered, {replica.DurableIndex} were durable"));
        }

        for (int i = 0; i < (int)replica.DurableIndex; i++)
        {
            if (e.Terms[i] != replica.Log[i])
            {
                return ("recovery", Text($"entry {i + 1} recovered with term {e.Terms[i]}, not {replica.Log[i]}"));
            }
        }

        return null;
    }

    private static (string, string)? JudgeWrite(SpecReplica replica, ProtocolEvent e)
    {
        if (e.DurableTerm < replica.DurableTerm || !replica.Held.Contains((e.DurableTerm, e.DurableVote)))
        {
            return ("persisted", Text($"term {e.DurableTerm}, vote {e.DurableVote} became durable and was never held"));
        }

        if (e.DurableIndex < replica.DurableIndex || e.DurableIndex > (ulong)replica.Log.Count)
        {
            return ("persisted", Text($"durable to {e.DurableIndex} of {replica.Log.Count} entries"));
        }

        replica.Durable.Add((e.DurableTerm, e.DurableVote));
        return null;
    }

    private static string Text(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);
}
