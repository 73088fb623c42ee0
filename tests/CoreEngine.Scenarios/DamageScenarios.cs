using System;
using System.Collections.Generic;
using System.Threading.Tasks;
using CoreEngine.IO.Log;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Model.Modes;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Log;
using CoreEngine.Simulation;

namespace CoreEngine.Scenarios;

/// <summary>Raft scenarios, commit and durability: what recovery makes of damaged and of foreign bytes. S18, S19,
/// S22.</summary>
/// <remarks>
/// Damaged entries are fetched from peers (CTRL, FAST'18): a replica opens with what it claims, votes by it, and leads
/// when it is whole again.
/// </remarks>
internal static class DamageScenarios
{
    /// <summary>S18, torn tail against rot: what no write reached in full is cut off.</summary>
    internal static void TornTailIsCut(ulong seed)
    {
        int torn = 0;
        using Script script = Script.Started(new WorldOptions { Seed = seed });
        var chance = new Prng(seed);
        for (int cut = 0; cut < 15; cut++)
        {
            for (int i = 0; i < 10; i++)
            {
                _ = script[1].ProposeAsync(script.World.NextValue());
                script.World.RunFor(chance.Between(10_000, 200_000));
            }

            ulong durable = script[2].Runtime.Frontiers.Durable;
            script[2].PowerCut();
            LogOpenResult opened = script[2].Recover();
            script.Holds(opened.Log is not null, $"a torn tail is refused: {opened.Message}");
            script.Holds(
                script[2].Core.LastIndex >= durable, $"D was {durable}, recovered {script[2].Core.LastIndex}");
            torn += opened.Report.IsTailTorn ? 1 : 0;
        }

        script.Holds(torn > 0, $"no tail was torn: the cuts missed the writes");
        script.UntilEqual();
    }

    /// <summary>S18: a flipped bit at or below D, in the very last record too, is never cut off; the replica opens
    /// with what it claims, in Recovery mode, and fetches from its peers what it cannot read.</summary>
    internal static void RotIsFetched(ulong seed)
    {
        using Script script = Script.Started(new WorldOptions { Seed = seed });
        script.Append(1, 30);
        script.UntilEqual();
        script.OnlyCandidate(1);
        SimulatedReplica rotten = script[2];
        var chance = new Prng(seed);
        (int claims, int doubts) = (0, 0);
        for (int flip = 0; flip < 40; flip++)
        {
            ulong durable = rotten.Runtime.Frontiers.Durable;
            rotten.Kill();
            bool isLast = flip % 2 == 0;
            SimulatedFile segment = isLast ? OfflineDisk.NewestSegment(rotten) : OfflineDisk.AnySegment(rotten, chance);
            long bit = OfflineDisk.DrawBit(segment, chance, isLast);
            segment.FlipBit(bit);
            LogOpenResult opened = rotten.Recover();
            script.Holds(opened.Log is not null, $"bit {bit} is refused: {opened.Message}");
            bool isInDoubt = rotten.Core.Repair.PossibleLoss != StateLoss.None;
            script.Holds(
                rotten.Core.LastIndex >= durable || isInDoubt,
                $"bit {bit}: D was {durable}, recovered {rotten.Core.LastIndex}");
            script.Holds(
                !rotten.IsCorrupt || rotten.Runtime.Core.Status.Mode == Mode.Recovery,
                $"a damaged replica is in mode {rotten.Runtime.Core.Status.Mode}");
            claims += rotten.Core.Log.Holes.Count > 0 ? 1 : 0;
            doubts += isInDoubt ? 1 : 0;
            script.Until(() => !rotten.IsCorrupt, "what was lost is fetched");
            script.Append(1, 8);
            script.UntilEqual();
        }

        script.Holds(claims >= 5, $"only {claims} of 40 flipped bits left claims");
        script.Holds(doubts >= 5, $"only {doubts} of 40 flipped bits left the end of the log in doubt");
        script.Holds(script.World.Monitors.Repairs.Repaired > 0, $"nothing was fetched");

        // Its own disk alone holds all of it again: it may lead.
        script.Elect(2);
        _ = script.Commit(2);
        script.Free();
        script.UntilEqual();
    }

