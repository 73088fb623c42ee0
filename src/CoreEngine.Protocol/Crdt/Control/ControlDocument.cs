using System;
using System.Collections.Generic;
using System.Text;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>
/// The control group's state for one document: the members' reports, the stable and closed cuts, the ends of retired
/// actors, and the ordered operations.
/// </summary>
internal sealed class ControlDocument(uint id, string name)
{
    /// <summary>The newest report of each live actor. Retiring an actor removes its report.</summary>
    private readonly SortedDictionary<ushort, ControlReport> _reports = [];

    /// <summary>One fence per retired actor, in order of retirement. Never removed.</summary>
    private readonly List<ControlFence> _fences = [];

    /// <summary>The stable cuts that are not closed yet.</summary>
    private readonly OpenCuts _open = new();

    /// <summary>
    /// The events that all members have reported. Never decreases. It may be ahead of <see cref="Cut"/> by events that
    /// only announce cuts.
    /// </summary>
    private ulong[] _stable = [];

    /// <summary>The closed events (see <see cref="OpenCuts"/>). Always covered by <see cref="_stable"/>.</summary>
    private ulong[] _closed = [];

    /// <summary>
    /// The sequence of the last announcement of a larger closed cut; 0 once it is announced as closed too.
    /// </summary>
    private ulong _closedAnnouncedBy;

    internal uint Id => id;

    internal string Name => name;

    /// <summary>The last announced cut.</summary>
    internal StableCut Cut { get; private set; } = StableCut.None;

    /// <summary>The control events (actor 0): ordered changes and announcements of cuts.</summary>
    internal StrictOperations Strict { get; private init; } = new();

    /// <summary>The log index of the last command that produced an update for replicas; 0 if none has.</summary>
    internal ulong ChangedAt { get; private set; }

    internal IReadOnlyList<ControlFence> Fences => _fences;

    /// <summary>A document of which every member has restored exactly these events.</summary>
    internal static ControlDocument Restored(uint id, string name, ulong[] vector) => new(id, name)
    {
        _stable = vector,
        Cut = new StableCut(1, 1, 0, vector, []),
        Strict = new StrictOperations(Vectors.At(vector, 0)),
        LastOrder = Vectors.At(vector, 0),
    };

    /// <summary>Retires an actor of a restored document at its last restored event.</summary>
    internal void FenceRestored(ushort actor, ulong index)
    {
        _fences.Add(new ControlFence(actor, index, Vectors.At(_stable, actor), index));
        ChangedAt = index;
    }

    /// <summary>The newest report of an actor; null if it has none or is retired.</summary>
    internal ControlReport? ReportOf(ushort actor) =>
        _reports.TryGetValue(actor, out ControlReport report) ? report : null;

    /// <summary>Records a report, unless one with the same or a later version is known.</summary>
    internal ControlReply Take(in ControlReport report)
    {
        bool isOlder = _reports.TryGetValue(report.Actor, out ControlReport before)
            && before.Version >= report.Version;
        if (isOlder)
        {
            return new ControlReply(ControlVerdict.Stale, before.Version);
        }

        _reports[report.Actor] = report;
        return new ControlReply(ControlVerdict.Done, report.Version);
    }

    /// <summary>
    /// Finds a live actor whose events differ between a new report and another; 0 if none. Two writers use that ID, and
    /// it must be retired before those events count as stable.
    /// </summary>
    internal ushort FindCopied(in ControlReport report, ControlActors actors)
    {
        foreach (ControlReport other in _reports.Values)
        {
            for (int actor = 1; actor < int.Min(report.Applied.Length, other.Applied.Length); actor++)
            {
                if (report.CommonWith(other, actor) < ulong.Min(report.Applied[actor], other.Applied[actor])
                    && actors[actor].Reason == RetireReason.None)
                {
                    return (ushort)actor;
                }
            }
        }

        return 0;
    }

    /// <summary>The last sequence of the newest ordered change, or 0. The next change must be based on it.</summary>
    internal ulong LastOrder { get; private set; }

