using System;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Model.Signing;
using CoreEngine.Proposals;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Releases;

namespace CoreEngine.HotStuff;

/// <summary>Runs the current epoch's core and connects it to the log and the network.</summary>
internal sealed class Consensus : IHotStuffHost
{
    private readonly ShardContext _shard;
    private readonly GroupRuntime _group;
    private readonly VoteStore _votes;
    private readonly LogWrites _writes;
    private readonly Ledger _ledger;
    private readonly GroupLinks _links;
    private readonly OwnBatches _batches;
    private readonly LogReserve _reserve;
    private readonly RoundPace _pace;
    private readonly long[] _dropped;
    private readonly EvidenceStore _evidence;
    private ISigner? _signer;

    internal Consensus(ShardContext shard, GroupRuntime group, VoteStore votes, HotStuffDriver driver, long[] dropped)
    {
        (_shard, _group, _votes, _dropped, _evidence) = (shard, group, votes, dropped, driver.Evidence);
        (_writes, _ledger, _links, _batches) = (driver.Writes, driver.Ledger, driver.Links, driver.Batches);
        (_reserve, _pace) = (driver.Reserve, driver.Pace);
        IsTimely = group.Machine is IDeadlineMachine machine ? command => !machine.IsOverdue(command) : null;
        CreateCore();
    }

    public bool CanCommit => _ledger.CanAppend && !_writes.IsBacklogged && JoiningKeys is null;

    public bool IsImporting { get; set; }

    public long TransferNs => _pace.TransferNs;

    /// <summary>The recent keys, until a snapshot that they vouch for is installed. No block is accepted before that,
    /// because former keys could have signed it, even in a history that ends with the recent keys.</summary>
    internal KeyRing? JoiningKeys { get; private set; }

    /// <summary>Checks a command's deadline; null if the group's commands have none.</summary>
    internal Func<ReadOnlySpan<byte>, bool>? IsTimely { get; }

    internal HotStuffCore Core { get; private set; }

    /// <summary>The ring that <see cref="Core"/> was created with.</summary>
    internal KeyRing Ring { get; private set; }

    internal long Deadline => IsPaused ? long.MaxValue : Core.Deadline;

    /// <summary>A leader whose disk hangs stops proposing, so that it is replaced before its buffers fill.</summary>
    private bool IsPaused => _writes.IsBacklogged
        || (Core.Leader == _shard.Replica && _shard.LogWait.SinceNs is > 0 and long sinceNs
            && _shard.Now - sinceNs >= _shard.CommitStallNs);

    public void Send(uint to, MessageType type, ReadOnlySpan<byte> body) =>
        _ = _links.Send(to, type, 0, body, Ring.Epoch);

    public long RoundNs(uint leader) => _pace.RoundNs(leader);

    public bool IsReceivingFrom(uint replica) => _links.FindUp(replica) is { Delivery.IsReceiving: true };

    public bool MayHaveLost(uint replica, long sinceNs) =>
        _links.Find(replica)?.Delivery is not { IsTracked: true } delivery || delivery.LostNs >= sinceNs;

    public void SaveBlock(ulong height, ReadOnlySpan<byte> block) =>
        _votes.SaveBlock(_writes, Ring.Epoch, Core.Height, height, block);

    public ulong SaveSafety(ReadOnlySpan<byte> record) => _votes.SaveSafety(_writes, Ring.Epoch, record);

    public bool IsValidBatch(ReadOnlySpan<byte> body) =>
        CommandBatch.IsValid(body, _group.Options.Byzantine!.ValidateCommand, GroupReleases.Of(_group));

    public bool IsOverdue(ReadOnlySpan<byte> body) => IsTimely is not null && !CommandBatch.IsValid(body, IsTimely);

    public bool IsDown(uint replica) =>
        _links.HasQuorum && (!_links.IsUpAndVoting(replica) || _reserve.IsSuspended(replica));

    public bool Commit(in CommittedBlock block) => _ledger.Append(block, _batches);

    void IHotStuffHost.Evidence(uint replica, EvidenceKind kind, ReadOnlySpan<byte> evidence)
    {
        Log(
            LogEvent.PeerMisbehaved,
            $"replica {replica} signed conflicting or invalid messages ({kind}); export the evidence and replace it");
        _evidence.Add(_writes, new Evidence(Ring, replica, kind, evidence));
    }

    public void RollbackDetected()
    {
        if (_group.Options.Byzantine!.IgnoresRollback)
        {
            return;
        }

        Log(
            LogEvent.VotingDisabled,
            "this replica's key signed a vote that its log lacks, so its directory was lost or restored, or the key "
            + "is used twice. It no longer votes; reconfigure the group with a new key for it");
        _votes.Retire(_signer!.Key);
        Core.StopVoting();
    }