    /// <summary>S18: a leader finds that it cannot read back what a follower lacks. It leaves, fetches what is lost
    /// from the peer that has it, and goes on; what was committed stays, also through its restart.</summary>
    internal static void RotIsMetWhileRunning(ulong seed)
    {
        using Script script = Script.Started(
            new WorldOptions { Seed = seed, SuffixBytes = 64 * 1024, Snapshots = WorldOptions.NoSnapshots });
        SimulatedReplica rotten = script[1];
        script[3].Kill();
        RotUncachedEntries(script, rotten, seed);
        script.Free();
        script[3].Start();
        script.Until(() => rotten.IsCorrupt, "the damage is met");
        script.Until(() => rotten.Core.Repair.Repaired > 0 && !rotten.IsCorrupt, "what was lost is fetched");
        script.UntilEqual();
        script.Holds(rotten.Runtime.Fault is null, $"the group stopped: {rotten.Runtime.Fault?.Reason}");
        script.Restart(1);
        script.UntilEqual();
        _ = script.Commit(1);
    }

    /// <summary>S18: a sole voter cannot read what a newcomer lacks, and sends a snapshot instead.</summary>
    internal static void SoleVoterReplacesRot(ulong seed)
    {
        using Script script = Script.Started(new WorldOptions
        {
            Seed = seed,
            Founders = 1,
            Replicas = 2,
            SuffixBytes = 64 * 1024,
            Snapshots = WorldOptions.NoSnapshots,
        });
        RotUncachedEntries(script, script[1], seed);
        _ = script.Change(1, ChangeScenarios.Learn(2));
        script.Until(() => script[2].Runtime.Snapshots.Installed > 0, "the newcomer has a snapshot");
        _ = script.Commit(1);
        script.UntilEqual();
        script.Restart(1);
        script.UntilEqual();
    }

    private static void RotUncachedEntries(Script script, SimulatedReplica rotten, ulong seed)
    {
        for (int round = 0; round < 20; round++)
        {
            for (int i = 0; i < 150; i++)
            {
                _ = rotten.ProposeAsync(script.World.NextValue());
            }

            script.Until(() => rotten.Runtime.Queue.Bytes == 0, "the proposals are in the log");
            script.Until(() => rotten.Core.CommitIndex == rotten.Core.LastIndex, "they are committed");
        }

        script.Holds(rotten.Core.Log.FirstCached > 1000, $"memory still holds all: nothing is to be read back");
        SimulatedFile segment = OfflineDisk.NewestSegment(rotten);
        var chance = new Prng(seed);
        int end = OfflineDisk.EndOfData(segment);
        segment.FlipBit(chance.Between(end / 8, end / 4) * 8);
        segment.FlipBit(chance.Between(end / 4, end / 2) * 8);
    }

    /// <summary>S18: one of the two replicas that hold committed entries cannot read them. By what it claims, or
    /// because it does not know what it claimed, it helps nobody to lead who lacks them; nor does it lead.</summary>
    internal static void DamagedVoter(ulong seed)
    {
        // A page in the middle of the last batch leaves its lists of names; its first page takes them along.
        foreach (bool isNamed in new[] { true, false })
        {
            using Script script = Script.Started(new WorldOptions { Seed = seed });
            SimulatedReplica damaged = script[2];
            WriteOneBatchAtTwo(script, entries: 500);
            script.Until(() => script[1].Core.CommitIndex == script[1].Core.LastIndex, "all of them are committed");
            ulong committed = script[1].Core.CommitIndex;
            damaged.Kill();
            SimulatedFile segment = OfflineDisk.NewestSegment(damaged);
            int end = OfflineDisk.EndOfData(segment) / LogFormat.PageBytes;
            int pages = OfflineDisk.PagesOfLastBatch(segment);
            segment.FlipBit(((end - (isNamed ? 2 : pages)) * LogFormat.PageBytes * 8L) + 8000);
            FrameFilter noHelp = script.Rule(static (in FrameHeader header, ReadOnlySpan<byte> _) =>
                Frames.Is(header, MessageType.RepairReply) ? FrameFate.Drop : FrameFate.Pass);
            script[1].Kill();
            damaged.Start();
            script.Holds(
                damaged.IsCorrupt && isNamed == (damaged.Core.LastIndex == committed),
                $"committed {committed}, recovered {damaged.Core.LastIndex}");
            script.OnlyCandidate(3);
            script.Throughout(
                4 * Script.Second, () => script.World.Leader is null, "nobody leads without what is committed");
            script.OnlyCandidate(2);
            script.Throughout(
                4 * Script.Second, () => script.World.Leader is null, "nobody leads who cannot read its log");
            script.Lift(noHelp);
            script[1].Start();
            script.Free();
            script.UntilEqual();
            script.Until(() => !damaged.IsCorrupt, "replica 2 is whole again");
        }
    }

