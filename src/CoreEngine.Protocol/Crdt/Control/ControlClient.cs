using System;
using System.Text;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>
/// A document's client of the control group. Obtains the actor ID, reports what is on disk, and feeds control updates
/// into the document's local log.
/// </summary>
/// <remarks>
/// Runs within the document's turn. The document keeps working while the control group has no majority; only getting an
/// actor ID needs one. Every step is idempotent.
/// </remarks>
internal sealed class ControlClient(IControlPort port, ControlClientOptions options)
{
    private readonly ByteBuffer _command = new(256);

    /// <summary>The kind of the last request. At most one is in flight.</summary>
    private ControlKind _requestKind;

    /// <summary>The number of ID requests answered with a retired ID. Selects the incarnation for the next.</summary>
    private int _assignAttempts;

    /// <summary>An actor ID that is assigned but whose boot is not proposed yet; 0 if there is none.</summary>
    private ulong _newId;

    /// <summary>The control log index of the last assignment. Updates must be applied up to it first.</summary>
    private ulong _newIdIndex;

    /// <summary>True once <see cref="_newId"/> was checked for reports from an earlier copy of the document.</summary>
    private bool _isVetted;
    private bool _hasVetted;

    /// <summary>
    /// True from a successful registration, which the local control state may lack, to the next boot.
    /// </summary>
    private bool _isRegistered;

    /// <summary>True once this instance has proposed a boot. Never reset.</summary>
    private bool _hasBegun;

    /// <summary>The local log index of the last command that records a process start; 0 if there is none.</summary>
    private ulong _beginsAt;

    /// <summary>True once a reply to a report did not show this copy to be outdated. Never reset.</summary>
    private bool _isNewest;

    /// <summary>True once a reply showed that this actor had reported a later version than this copy has.</summary>
    private bool _isOlder;

    /// <summary>When to stop waiting for the control group and start writing; 0 until the wait begins.</summary>
    private long _beginAtNs;

    // The actors to retire and whose end to reopen; 0 if none. Each is cleared by its reply.
    private int _toRetire;
    private int _toReopen;

    // The versions of the last acknowledged report (0 after an assignment) and of the last one sent.
    private ulong _reported;
    private ulong _sentVersion;

    /// <summary>The earliest time for the next report.</summary>
    private long _reportAtNs;

    // The position from which updates were last proposed, and when to retry; MaxValue if there were none.
    private ulong _updatesSince = ulong.MaxValue;
    private long _updateRetryNs = long.MaxValue;

    // While reapplying: the queue length at the last proposal (else 0), Lost at the start, and when to retry.
    private int _reapplyCount;
    private long _lostBefore;
    private long _reapplyAtNs;

    /// <summary>True once the warning that the control group lost its state was logged.</summary>
    private bool _hasWarned;

    /// <summary>
    /// The actor ID that was adopted without an assignment (see <see cref="OfflineStart"/>); 0 if none.
    /// </summary>
    private ushort _assumed;

    internal bool MayWrite => _hasBegun && State.Actor != 0 && !IsEnding;

    /// <summary>As of the last turn, the actor ID is retired and its last event is not agreed yet, which takes a
    /// report from every member. Any thread may read it.</summary>
    internal bool AwaitsAllMembers { get; private set; }

    /// <summary>It needs nothing from the control group except updates for its own document.</summary>
    internal bool IsIdle => MayWrite && !port.IsRequesting;

    /// <summary>The message that says why the document can never open; null if it can.</summary>
    internal string? Refusal { get; private set; }

    /// <summary>When the next turn is due, in monotonic nanoseconds.</summary>
    internal long DeadlineNs { get; private set; }

    /// <summary>Whether a boot is proposed but not applied. On a slow disk, control replies can overtake it.</summary>
    private bool IsBeginning => port.Applied < _beginsAt;

    private string Label => DocumentLabel.Of(options.Document, options.Name);

    private DocumentState State => port.State;

    /// <summary>Whether the actor is retired, even if its end is not final yet.</summary>
    private bool IsEnding => State.Ends.ContainsKey(State.Actor);

    private ControlState Control => port.Control;

    /// <summary>Requests the retirement of an ID that two writers use. Its writers then get new IDs.</summary>
    internal void Retire(int actor) => _toRetire = State.Ends.ContainsKey(actor) ? _toRetire : actor;

