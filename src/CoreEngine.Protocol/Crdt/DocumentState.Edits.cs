using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Sync;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>
/// Recovers from orphaned events, which peers reject because their actor was retired first. A peer's state replaces
/// this one, and the clients' transactions are reapplied under a new actor ID.
/// </summary>
/// <remarks>
/// This happens to a member that was removed while unreachable, and to a directory restored from an old copy, which
/// reuses sequences that already exist. Boot IDs distinguish the two writers: each process start begins a boot, and a
/// peer confirms that it knows no other boot at those sequences.
/// </remarks>
internal sealed partial class DocumentState
{
    /// <summary>Scratch buffer for the unused results of reapplied transactions.</summary>
    private readonly ByteBuffer _results = new(64);

    /// <summary>The first sequence of this actor's oldest unconfirmed boot; 0 if all are confirmed.</summary>
    private ulong _unconfirmedFrom;

    /// <summary>
    /// Added to <see cref="Version"/> so that it also rises when a boot is confirmed, and when the state is replaced by
    /// one with fewer events. Never decreases.
    /// </summary>
    private ulong _versionOffset;

    /// <summary>
    /// True if this state has events of another retired actor that do not count towards its final end.
    /// </summary>
    private bool _hasOrphans;

    /// <summary>Client transactions whose events some member may still lack, oldest first.</summary>
    internal EditLog Edits { get; }

    /// <summary>Transactions waiting to be reapplied under the next actor ID.</summary>
    internal EditLog ToReapply { get; } = new(long.MaxValue);

    /// <summary>The number of transactions that were reapplied.</summary>
    internal long Reapplied { get; private set; }

    /// <summary>
    /// The number of transactions that were refused on being reapplied, for example withdrawals from a bounded counter
    /// that this replica's rights no longer cover.
    /// </summary>
    internal long Lost { get; private set; }

    /// <summary>Whether this replica has written in a boot that no peer has confirmed.</summary>
    internal bool IsUnconfirmed => _unconfirmedFrom != 0;

    /// <summary>The last local sequence that no other writer can have used.</summary>
    internal ulong ConfirmedThrough => _unconfirmedFrom == 0 ? Vector[Actor] : _unconfirmedFrom - 1;

    /// <summary>The boot ID of this replica's newest event; 0 if it has no actor.</summary>
    internal ulong BootId => BootIdOf(Actor);

    /// <summary>The boot ID of an actor's newest applied event; 0 if unknown.</summary>
    internal ulong BootIdOf(int actor) => actor == 0 ? 0 : Boots.At(actor, Vector[actor]);

    /// <summary>Whether this state has events that no peer will accept. Its actor must then be retired.</summary>
    internal bool HasOrphans => _hasOrphans || (IsRetired && (Vector[Actor] > CountedOf(Actor) || IsUnknown));

    /// <summary>
    /// Whether the retired actor's last boot is unconfirmed and its end does not say which boots count.
    /// </summary>
    private bool IsUnknown => IsUnconfirmed && _ends[Actor].Boots is null;

    /// <summary>Whether a peer's state may now replace this one.</summary>
    internal bool IsReplaceable => (Actor == 0 || IsRetired) && HasOrphans;

    /// <summary>Whether a transaction that must be reapplied was already evicted from <see cref="Edits"/>.</summary>
    internal bool HasLostEdits => IsReplaceable && Actor != 0 && Edits.LostThrough != 0
        && (!IsKept(new Dot(Edits.LostThrough), Boots)
            || (IsUnknown && Edits.LostThrough >= new Dot(Actor, _unconfirmedFrom).Value));

    /// <summary>The last applied sequence of a retired actor that counts towards its end.</summary>
    internal ulong CountedOf(int actor) => _ends[actor].CountedOf(actor, Vector[actor], Boots);

