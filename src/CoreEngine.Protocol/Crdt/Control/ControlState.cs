using System;
using System.Collections.Generic;
using System.Text;
using CoreEngine.Model;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>
/// The control group's state machine. It decides what documents need consensus for: actor IDs, the members that count
/// for stability, stable cuts and totally ordered operations.
/// </summary>
/// <remarks>
/// Deterministic: the same commands give the same state, byte for byte. There are no timeouts, so a silent member
/// blocks cuts until it is removed. A member writes and reports under one actor at a time. A replica that starts a
/// document from empty state must first request an ID under a new incarnation, apply the updates up to that command
/// before it accepts any event, and have the newest cut before it writes one.
/// </remarks>
internal sealed class ControlState
{
    internal const int DocumentsMax = 16 * 1024;

    /// <summary>The snapshot format. Version 1 has no boots.</summary>
    private const ulong Version = 2;

    /// <summary>The registered documents by ID, sorted so that snapshots are canonical. Never removed.</summary>
    private readonly SortedDictionary<uint, ControlDocument> _documents = [];

    /// <summary>An index from name to document ID, derived from <see cref="_documents"/>.</summary>
    private readonly Dictionary<string, uint> _idsByName = new(StringComparer.Ordinal);

    /// <summary>The members at <see cref="Epoch"/>, in ascending order of replica ID.</summary>
    private ControlMember[] _members = [];

    /// <summary>The log index of the last applied command.</summary>
    internal ulong Index { get; private set; }

    /// <summary>A running hash of every command and its reply. Equal on all replicas at the same index.</summary>
    internal ulong Digest { get; private set; } = 0xCBF29CE484222325;

    /// <summary>The epoch of the last recorded configuration; 0 before the first. Never decreases.</summary>
    internal ulong Epoch { get; private set; }

    /// <summary>Rises when the members change or one gets an actor; 0 until there are members.</summary>
    internal ulong MembersVersion => Epoch == 0 ? 0 : Epoch + (ulong)Actors.Count;

    internal ReadOnlySpan<ControlMember> Members => _members;

    /// <summary>The actors, shared by all documents. Every live actor belongs to a current member.</summary>
    internal ControlActors Actors { get; } = new();

    internal int Documents => _documents.Count;

    internal IEnumerable<uint> Ids => _documents.Keys;

    /// <summary>The first state of a cluster restored from a backup: no members, and all old actors retired.</summary>
    internal static ControlState Restored(int actors, List<ControlDocument> documents)
    {
        var state = new ControlState { Index = 1 };
        while (state.Actors.Count < actors)
        {
            ushort actor = state.Actors.Add(replica: 0, incarnation: 0);
            state.Actors.Retire(actor, RetireReason.Removed, state.Index);
            documents.ForEach(document => document.FenceRestored(actor, state.Index));
        }

        foreach (ControlDocument document in documents)
        {
            state._documents.Add(document.Id, document);
            _ = state._idsByName.TryAdd(document.Name, document.Id);
        }

        return state;
    }

    internal ControlDocument? Find(uint document) => _documents.GetValueOrDefault(document);

    internal bool HasMember(uint replica) => Array.Exists(_members, member => member.Replica == replica);

    /// <summary>The ID of a document with this name; 0 if there is none. Commands must not depend on it: older logs
    /// can register one name twice.</summary>
    internal uint IdOf(string name) => _idsByName.GetValueOrDefault(name);

    /// <summary>Applies a command. A malformed one changes only the index and the digest.</summary>
    /// <param name="timestamp">The command's HLC timestamp in the log.</param>
    internal ControlReply Apply(ulong index, ReadOnlySpan<byte> command, ulong timestamp = ulong.MaxValue)
    {
        Invariant.Holds(index > Index);
        Index = index;
        var reader = new ControlReader(command);
        ControlReply reply = (ControlKind)reader.Next(byte.MaxValue) switch
        {
            ControlKind.Members => SetMembers(ref reader),
            ControlKind.Assign => Assign(ref reader),
            ControlKind.Retire => Retire(ref reader),
            ControlKind.Document => Register(ref reader),
            ControlKind.Report => Report(ref reader),
            ControlKind.Strict => Order(ref reader, timestamp),
            ControlKind.Reopen => Reopen(ref reader),
            _ => new ControlReply(ControlVerdict.Malformed),
        };
        AddToDigest(index, Crc32C.Compute(command));
        AddToDigest((ulong)reply.Verdict, reply.Value);
        return reply;
    }