    /// <summary>Appends a change to the total order, unless another was ordered since it was prepared.</summary>
    /// <returns>Done with its last sequence, or Stale with the sequence to apply before preparing it again.</returns>
    internal ControlReply Order(ulong index, OrderedChange change)
    {
        if (Vectors.At(change.Base, 0) > Strict.Last)
        {
            return new ControlReply(ControlVerdict.Malformed);
        }

        if (!IsCurrent(change))
        {
            return new ControlReply(ControlVerdict.Stale, Strict.Last);
        }

        if (!Strict.HasSpaceFor(change.Events.Length, out int limit))
        {
            return new ControlReply(ControlVerdict.Full, (ulong)limit);
        }

        ChangedAt = index;
        LastOrder = Strict.Add(index, change.Base, change.Count, change.Timestamp, change.Events);
        return new ControlReply(ControlVerdict.Done, LastOrder);
    }

    /// <summary>
    /// Whether a change's base includes the last ordered change and all stable events; otherwise it could be concurrent
    /// with a closed event. Cuts may intervene, unless they would shift dots that it refers to.
    /// </summary>
    private bool IsCurrent(OrderedChange change)
    {
        ulong newest = change.RemovesOwnDots ? Strict.Last : LastOrder;
        bool isCurrent = Vectors.At(change.Base, 0) >= newest && Vectors.Covers(change.Base, _stable);
        foreach (ControlFence fence in _fences)
        {
            // No other replica will ever have the events past a retired actor's end.
            isCurrent &= fence.FinalIndex == 0 || Vectors.At(change.Base, fence.Actor) <= fence.Final;
        }

        return isCurrent;
    }

    /// <summary>Fences a retired actor and drops its report. Its replica reports again under a new ID.</summary>
    /// <param name="isBefore">The actor was retired before the document existed, so its end is final at 0.</param>
    internal void Fence(ushort actor, ulong index, bool isBefore = false)
    {
        _ = _reports.Remove(actor);
        ReopenFences(index);
        _fences.Add(new ControlFence(actor, index, 0, isBefore ? index : 0));
        ChangedAt = index;
    }

    /// <summary>
    /// Reopens an actor's end, because a member reported events that it cannot supply. All members then report again.
    /// This is safe because nothing depends on an end until it is stable.
    /// </summary>
    internal void Reopen(ulong index, ushort actor)
    {
        for (int i = 0; i < _fences.Count; i++)
        {
            if (_fences[i].Actor == actor && _fences[i].FinalIndex != 0 && TryReopen(i, index))
            {
                ChangedAt = index;
            }
        }
    }

    /// <summary>
    /// Reopens every end that is not stable. A member that left or lost its state may have held the only copy of an
    /// end, or have passed more events to a member that had already reported.
    /// </summary>
    private void ReopenFences(ulong index)
    {
        for (int i = 0; i < _fences.Count; i++)
        {
            _ = TryReopen(i, index);
        }
    }

    private bool TryReopen(int position, ulong index)
    {
        ControlFence fence = _fences[position];
        bool isOpen = fence.FinalIndex == 0 || Vectors.At(_stable, fence.Actor) < fence.Final;
        _fences[position] = isOpen ? new ControlFence(fence.Actor, index, Boots: fence.Boots) : fence;
        return isOpen;
    }

    /// <summary>Fixes actors' ends and advances the cuts, after a report or a membership change.</summary>
    /// <param name="index">The log index of that command.</param>
    /// <param name="epoch">The configuration epoch of the members.</param>
    /// <param name="members">Each must report. No timeout excuses a member; only a membership change does.</param>
    internal void Advance(ulong index, ulong epoch, ReadOnlySpan<ControlMember> members, ControlActors actors)
    {
        if (!TryMeet(members, actors, out ulong[] minimum, out ulong seen))
        {
            return;
        }

        FinalizeFences(index, seen, actors);
        AdoptOrphans(index, members, actors);
        Strict.Drop(Vectors.At(minimum, 0));
        if (!Strict.HasSpace)
        {
            // A cut is an operation too, so a member that has not applied the earlier ones blocks it.
            return;
        }

        if (!Vectors.Covers(minimum, _stable))
        {
            // A new member may lack events that were stable before it joined. Wait until it has them.
            return;
        }

        if (!Vectors.Covers(_stable, minimum))
        {
            _stable = minimum;
            _open.Add(_stable, Written());
        }

        _closed = AreFencesCovered(_stable) ? _open.Close(_stable, actors) ?? _closed : _closed;
        Invariant.Holds(Vectors.Covers(_stable, _closed));
        AnnounceCut(index, epoch);
    }