    /// <summary>
    /// Whether a peer's state has events past a retired actor's final end, or past the provisional end of the peer's
    /// own actor. Other members will reject the former and may reject the latter.
    /// </summary>
    /// <param name="boots">The boots of the peer's state.</param>
    /// <param name="writer">The peer's actor ID.</param>
    internal bool IsBeyondEnds(VersionVector view, ActorBoots boots, int writer)
    {
        bool isBeyond = false;
        foreach ((int actor, ActorEnd end) in _ends)
        {
            isBeyond |= (end.IsFinal || actor == writer) && view[actor] > end.CountedOf(actor, view[actor], boots);
        }

        return isBeyond;
    }

    /// <summary>Records that a peer knows the current boot and no other writer's events at its sequences.</summary>
    /// <returns>False if that boot is no longer current or is already confirmed.</returns>
    internal bool TryConfirm(ulong bootId)
    {
        if (!IsUnconfirmed || bootId == 0 || bootId != BootId)
        {
            return false;
        }

        _unconfirmedFrom = 0;
        _versionOffset++;
        return true;
    }

    /// <summary>
    /// Replaces this state with the staged one and queues the orphaned local transactions for reapplying. The replica
    /// has no actor until its next boot.
    /// </summary>
    /// <remarks>
    /// Only discards the staged state if it lacks valid events that are here: the peer gets them later.
    /// </remarks>
    internal void Replace(StagedState staged)
    {
        if (IsReplaceable && FirstLacking(staged.View) < 0)
        {
            while (Edits.TryPeek(out ulong last, out ReadOnlySpan<byte> operations))
            {
                if (!IsKept(new Dot(last), staged.Boots))
                {
                    ToReapply.Append(last, operations);
                }

                Edits.Drop();
            }

            TakeOver(staged);
        }

        staged.End();
    }

    /// <summary>Reapplies queued transactions, oldest first.</summary>
    /// <remarks>Only this replica records that, so restoring an earlier copy of it reapplies them twice.</remarks>
    /// <param name="countMax">The limit for this command.</param>
    /// <param name="timestamp">The HLC timestamp of the command in the local log.</param>
    internal void ReapplyEdits(int countMax, ulong timestamp)
    {
        for (int i = 0; i < countMax && Actor != 0 && ToReapply.TryPeek(out _, out ReadOnlySpan<byte> operations); i++)
        {
            _results.Clear();
            OperationRefusal refusal = Execute(operations, timestamp, _results);
            Invariant.Holds(refusal != OperationRefusal.TypeMissing);
            bool isDone = refusal == OperationRefusal.None;
            Reapplied += isDone ? 1 : 0;
            Lost += isDone ? 0 : 1;
            ToReapply.Drop();
        }
    }

    private void KeepEdit(ReadOnlySpan<byte> operations)
    {
        if (_mutation.Count > 0)
        {
            Edits.Append(new Dot(Actor, Vector[Actor]).Value, operations);
        }
    }

    /// <summary>
    /// Drops stable transactions, except those of an unconfirmed boot: peers may have another writer's.
    /// </summary>
    private void DropStableEdits()
    {
        while (Edits.TryPeek(out ulong last, out _) && Stable.Covers(last)
            && (new Dot(last).Actor != Actor || new Dot(last).Sequence <= ConfirmedThrough))
        {
            Edits.Drop();
        }
    }

    private void FindOrphans()
    {
        _hasOrphans = false;
        foreach ((int actor, ActorEnd end) in _ends)
        {
            _hasOrphans |= end.IsFinal && actor != Actor && Vector[actor] > CountedOf(actor);
        }
    }

    /// <summary>
    /// The sequence to report for an actor: only events that peers have or can get from here, because reports decide
    /// where a retired actor ends. No peer fetches a state that is about to be replaced.
    /// </summary>
    internal ulong ReportableOf(int actor)
    {
        bool isOwn = actor == Actor && actor != 0;
        if (!_ends.TryGetValue(actor, out ActorEnd end))
        {
            return isOwn ? ConfirmedThrough : Vector[actor];
        }

        // Once the end is final, report even excess or different events: no other copy may remain.
        bool isHidden = !end.IsFinal && (HasOrphans || (isOwn && IsUnconfirmed));
        return isHidden ? ulong.Min(Vector[actor], Stable[actor]) : Vector[actor];
    }