    /// <summary>S18: a leader has confirmed what a replica with a damaged log holds; then older batches rot as well,
    /// and nothing names what they held. That is not settled by what was said before.</summary>
    internal static void LaterRotIsNotSettled(ulong seed)
    {
        using Script script = Script.Started(new WorldOptions { Seed = seed });
        SimulatedReplica rotten = script[2];
        script.OnlyCandidate(1);
        for (int i = 0; i < 20; i++)
        {
            _ = script.Commit(1);
            script.UntilEqual();
        }

        int lastPage = OfflineDisk.EndOfData(OfflineDisk.NewestSegment(rotten)) / LogFormat.PageBytes - 1;
        Rot(script, rotten, lastPage, pages: 1);
        script.Until(() => !rotten.IsCorrupt, "a leader has confirmed what there is");
        _ = script.Commit(1);
        script.UntilEqual();

        // Two batches beside each other: each is the one that would name the other's records.
        Rot(script, rotten, LogFormat.HeaderPages + 6, pages: 2);
        script.Until(() => !rotten.IsCorrupt, "what was lost then is fetched too");
        script.UntilEqual();
        script.Restart(2);
        script.UntilEqual();
    }

    /// <summary>Pages of the first segment rot while the replica is down, and it opens in doubt.</summary>
    private static void Rot(Script script, SimulatedReplica rotten, int first, int pages)
    {
        rotten.Kill();
        for (int page = first; page < first + pages; page++)
        {
            OfflineDisk.FirstSegment(rotten).FlipBit((page * LogFormat.PageBytes * 8L) + 8000);
        }

        LogOpenResult opened = rotten.Recover();
        script.Holds(opened.Log is not null, $"the damaged log is refused: {opened.Message}");
        script.Holds(
            (rotten.Core.Repair.PossibleLoss & StateLoss.Log) != 0,
            $"page {first} rots, and replica 2 opens without a doubt");
    }

    /// <summary>The last entries reach replicas 1 and 2 only, and stand in one batch of several pages at 2: everything
    /// before them stands at 3 as well.</summary>
    private static void WriteOneBatchAtTwo(Script script, int entries)
    {
        for (int attempt = 0; attempt < 20; attempt++)
        {
            script.EntriesOnlyTo(2);
            for (int i = 0; i < entries; i++)
            {
                _ = script[1].ProposeAsync(script.World.NextValue());
            }

            script.UntilSpread(1);
            if (OfflineDisk.RecordsOfLastBatch(OfflineDisk.NewestSegment(script[2])) == entries)
            {
                return;
            }

            script.EntriesToAll();
            script.UntilEqual();
        }

        script.Holds(false, $"the last entries never stood in one batch");
    }