    /// <summary>The whole state as bytes; equal states give equal bytes.</summary>
    internal void Write(ByteBuffer target)
    {
        target.Varint(Version);
        target.Varint(Index);
        target.Varint(Digest);
        target.Varint(Epoch);
        target.Varint((ulong)_members.Length);
        foreach (ControlMember member in _members)
        {
            target.Varint(member.Replica);
            target.Varint(member.Incarnation);
        }

        Actors.Write(target);
        target.Varint((ulong)_documents.Count);
        foreach (ControlDocument document in _documents.Values)
        {
            document.Write(target);
        }
    }

    /// <summary>Reads what <see cref="Write"/> wrote.</summary>
    /// <returns>False when the bytes are not exactly one state.</returns>
    internal static bool TryRead(ReadOnlySpan<byte> source, out ControlState state)
    {
        state = new ControlState();
        var reader = new ControlReader(source);
        ulong version = reader.Next(Version);
        if (version == 0)
        {
            return false;
        }

        state.Index = reader.Next();
        state.Digest = reader.Next();
        state.Epoch = reader.Next();
        bool isValid = TryReadMembers(ref reader, out state._members) && state.Actors.TryRead(ref reader);
        for (ulong left = reader.Next(DocumentsMax); left > 0 && isValid; left--)
        {
            ControlDocument document = ControlDocument.Read(
                ref reader, state.Actors.Count + 1, hasBoots: version == Version);
            isValid = reader.IsValid && state._documents.TryAdd(document.Id, document);
            _ = state._idsByName.TryAdd(document.Name, document.Id);
        }

        return isValid && reader.IsComplete;
    }

    /// <summary>
    /// Records a committed configuration. Any member may propose it from its own log, because an epoch has the same
    /// members everywhere and an older epoch is ignored.
    /// </summary>
    private ControlReply SetMembers(ref ControlReader reader)
    {
        ulong epoch = reader.Next();
        if (!TryReadMembers(ref reader, out ControlMember[] members) || !reader.IsComplete || members.Length == 0)
        {
            return new ControlReply(ControlVerdict.Malformed);
        }

        if (epoch <= Epoch)
        {
            return new ControlReply(ControlVerdict.Stale, Epoch);
        }

        foreach (ControlMember member in _members)
        {
            ushort actor = Actors.LiveOf(member.Replica);
            if (actor != 0 && Array.IndexOf(members, member) < 0)
            {
                Retire(actor, RetireReason.Removed);
            }
        }

        Epoch = epoch;
        _members = members;
        AdvanceAll();
        return new ControlReply(ControlVerdict.Done, epoch);
    }

    private ControlReply Assign(ref ControlReader reader)
    {
        uint replica = reader.NextId();
        ulong incarnation = reader.Next();
        if (!reader.IsComplete)
        {
            return new ControlReply(ControlVerdict.Malformed);
        }

        ushort known = Actors.Find(replica, incarnation);
        if (known != 0)
        {
            bool isLive = Actors[known].Reason == RetireReason.None;
            return new ControlReply(isLive ? ControlVerdict.Done : ControlVerdict.Fenced, known);
        }

        if (Array.FindIndex(_members, member => member.Replica == replica) < 0)
        {
            return new ControlReply(ControlVerdict.NotMember, Epoch);
        }

        if (Actors.Count == ControlActors.Max)
        {
            return new ControlReply(ControlVerdict.Full, ControlActors.Max);
        }

        ushort before = Actors.LiveOf(replica);
        if (before != 0)
        {
            Retire(before, RetireReason.Replaced);
        }

        return new ControlReply(ControlVerdict.Done, Actors.Add(replica, incarnation));
    }

    private ControlReply Retire(ref ControlReader reader)
    {
        int actor = (int)reader.Next(ControlActors.Max);
        var reason = (RetireReason)reader.Next((ulong)RetireReason.Copied);
        if (!reader.IsComplete || actor == 0 || actor > Actors.Count || reason == RetireReason.None)
        {
            return new ControlReply(ControlVerdict.Malformed);
        }

        if (Actors[actor].Reason == RetireReason.None)
        {
            Retire((ushort)actor, reason);
        }

        return new ControlReply(ControlVerdict.Done, Actors[actor].RetiredAt);
    }

