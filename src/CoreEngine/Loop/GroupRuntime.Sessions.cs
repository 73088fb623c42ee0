using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol.Sessions;

namespace CoreEngine.Loop;

/// <summary>The group's sessions, whom it hears, and which proposals are taken or answered otherwise than
/// most.</summary>
internal sealed partial class GroupRuntime
{
    private EarlyAnswers? _early;
    private bool _isHurried;

    /// <summary>Proposals that asked for less than a quorum.</summary>
    internal EarlyAnswers Early => _early ??= new EarlyAnswers();

    /// <summary>The leader's medium may have moved.</summary>
    internal void ReleaseEarly(EngineLoop loop)
    {
        if (Pending.HasLocal)
        {
            EarlyAnswers.ReleasePlain(loop, this);
        }

        _early?.Release(loop, this);
    }

    /// <summary>Any thread: what was queued last waits for no medium, so it is taken at once. Set behind the queue,
    /// cleared before it is looked at.</summary>
    internal bool IsHurried => Volatile.Read(ref _isHurried);

    /// <inheritdoc cref="IsHurried"/>
    internal void Hurry(Durability level)
    {
        if (level == Durability.Memory)
        {
            Volatile.Write(ref _isHurried, true);
        }
    }

    /// <summary>The queue is about to be emptied.</summary>
    internal void EndHurry()
    {
        if (IsHurried)
        {
            _ = Interlocked.Exchange(ref _isHurried, false);
        }
    }

    /// <summary>No other replica is heard: the group has stopped, or is this replica's alone.</summary>
    internal bool IsDeaf => Fault is not null || Options.IsLocal;

    /// <summary>What every replica must mean by this group's ID.</summary>
    internal GroupIdentity Identity => new(Name, Contract.Fingerprint(), Options.IsLocal);

    /// <summary>The hash of <see cref="Identity"/>, cached for the hot path.</summary>
    internal ulong IdentityHash => field != 0 ? field : field = Identity.Hash;

    /// <inheritdoc cref="IdentityCheck.Explain"/>
    internal ProgressReport WithConflicts(ProgressReport report) => _loop.Identities.Explain(Number, report);

    /// <summary>Proposals in this replica's own log that are undecided and no plain ones.</summary>
    internal int NotedInLog { get; set; }

    /// <summary>Client sessions: between the log and the machine.</summary>
    internal SessionStage Sessions { get; } = new();

    /// <summary>When the group wants a turn at the latest. Monotonic nanoseconds.</summary>
    internal long Deadline => long.Min(
        long.Min(Core.Deadline, SessionKeeper.DeadlineOf(this)),
        long.Min(MemberChanges.DeadlineAfter(_loop.Now), Snapshots.Deadline));

    /// <summary>The newest configuration of which another member has told that it is committed.</summary>
    internal ulong ToldEpoch { get; set; }

    /// <summary>Behind a forced recovery the entries are counted anew: those who were given up tell of another
    /// history.</summary>
    internal bool IsForced => Suffix.Configurations.Latest.ForcedEpoch != 0;

    /// <summary>The newest configuration that is known to be committed, here or elsewhere.</summary>
    internal ulong AgreedEpoch =>
        IsForced ? CommitProof.ConfigEpoch : ulong.Max(CommitProof.ConfigEpoch, ToldEpoch);

    /// <summary>The leader that took nothing of what was handed to it last, in which term, and until when it is not
    /// asked again. Monotonic nanoseconds.</summary>
    internal (uint Leader, ulong Term, long UntilNs) GivesWay { get; set; }

    /// <summary>When a leader looks for idle sessions next. Monotonic nanoseconds.</summary>
    internal long SessionsLookedAt { get; set; }

    /// <summary>Any thread: proposes from within an async method.</summary>
    internal ValueTask<Receipt> AskAsync(
        in ProposalTerms terms,
        ReadOnlyMemory<byte> command,
        Memory<byte> reply,
        CancellationToken cancellationToken) =>
        ProposeAsync(command.Span, reply, terms, out _, cancellationToken);

    private bool IsTooLarge(int length, out Refusal refusal)
    {
        int limit = int.Min(Limits.EntryBytesMax, Queue.PayloadBytesMax - EntryIdentity.BytesMax);
        refusal = length > limit ? new Refusal(RefusalCode.EntryTooLarge, (ulong)length, (ulong)limit) : default;
        return length > limit;
    }
}