    internal DropReason Receive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        DropReason reason = header.KeyEpoch != Ring.Epoch || JoiningKeys is not null ? DropReason.Stale
            : _writes.IsBacklogged ? DropReason.OverBudget
            : Core.Receive(header.From, (MessageType)header.Type, body);
        FollowLedger();
        return reason;
    }

    internal bool Import(ReadOnlySpan<byte> block, ReadOnlySpan<byte> proof)
    {
        bool isImported = Core.Import(block, proof);
        FollowLedger();
        return isImported;
    }

    internal void Tick()
    {
        if (!IsPaused)
        {
            _batches.SubmitTo(Core);
            (long malformed, long forged) = (Core.Dropped(DropReason.Malformed), Core.Dropped(DropReason.Forged));
            Core.Tick(_shard.Now, _shard.WallNs);

            // A proposed block is validated only when it is due for a vote.
            _dropped[(int)DropReason.Malformed] += Core.Dropped(DropReason.Malformed) - malformed;
            _dropped[(int)DropReason.Forged] += Core.Dropped(DropReason.Forged) - forged;
            FollowLedger();
        }
    }

    /// <summary>Starts voting if the application has added the member key since the epoch began.</summary>
    internal void CheckKey()
    {
        if (_signer is null && FindSigner() is not null)
        {
            Restart();
        }
    }

    internal KeyState StateOf(VerifyingKey key)
    {
        bool hasStopped = _signer?.Key == key && !Core.IsVoting;
        return !_group.Options.Keys!.Holds(key) ? KeyState.Missing
            : hasStopped || _votes.IsRetired(key) ? KeyState.Retired
            : KeyState.Usable;
    }

    /// <summary>Resumes from the ledger as after a crash, when blocks may have been skipped.</summary>
    internal void Restart()
    {
        _batches.Abandon();
        CreateCore();
    }

    private void FollowLedger()
    {
        if (Ring == _ledger.State.Ring)
        {
            return;
        }

        if (Ring.Faults > 0 && _ledger.State.Ring.Faults == 0)
        {
            Log(
                LogEvent.FaultToleranceLost,
                "with fewer than four members the group tolerates no fault: one that stops halts it, and one that "
                + "lies can change its members. Add members until there are four");
        }

        CreateCore();
        _batches.EpochEnded();
        if (!Core.IsVoting)
        {
            _batches.Abandon();
        }

        _links.Announce();
        Log(
            LogEvent.MembershipChanged,
            $"epoch {Ring.Epoch} has the members {string.Join(", ", Ring.Members.Select(static key => key.Replica))}");
    }

    [MemberNotNull(nameof(Core), nameof(Ring))]
    private void CreateCore()
    {
        HotStuffOptions options = _group.Options.Byzantine!;
        Ring = _ledger.State.Ring;

        // The new core has none of the blocks and batches that were delivered before.
        _links.Peers.ForEach(static peer => peer.Delivery.Discarded());
        FindJoiningKeys();
        _signer = FindSigner();
        if (_signer is null && JoiningKeys is null && Ring.IndexOf(_shard.Replica) >= 0)
        {
            Log(
                LogEvent.VotingDisabled,
                $"this replica does not vote in epoch {Ring.Epoch}, because its key for it is missing or retired. If "
                + "this is the newest epoch, add that key or, if the directory was lost or restored, reconfigure the "
                + "group with a new one");
        }

        var settings = new CoreOptions
        {
            BaseTimeoutNs = (options.BaseTimeout ?? _shard.Options.ElectionMin).Ticks * 100,
            MaxClockSkewNs = options.MaxClockSkew.Ticks * 100,
            RoundsPerLeader = options.RoundsPerLeader,
            BatchWaitNsMax = _shard.ProposalTimeoutNs,
            BootId = _group.Context.BootId,
        };
        Core = new HotStuffCore(
            settings,
            new Committee(Ring, _shard.Replica, _signer),
            this,
            _ledger.State.Core,
            _votes.SafetyOf(Ring.Epoch),
            _votes.BlocksOf(Ring.Epoch));
        if (Core.HasOutdatedRecord)
        {
            RollbackDetected();
        }
    }

    private void FindJoiningKeys()
    {
        KeyRing? recent = _group.Suffix.LastIndex == 0 ? _group.Options.Keys!.Recent?.CreateRing(Ring.Scope) : null;
        JoiningKeys = recent?.Digest == Ring.Digest ? null : recent;
        _group.Context.ClearProblem(LogEvent.AwaitingSnapshot);
        if (JoiningKeys is not null)
        {
            _group.Context.SetProblem(
                LogEvent.AwaitingSnapshot,
                "this replica waits for a snapshot that descends from its recent keys. If this lasts after it was "
                + "added, check that they are exactly the members of a recent proof, and that snapshots succeed");
        }
    }

    private ISigner? FindSigner() =>
        JoiningKeys is null && _votes.Epoch <= Ring.Epoch
        && _group.Options.Keys!.SignerFor(Ring) is { } key && !_votes.IsRetired(key.Key)
            ? key
            : null;

    private void Log(LogEvent kind, string message) => _group.Context.Report(kind, message);
}