    /// <summary>
    /// The boots to report: those from the stable cut on, and all known boots of a retired actor while it may still
    /// have to be decided whose events count.
    /// </summary>
    internal ActorBoots BootsToReport()
    {
        var reported = new ActorBoots();
        for (int actor = 1; actor < Vector.Length; actor++)
        {
            bool isEnding = _ends.TryGetValue(actor, out ActorEnd end);
            if (!isEnding || !end.IsFinal || Stable[actor] < end.Last)
            {
                reported.Adopt(Boots, actor, isEnding ? 0 : Stable[actor]);
            }
        }

        return reported;
    }

    /// <summary>Finds an actor whose events differ on a peer, because two writers used its ID; 0 if none.</summary>
    /// <param name="view">The peer's version vector.</param>
    /// <param name="boots">The peer's boots.</param>
    internal int FindForked(VersionVector view, ActorBoots boots)
    {
        for (int actor = 1; actor < int.Min(Vector.Length, view.Length); actor++)
        {
            ulong common = ulong.Min(Vector[actor], view[actor]);
            bool isAlike = Boots.AgreedThrough(actor, boots, common) == common
                && (_ends.Count == 0 || !_ends.TryGetValue(actor, out ActorEnd end)
                    || end.CountedOf(actor, common, boots) == ulong.Min(common, end.Last));
            if (!isAlike)
            {
                return actor;
            }
        }

        return 0;
    }

    /// <summary>Finds an actor with valid events here that the given vector lacks; -1 if none.</summary>
    internal int FirstLacking(VersionVector view)
    {
        for (int actor = 0; actor < Vector.Length; actor++)
        {
            ulong wanted = _ends.TryGetValue(actor, out ActorEnd end) && end.IsFinal
                ? CountedOf(actor)
                : Vector[actor];
            if (view[actor] < wanted)
            {
                return actor;
            }
        }

        return -1;
    }

    /// <summary>
    /// Whether a local event, under any actor ID, survives in the peer's history: it is not past that actor's end, and
    /// the peer knows no other writer at its sequence.
    /// </summary>
    private bool IsKept(Dot own, ActorBoots theirs)
    {
        int actor = own.Actor;
        ulong kept = _ends.TryGetValue(actor, out ActorEnd end)
            ? end.CountedOf(actor, Vector[actor], Boots)
            : Vector[actor];
        return own.Sequence <= ulong.Min(kept, Boots.AgreedThrough(actor, theirs, Vector[actor]));
    }

    private void TakeOver(StagedState staged)
    {
        ulong version = Version;
        int actors = int.Max(Vector.Length, staged.View.Length);
        for (int actor = 0; actor < actors; actor++)
        {
            Events.Forget(actor);
            Boots.Adopt(staged.Boots, actor);
        }

        staged.HandOver();
        Vector.CopyFrom(staged.View);
        _versionOffset += version < Version ? 0 : version - Version + 1;
        var cuts = new ByteReader(staged.Cuts);
        bool read = TryReadCuts(ref cuts);
        Invariant.Holds(read);
        MaxTimestamp = ulong.Max(MaxTimestamp, staged.MaxTimestamp);
        Actor = 0;
        _unconfirmedFrom = 0;
        _declared.Clear();
        _hasNewRemote = true;
        FindOrphans();
        Replaced?.Invoke();
    }

    private void WriteEdits(ByteBuffer target)
    {
        target.Varint(_unconfirmedFrom);
        target.Varint(_versionOffset);
        target.Varint((ulong)Reapplied);
        target.Varint((ulong)Lost);
        target.Varint(Edits.LostThrough);
    }

    private bool TryReadEdits(scoped ref ByteReader source)
    {
        bool read = source.TryVarint(out _unconfirmedFrom) & source.TryVarint(out _versionOffset)
            & source.TryVarint(out ulong reapplied) & source.TryVarint(out ulong lost)
            & source.TryVarint(out ulong lostThrough);
        (Reapplied, Lost) = ((long)reapplied, (long)lost);
        Edits.RestoreLost(lostThrough, Actor);
        FindOrphans();
        return read;
    }
}
