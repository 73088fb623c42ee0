using System;
using System.Collections.Generic;
using System.Text;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>What the control group knows of one document: who has what, what is stable and closed, where retired actors
/// end, and the operations that it has ordered.</summary>
internal sealed class ControlDocument(uint number, string name)
{
    private readonly SortedDictionary<ushort, ControlReport> _reports = [];
    private readonly List<ControlFence> _fences = [];
    private readonly OpenCuts _open = new();

    /// <summary>What all members have. Goes ahead of <see cref="Cut"/> by operations that tell of cuts.</summary>
    private ulong[] _stable = [];

    /// <summary>Of that, what is closed.</summary>
    private ulong[] _closed = [];

    /// <summary>The newest operation that told of something closed, until it is known to be closed itself; else
    /// 0.</summary>
    private ulong _toldClosedBy;

    internal uint Number => number;

    internal string Name => name;

    /// <summary>The newest cut.</summary>
    internal StableCut Cut { get; private set; } = StableCut.None;

    internal StrictOperations Strict { get; private init; } = new();

    /// <summary>The newest command that was news for those who have the document; 0: none was.</summary>
    internal ulong ChangedAt { get; private set; }

    /// <summary>Retired actors, in the order in which they were.</summary>
    internal IReadOnlyList<ControlFence> Fences => _fences;

    /// <summary>A document of which every member has restored exactly these events.</summary>
    internal static ControlDocument Restored(uint number, string name, ulong[] vector) => new(number, name)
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

    /// <summary>The newest report of an actor; null when it has not spoken.</summary>
    internal ControlReport? ReportOf(ushort actor) =>
        _reports.TryGetValue(actor, out ControlReport report) ? report : null;

    /// <summary>A member tells what it has.</summary>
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

    /// <summary>An actor that writes, and of which somebody has other events in the same places than a new report says;
    /// 0: there is none. Two write under its number: before anything of that counts as stable it is retired.</summary>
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

    /// <summary>The last event of the newest change that somebody ordered, 0 for none: who works out another one has
    /// taken it.</summary>
    internal ulong LastOrder { get; private set; }

    /// <summary>A change takes its place in the one order, if no other one came in between since it was worked out.
    /// </summary>
    /// <returns>Done with the sequence of its last event; Stale with what it has to know: it is worked out
    /// anew.</returns>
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

        if (!Strict.HasRoomFor(change.Events.Length, out int limit))
        {
            return new ControlReply(ControlVerdict.Full, (ulong)limit);
        }

