using System;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Model.Modes;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;

namespace CoreEngine.HotStuff;

/// <summary>Presents a HotStuff group to the stages that both protocols share: log, reads and snapshots.</summary>
internal sealed class CoreAdapter(EngineLoop loop, RecoveredLedger recovered, LedgerState state, ulong settings)
    : IProtocolCore
{
    private GroupRuntime _group = null!;
    private HotStuffDriver _driver = null!;
    private bool _hasStarted;

    public long Deadline => _driver.Consensus.Deadline;

    public CoreStatus Status
    {
        get
        {
            (HotStuffCore core, Ledger ledger) = (_driver.Consensus.Core, _driver.Ledger);
            uint leader = _driver.Probe.Leader;
            bool isRemoved = ledger.State.Ring.IndexOf(loop.Shard.Replica) < 0 && recovered.Votes.HasSigned;
            return new CoreStatus(
                leader == loop.Shard.Replica ? Role.Leader : Role.Follower,
                ledger.State.TermOffset + core.Term,
                leader,
                leader == 0 || !core.IsVoting ? Mode.Recovery : core.IsChangingLeader ? Mode.Degraded : Mode.Target,
                isRemoved ? ledger.State.EpochIndex : 0);
        }
    }

    public CoreProgress Progress => new(
        QuorumContactNs, _driver.Writes.WaitingSinceNs, 0, 0, 0, _driver.Ledger.State.Stamp,
        FullReplica: _driver.Reserve.FullReplica);

    private long QuorumContactNs => long.Min(_driver.Links.QuorumContactNs, _driver.Health.QuorumNs);

    public void Tick(long monotonicNs, long wallNs, Outputs outputs)
    {
        if (!_hasStarted)
        {
            _hasStarted = true;
            _group.CommitProof = _group.Frontiers.Proof;
            recovered.WriteRepairs(_driver.Writes, state.Ring.Epoch);
        }

        _driver.Tick();
    }

    public void Persisted(ulong ticket, Outputs outputs)
    {
        _driver.Writes.Persisted(ticket);
        _driver.Consensus.Core.Persisted(ticket);
    }

    public void ReportSpace(bool hasSpace)
    {
    }

    public void ReportCredit(int inflightBytes)
    {
    }

    public void Applied(ulong index, Outputs outputs) => _group.Frontiers.Apply(new ApplyResult(index));

    public void Read(ulong readId, Outputs outputs, ReadKind kind = ReadKind.Barrier)
    {
        if (kind == ReadKind.Lease)
        {
            _driver.Reads.Refuse(readId, new Refusal(RefusalCode.NotSupportedByProtocol));
        }
        else
        {
            _driver.Reads.Add(readId);
        }
    }

    public void Loaded(uint peer, ulong first, ulong last, Outputs outputs) =>
        _driver.SyncServer.Loaded(peer, first, last);

    /// <summary>A snapshot replaces corrupt entries that are applied. Others are fetched after a restart.</summary>
    public bool Unreadable(ulong first, ulong last, Outputs outputs)
    {
        FrontierValues at = _group.Frontiers.Values;
        if (first > at.Trimmed && first <= at.Applied && _group.Snapshots is { IsSupported: true, ReclaimIndex: 0 })
        {
            _group.Snapshots.Reclaim(ulong.Min(last, at.Applied), maySnapshot: true);
        }

        return first <= at.Applied;
    }

    public bool TryConfigurationAt(ulong index, out ReadOnlyMemory<byte> section) =>
        _driver.Ledger.TryGetAppliedState(index, out section);

    public void Trim(in TrimCertificate proof, Outputs outputs) => _driver.Ledger.Trim(proof);

    public bool Install(in TrimCertificate proof, ReadOnlyMemory<byte> configuration, Outputs outputs)
    {
        bool skipsBlocks = proof.SnapshotIndex > _group.Frontiers.Committed;
        bool isInstalled = _driver.Ledger.TryInstall(proof, configuration.Span);
        if (isInstalled && skipsBlocks)
        {
            _driver.Consensus.Restart();
        }

        return isInstalled;
    }

    public void LinkChanged(uint peer, bool connected, Outputs outputs) => _driver.Links.LinkChanged(peer, connected);

    internal IGroupDriver CreateDriver(GroupRuntime group)
    {
        _group = group;
        return _driver = new HotStuffDriver(loop, group, state, recovered, settings);
    }
}
