using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Sync;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>Applies remote events in causal order, and joins remote states.</summary>
internal sealed partial class DocumentState
{
    /// <summary>Applies the new events of an interval, up to the first with a missing dependency.</summary>
    /// <param name="bytes">An encoded <see cref="Interval"/>, not yet validated.</param>
    internal ApplyResult Apply(ReadOnlySpan<byte> bytes)
    {
        if (!Interval.TryRead(bytes, out Interval interval, out EventView last))
        {
            return Rejected(RejectReason.Malformed);
        }

        int actor = interval.Actor;
        ulong known = Vector[actor];
        if (interval.First > known + 1)
        {
            return new ApplyResult(
                ApplyOutcome.Gap, GapActor: actor, GapFirst: known + 1, GapLast: interval.First - 1);
        }

        if (!DoBootsMatch(interval, known))
        {
            return Rejected(RejectReason.Forked);
        }

        if (interval.Last <= known)
        {
            return new ApplyResult(ApplyOutcome.Duplicate);
        }

        // A new event under our own actor ID can only come from a second writer.
        if (IsOwn(actor))
        {
            return Rejected(RejectReason.Forked);
        }

        // Until a retired actor's end is final, each member stays at the sequence that it had, and reports that.
        if (_ends.TryGetValue(actor, out ActorEnd end) && interval.Last > end.Last)
        {
            return Rejected(RejectReason.Fenced);
        }

        ApplyResult result = interval.Count == 1 ? JoinOne(interval, last) : Join(interval, known);
        if (result.Events > 0)
        {
            MaxTimestamp = ulong.Max(MaxTimestamp, interval.MaxTimestamp);
            _hasNewRemote = true;
        }

        return result;
    }

    /// <summary>Whether an event's listed dependencies are applied. If not, outputs a missing one.</summary>
    private bool IsReady(in EventView view, out int actor, out ulong sequence)
    {
        var needs = new ByteReader(view.Needs);
        while (EventCodec.TryNeed(ref needs, out actor, out sequence))
        {
            if (Vector[actor] < sequence)
            {
                return false;
            }
        }

        // A replica that has lost stable events must get them back before it applies the cut.
        return (view.Flags & EventFlags.Orders) == 0 || IsReady(view.Value, Vector, out actor, out sequence);
    }

    private static ApplyResult Rejected(RejectReason reason) => new(ApplyOutcome.Rejected, Reason: reason);

    /// <summary>Fast path for the usual interval of one event, which is already parsed.</summary>
    private ApplyResult JoinOne(in Interval interval, in EventView view)
    {
        if (!IsReady(view, out int gapActor, out ulong gapLast))
        {
            return new ApplyResult(ApplyOutcome.Gap, 0, gapActor, Vector[gapActor] + 1, gapLast);
        }

        Take(interval, interval.First, 1, view, interval.Events);
        return new ApplyResult(ApplyOutcome.Applied, 1);
    }

    private ApplyResult Join(in Interval interval, ulong known)
    {
        var reader = new ByteReader(interval.Events);
        ulong sequence = interval.First;
        int applied = 0;
        while (!reader.IsAtEnd)
        {
            ReadOnlySpan<byte> start = reader.Rest;
            int begin = reader.Position;
            if (!TryReadTransaction(
                ref reader, sequence > known, out EventView view, out int count, out int gapActor, out ulong gapLast))
            {
                return new ApplyResult(ApplyOutcome.Gap, applied, gapActor, Vector[gapActor] + 1, gapLast);
            }

            if (sequence > known)
            {
                ReadOnlySpan<byte> events = start[..(reader.Position - begin)];
                Take(interval, sequence, count, view, events);
                applied += count;
            }

            sequence += (ulong)count;
        }

        return new ApplyResult(ApplyOutcome.Applied, applied);
    }

    /// <summary>Applies one transaction and retains its events for peers.</summary>
    private void Take(
        in Interval interval, ulong sequence, int count, in EventView last, ReadOnlySpan<byte> events)
    {
        Join(interval.Actor, sequence, count, last, events);
        Events.Append(interval.Actor, sequence, count, events, interval.MaxTimestamp);
        Vector[interval.Actor] = sequence + (ulong)count - 1;
    }

    /// <summary>Reads past one transaction.</summary>
    /// <param name="view">Its last event, usually the only one.</param>
    /// <returns>False if it is new and a dependency is missing.</returns>
    private bool TryReadTransaction(
        ref ByteReader reader,
        bool isNew,
        out EventView view,
        out int count,
        out int gapActor,
        out ulong gapLast)
    {
        view = default;
        count = 0;
        gapActor = 0;
        gapLast = 0;
        bool continues = true;
        while (continues)
        {
            bool read = reader.TryBytes(CrdtLimits.EventBytesMax, out ReadOnlySpan<byte> bytes);
            read &= EventCodec.TryRead(bytes, out view);
            Invariant.Holds(read);
            if (isNew && !IsReady(view, out gapActor, out gapLast))
            {
                return false;
            }

            continues = (view.Flags & EventFlags.Continues) != 0;
            count++;
        }

        return true;
    }

    /// <summary>Applies the events of a transaction atomically. The last one is already parsed.</summary>
    private void Join(int actor, ulong sequence, int count, in EventView last, ReadOnlySpan<byte> events)
    {
        var reader = new ByteReader(events);
        for (; count > 1; count--)
        {
            bool read = reader.TryBytes(CrdtLimits.EventBytesMax, out ReadOnlySpan<byte> bytes);
            read &= EventCodec.TryRead(bytes, out EventView view);
            Invariant.Holds(read);
            Join(actor, sequence++, view);
        }

        Join(actor, sequence, last);
        Changing?.Invoke();
        Store.Commit();
    }