    /// <summary>
    /// Requests that a retired actor's end be reopened if this replica reported events of it that are not stable.
    /// Called when the state that should replace this one lacks those events.
    /// </summary>
    internal void Reopen(int actor)
    {
        // Use the control group's record, which includes reports from before a restart.
        ControlReport? report = Control.Find(options.Document)?.ReportOf(Control.Actors.LiveOf(options.Replica));
        bool isReported = Vectors.At(report?.Applied, actor) > State.Stable[actor];
        _toReopen = isReported && State.Ends.ContainsKey(actor) ? actor : _toReopen;
    }

    internal void Turn()
    {
        if (port.TryTakeReply(out ControlReply reply, out ulong index))
        {
            HandleReply(reply, index);
        }

        ProposeUpdates();
        Vet();
        if (State.HasOrphans && MayWrite)
        {
            // A peer's state must replace this one, so the actor that wrote into it must be retired.
            _toRetire = State.Actor;
        }

        AwaitsAllMembers = IsEnding && !State.IsRetired;
        Begin();
        ReapplyEdits();
        if (!port.IsRequesting && Refusal is null)
        {
            Request();
        }

        DeadlineNs = long.Min(port.IsRequesting ? port.ReplyByNs : DueNs(), _updateRetryNs);
    }

    /// <summary>Checks a newly assigned ID before anything is reported or written under it.</summary>
    private void Vet()
    {
        if (State.Ends.ContainsKey((int)_newId))
        {
            // The ID was retired before it was used, so request another.
            _newId = 0;
        }

        if (_newId == 0 || _isVetted || State.Seen < _newIdIndex)
        {
            return;
        }

        _isVetted = true;
        ControlDocument? document = Control.Find(options.Document);

        // Before the first cut, a discarded copy may have written offline under the first ID, and never reported.
        bool mayBeUsed = options.WasDiscarded && State.Actor == 0 && !_hasVetted && document?.Cut.Vector is null or [];
        _hasVetted = true;
        if (mayBeUsed || document?.ReportOf((ushort)_newId) is not null)
        {
            // The local document was lost, and peers may have more events than it reported. Never reuse a dot.
            (_toRetire, _newId) = ((int)_newId, 0);
        }
    }

    /// <summary>When the next request or boot is due if nothing else wakes the document.</summary>
    private long DueNs()
    {
        if (MayWrite)
        {
            // A refused client sends no report, so a due one would keep the shard awake for ever.
            long reportAtNs = State.Version == _reported || Refusal is not null ? long.MaxValue : _reportAtNs;
            return State.ToReapply.Count == 0 ? reportAtNs : long.Min(reportAtNs, _reapplyAtNs);
        }

        // Poll, because nothing wakes the document when its log has space again.
        return Refusal is null ? port.Now + options.HeartbeatNs : long.MaxValue;
    }

    /// <summary>
    /// Whether a stored actor ID awaits its first report, which detects an older copy of the directory that would reuse
    /// dots. The reply needs a majority, so the document waits for it only briefly.
    /// </summary>
    private bool IsStarting => !_hasBegun && !_isNewest && !_isOlder && State.Actor != 0 && !IsEnding;

    /// <summary>No report was answered since the start. The reply counts even if writing began without it.</summary>
    private bool IsUnchecked => !_isNewest && !_isOlder && _newId == 0 && State.Actor != 0 && !IsEnding;

    private bool NeedsRegistration => (NeedsActorId || (options.IsReserved && State.Seen == 0)) && !IsRegistered;

    private bool IsRegistered => _isRegistered || Control.Find(options.Document)?.Name == options.Name;

    private bool NeedsActorId => (State.Actor == 0 || IsEnding) && _toRetire == 0 && !IsBeginning;

    /// <summary>Sends the most urgent request, if any.</summary>
    private void Request()
    {
        if (NeedsRegistration)
        {
            byte[] name = Encoding.UTF8.GetBytes(options.Name);
            Request(ControlKind.Document, ControlCommand.Document(options.Document, name));
        }
        else if (_toReopen != 0)
        {
            Request(ControlKind.Reopen, ControlCommand.Reopen(options.Document, (ushort)_toReopen));
        }
        else if (NeedsActorId && _newId == 0)
        {
            // A retired ID is never reassigned, so each attempt uses another incarnation.
            ulong incarnation = OfflineStart.IncarnationOf(options, _assignAttempts);
            Request(ControlKind.Assign, ControlCommand.Assign(options.Replica, incarnation));
        }
        else if (_toRetire != 0)
        {
            Request(ControlKind.Retire, ControlCommand.Retire((ushort)_toRetire, RetireReason.Copied));
        }
        else if ((MayWrite || IsStarting || (_newId != 0 && _isVetted))
            && State.Version != _reported && port.Now >= _reportAtNs)
        {
            Report();
        }
    }