        ChangedAt = index;
        LastOrder = Strict.Add(index, change.Base, change.Count, change.Stamp, change.Events);
        return new ControlReply(ControlVerdict.Done, LastOrder);
    }

    /// <summary>Nothing that it rests on has changed, and it knows all that is stable: or something could count as
    /// closed that it does not know. Cuts may come in between, unless they would take the dots that it names.</summary>
    private bool IsCurrent(OrderedChange change)
    {
        ulong newest = change.NamesItself ? Strict.Last : LastOrder;
        bool isCurrent = Vectors.At(change.Base, 0) >= newest && Vectors.Covers(change.Base, _stable);
        foreach (ControlFence fence in _fences)
        {
            // What lies beyond a retired actor's end nobody else will ever have.
            isCurrent &= fence.FinalIndex == 0 || Vectors.At(change.Base, fence.Actor) <= fence.Final;
        }

        return isCurrent;
    }

    /// <summary>An actor writes no more. What its replica has said counts no more either: it speaks again under another
    /// number, with what it has then.</summary>
    /// <param name="isBefore">The document is newer than the retirement: the actor has never written in it.</param>
    internal void Fence(ushort actor, ulong index, bool isBefore = false)
    {
        _ = _reports.Remove(actor);
        ReopenFences(index);
        _fences.Add(new ControlFence(actor, index, 0, isBefore ? index : 0));
        ChangedAt = index;
    }

    /// <summary>Somebody has told of more than it can give to the others: those who have a retired actor's events tell
    /// anew what they have. Nothing rests on an end that not all have reached.</summary>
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

    /// <summary>A member leaves, or has forgotten: it may have been the only one to hold the end of some retired actor,
    /// or have given more of it to somebody who has spoken already. Those who remain tell anew what they
    /// have.</summary>
    private void ReopenFences(ulong index)
    {
        for (int i = 0; i < _fences.Count; i++)
        {
            _ = TryReopen(i, index);
        }
    }

    private bool TryReopen(int place, ulong index)
    {
        ControlFence fence = _fences[place];
        bool isOpen = fence.FinalIndex == 0 || Vectors.At(_stable, fence.Actor) < fence.Final;
        _fences[place] = isOpen ? new ControlFence(fence.Actor, index, Lives: fence.Lives) : fence;
        return isOpen;
    }

    /// <summary>Looks at what follows from the reports, after any of them or the members have changed.</summary>
    /// <param name="index">The command that changed it.</param>
    /// <param name="epoch">Of the members.</param>
    /// <param name="members">Whose word is needed. No time and no silence takes anybody out: only a change of the
    /// members does.</param>
    internal void Advance(ulong index, ulong epoch, ReadOnlySpan<ControlMember> members, ControlActors actors)
    {
        if (!TryMeet(members, actors, out ulong[] minimum, out ulong seen))
        {
            return;
        }

        SettleFences(index, seen, actors);
        SettleStrayed(index, members, actors);
        Strict.Drop(Vectors.At(minimum, 0));
        if (!Strict.HasRoom)
        {
            // A cut is an operation too: who has not taken the ones before holds it back.
            return;
        }

        if (!Vectors.Covers(minimum, _stable))
        {
            // A member that came later may lack what was stable before it: nothing moves until it has that too.
            return;
        }

        if (!Vectors.Covers(_stable, minimum))
        {
            _stable = minimum;
            _open.Add(_stable, Written());
        }

        _closed = AreFencesCovered(_stable) ? _open.Close(_stable, actors) ?? _closed : _closed;
        Invariant.Holds(Vectors.Covers(_stable, _closed));
        TellCut(index, epoch);
    }

    /// <summary>A cut is told as an operation, so that every replica carries it out at the same place.</summary>
    /// <remarks>Replicas act on what is closed when the operation that told it is closed itself: that takes one more
    /// cut. What tells of nothing but such operations is not told, or the document would never rest.</remarks>
    private void TellCut(ulong index, ulong epoch)
    {
        bool isCloser = IsNews(_closed, Cut.Closed);
        bool isAwaited = _toldClosedBy != 0 && Vectors.At(_closed, 0) >= _toldClosedBy;
        if (!isCloser && !isAwaited && !IsNews(_stable, Cut.Vector))
        {
            return;
        }

        var order = new ByteBuffer();
        DocumentState.WriteCut(order, Vectors.ToVersion(_stable), Vectors.ToVersion(_closed));
        var events = new EventWriter();
        events.End(EventFlags.Orders, default, order.Written);
        ulong told = Strict.Add(index, _stable, events.Count, 0, events.Written.ToArray());
        Cut = new StableCut(Cut.Number + 1, index, epoch, _stable, _closed);
        ChangedAt = index;
        _toldClosedBy = isCloser ? told : isAwaited ? 0 : _toldClosedBy;
    }

    /// <summary>More is known of somebody's events, cuts left out.</summary>
    private bool IsNews(ReadOnlySpan<ulong> now, ReadOnlySpan<ulong> told)
    {
        bool isNews = Vectors.At(now, 0) >= LastOrder && Vectors.At(told, 0) < LastOrder;
        for (int actor = 1; actor < now.Length && !isNews; actor++)
        {
            isNews = now[actor] > Vectors.At(told, actor);
        }

        return isNews;
    }

    internal void Write(ByteBuffer target)
    {
        target.Varint(number);
        target.Bytes(Encoding.UTF8.GetBytes(name));
        target.Varint(ChangedAt);
        target.Varint((ulong)_reports.Count);
        foreach (ControlReport report in _reports.Values)
        {
            ControlCommand.Write(target, report);
            WriteLives(target, report.Lives);
        }

        target.Varint((ulong)_fences.Count);
        foreach (ControlFence fence in _fences)
        {
            target.Varint(fence.Actor);
            target.Varint(fence.Index);
            target.Varint(fence.Final);
            target.Varint(fence.FinalIndex);
            WriteLives(target, fence.Lives);
        }

        Vectors.Write(target, _stable);
        Vectors.Write(target, _closed);
        target.Varint(LastOrder);
        target.Varint(_toldClosedBy);
        Cut.Write(target);
        _open.Write(target);
        Strict.Write(target);
    }

    private static void WriteLives(ByteBuffer target, ActorLives? lives) => (lives ?? new ActorLives()).Write(target);

    /// <summary>Reads what <see cref="Write"/> wrote; the reader tells whether it made sense.</summary>
    /// <param name="hasLives">False: the first version wrote it, which knew none.</param>
    internal static ControlDocument Read(ref ControlReader reader, int actorsMax, bool hasLives)
    {
        uint number = reader.NextNumber();
        var document = new ControlDocument(
            number, Encoding.UTF8.GetString(reader.NextBytes(Limits.GroupNameBytesMax)))
        {
            ChangedAt = reader.Next(),
        };
        for (ulong left = reader.Next(Limits.ReplicasMax); left > 0 && reader.IsSound; left--)
        {
            ControlReport report = ControlCommand.ReadReport(ref reader, actorsMax);
            document._reports[report.Actor] = hasLives ? report with { Lives = reader.NextLives() } : report;
        }

        for (ulong left = reader.Next((ulong)actorsMax); left > 0 && reader.IsSound; left--)
        {
            document._fences.Add(new ControlFence(
                (ushort)reader.Next((ulong)actorsMax - 1),
                reader.Next(),
                reader.Next(),
                reader.Next(),
                hasLives ? reader.NextLives() : null));
        }

        document._stable = reader.NextVector(actorsMax);
        document._closed = reader.NextVector(actorsMax);
        document.LastOrder = reader.Next(Dot.SequenceMax);
        document._toldClosedBy = reader.Next(Dot.SequenceMax);
        document.Cut = StableCut.Read(ref reader, actorsMax);
        document._open.Read(ref reader, actorsMax);
        document.Strict.Read(ref reader, actorsMax);
        return document;
    }

    /// <summary>What all members have, the same events, and up to where all have consumed this log.</summary>
    /// <returns>False while somebody has not spoken.</returns>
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

    /// <summary>What is common to the members so far and to one more.</summary>
    /// <param name="minimum">Of those so far.</param>
    /// <param name="first">What one of them has.</param>
    private static ulong[] Common(ReadOnlySpan<ulong> minimum, in ControlReport first, in ControlReport report)
    {
        ulong[] common = Vectors.Minimum(minimum, report.Applied);
        for (int actor = 1; actor < common.Length; actor++)
        {
            common[actor] = ulong.Min(common[actor], first.CommonWith(report, actor));
        }

        return common is [.., 0] ? common.AsSpan().TrimEnd(0UL).ToArray() : common;
    }

    private void SettleFences(ulong index, ulong seen, ControlActors actors)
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
            _fences[i] = EndOfActor.Find(fence, _reports.Values, writer?.Lives, stable, index);
            ChangedAt = index;
        }
    }

    /// <summary>Whoever has all that is stable has events beyond where some retired actor ends, too: all who had the
    /// state without them are gone, and everybody would wait for one that nobody has. That of the first such member
    /// counts, with all that is in it; the others take it.</summary>
    private void SettleStrayed(ulong index, ReadOnlySpan<ControlMember> members, ControlActors actors)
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

    /// <summary>All ends are known, so whoever speaks has heard of them; and this goes beyond one.</summary>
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

    /// <summary>What every live actor had written when it reported, and the control group by now.</summary>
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