    /// <summary>Announces a cut as a control event, so that every replica applies it at the same point.</summary>
    /// <remarks>
    /// Replicas fold a closed cut once its announcement is closed too, which takes one more cut. Otherwise a cut that
    /// only adds announcements is skipped, or the document would never quiesce.
    /// </remarks>
    private void AnnounceCut(ulong index, ulong epoch)
    {
        bool isCloser = HasAdvanced(_closed, Cut.Closed);
        bool isAwaited = _closedAnnouncedBy != 0 && Vectors.At(_closed, 0) >= _closedAnnouncedBy;
        if (!isCloser && !isAwaited && !HasAdvanced(_stable, Cut.Vector))
        {
            return;
        }

        var order = new ByteBuffer();
        DocumentState.WriteCut(order, Vectors.ToVersion(_stable), Vectors.ToVersion(_closed));
        var events = new EventWriter();
        events.End(EventFlags.Orders, default, order.Written);
        ulong announced = Strict.Add(index, _stable, events.Count, 0, events.Written.ToArray());
        Cut = new StableCut(Cut.Number + 1, index, epoch, _stable, _closed);
        ChangedAt = index;
        _closedAnnouncedBy = isCloser ? announced : isAwaited ? 0 : _closedAnnouncedBy;
    }

    /// <summary>Whether a vector has advanced past an announced one by more than announcements of cuts.</summary>
    private bool HasAdvanced(ReadOnlySpan<ulong> now, ReadOnlySpan<ulong> announced)
    {
        bool hasAdvanced = Vectors.At(now, 0) >= LastOrder && Vectors.At(announced, 0) < LastOrder;
        for (int actor = 1; actor < now.Length && !hasAdvanced; actor++)
        {
            hasAdvanced = now[actor] > Vectors.At(announced, actor);
        }

        return hasAdvanced;
    }

    internal void Write(ByteBuffer target)
    {
        target.Varint(id);
        target.Bytes(Encoding.UTF8.GetBytes(name));
        target.Varint(ChangedAt);
        target.Varint((ulong)_reports.Count);
        foreach (ControlReport report in _reports.Values)
        {
            ControlCommand.Write(target, report);
            WriteBoots(target, report.Boots);
        }

        target.Varint((ulong)_fences.Count);
        foreach (ControlFence fence in _fences)
        {
            target.Varint(fence.Actor);
            target.Varint(fence.Index);
            target.Varint(fence.Final);
            target.Varint(fence.FinalIndex);
            WriteBoots(target, fence.Boots);
        }

        Vectors.Write(target, _stable);
        Vectors.Write(target, _closed);
        target.Varint(LastOrder);
        target.Varint(_closedAnnouncedBy);
        Cut.Write(target);
        _open.Write(target);
        Strict.Write(target);
    }

    private static void WriteBoots(ByteBuffer target, ActorBoots? boots) => (boots ?? new ActorBoots()).Write(target);

    /// <summary>Reads what <see cref="Write"/> wrote. The caller must check the reader for errors.</summary>
    /// <param name="hasBoots">False for format version 1, which has no boots.</param>
    internal static ControlDocument Read(ref ControlReader reader, int actorsMax, bool hasBoots)
    {
        uint id = reader.NextId();
        var document = new ControlDocument(
            id, Encoding.UTF8.GetString(reader.NextBytes(Limits.GroupNameBytesMax)))
        {
            ChangedAt = reader.Next(),
        };
        for (ulong left = reader.Next(Limits.ReplicasMax); left > 0 && reader.IsValid; left--)
        {
            ControlReport report = ControlCommand.ReadReport(ref reader, actorsMax);
            document._reports[report.Actor] = hasBoots ? report with { Boots = reader.NextBoots() } : report;
        }

        for (ulong left = reader.Next((ulong)actorsMax); left > 0 && reader.IsValid; left--)
        {
            document._fences.Add(new ControlFence(
                (ushort)reader.Next((ulong)actorsMax - 1),
                reader.Next(),
                reader.Next(),
                reader.Next(),
                hasBoots ? reader.NextBoots() : null));
        }

        document._stable = reader.NextVector(actorsMax);
        document._closed = reader.NextVector(actorsMax);
        document.LastOrder = reader.Next(Dot.SequenceMax);
        document._closedAnnouncedBy = reader.Next(Dot.SequenceMax);
        document.Cut = StableCut.Read(ref reader, actorsMax);
        document._open.Read(ref reader, actorsMax);
        document.Strict.Read(ref reader, actorsMax);
        return document;
    }