    private void Request(ControlKind kind, byte[] command)
    {
        _requestKind = kind;
        port.Request(command);
    }

    /// <summary>
    /// Sends a report. A new ID reports before it writes, because the old ID's end needs every report.
    /// </summary>
    private void Report()
    {
        ulong last = State.Vector[_newId != 0 ? (int)_newId : State.Actor];
        ulong[] applied = State.Vector.Sequences.ToArray();
        for (int known = 0; known < applied.Length; known++)
        {
            applied[known] = State.ReportableOf(known);
        }

        int actor = _newId != 0 ? (int)_newId : State.Actor;
        _sentVersion = State.Version;
        var report = new ControlReport(
            options.Document,
            (ushort)actor,
            _sentVersion,
            State.Seen,
            last,
            applied.AsSpan().TrimEnd(0UL).ToArray(),
            State.BootsToReport());
        Request(ControlKind.Report, ControlCommand.Report(report));
    }

    private void HandleReply(in ControlReply reply, ulong index)
    {
        Refusal ??= reply.RefusalOf(_requestKind);
        if (_requestKind == ControlKind.Report)
        {
            HandleReportReply(reply);
            return;
        }

        switch (_requestKind)
        {
            case ControlKind.Document:
                HandleRegistration(reply.Verdict);
                break;
            case ControlKind.Assign when reply.Verdict == ControlVerdict.Done && reply.Value != _assumed:
                (_newId, _newIdIndex, _isVetted) = (reply.Value, index, false);
                (_reported, _reportAtNs) = (0, 0);
                break;
            case ControlKind.Assign when reply.Verdict == ControlVerdict.Fenced:
                _assignAttempts++;
                break;
            case ControlKind.Reopen:
                _toReopen = 0;
                break;
            case ControlKind.Retire:
                _toRetire = 0;
                break;
            default:
                break;
        }
    }

    private void HandleRegistration(ControlVerdict verdict)
    {
        _isRegistered = verdict == ControlVerdict.Done;
        if (Refusal is not null && State.Actor != 0 && options.IsReserved)
        {
            port.Stop($"{Label} stopped, and was never replicated: {Refusal} Open documents still serve local reads.");
        }
    }

    private void HandleReportReply(in ControlReply reply)
    {
        if (IsUnchecked && reply.Verdict == ControlVerdict.Stale && reply.Value > _sentVersion)
        {
            (_isOlder, _toRetire) = (true, State.Actor);
            port.Log(
                $"{Label}: this replica has less data than it reported earlier, so its directory is an older copy "
                + "or has lost data. It continues under a new actor ID.");
            return;
        }

        bool isTaken = reply.Verdict is ControlVerdict.Done or ControlVerdict.Stale;
        bool isForgotten =
            reply.Verdict is ControlVerdict.Forgotten or ControlVerdict.UnknownDocument or ControlVerdict.Malformed;
        if (isForgotten)
        {
            // The control group has lost the actor, the document or some of its own events.
            WarnStateLoss(reply.Verdict == ControlVerdict.Forgotten ? reply.Value : 0);
        }

        _isNewest |= isTaken;
        _reported = isTaken || isForgotten ? _sentVersion : _reported;
        _reportAtNs = port.Now + options.ReportNs;
    }

    /// <summary>Warns once that too many members of the control group have lost their state.</summary>
    private void WarnStateLoss(ulong known)
    {
        if (!_hasWarned)
        {
            _hasWarned = true;
            port.Log(
                $"{Label}: this replica has applied {State.Vector[0]} events of the control group, which knows of "
                + $"{known}. Too many members lost their directories or were restored from older copies. Changes still "
                + "replicate, but tombstones are never freed and ordered changes fail. Copy the data into a new "
                + "document. After a restore of all volumes, restore them again and start the newest copy first.");
        }
    }

    /// <summary>
    /// Proposes a boot. A new ID first waits for all stable events, so it writes nothing concurrent with a closed cut.
    /// </summary>
    private void Begin()
    {
        int actor = State.Actor;
        if (State.HasLostEdits)
        {
            StopWithLostEdits(actor);
            return;
        }

        if (State.IsReplaceable)
        {
            // Peers would reject this state's orphaned events, so it must be replaced first.
            return;
        }

        if (_newId != 0 && _reported != 0 && (actor == 0 || State.IsRetired) && IsCaughtUp())
        {
            actor = (int)_newId;
        }
        else if (!TryBeginLocally(ref actor))
        {
            return;
        }

        // The boot ID differs for each process start, which distinguishes two writers with one actor ID.
        ulong bootId = ((ulong)options.BootId << 32) | 1;
        _command.Clear();
        DocumentLog.WriteBegin(_command, actor, bootId + (ulong)actor);
        if (port.TryPropose(_command.Written))
        {
            _hasBegun = true;
            _beginsAt = port.Appended;
            _newId = 0;
            _isRegistered = false;
        }
    }