    /// <summary>S19: every copy of one committed entry is corrupt. Nobody leads, each says which index is lost, and
    /// nothing is lost silently: with one copy mended everything acknowledged is there, on all of them.</summary>
    internal static void AllCopiesCorrupt(ulong seed)
    {
        const ulong Value = 0x5EED_0FC0_FFEE_F00D;
        using Script script = Script.Started(new WorldOptions { Seed = seed });
        script.Append(1, 10);
        Task<Receipt> receipt = script[1].ProposeAsync(Value);
        script.Until(() => receipt.IsCompleted, "the entry is decided");
        script.Holds(receipt.Result.Outcome == Outcome.Committed, $"the entry ended as {receipt.Result.Outcome}");
        ulong index = receipt.Result.Coordinate.Index;
        script.Append(1, 10);
        script.UntilEqual();
        var bits = new List<long>();
        foreach (SimulatedReplica replica in script.World.Replicas)
        {
            replica.Kill();
            int place = OfflineDisk.Find(OfflineDisk.FirstSegment(replica), Value);
            script.Holds(place >= 0, $"the entry is not found on the disk of replica {replica.Id}");
            bits.Add((place * 8L) + 3);
            OfflineDisk.FirstSegment(replica).FlipBit(bits[^1]);
        }

        foreach (SimulatedReplica replica in script.World.Replicas)
        {
            LogOpenResult opened = replica.Recover();
            script.Holds(opened.Log is not null, $"replica {replica.Id} does not open: {opened.Message}");
            script.Holds(
                replica.Core.Log.Holes.Touches(index, index),
                $"replica {replica.Id} does not claim index {index}: {opened.Message}");
        }

        script.Throughout(
            5 * Script.Second, () => script.World.Leader is null, "nobody leads without a copy of a committed entry");
        foreach (SimulatedReplica replica in script.World.Replicas)
        {
            RepairStatus status = replica.Runtime.Core.Status.Repair;
            bool isNamed = status.IsStuck && status.First <= index && index <= status.Last && status.Corrupt == 2
                && status.ToString().Contains("no other replica can supply them", StringComparison.Ordinal);
            script.Holds(isNamed, $"replica {replica.Id} does not name index {index}: {status}");
        }

        script[1].Kill();
        OfflineDisk.FirstSegment(script[1]).FlipBit(bits[0]);
        script[1].Start();
        script.UntilEqual();
        script.Holds(
            !script[2].IsCorrupt && !script[3].IsCorrupt, $"the others have not fetched what the first one holds");
    }

    /// <summary>S22, foreign geometry: a log of another page or sector size, of another version, older or newer, or
    /// with unknown features is refused with its reason and never misread; as it was, it opens.</summary>
    internal static void ForeignGeometry(ulong seed)
    {
        using Script script = Script.Started(new WorldOptions { Seed = seed });
        script.Append(1, 5);
        script.UntilEqual();
        SimulatedReplica foreign = script[3];
        ulong durable = foreign.Runtime.Frontiers.Durable;
        foreign.Kill();
        foreach ((int field, int own, int other, string reason) in new[]
        {
            (8, (int)LogFormat.Version, 2, "version is 2"),
            (8, (int)LogFormat.Version, 0, "version is 0"),
            (12, (int)LogFormat.IncompatibleKnown, 0x40000000, "incompatible features 0x40000000"),
            (20, LogFormat.PageBytes, 16384, "16384 B"),
            (24, LogFormat.SectorBytes, 4096, "sectors of 4096 B"),
        })
        {
            foreach ((string name, int pages) in new[]
            {
                (LogFormat.SuperblockFile, Superblock.Copies),
                (LogFormat.SegmentName(LogFormat.FirstSegment), LogFormat.HeaderPages),
            })
            {
                Rewrite(foreign, name, pages, field, other);
                LogOpenResult opened = foreign.Recover();
                script.Holds(
                    opened.Log is null && opened.Status == LogOpenStatus.NewerFormat
                        && opened.Message.Contains(reason, StringComparison.Ordinal),
                    $"{name}, field {field} = {other}: {opened.Status}, {opened.Message}");
                Rewrite(foreign, name, pages, field, own);
            }
        }

        _ = script.Commit(1);
        foreign.Start();
        script.Holds(foreign.Core.LastIndex >= durable, $"D was {durable}, recovered {foreign.Core.LastIndex}");
        script.UntilEqual();
    }

    private static void Rewrite(SimulatedReplica replica, string name, int pages, int field, int value)
    {
        SimulatedFile file = replica.Disk.Find(name)!;
        for (int page = 0; page < pages; page++)
        {
            OfflineDisk.Rewrite(file, page, field, value);
        }
    }
}
