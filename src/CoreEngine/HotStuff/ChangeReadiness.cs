using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Checkpoints;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.HotStuff;

/// <summary>Whether a replica holds the private key for a public one. The values are sent to peers.</summary>
internal enum KeyState : byte
{
    Unknown = 0,
    Missing = 1,

    /// <summary>It may endorse a handover, but not vote.</summary>
    Retired = 2,
    Usable = 3,
}

/// <summary>Lets the new members of a list catch up, and finds out whether the list could commit and sign.</summary>
/// <remarks>A member answers only for itself, so a lie does no more harm than that member's silence.</remarks>
internal sealed class ChangeReadiness
{
    /// <summary>How long new members may keep fetching the log without becoming members.</summary>
    private const long InvitationNs = 10 * 60 * 1_000_000_000L;

    private readonly EngineLoop _loop;
    private readonly GroupRuntime _group;
    private readonly HotStuffDriver _driver;
    private readonly Roster _current;
    private readonly ConfigurationMember[] _joiners;
    private readonly Dictionary<(uint Replica, VerifyingKey Key), KeyState> _keys = [];
    private ulong _requiredIndex;
    private long _startedNs;

    internal ChangeReadiness(EngineLoop loop, GroupRuntime group, HotStuffDriver driver, Roster wanted)
    {
        (_loop, _group, _driver) = (loop, group, driver);
        (_current, Wanted) = (driver.Ledger.State.Roster, wanted);
        _joiners = [.. wanted.ToConfiguration(0).Members.ToArray().Where(row => _current.KeyOf(row.Replica) is null)];
        driver.Links.Invited = [.. _joiners.Select(static row => row.Replica)];
        driver.Links.Announce();
        Restart();
    }

    internal Roster Wanted { get; }

    internal bool IsOver => _current != _driver.Ledger.State.Roster || _loop.Shard.Now - _startedNs >= InvitationNs;

    /// <summary>Half of a call's time is left for the other approvals.</summary>
    private bool MayWait => _loop.Shard.Now - _startedNs < _loop.Shard.ProposalTimeoutNs / 2;

    private KeyRing Signers => GroupCheckpoints.Of(_group)!.Handover.Current;

    /// <summary>The members of the list that could endorse it, with the keys that they need for that.</summary>
    private IEnumerable<MemberKey> Endorsers => Signers.Members.Where(key => Wanted.Ring.IndexOf(key.Replica) >= 0);

    /// <summary>Starts the wait, and forgets earlier answers.</summary>
    internal void Restart()
    {
        (_requiredIndex, _startedNs) = (_group.Suffix.LastIndex, _loop.Shard.Now);
        _keys.Clear();
        Poll();
    }

    /// <summary>Once per heartbeat: connects to the new members and asks every member about its keys.</summary>
    internal void Poll()
    {
        Array.ForEach(_joiners, _loop.PeerConnections.Invite);
        Span<byte> body = stackalloc byte[VerifyingKey.Bytes];
        foreach (MemberKey key in Wanted.Ring.Members.Union(Endorsers))
        {
            _ = _keys.TryAdd((key.Replica, key.Key), KeyState.Unknown);
            if (_loop.Peers.IsLinked(key.Replica))
            {
                key.Key.Write(body);
                _driver.Links.Send(key.Replica, MessageType.HotStuffKeyQuery, 0, body);
            }
        }
    }

    internal DropReason Receive(uint from, VerifyingKey key, ulong state)
    {
        if (state > (ulong)KeyState.Usable || !_keys.ContainsKey((from, key)))
        {
            return DropReason.Stale;
        }

        _keys[(from, key)] = (KeyState)state;
        return DropReason.None;
    }

    /// <param name="refusal">Why the list must not be approved, or default.</param>
    /// <returns>False while waiting may change the answer.</returns>
    internal bool TryDecide(bool mayLag, out Refusal refusal)
    {
        bool isHandoverPending = Signers.Digest != _current.Ring.Digest;
        refusal = Require(Wanted.Ring.Quorum, Wanted.Ring.Members, KeyState.Usable, mayLag);
        if (refusal.Code == RefusalCode.None && !(isHandoverPending && mayLag))
        {
            // While a handover is pending, only a list that can complete it is safe.
            refusal = Require(SignerChain.EndorsementsNeeded(Signers, true), Endorsers, KeyState.Retired, mayLag);
            bool staysPending = isHandoverPending && refusal.Code != RefusalCode.None;
            refusal = staysPending ? new Refusal(RefusalCode.HandoverPending) : refusal;
        }

        bool isCatchingUp = !mayLag && _joiners.Any(
            row => CauseOf(row.Key!, KeyState.Usable, mayLag).Code == RefusalCode.MemberLags);
        return !MayWait || (refusal.Code == RefusalCode.None && !isCatchingUp && !isHandoverPending);
    }

    internal void End()
    {
        _driver.Links.Invited = [];
        Array.ForEach(_joiners, row => _loop.PeerConnections.LinkEnded(row.Replica));
    }

    /// <returns>Default if enough members are ready, or else why one is not. A new member is named first.</returns>
    private Refusal Require(int count, IEnumerable<MemberKey> members, KeyState needed, bool mayLag)
    {
        Refusal[] causes =
            [.. members.OrderBy(_current.Ring.Members.Contains).Select(key => CauseOf(key, needed, mayLag))];
        Refusal tooFew = new(RefusalCode.TooFewMembersKept, (ulong)causes.Length, (ulong)count);
        return causes.Count(static cause => cause.Code == RefusalCode.None) >= count
            ? default
            : causes.FirstOrDefault(static cause => cause.Code != RefusalCode.None, tooFew);
    }

    private Refusal CauseOf(MemberKey key, KeyState needed, bool mayLag)
    {
        if (key.Replica == _loop.Shard.Replica)
        {
            return _driver.Consensus.StateOf(key.Key) < needed ? new(RefusalCode.KeyNotLoaded, key.Replica) : default;
        }

        PeerReport? peer = _driver.Links.Find(key.Replica);
        KeyState state = peer is null || peer.ValidUntilNs <= _loop.Shard.Now ? KeyState.Unknown
            : _keys.GetValueOrDefault((key.Replica, key.Key));
        return state switch
        {
            KeyState.Unknown when mayLag && !(MayWait && _loop.Peers.IsLinked(key.Replica)) => default,
            KeyState.Unknown => new(RefusalCode.MemberUnreachable, key.Replica),
            _ when state < needed => new(RefusalCode.KeyNotLoaded, key.Replica),
            _ when !mayLag && peer!.LastIndex < _requiredIndex =>
                new(RefusalCode.MemberLags, key.Replica, _requiredIndex - peer.LastIndex),
            _ => default,
        };
    }
}
