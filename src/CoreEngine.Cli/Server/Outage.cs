using System;
using CoreEngine.Model;

namespace CoreEngine.Cli.Server;

/// <summary>Remembers that a connection's command failed after a long wait. The commands that queued up behind it
/// have waited as long, so they are refused at once instead of each after a timeout of its own.</summary>
/// <remarks>Loop's thread only.</remarks>
internal sealed class Outage(Group group)
{
    private const int LongWaitMs = 1000;

    private ulong _applied;

    /// <summary>The level of a read that failed. A read of another weak level may still succeed.</summary>
    private Read? _level;

    /// <summary>The reply to the commands that are not started.</summary>
    internal Refusal Refusal { get; private set; }

    /// <summary>Whether writes and linearizable reads are refused. Any progress of the group ends that.</summary>
    internal bool IsActive => Refusal.Code != RefusalCode.None && group.Frontiers.Applied == _applied;

    /// <summary>Why a proposal that was made at this time did not commit.</summary>
    internal static Refusal CauseOf(in Receipt receipt, long startMs) => receipt.Outcome == Outcome.Refused
        ? receipt.Refusal
        : new Refusal(RefusalCode.NoQuorum, (ulong)(Environment.TickCount64 - startMs));

    internal bool Refuses(in Read level) => IsActive && (level == Read.Linearizable || level == _level);

    /// <summary>Records the failure of a command that started at this time.</summary>
    /// <param name="level">Null for a write.</param>
    internal void Record(Refusal refusal, long startMs, Read? level = null)
    {
        if (Environment.TickCount64 - startMs >= LongWaitMs)
        {
            (Refusal, _applied, _level) = (refusal, group.Frontiers.Applied, level ?? _level);
        }
    }

    /// <summary>No more input is waiting, so the next command gets its full time.</summary>
    internal void End() => (Refusal, _level) = (default, null);
}