    private void Join(int actor, ulong sequence, in EventView view)
    {
        if (TryUpdateInPlace(new Dot(actor, sequence).Value, view))
        {
            return;
        }

        var runs = new ByteReader(view.Removed);
        ulong next = 0;
        while (EventCodec.TryRun(ref runs, ref next, out ulong first, out int count))
        {
            for (int i = 0; i < count; i++)
            {
                _ = Store.Remove(first + (ulong)i);
            }
        }

        if ((view.Flags & EventFlags.Adds) != 0)
        {
            int row = Store.Objects.Open(view.Path);
            _ = Store.Add(new Dot(actor, sequence).Value, row, view.Element, view.Value, view.Mark);
        }
        else if ((view.Flags & EventFlags.Begins) != 0)
        {
            Boots.Begin(actor, sequence, System.Buffers.Binary.BinaryPrimitives.ReadUInt64LittleEndian(view.Value));
        }
        else if ((view.Flags & EventFlags.Orders) != 0)
        {
            ApplyCut(sequence, view.Value);
        }
    }

    /// <summary>
    /// Fast path for counter and register events, which replace one entry with one of the same element.
    /// </summary>
    private bool TryUpdateInPlace(ulong dot, in EventView view)
    {
        if ((view.Flags & EventFlags.Adds) == 0 || view.Mark != 0 || view.Removed.Length == 0 || Changing is not null)
        {
            return false;
        }

        var runs = new ByteReader(view.Removed);
        ulong next = 0;
        return EventCodec.TryRun(ref runs, ref next, out ulong first, out int count) && count == 1 && runs.IsAtEnd
            && Store.TryUpdateInPlace(first, dot, Store.Objects.Open(view.Path), view.Element, view.Value);
    }

    /// <summary>Joins a complete staged state, including its removals.</summary>
    /// <remarks>Discards it instead if it goes past the end of an actor that was retired during the transfer.</remarks>
    internal void Join(StagedState staged)
    {
        if (IsBeyondEnds(staged.View, staged.Boots, staged.Writer))
        {
            staged.End();
            return;
        }

        StagedJoin.Join(this, staged);
        Replaced?.Invoke();
        if (staged.View[0] > Vector[0])
        {
            var cuts = new ByteReader(staged.Cuts);
            bool read = TryReadCuts(ref cuts);
            Invariant.Holds(read);
        }

        for (int actor = 0; actor < staged.View.Length; actor++)
        {
            if (staged.View[actor] > Vector[actor])
            {
                // We have the effects of these events, but not the events.
                Events.Forget(actor);
                Boots.Adopt(staged.Boots, actor);
                Vector[actor] = staged.View[actor];
            }
        }

        MaxTimestamp = ulong.Max(MaxTimestamp, staged.MaxTimestamp);
        _hasNewRemote = true;
        staged.End();
    }

    /// <summary>Takes the union with a peer's state that differs although it reflects the same events.</summary>
    /// <remarks>
    /// Does nothing if the vectors differ by now, because a missing entry may then be a real removal.
    /// </remarks>
    internal void Repair(StagedState staged)
    {
        if (staged.View.Equals(Vector))
        {
            StagedJoin.Unite(Store, staged.Entries);
            Replaced?.Invoke();
        }

        staged.End();
    }

    /// <summary>
    /// Whether this replica writes under the ID. False for 0, the control group's, and for a retired ID, whose events a
    /// restored copy fetches from peers like any others.
    /// </summary>
    internal bool IsOwn(int actor) => actor != 0 && actor == Actor && !IsRetired;

    /// <summary>Whether a peer has more events under our actor ID than we wrote, so a second writer uses it.</summary>
    internal bool IsCopied(VersionVector theirs) => IsOwn(Actor) && theirs[Actor] > Vector[Actor];

    /// <summary>Whether the interval shows that two writers use its actor ID.</summary>
    internal bool IsForked(in Interval interval) => !DoBootsMatch(interval, Vector[interval.Actor]);

    /// <summary>
    /// Whether the interval agrees with the boots known here, including those of a retired actor's end.
    /// </summary>
    private bool DoBootsMatch(in Interval interval, ulong known) => DoBootsMatch(Boots, interval, known)
        && (_ends.Count == 0 || !_ends.TryGetValue(interval.Actor, out ActorEnd end) || end.Boots is null
            || DoBootsMatch(end.Boots, interval, end.Last));

    private static bool DoBootsMatch(ActorBoots boots, in Interval interval, ulong known)
    {
        // The boot of an event that has not arrived yet is unknown.
        ulong before = interval.First - 1 <= known ? boots.At(interval.Actor, interval.First - 1) : 0;
        if (before != 0 && interval.BootId != 0 && before != interval.BootId)
        {
            return false;
        }

        ulong knownFrom = boots.KnownFrom(interval.Actor);
        var reader = new ByteReader(interval.Events);
        for (ulong sequence = interval.First; sequence <= ulong.Min(known, interval.Last); sequence++)
        {
            bool read = reader.TryBytes(CrdtLimits.EventBytesMax, out ReadOnlySpan<byte> bytes);
            read &= EventCodec.TryRead(bytes, out EventView view);
            Invariant.Holds(read);
            ulong bootId = (view.Flags & EventFlags.Begins) == 0
                ? 0
                : System.Buffers.Binary.BinaryPrimitives.ReadUInt64LittleEndian(view.Value);
            if (knownFrom != 0 && sequence >= knownFrom && bootId != boots.BegunBy(interval.Actor, sequence))
            {
                return false;
            }
        }

        return true;
    }
}
