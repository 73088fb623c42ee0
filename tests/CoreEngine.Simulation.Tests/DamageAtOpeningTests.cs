using CoreEngine.IO.Log;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Log;
using CoreEngine.Recovery;
using CoreEngine.Shards;
using Xunit;

namespace CoreEngine.Simulation.Tests;

/// <summary>
/// Goal: damage in records that are not entries loses no more than it destroyed. Method: recovery and the log's map are
/// shown the records and the damage directly, in the order of the log, as the seeds had them that found the bugs.
/// </summary>
public sealed class DamageAtOpeningTests
{
    private const ulong DamagedAt = 4096;
    private const ulong NextAt = 8192;

    [Fact]
    public void ALostMarkOfASnapshot_IsKnownFromItsNeighbour()
    {
        var recovery = new GroupRecovery(ShardBuilder.Recoveries);
        Show(recovery, 1, 1);
        recovery.OnCorruption(Damage(new Run(1, RecordType.Snapshot, 1, First: 10, Term: 2)));
        Show(recovery, 11, 2);
        RecoveredGroup found = recovery.Find(1);
        Assert.Null(found.Error);
        Assert.True(found.IsRestarted);
        Assert.Equal((10UL, 11UL), (found.Suffix.BaseIndex, found.Suffix.LastIndex));
    }

    [Fact]
    public void ALostMarkOfATrim_IsKnownFromItsNeighbour()
    {
        var recovery = new GroupRecovery(ShardBuilder.Recoveries);
        Show(recovery, 1, 1);
        Show(recovery, 2, 1);
        recovery.OnCorruption(Damage(new Run(1, RecordType.Trim, 1, First: 2, Term: 1)));
        Assert.Equal((2UL, 1UL), recovery.Find(1).Trimmed);
    }

    [Fact]
    public void ALostHardState_IsAtLeastOfTheNewestEntrysTerm_AndItsVoteIsNotKnown()
    {
        var recovery = new GroupRecovery(ShardBuilder.Recoveries);
        recovery.Find(1).SetHardState(term: 2, vote: 1, commit: 0);
        Show(recovery, 1, 2);
        recovery.OnCorruption(Damage());
        recovery.OnCorruption(Damage(new Run(1, RecordType.Snapshot, 1, First: 10, Term: 3)));
        Show(recovery, 11, 3);
        RecoveredGroup found = recovery.Find(1);
        Assert.Null(found.Error);
        Assert.True((found.PossibleLoss & StateLoss.Vote) != 0);
        Assert.Equal((3UL, 0U), found.TermAndVote);
        found.SetHardState(term: 3, vote: 2, commit: 0);
        Assert.Equal((3UL, 2U), found.TermAndVote);
    }

    [Fact]
    public void ACutBelowTheOldestSegment_IsWhereTheLineGoesOn()
    {
        var recovery = new GroupRecovery(ShardBuilder.Recoveries);
        Show(recovery, 50, 1);
        byte[] cut = new byte[RecordHeader.SizeOf(0)];
        RecordHeader.Seal(cut, 0, RecordType.Repair, RepairFlags.Cut, 1, 40, ulong.MaxValue);
        recovery.OnRecord(RecordHeader.Read(cut), cut);
        Show(recovery, 41, 2);
        RecoveredGroup found = recovery.Find(1);
        Assert.Null(found.Error);
        Assert.Equal((40UL, 41UL), (found.Suffix.BaseIndex, found.Suffix.LastIndex));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void DamagedEntriesWhoseCopiesStandElsewhere_KeepTheirSegment_UntilTheyAreTrimmed(bool isNamed)
    {
        var index = new LogIndex();
        index.AddCorruption(isNamed ? Damage(new Run(1, RecordType.Entry, 1, First: 1, Term: 1)) : Damage());
        index.Add(Header(RecordType.Entry, 2, 1), NextAt, NextAt + 64);
        index.Add(Header(RecordType.Entry, 3, 1), 2 * NextAt, (2 * NextAt) + 64);
        index.Add(Header(RecordType.Repair, 1, 1, RepairFlags.Copies), 3 * NextAt, (3 * NextAt) + 64);
        index.Add(Header(RecordType.Entry, 1, 1), 3 * NextAt, (3 * NextAt) + 96);
        Assert.Equal(DamagedAt, index.Needed());
        index.Add(Header(RecordType.Trim, 2, 1), 4 * NextAt, (4 * NextAt) + 64);
        Assert.InRange(index.Needed(), NextAt, 2 * NextAt);
    }

    /// <summary>A newer snapshot had allowed a trim and cannot be read any more: an older one is there, and what came
    /// after it is needed again.</summary>
    [Theory]
    [InlineData(10)]
    [InlineData(30)]
    public void WhatWasTrimmedBehindASnapshotThatIsGone_StaysInTheLog(ulong snapshot)
    {
        const ulong apart = 25 * LogFormat.StreamBytes;
        var recovery = new GroupRecovery(ShardBuilder.Recoveries);
        var index = new LogIndex();
        for (ulong i = 1; i <= 40; i++)
        {
            Show(recovery, i, 1);
            index.Add(Header(RecordType.Entry, i, 1), i * apart, (i * apart) + 64);
        }

        index.Add(Header(RecordType.Trim, 30, 1), 41 * apart, (41 * apart) + 64);
        recovery.Find(1).RecordTrim(30, 1);
        Assert.Equal(31 * apart, index.Needed());

        using var ring = new SimulatedRing(
            new SimulatedDisk(new PageArena()), new Prng(1), static () => 0, new DiskTiming());
        using var store = new SnapshotStore(ring);
        var manifest = new SnapshotManifest
        {
            Index = snapshot,
            Term = 1,
            Commit = new CommitCertificate { Group = 1, Index = snapshot, Term = 1 },
        };
        store.Publish(new SnapshotFile(manifest, "snapshot"));
        recovery.Join(store, index);
        Assert.InRange(index.Needed(), 0UL, (snapshot + 1) * apart);
        Assert.Equal(snapshot == 30, index.Needed() == 31 * apart);
    }

    private static void Show(GroupRecovery recovery, ulong index, ulong term)
    {
        byte[] record = new byte[RecordHeader.SizeOf(0)];
        RecordHeader.Seal(record, 0, RecordType.Entry, 0, 1, index, term);
        recovery.OnRecord(RecordHeader.Read(record), record);
    }

    private static RecordHeader Header(RecordType type, ulong index, ulong term, ushort flags = 0) =>
        new(0, type, 0, flags, 1, 0, index, term);

    private static LogCorruption Damage(params Run[] lost) =>
        new(1, 4096, DamagedAt, NextAt, PageFinding.Damaged, []) { Lost = lost.Length > 0 ? lost : null };
}