    /// <summary>
    /// Computes the events common to all members, and the lowest control log index they have applied.
    /// </summary>
    /// <returns>False if some member has no report.</returns>
    private bool TryMeet(
        ReadOnlySpan<ControlMember> members, ControlActors actors, out ulong[] minimum, out ulong seen)
    {
        minimum = [];
        seen = ulong.MaxValue;
        ControlReport first = default;
        for (int i = 0; i < members.Length; i++)
        {
            if (!_reports.TryGetValue(actors.LiveOf(members[i].Replica), out ControlReport report))
            {
                return false;
            }

            first = i == 0 ? report : first;
            minimum = i == 0 ? report.Applied : Common(minimum, first, report);
            seen = ulong.Min(seen, report.Seen);
        }

        return members.Length > 0;
    }

    /// <summary>Intersects the events common to the earlier members with one more report.</summary>
    /// <param name="first">The report of any earlier member, to compare boots with.</param>
    private static ulong[] Common(ReadOnlySpan<ulong> minimum, in ControlReport first, in ControlReport report)
    {
        ulong[] common = Vectors.Minimum(minimum, report.Applied);
        for (int actor = 1; actor < common.Length; actor++)
        {
            common[actor] = ulong.Min(common[actor], first.CommonWith(report, actor));
        }

        return common is [.., 0] ? common.AsSpan().TrimEnd(0UL).ToArray() : common;
    }

    private void FinalizeFences(ulong index, ulong seen, ControlActors actors)
    {
        for (int i = 0; i < _fences.Count; i++)
        {
            ControlFence fence = _fences[i];
            if (fence.FinalIndex != 0 || seen < fence.Index)
            {
                continue;
            }

            ControlReport? writer = ReportOf(actors.LiveOf(actors[fence.Actor].Replica));
            ulong stable = Vectors.At(_stable, fence.Actor);
            _fences[i] = EndOfActor.Find(fence, _reports.Values, writer?.Boots, stable, index);
            ChangedAt = index;
        }
    }

    /// <summary>
    /// Breaks a deadlock: if every member that has all stable events also has orphaned ones, all would wait for a clean
    /// state that no longer exists. Moves the ends so that the first such member's whole state counts.
    /// </summary>
    private void AdoptOrphans(ulong index, ReadOnlySpan<ControlMember> members, ControlActors actors)
    {
        ControlReport? kept = null;
        foreach (ControlMember member in members)
        {
            ControlReport report = _reports[actors.LiveOf(member.Replica)];
            bool isWhole = Vectors.Covers(report.Applied, _stable);
            if (isWhole && !IsBeyondEnds(report))
            {
                return;
            }

            kept = kept is null && isWhole ? report : kept;
        }

        for (int i = 0; i < _fences.Count && kept is { } state; i++)
        {
            ulong last = Vectors.At(state.Applied, _fences[i].Actor);
            if (last > _fences[i].CountedOf(state))
            {
                _fences[i] = EndOfActor.At(_fences[i], state, last, index);
                ChangedAt = index;
            }
        }
    }

    /// <summary>Whether all ends are final and a report has events that do not count towards one of them.</summary>
    private bool IsBeyondEnds(in ControlReport report)
    {
        bool isBeyond = false;
        foreach (ControlFence fence in _fences)
        {
            if (fence.FinalIndex == 0)
            {
                return false;
            }

            isBeyond |= Vectors.At(report.Applied, fence.Actor) > fence.CountedOf(report);
        }

        return isBeyond;
    }

    private bool AreFencesCovered(ReadOnlySpan<ulong> vector)
    {
        foreach (ControlFence fence in _fences)
        {
            if (fence.FinalIndex == 0 || Vectors.At(vector, fence.Actor) < fence.Final)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Each live actor's last sequence when it reported, and the control group's current one.</summary>
    private ulong[] Written()
    {
        ulong[] written = new ulong[_reports.Count == 0 ? 1 : LastActor() + 1];
        written[0] = Strict.Last;
        foreach (ControlReport report in _reports.Values)
        {
            written[report.Actor] = report.Last;
        }

        return written.AsSpan().TrimEnd(0UL).ToArray();
    }

    private int LastActor()
    {
        int last = 0;
        foreach (ushort actor in _reports.Keys)
        {
            last = actor;
        }

        return last;
    }
}