    private ControlReply Register(ref ControlReader reader)
    {
        uint id = reader.NextId();
        ReadOnlySpan<byte> bytes = reader.NextBytes(Limits.GroupNameBytesMax);
        string name = Encoding.UTF8.GetString(bytes);
        if (!reader.IsComplete || bytes.IsEmpty || !bytes.SequenceEqual(Encoding.UTF8.GetBytes(name)))
        {
            return new ControlReply(ControlVerdict.Malformed);
        }

        if (_documents.TryGetValue(id, out ControlDocument? known))
        {
            return new ControlReply(known.Name == name ? ControlVerdict.Done : ControlVerdict.NameTaken, id);
        }

        if (_documents.Count == DocumentsMax)
        {
            return new ControlReply(ControlVerdict.Full, DocumentsMax);
        }

        var document = new ControlDocument(id, name);
        for (int actor = 1; actor <= Actors.Count; actor++)
        {
            if (Actors[actor].Reason != RetireReason.None)
            {
                document.Fence((ushort)actor, Index, isBefore: true);
            }
        }

        _documents.Add(id, document);
        _ = _idsByName.TryAdd(name, id);
        return new ControlReply(ControlVerdict.Done, id);
    }

    private ControlReply Report(ref ControlReader reader)
    {
        ControlReport report = ControlCommand.ReadReport(ref reader, Actors.Count + 1);
        report = reader.IsComplete ? report : report with { Boots = reader.NextBoots() };
        bool isValid = reader.IsComplete && report.Actor != 0 && report.Actor <= Actors.Count && report.Seen < Index
            && report.Last >= Vectors.At(report.Applied, report.Actor);
        if (!isValid)
        {
            return new ControlReply(ControlVerdict.Malformed);
        }

        if (Actors[report.Actor].Reason != RetireReason.None)
        {
            return new ControlReply(ControlVerdict.Fenced, report.Actor);
        }

        if (Find(report.Document) is not { } document)
        {
            return new ControlReply(ControlVerdict.UnknownDocument, report.Document);
        }

        if (Vectors.At(report.Applied, 0) > document.Strict.Last)
        {
            return new ControlReply(ControlVerdict.Forgotten, document.Strict.Last);
        }

        ControlReply reply = document.Take(report);
        ushort copied = reply.Verdict == ControlVerdict.Done ? document.FindCopied(report, Actors) : default;
        if (copied != 0)
        {
            Retire(copied, RetireReason.Copied);
            reply = copied == report.Actor ? new ControlReply(ControlVerdict.Fenced, copied) : reply;
        }

        document.Advance(Index, Epoch, _members, Actors);
        return reply;
    }

    private ControlReply Order(ref ControlReader reader, ulong timestamp)
    {
        uint id = reader.NextId();
        OrderedChange change = OrderedChange.Read(ref reader, Actors.Count + 1);
        if (!reader.IsComplete || !change.IsValid())
        {
            return new ControlReply(ControlVerdict.Malformed);
        }

        // Replicas cannot refuse an ordered change, so stop a wrong clock here from winning registers for years.
        ulong latestMs = HybridClock.MillisecondsOf(timestamp) + (HybridClock.DriftNsDefault / 1_000_000);
        if (HybridClock.MillisecondsOf(change.Timestamp) > latestMs)
        {
            return new ControlReply(ControlVerdict.FutureStamp, change.Timestamp);
        }

        return Find(id) is { } document
            ? document.Order(Index, change)
            : new ControlReply(ControlVerdict.UnknownDocument, id);
    }

    private ControlReply Reopen(ref ControlReader reader)
    {
        uint id = reader.NextId();
        var actor = (ushort)reader.Next((ulong)Actors.Count);
        if (!reader.IsComplete || actor == 0)
        {
            return new ControlReply(ControlVerdict.Malformed);
        }

        if (Find(id) is not { } document)
        {
            return new ControlReply(ControlVerdict.UnknownDocument, id);
        }

        document.Reopen(Index, actor);
        return new ControlReply(ControlVerdict.Done, actor);
    }

    private void Retire(ushort actor, RetireReason reason)
    {
        Actors.Retire(actor, reason, Index);
        foreach (ControlDocument document in _documents.Values)
        {
            document.Fence(actor, Index);
        }
    }

    private void AdvanceAll()
    {
        foreach (ControlDocument document in _documents.Values)
        {
            document.Advance(Index, Epoch, _members, Actors);
        }
    }

    private void AddToDigest(ulong first, ulong second) =>
        Digest = unchecked((((Digest ^ first) * 0x100000001B3) ^ second) * 0x9E3779B97F4A7C15);

    /// <summary>Reads the members, whose IDs must ascend.</summary>
    private static bool TryReadMembers(ref ControlReader reader, out ControlMember[] members)
    {
        int count = (int)reader.Next(Limits.ReplicasMax);
        members = new ControlMember[count];
        bool isValid = reader.IsValid;
        for (int i = 0; i < count && isValid; i++)
        {
            members[i] = new ControlMember(reader.NextId(), reader.Next());
            isValid = reader.IsValid && members[i].Replica > (i == 0 ? 0 : members[i - 1].Replica);
        }

        return isValid;
    }
}