    /// <summary>
    /// Resumes the stored actor ID if this copy is known to be current or the control group is unreachable. In the
    /// latter case, a document without an ID may adopt the replica's.
    /// </summary>
    private bool TryBeginLocally(ref int actor)
    {
        if (_hasBegun || IsEnding)
        {
            return false;
        }

        _beginAtNs = _beginAtNs == 0 ? port.Now + (2 * options.ElectionMaxNs) : _beginAtNs;
        bool isAlone = !_isOlder && (!port.MayReply() || port.Now >= _beginAtNs);
        if (actor != 0)
        {
            return _isNewest || isAlone;
        }

        ushort own = isAlone && _toRetire == 0 && Refusal is null
            ? OfflineStart.ActorOf(Control, State, options, _isVetted ? _newId : 0)
            : default;
        actor = _assumed = _newId == 0 || _newId == own ? own : default;
        return actor != 0;
    }

    /// <summary>Proposes reapplying orphaned transactions under the new actor ID.</summary>
    private void ReapplyEdits()
    {
        int left = State.ToReapply.Count;
        if (left == 0 && _reapplyCount != 0)
        {
            WarnLostEdits();
            _reapplyCount = 0;
        }

        if (!MayWrite || left == 0 || (left == _reapplyCount && port.Now < _reapplyAtNs))
        {
            return;
        }

        if (_reapplyCount == 0)
        {
            _lostBefore = State.Lost;
            port.Log(
                $"{Label}: this replica's actor ID was retired before all its changes had replicated. Reapplying "
                + $"{left} changes as actor {State.Actor}.");
        }

        _command.Clear();
        _command.Byte((byte)DocumentCommand.Return);
        _reapplyCount = port.TryPropose(_command.Written) ? left : _reapplyCount;
        _reapplyAtNs = port.Now + options.HeartbeatNs;
    }

    private void WarnLostEdits()
    {
        if (State.Lost > _lostBefore)
        {
            port.Log(
                $"{Label}: {State.Lost - _lostBefore} changes were refused on being reapplied and are lost, for "
                + "example withdrawals that this replica's rights no longer cover. See DocumentStatus.ChangesLost.");
        }
    }

    /// <summary>
    /// Stops the document, because orphaned changes cannot all be reapplied and replicas would diverge.
    /// </summary>
    private void StopWithLostEdits(int actor)
    {
        ulong lost = State.Vector[actor] - State.CountedOf(actor);
        port.Stop(
            $"{Label} stopped: actor ID {actor} was retired because this replica was removed or restored from an older "
            + $"copy. Its last {lost} events are on no other replica and exceed DocumentOptions.EventBytes, so they "
            + "cannot be reapplied. A Document that is already open still serves local reads: save what you need, "
            + $"restart with {(options.IsReserved ? "Named" : "")}DocumentOptions.BeginsAnew, and write it again.");
    }

    private bool IsCaughtUp()
    {
        ControlDocument? document = Control.Find(options.Document);
        return document is not null && State.Seen >= _newIdIndex
            && State.Vector[0] >= document.Strict.Last && Vectors.Covers(State.Vector.Sequences, document.Cut.Vector);
    }

    /// <summary>Proposes new control updates to the document's local log.</summary>
    private void ProposeUpdates()
    {
        ulong seen = State.Seen;
        if (_updatesSince == seen && port.Now < _updateRetryNs)
        {
            return;
        }

        byte[]? updates = Control.Find(options.Document) is { } document
            ? ControlUpdates.Since(document, seen, Control.Index, ControlUpdates.BytesMax, _newIdIndex)
            : null;
        (_updatesSince, _updateRetryNs) = (ulong.MaxValue, long.MaxValue);
        if (updates is not null)
        {
            _command.Clear();
            _command.Byte((byte)DocumentCommand.News);
            _command.Raw(updates);

            // Propose again only once this batch is applied or after a delay, in case it was refused.
            _ = port.TryPropose(_command.Written);
            _updatesSince = seen;
            _updateRetryNs = port.Now + options.HeartbeatNs;
        }
    }
}
