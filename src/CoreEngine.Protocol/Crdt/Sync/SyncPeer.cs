using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>What this replica knows of another one, and what is under way between the two.</summary>
internal sealed class SyncPeer(uint id)
{
    /// <summary>Places for pushed messages.</summary>
    internal const int PushSlots = 64;

    private readonly (ulong Last, int Bytes)[] _pushed = new (ulong, int)[PushSlots];
    private int _firstPushed;

    /// <summary>The replica's number.</summary>
    internal uint Id { get; } = id;

    /// <summary>Messages reach it, as far as the transport knows.</summary>
    internal bool IsUp { get; set; }

    /// <summary>It has told what it has since the link came up: before that nothing is pushed, for it may have all, or
    /// something else.</summary>
    internal bool HasSpoken { get; set; }

    /// <summary>It has other events than we in the same places: two have written under one number. Until that is
    /// settled neither takes anything from the other: what an event refers to would be something else there.</summary>
    internal bool IsApart { get; set; }

    /// <summary>Its last digest showed two writers with one actor ID, so <see cref="Known"/> may refer to other events
    /// than ours and proves no copy.</summary>
    internal bool IsForked { get; set; }

    /// <summary>What it says to have on its medium.</summary>
    internal VersionVector Known { get; } = new();

    /// <summary>Under which number the events were written that are pushed.</summary>
    internal int PushActor { get; private set; }

    /// <summary>Own events up to here were sent, or are known there.</summary>
    internal ulong Sent { get; private set; }

    /// <summary>Messages of them that are not acknowledged.</summary>
    internal int PushedCount { get; private set; }

    /// <summary>Their bytes.</summary>
    internal int PushedBytes { get; private set; }

    /// <summary>When they are sent again.</summary>
    internal long ResendAtNs { get; set; } = long.MaxValue;

    /// <summary>How long that wait is by now.</summary>
    internal long ResendNs { get; set; }

    /// <summary>It has sent events and waits to hear that they are safe.</summary>
    internal bool OwesAcknowledgement { get; set; }

    /// <summary>What was acknowledged to it, as far as that surely arrived.</summary>
    internal VersionVector Told { get; } = new();

    /// <summary>It has asked for our digest.</summary>
    internal bool OwesDigest { get; set; }

    /// <summary>When it is asked for its digest; <see cref="long.MaxValue"/>: it need not be.</summary>
    internal long DigestAtNs { get; set; } = long.MaxValue;

    /// <summary>How long that wait is by now.</summary>
    internal long DigestNs { get; set; }

    /// <summary>Its state was equal to ours after so many changes of ours.</summary>
    internal ulong EqualAt { get; set; } = ulong.MaxValue;

    /// <summary>It was asked after so many changes of ours.</summary>
    internal ulong AskedAt { get; set; } = ulong.MaxValue;

    /// <summary>When events that it has and we lack are asked for.</summary>
    internal long PullAtNs { get; set; } = long.MaxValue;

    /// <summary>Until when its answer is waited for; 0: it was not asked.</summary>
    internal long ServedByNs { get; set; }

    /// <summary>How many intervals had been taken from anybody when it was asked.</summary>
    internal ulong PulledAt { get; set; }

    /// <summary>The next question waits so long when the last answer brought nothing.</summary>
    internal long PullNs { get; set; }

    /// <summary>The first actor that the next question is about, where there are too many for one.</summary>
    internal int PullFrom { get; set; }

    /// <summary>The future timestamp for which its events are held back; 0 if none are.</summary>
    internal ulong RefusedStamp { get; set; }

    /// <summary>How far its hybrid clock was ahead of our wall clock when its own wall clock was last correct.
    /// </summary>
    internal ulong AcceptedLeadMs { get; set; }

    /// <summary>The earliest time for the next <see cref="SyncMessage.ClockRequest"/>.</summary>
    internal long ClockRequestAtNs { get; set; }

    /// <summary>Own events are pushed from what the peer has on.</summary>
    internal void BeginPush(int actor)
    {
        PushActor = actor;
        Sent = Known[actor];
        PushedCount = 0;
        PushedBytes = 0;
        ResendAtNs = long.MaxValue;
    }

    /// <summary>Own events up to a sequence left.</summary>
    internal void NotePushed(ulong last, int bytes)
    {
        Invariant.Holds(last > Sent);
        Invariant.Holds(PushedCount < PushSlots);
        _pushed[(_firstPushed + PushedCount) % PushSlots] = (last, bytes);
        PushedCount++;
        PushedBytes += bytes;
        Sent = last;
    }

    /// <summary>Forgets the messages that are known to have arrived.</summary>
    /// <returns>True when there were any.</returns>
    internal bool SettlePushed()
    {
        ulong known = Known[PushActor];
        bool any = false;
        while (PushedCount > 0 && _pushed[_firstPushed].Last <= known)
        {
            PushedBytes -= _pushed[_firstPushed].Bytes;
            _firstPushed = (_firstPushed + 1) % PushSlots;
            PushedCount--;
            any = true;
        }

        Sent = ulong.Max(Sent, known);
        return any;
    }
}
